//! How long the pods of each workload take to start and to stop, from their statuses and specs.

use crate::DurationRange;
use controlplane::Preview;
use object::{ObjectExt, Time, Value};
use report::ObjectRef;
use scenario::InitialState;
use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;
use view::View;

/// A pod that became Ready later than this after its start is taken to have been Ready before, unless its probes allow more.
const START_MAX: Duration = Duration::from_mins(15);
/// The longest probe delay or grace period that is taken from a spec.
const SPEC_MAX: Duration = Duration::from_hours(1);
/// How much longer than its probes' initial delay a pod may take to start, if its status does not show the time.
pub(crate) const UNMEASURED_START: Duration = Duration::from_secs(30);

/// The start-up and shutdown times of a workload's pods.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct PodTimes {
    /// From scheduling until the pod is Ready.
    pub(crate) start: DurationRange,
    /// From the eviction until the containers have stopped.
    pub(crate) stop: DurationRange,
    /// Whether a pod's status shows the start-up time.
    pub(crate) is_measured: bool,
}

/// The times of the workloads that have pods in the input.
pub struct WorkloadTimes<'a>(BTreeMap<ObjectRef, (PodTimes, &'a Value)>);

impl<'a> WorkloadTimes<'a> {
    pub fn of_cluster(view: &'a View) -> Self {
        let mut workloads: BTreeMap<ObjectRef, (PodTimes, &Value)> = BTreeMap::new();
        for pod in view.list("pods").filter(|pod| !pod.is_finished()) {
            let times = PodTimes::of(pod);
            let (known, _) = workloads.entry(rules::workload_of(view, pod)).or_insert((times, pod));
            known.stop = known.stop.covering(times.stop);
            match (known.is_measured, times.is_measured) {
                (false, true) => (known.start, known.is_measured) = (times.start, true),
                (true, false) => {}
                _ => known.start = known.start.covering(times.start),
            }
        }
        Self(workloads)
    }

    /// Returns the times of a pod in a simulated copy. The timestamps that a simulation wrote are no measurement.
    pub(crate) fn of(&self, workload: &ObjectRef, pod: &Value) -> PodTimes {
        self.0.get(workload).map_or_else(|| PodTimes::of_spec(&pod["spec"]), |(times, _)| *times)
    }

    /// Returns how long it takes to stop a pod of a workload and to start another. A simulation takes the shortest time.
    pub fn restart(&self, workload: &ObjectRef, pod: &Value) -> DurationRange {
        let times = self.of(workload, pod);
        times.stop + times.start
    }

    /// Returns one pod of each workload, with the shortest start-up time of that workload.
    pub fn shortest_starts(&self) -> impl Iterator<Item = (&'a Value, Duration)> {
        self.0.values().map(|(times, pod)| (*pod, times.start.shortest))
    }

    /// Returns the start-up time of the slowest workload in a simulation.
    pub(crate) fn slowest_start(&self) -> Duration {
        self.shortest_starts().map(|(_, start)| start).max().unwrap_or_default()
    }

    /// Returns the longest time that the simulated init containers of a healthy workload need, or zero if it is within `usual`.
    pub(crate) fn long_preparation(&self, copy: &InitialState, usual: Duration) -> Duration {
        let preview = LazyCell::new(|| {
            Preview::new(copy.stored(), copy.stand_ins().clone(), copy.version(), &[], copy.now())
        });

        let pods = self.0.values().map(|(_, pod)| *pod);
        let with_init = pods.filter(|pod| pod.is_ready() && !pod["spec"]["initContainers"].is_empty());
        let times = with_init.filter_map(|pod| preview.preparation_time(pod));
        times.filter(|time| (usual..SPEC_MAX).contains(time)).max().unwrap_or_default()
    }

    /// Returns how many workloads have a measured start-up time, and how many there are.
    pub(crate) fn measured(&self) -> (usize, usize) {
        (self.0.values().filter(|(times, _)| times.is_measured).count(), self.0.len())
    }
}

/// Returns one pod of each workload, with the shortest start-up time that the workload's statuses or probes show.
pub fn start_times(view: &View) -> Vec<(&Value, Duration)> {
    WorkloadTimes::of_cluster(view).shortest_starts().collect()
}

impl PodTimes {
    fn of(pod: &Value) -> Self {
        let of_spec = Self::of_spec(&pod["spec"]);
        measured_start(pod, of_spec.start).map_or(of_spec, |start| Self {
            start,
            is_measured: true,
            ..of_spec
        })
    }

    fn of_spec(spec: &Value) -> Self {
        let longest = |of: &dyn Fn(&Value) -> Duration| {
            spec["containers"].items().iter().map(of).max().unwrap_or_default()
        };
        let delay = longest(&|container| {
            let delay = |probe: &str| seconds(&container[probe]["initialDelaySeconds"], 0);
            delay("readinessProbe").max(delay("startupProbe"))
        });
        // The kubelet restarts a container whose startup probe has not succeeded by then.
        let allowed = longest(&|container| match &container["startupProbe"] {
            probe if probe.is_null() => Duration::ZERO,
            probe => {
                let attempts =
                    u32::try_from(probe["failureThreshold"].as_i64().unwrap_or(3)).unwrap_or(u32::MAX);
                seconds(&probe["periodSeconds"], 10).saturating_mul(attempts).min(SPEC_MAX)
            }
        });
        let grace = seconds(&spec["terminationGracePeriodSeconds"], 30);
        Self {
            start: DurationRange { shortest: delay, longest: delay + allowed.max(UNMEASURED_START) },
            stop: DurationRange {
                shortest: longest(&controlplane::pre_stop_duration).min(grace),
                longest: grace,
            },
            is_measured: false,
        }
    }
}

