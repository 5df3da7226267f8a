//! Counts the Ready pods of one Service or workload over time.

use super::{Harm, Outage, Subject};
use object::{ObjectExt, Value};
use std::time::Duration;
use view::PodSpec;

/// The length of an outage whose pods were replaced before their kubelets had reported that they stopped. A simulated pod can
/// start that fast, and the race must not decide whether there is an outage.
const OUTAGE_MIN: Duration = Duration::from_secs(1);

/// A number of pods.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Count {
    ready: usize,
    /// The Ready pods that have not been told to stop, or that a `preStop` hook keeps running.
    serving: usize,
}

impl Count {
    pub(super) fn of<'a>(pods: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut count = Self::default();

        for pod in pods.into_iter().filter(|pod| pod.is_ready()) {
            count.ready += 1;
            count.serving += usize::from(!pod.is_deleting() || has_pre_stop_hook(pod));
        }
        count
    }

    pub(super) fn plus(self, other: Self) -> Self {
        Self { ready: self.ready + other.ready, serving: self.serving + other.serving }
    }

    pub(super) fn minus(self, other: Self) -> Self {
        Self {
            ready: self.ready.saturating_sub(other.ready),
            serving: self.serving.saturating_sub(other.serving),
        }
    }
}

fn has_pre_stop_hook(pod: &Value) -> bool {
    PodSpec::of_pod(pod).containers().iter().any(|container| !container["lifecycle"]["preStop"].is_null())
}

#[derive(Clone)]
pub(super) struct Tally {
    pub(super) subject: Subject,
    pub(super) count: Count,
    /// Whether it was deleted or scaled to zero. What is stopped on purpose is not down.
    pub(super) is_stopped: bool,
    /// Whether an outage is going on. A Service that starts without pods has none.
    is_harmed: bool,
    /// Since when too few pods have the condition Ready.
    since: Option<Duration>,
    longest: Duration,
    worst: Option<Harm>,
    last_pod: Option<Value>,
}

impl Tally {
    pub(super) fn new(subject: Subject, count: Count) -> Self {
        Self {
            subject,
            count,
            is_stopped: false,
            is_harmed: false,
            since: None,
            longest: Duration::ZERO,
            worst: None,
            last_pod: None,
        }
    }

    /// Records a new count. `pod` is the one that has changed, as it was before, if it was Ready then.
    pub(super) fn set(&mut self, count: Count, pod: Option<&Value>, at: Duration) {
        let needed = self.subject.needed;
        let was_up = self.count.serving >= needed;
        self.count = count;

        let harm = Harm::of(count.serving, needed);

        // A pod that was Ready already and only gets a label, as in a switchover, takes over without such a race.
        if self.is_harmed && harm.is_none() && pod.is_none() {
            self.longest = self.longest.max(OUTAGE_MIN);
        }

        self.is_harmed = harm.is_some() && (was_up || self.is_harmed);
        if !self.is_harmed {
            self.longest = self.longest_until(at);
            self.since = None;
            return;
        }

        self.worst = self.worst.max(harm);
        if was_up {
            self.last_pod = pod.cloned();
        }
        if count.ready < needed {
            self.since.get_or_insert(at);
        }
    }

    fn longest_until(&self, now: Duration) -> Duration {
        self.longest.max(now.saturating_sub(self.since.unwrap_or(now)))
    }

    pub(super) fn outage(&self, now: Duration) -> Option<Outage> {
        let harm = self.worst.filter(|_| !self.is_stopped)?;
        let duration = self.longest_until(now);

        (self.is_harmed || !duration.is_zero()).then(|| Outage {
            subject: self.subject.clone(),
            harm,
            duration,
            recovers: !self.is_harmed,
            last_pod: self.last_pod.clone(),
            is_shown_by_service: false,
        })
    }
}
