//! The status and the conditions of a Deployment (`sync.go`, `progress.go`, `util/deployment_util.go`).

use super::{Rollout, replicas, scale};
use object::{Map, ObjectExt, Time, Value, value};
use std::time::Duration;

pub(super) fn condition(kind: &str, status: &str, reason: &str, message: &str, now: Time) -> Value {
    value!({
        "type": kind, "status": status, "reason": reason, "message": message,
        "lastUpdateTime": now, "lastTransitionTime": now,
    })
}

fn find<'a>(status: &'a Value, kind: &str) -> Option<&'a Value> {
    status["conditions"].items().iter().find(|c| c["type"] == kind)
}

fn remove_condition(status: &mut Value, kind: &str) {
    if find(status, kind).is_none() {
        return;
    }
    let kept: Vec<Value> =
        status["conditions"].items().iter().filter(|c| c["type"] != kind).cloned().collect();
    status.set_or_omit(&["conditions"], Value::from(kept));
}

/// Sets a condition unless one with the same status and reason is there; it goes to the end of the list.
pub(super) fn set_condition(status: &mut Value, mut condition: Value) {
    let kind = condition["type"].str().to_owned();
    if let Some(present) = find(status, &kind) {
        if present["status"] == condition["status"] && present["reason"] == condition["reason"] {
            return;
        }
        if present["status"] == condition["status"] {
            let since = present["lastTransitionTime"].clone();
            condition.set(&["lastTransitionTime"], since);
        }
    }
    remove_condition(status, &kind);
    status.push(&["conditions"], condition);
}

/// Returns whether a progress deadline is set (it is not the largest 32-bit number).
pub(super) fn has_deadline(deployment: &Value) -> bool {
    deployment["spec"]["progressDeadlineSeconds"].as_i64().is_some_and(|s| s != i64::from(i32::MAX))
}

/// Returns whether all desired replicas are updated and available, and no old ones remain.
pub(super) fn is_complete(deployment: &Value, status: &Value) -> bool {
    let wanted = replicas(deployment);
    status["updatedReplicas"].int() == wanted
        && status["replicas"].int() == wanted
        && status["availableReplicas"].int() == wanted
        && status["observedGeneration"].int() >= deployment.generation()
}

fn is_progressing(deployment: &Value, status: &Value) -> bool {
    let before = &deployment["status"];
    let old = |s: &Value| s["replicas"].int() - s["updatedReplicas"].int();
    let grew = |field: &str| status[field].int() > before[field].int();
    grew("updatedReplicas") || old(status) < old(before) || grew("readyReplicas") || grew("availableReplicas")
}

fn has_timed_out(deployment: &Value, status: &Value, now: Time) -> bool {
    let Some(condition) = find(status, "Progressing") else { return false };
    match condition["reason"].str() {
        "NewReplicaSetAvailable" => false,
        "ProgressDeadlineExceeded" => true,
        _ => {
            let Ok(since) = Time::parse(condition["lastUpdateTime"].str()) else { return false };
            since + deadline(deployment) < now
        }
    }
}

fn deadline(deployment: &Value) -> Duration {
    Duration::from_secs(deployment["spec"]["progressDeadlineSeconds"].int().unsigned_abs())
}

