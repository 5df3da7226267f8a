//! Detects controllers that are still working through a backlog.
//!
//! A controller sends at most 20 requests per second, so it needs minutes to replace thousands of pods. A run that ends
//! earlier would report healthy workloads as incomplete.

use controlplane::World;
use std::time::Duration;

/// The processes whose rate limits cause a backlog.
const PROCESSES: [&str; 2] = ["kube-controller-manager-0", "kube-scheduler-0"];
/// At this many writes per second, a controller is near its rate limit.
const BUSY_RATE: f64 = 15.0;
/// The most time that each desired pod adds to a run. Controllers that are busy for longer are in a loop.
const PER_POD: Duration = Duration::from_millis(250);
/// Kubernetes supports 150,000 pods.
const PODS_MAX: u32 = 150_000;

pub(super) struct Backlog {
    /// The time of the last sample, and the writes until then.
    sampled: (Duration, u64),
    /// The end of the last interval in which the controllers were busy.
    pub(super) busy_until: Duration,
    /// The time for which they were busy.
    pub(super) extension: Duration,
    extension_max: Duration,
}

impl Backlog {
    pub(super) fn begin(world: &World, now: Duration) -> Self {
        let state = world.snapshot();
        let workloads = ["deployments.apps", "statefulsets.apps"]
            .into_iter()
            .flat_map(|resource| state.list(resource, None));
        let desired: i64 = workloads.map(|workload| workload["spec"]["replicas"].int()).sum();
        let pods = u32::try_from(desired.max(state.count("pods") as i64))
            .map_or(PODS_MAX, |pods| pods.min(PODS_MAX));
        Self {
            sampled: (now, writes(world)),
            busy_until: now,
            extension: Duration::ZERO,
            extension_max: PER_POD * pods,
        }
    }

    pub(super) fn sample(&mut self, world: &World, now: Duration) {
        let (since, before) = std::mem::replace(&mut self.sampled, (now, writes(world)));
        let interval = now.saturating_sub(since);
        let was_busy = (self.sampled.1 - before) as f64 >= BUSY_RATE * interval.as_secs_f64();
        if was_busy && self.extension + interval <= self.extension_max {
            self.busy_until = now;
            self.extension += interval;
        }
    }
}

fn writes(world: &World) -> u64 {
    PROCESSES.iter().map(|process| world.writes_of(process)).sum()
}
