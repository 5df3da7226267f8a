//! What the previous report says about calls and routes, and how long that stays valid.

use super::{findings, routes};
use object::{ObjectExt, Time};
use report::{ObjectRef, ProbeRecord, Report};
use std::collections::BTreeMap;
use std::time::Duration;
use view::View;

/// The pause after the first rejected login. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_mins(10);
/// A result of this age no longer replaces a probe.
const AGE_MAX: Duration = Duration::from_hours(1);

#[derive(Default)]
pub(super) struct Memory<'a> {
    pub routes: &'a [ProbeRecord],
    calls: BTreeMap<&'a ObjectRef, Vec<&'a ProbeRecord>>,
    /// The time of the previous run, if it probed calls without an error.
    completed_at: Option<Time>,
    /// Whether the previous run was limited to a selection.
    was_narrowed: bool,
    /// When the newest pod of each workload was created.
    started_at: BTreeMap<ObjectRef, Time>,
    now: Time,
}

impl<'a> Memory<'a> {
    pub(super) fn new(view: &View, previous: Option<&'a Report>) -> Self {
        let mut memory = Self { now: view.now(), ..Self::default() };
        let Some(previous) = previous else { return memory };
        memory.was_narrowed = previous.source.narrowed;

        for check in previous.checks() {
            if check.name == routes::NAME {
                memory.routes = &check.probes;
            } else if check.name == findings::NAME {
                memory.completed_at = time(&previous.now).filter(|_| check.errors.is_empty());
                for record in &check.probes {
                    memory.calls.entry(&record.object).or_default().push(record);
                }
            }
        }

        for pod in view.list("pods").filter(|pod| !pod.is_finished()) {
            let created = pod["metadata"]["creationTimestamp"].as_time().unwrap_or_default();
            let newest = memory.started_at.entry(rules::workload_of(view, pod)).or_default();
            *newest = created.max(*newest);
        }
        memory
    }

    pub(super) fn calls_of(&self, caller: &ObjectRef) -> Vec<&'a ProbeRecord> {
        self.calls.get(caller).cloned().unwrap_or_default()
    }

    /// Returns the earlier record of the same call.
    pub(super) fn earlier(&self, record: &ProbeRecord) -> Option<&'a ProbeRecord> {
        self.calls_of(&record.object).into_iter().find(|earlier| is_same_call(earlier, record))
    }

    /// Returns whether a caller's results are recent, and it has had no rollout since.
    pub(super) fn is_current(&self, caller: &ObjectRef) -> bool {
        let Some(completed_at) = self.completed_at else { return false };
        let probed = self.calls_of(caller).into_iter().filter_map(|record| time(&record.probed_at));

        probed.chain([completed_at]).all(|then| self.is_valid(caller, then, AGE_MAX))
    }

    /// Returns whether a pod has already searched a caller's Secrets, and found no address. That holds until the next full hour,
    /// because a mounted Secret can change without a new pod.
    pub(super) fn has_found_nothing(&self, caller: &ObjectRef) -> bool {
        let hour = |time: Time| time.unix_seconds() / 3600;
        let is_same_hour = self.completed_at.is_some_and(|then| hour(then) == hour(self.now));

        // The report of an older release has no records at all.
        let would_have_record = !self.was_narrowed && !self.calls.is_empty();

        would_have_record && is_same_hour && !self.calls.contains_key(caller) && self.is_current(caller)
    }

    /// Returns whether it is too early to repeat a rejected login, which could lock the account.
    pub(super) fn backs_off(&self, earlier: &ProbeRecord) -> bool {
        let Some(count @ 1..) = earlier.rejected_logins else { return false };
        let pause = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(count.saturating_sub(1))).min(AGE_MAX);

        time(&earlier.probed_at).is_some_and(|then| self.is_valid(&earlier.object, then, pause))
    }

    /// Returns the problems that remain while a caller cannot be probed.
    pub(super) fn problems_of(&self, caller: &ObjectRef) -> Vec<ProbeRecord> {
        let remains = |record: &&ProbeRecord| {
            !record.problems.is_empty()
                && time(&record.probed_at).is_some_and(|then| self.is_valid(caller, then, Duration::MAX))
        };
        self.calls_of(caller).into_iter().filter(remains).cloned().collect()
    }

    /// A new pod ends the validity of a result, because it may have another address or password.
    fn is_valid(&self, caller: &ObjectRef, then: Time, lifetime: Duration) -> bool {
        let has_new_pod = self.started_at.get(caller).is_some_and(|started| *started >= then);

        !has_new_pod && then <= self.now && self.now.since(then) < lifetime
    }
}

pub(super) fn is_same_call(first: &ProbeRecord, second: &ProbeRecord) -> bool {
    first.object == second.object && first.server == second.server && first.port == second.port
}

fn time(text: &Option<String>) -> Option<Time> {
    Time::parse(text.as_deref()?).ok()
}