/// Computes the replica counts and the `Available` condition.
pub(super) fn status(rollout: &Rollout, now: Time) -> Value {
    let deployment = &rollout.deployment;
    let sum = |field: &str| rollout.all().map(|rs| rs["status"][field].int()).sum::<i64>();
    let total = sum("replicas");
    let available = sum("availableReplicas");
    // Uses desired and not actual replicas: a pod that a quota rejects is unavailable too.
    let desired: i64 = rollout.all().map(replicas).sum();
    // The number of terminating pods is known only when every ReplicaSet reports its own.
    let knows_terminating = rollout.all().all(|rs| !rs["status"]["terminatingReplicas"].is_null());
    let non_zero = |count: i64| Value::from((count != 0).then_some(count));
    let shown = &deployment["status"];
    let fields = [
        ("availableReplicas", non_zero(available)),
        ("collisionCount", shown["collisionCount"].clone()),
        ("conditions", shown["conditions"].clone()),
        ("observedGeneration", deployment.generation().into()),
        ("readyReplicas", non_zero(sum("readyReplicas"))),
        ("replicas", non_zero(total)),
        ("terminatingReplicas", knows_terminating.then(|| sum("terminatingReplicas")).into()),
        ("unavailableReplicas", non_zero((desired - available).max(0))),
        ("updatedReplicas", non_zero(rollout.new.as_ref().map_or(0, |rs| rs["status"]["replicas"].int()))),
    ];
    let mut set: Vec<_> = fields.into_iter().filter(|(_, value)| !value.is_empty()).collect();
    let mut status = Value::from(Map::from_fields(&mut set));
    let (is_available, reason, message) =
        if available >= replicas(deployment) - scale::max_unavailable(deployment) {
            ("True", "MinimumReplicasAvailable", "Deployment has minimum availability.")
        } else {
            ("False", "MinimumReplicasUnavailable", "Deployment does not have minimum availability.")
        };
    if !find(&status, "Available").is_some_and(|c| c["status"] == is_available && c["reason"] == reason) {
        set_condition(&mut status, condition("Available", is_available, reason, message, now));
    }
    status
}

/// Computes the status of a rollout that is under way or done, with the condition `Progressing`.
pub(super) fn rollout_status(rollout: &Rollout, now: Time) -> Value {
    let deployment = &rollout.deployment;
    let mut status = status(rollout, now);
    if !has_deadline(deployment) {
        remove_condition(&mut status, "Progressing");
    }

    let current = find(&status, "Progressing").cloned();
    // A finished rollout keeps its condition, so that pods that fail later do not trip the deadline.
    let was_complete = status["replicas"].int() == status["updatedReplicas"].int()
        && current.as_ref().is_some_and(|c| c["reason"] == "NewReplicaSetAvailable");
    if has_deadline(deployment) && !was_complete {
        let subject = match &rollout.new {
            Some(rs) => format!("ReplicaSet {:?}", rs.name()),
            None => format!("Deployment {:?}", deployment.name()),
        };
        if is_complete(deployment, &status) {
            let message = format!("{subject} has successfully progressed.");
            set_condition(
                &mut status,
                condition("Progressing", "True", "NewReplicaSetAvailable", &message, now),
            );
        } else if is_progressing(deployment, &status) {
            let message = format!("{subject} is progressing.");
            let mut renewed = condition("Progressing", "True", "ReplicaSetUpdated", &message, now);
            // Any progress renews the update time, regardless of the previous reason.
            if let Some(current) = current.filter(|c| c["status"] == "True") {
                renewed.set(&["lastTransitionTime"], &current["lastTransitionTime"]);
            }
            remove_condition(&mut status, "Progressing");
            set_condition(&mut status, renewed);
        } else if has_timed_out(deployment, &status, now) {
            let message = format!("{subject} has timed out progressing.");
            set_condition(
                &mut status,
                condition("Progressing", "False", "ProgressDeadlineExceeded", &message, now),
            );
        }
    }

    match replica_failure(rollout, now) {
        Some(failure) => set_condition(&mut status, failure),
        None => remove_condition(&mut status, "ReplicaFailure"),
    }

    status
}

/// Returns the failure of the new ReplicaSet, or of any other.
fn replica_failure(rollout: &Rollout, _now: Time) -> Option<Value> {
    let failure = |rs: &Value| {
        let condition = rs.condition("ReplicaFailure");
        (!condition.is_null()).then(|| {
            let since = condition["lastTransitionTime"].clone();
            condition.clone().with(&["lastUpdateTime"], since)
        })
    };
    rollout.new.iter().chain(&rollout.old).find_map(failure)
}

/// Returns when to recheck a rollout that may be stuck: zero means soon, `None` never.
pub(super) fn check_again_in(deployment: &Value, status: &Value, now: Time) -> Option<Duration> {
    let condition = find(status, "Progressing")?;
    if !has_deadline(deployment)
        || is_complete(deployment, status)
        || condition["reason"] == "ProgressDeadlineExceeded"
    {
        return None;
    }
    let since = Time::parse(condition["lastUpdateTime"].str()).ok()?;
    let left = (since + deadline(deployment)) - now;
    // One extra second, because the compared timestamps have no fractions.
    Some(if left < Duration::from_secs(1) { Duration::ZERO } else { left + Duration::from_secs(1) })
}
