//! The status of a ReplicaSet (`pkg/controller/replicaset/replica_set_utils.go`).

use crate::machinery::{ApiError, is_pod_available};
use object::{ObjectExt, Time, Value, value};
use std::time::Duration;

/// With fast paths, how long a status may wait for further changes if more pods are ready.
const GAIN_DELAY_MAX: Duration = Duration::from_secs(1);
/// The same if only the numbers of unready and terminating pods differ.
const COUNT_DELAY_MAX: Duration = Duration::from_secs(5);

/// A failure to create or delete pods.
#[derive(Debug)]
pub(super) struct ReplicaFailure {
    /// Whether pods were being created, not deleted.
    pub(super) creating: bool,
    pub(super) error: ApiError,
}

/// The numbers of a status.
#[derive(Clone, Copy, Default)]
pub(super) struct PodCounts {
    pub(super) active: usize,
    pub(super) fully_labelled: usize,
    pub(super) ready: usize,
    pub(super) available: usize,
    pub(super) terminating: usize,
}

impl PodCounts {
    /// Counts the active pods of a ReplicaSet.
    pub(super) fn of(rs: &Value, pods: &[Value], terminating: usize, now: Time) -> Self {
        let min_ready_s = rs["spec"]["minReadySeconds"].int();
        let count = |test: &dyn Fn(&Value) -> bool| pods.iter().filter(|pod| test(pod)).count();
        Self {
            active: pods.len(),
            fully_labelled: count(&|pod| Self::is_fully_labelled(rs, pod.labels())),
            ready: count(&Value::is_ready),
            available: count(&|pod| is_pod_available(pod, min_ready_s, now)),
            terminating,
        }
    }

    pub(super) fn is_fully_labelled(rs: &Value, labels: &Value) -> bool {
        let template = rs["spec"]["template"].labels();
        template.same(labels)
            || template
                .entries()
                .all(|(key, value)| labels.get(key.as_str()).map(Value::str) == Some(value.str()))
    }
}

/// Returns how long a new status may wait. A rollout must learn of lost pods at once, and so must a client that waits
/// for the first or the last pod.
pub(super) fn may_wait(rs: &Value, fresh: &Value) -> Duration {
    let shown = &rs["status"];
    if shown["observedGeneration"].int() != rs.generation() || shown["conditions"] != fresh["conditions"] {
        return Duration::ZERO;
    }
    let limit = |field: &str| match (shown[field].int(), fresh[field].int()) {
        (before, now) if before == now => COUNT_DELAY_MAX,
        (before, now) if 0 < before && before < now && now < rs["spec"]["replicas"].int() => GAIN_DELAY_MAX,
        _ => Duration::ZERO,
    };
    limit("readyReplicas").min(limit("availableReplicas"))
}

pub(super) fn compute(
    rs: &Value,
    counts: PodCounts,
    reports_terminating: bool,
    failure: Option<&ReplicaFailure>,
    now: Time,
) -> Value {
    let mut status = rs["status"].clone();
    let non_zero = |count: usize| (count > 0).then_some(count);
    for (field, count) in [
        ("replicas", Some(counts.active)),
        ("fullyLabeledReplicas", non_zero(counts.fully_labelled)),
        ("readyReplicas", non_zero(counts.ready)),
        ("availableReplicas", non_zero(counts.available)),
        ("terminatingReplicas", reports_terminating.then_some(counts.terminating)),
    ] {
        match count.map(Value::from) {
            Some(count) if status[field] == count => {}
            Some(count) => status.set(&[field], count),
            None => drop(status.remove(&[field])),
        }
    }

    let current = rs.condition("ReplicaFailure");
    match failure {
        Some(failure) if current.is_null() => {
            let reason = if failure.creating { "FailedCreate" } else { "FailedDelete" };
            let condition = value!({
                "type": "ReplicaFailure", "status": "True", "reason": reason,
                "message": failure.error.to_string(), "lastTransitionTime": now,
            });
            status.push(&["conditions"], condition);
        }
        None if !current.is_null() => {
            let kept: Vec<Value> = status["conditions"]
                .items()
                .iter()
                .filter(|c| c["type"] != "ReplicaFailure")
                .cloned()
                .collect();
            status.set_or_omit(&["conditions"], Value::from(kept));
        }
        _ => {}
    }

    status
}