fn seconds(field: &Value, default: i64) -> Duration {
    Duration::from_secs(field.as_i64().unwrap_or(default).max(0).unsigned_abs()).min(SPEC_MAX)
}

/// Returns the start-up time that the status of a Ready pod shows. The shortest time covers only what its containers did. The
/// longest also covers image pulls and volume attachment, and a readiness probe that comes one period late.
fn measured_start(pod: &Value, of_spec: DurationRange) -> Option<DurationRange> {
    let containers = pod["spec"]["containers"].items();
    let statuses = pod["status"]["containerStatuses"].items();
    let between = |from: Option<Time>, to: Option<Time>| {
        let (from, to) = from.zip(to).filter(|(from, to)| from <= to)?;
        Some(to.since(from)).filter(|time| *time <= START_MAX.max(of_spec.longest))
    };
    // An unreachable node resets Ready, and not ContainersReady.
    let ready =
        ["ContainersReady", "Ready"].map(|name| pod.condition(name)).into_iter().find(|of| !of.is_null())?;
    let ready = ready["lastTransitionTime"].as_time().filter(|_| ready["status"] == "True");
    let started =
        statuses.iter().filter_map(|status| status["state"]["running"]["startedAt"].as_time()).max();
    let can_wait = |container: &Value| {
        [&container["readinessProbe"], &container["startupProbe"], &container["lifecycle"]["postStart"]]
            .iter()
            .any(|field| !field.is_null())
    };
    let running = if containers.iter().any(can_wait) {
        between(started, ready)?
    } else {
        ready.and(Some(Duration::ZERO))?
    };
    let init = pod["status"]["initContainerStatuses"].items().iter().filter_map(|status| {
        let ended = &status["state"]["terminated"];
        let from = ended["startedAt"].as_time()?;
        let to = ended["finishedAt"].as_time().filter(|to| from <= *to)?;

        // Unlike a late change of readiness, a long run is a measurement. A runtime that lost the start reports the epoch.
        (from > Time::UNIX_EPOCH).then(|| to.since(from).min(SPEC_MAX))
    });
    let shortest = running.max(of_spec.shortest) + init.sum::<Duration>();
    let has_restarted = statuses.iter().any(|status| status["restartCount"].int() > 0);
    let scheduled = pod.condition("PodScheduled")["lastTransitionTime"].as_time().filter(|_| !has_restarted);
    let whole = between(scheduled, started).unwrap_or_default() + running;
    let probes =
        containers.iter().map(|container| &container["readinessProbe"]).filter(|probe| !probe.is_null());
    let period = probes.map(|probe| seconds(&probe["periodSeconds"], 10)).max().unwrap_or_default();
    Some(DurationRange { shortest, longest: shortest.max(whole) + period })
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn pod(container: Value, started: &str, ready: &str) -> Value {
        let at = |time: &str| format!("2026-01-01T{time}Z");
        value!({
            "spec": {"containers": [container]},
            "status": {
                "conditions": [
                    {"type": "PodScheduled", "status": "True", "lastTransitionTime": at("00:00:00")},
                    {"type": "ContainersReady", "status": "True", "lastTransitionTime": at(ready)},
                    {"type": "Ready", "status": "True", "lastTransitionTime": at("09:00:00")},
                ],
                "containerStatuses": [{"restartCount": 0, "state": {"running": {"startedAt": at(started)}}}],
            },
        })
    }

    fn start(pod: &Value) -> (u64, u64, bool) {
        let times = PodTimes::of(pod);
        (times.start.shortest.as_secs(), times.start.longest.as_secs(), times.is_measured)
    }

    #[test]
    fn the_start_up_time_comes_from_the_status_unless_the_pod_was_ready_before() {
        let probed = || value!({"readinessProbe": {"periodSeconds": 3, "initialDelaySeconds": 5}});
        assert_eq!(start(&pod(probed(), "00:00:20", "00:01:05")), (45, 68, true));
        assert_eq!(start(&pod(probed(), "00:00:20", "05:00:00")), (5, 35, false));
        assert_eq!(start(&pod(value!({}), "00:00:02", "00:10:00")), (0, 2, true));
        let patient = value!({"startupProbe": {"periodSeconds": 60, "failureThreshold": 30}});
        assert_eq!(start(&pod(patient.clone(), "00:00:00", "00:25:00")), (1500, 1500, true));
        assert_eq!(start(&value!({"spec": {"containers": [patient]}})), (0, 1800, false));
    }

    #[test]
    fn a_long_init_container_counts_as_start_up_time() {
        let shortest = |started: &str| {
            let ended = value!({"startedAt": started, "finishedAt": "2026-01-01T00:20:00Z"});
            let statuses = value!([{"state": {"terminated": ended}}]);
            start(
                &pod(value!({}), "00:20:00", "00:20:00").with(&["status", "initContainerStatuses"], statuses),
            )
            .0
        };
        assert_eq!(shortest("2026-01-01T00:00:00Z"), 1200);
        assert_eq!(shortest("1970-01-01T00:00:00Z"), 0);
    }

    #[test]
    fn the_shutdown_time_lies_between_the_pre_stop_hook_and_the_grace_period() {
        let stop = |grace: i64, hook: Value| {
            let spec = value!({"terminationGracePeriodSeconds": grace, "containers": [{"lifecycle": {"preStop": hook}}]});
            PodTimes::of_spec(&spec).stop.to_string()
        };
        assert_eq!(stop(60, value!({"exec": {"command": ["sh", "-c", "sleep 20"]}})), "20 s to 60 s");
        assert_eq!(stop(10, value!({"sleep": {"seconds": 20}})), "10 s");
        assert_eq!(stop(-5, Value::Null), "0 s");
    }
}
