//! Pods.

pub(super) mod annotations;
pub(super) mod container;
mod environment;
mod mount;
mod overlaps;
mod probe;
mod resources;
pub(super) mod scheduling;
pub(crate) mod security;
pub(super) mod spec;
pub(crate) mod update;
pub(super) mod volume;
pub(super) mod warnings;

use super::path::{ErrorList, PathRef};
use super::strategy::Strategy;
use crate::edit::{default_to, each, keep, omit_zeros};
use object::{QuantityError, Time, Value, value};

pub(super) struct Pod;

impl Strategy for Pod {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        // A negative value becomes 1 (`Convert_v1_Pod_To_core_Pod`).
        if object["spec"]["terminationGracePeriodSeconds"].int() < 0 {
            object.set(&["spec", "terminationGracePeriodSeconds"], 1);
        }
        let spec = object.slot(&["spec"]);
        spec::default(spec)?;
        spec::publish_ports(spec);
        spec::requests_from_limits(spec);
        resources::default_pod(spec);
        default_to(spec, &["enableServiceLinks"], true);
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        let status = object.slot(&["status"]);
        let lacks_time = |condition: &Value| {
            condition.get("lastProbeTime").is_none() || condition.get("lastTransitionTime").is_none()
        };
        if status["conditions"].items().iter().any(lacks_time) {
            each(status, &["conditions"], |condition| {
                // Go serializes these two times even when unset.
                default_to(condition, &["lastProbeTime"], Value::Null);
                default_to(condition, &["lastTransitionTime"], Value::Null);
            });
        }
        if !status["podIP"].is_empty() && status["podIPs"].is_null() {
            let first = status["podIP"].clone();
            status.set(&["podIPs"], value!([{"ip": first}]));
        }
        for list in ["containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses"] {
            let bare = |status: &Value| status["state"].is_null() || status["lastState"].is_null();
            if status[list].items().iter().any(bare) {
                each(status, &[list], |status| {
                    default_to(status, &["state"], value!({}));
                    default_to(status, &["lastState"], value!({}));
                });
            }
        }
        omit_zeros(status, &["reason", "message", "nominatedNodeName", "podIP", "hostIP"]);
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        spec::drop_disabled(object.slot(&["spec"]));
        let mut status = value!({"phase": "Pending", "qosClass": resources::quality(object)});
        if !object["spec"]["schedulingGates"].is_empty() {
            let gated = value!({
                "type": "PodScheduled", "status": "False", "reason": "SchedulingGated",
                "message": "Scheduling is blocked due to non-empty scheduling gates",
                "lastProbeTime": null, "lastTransitionTime": null,
            });
            status.set(&["conditions"], value!([gated]));
        }
        object.set(&["status"], status);
        scheduling::take_own_labels(object);
        annotations::spread_app_armor(object);
    }

    fn prepare_update(&self, new: &mut Value, old: &Value) {
        if !new["spec"].same(&old["spec"]) {
            spec::drop_disabled(new.slot(&["spec"]));
        }
    }

    fn prepare_status(&self, new: &mut Value, old: &Value, _: Time) {
        keep(new, old, &["spec"]);
        // Old kubelets corrupt owner references.
        keep(new, old, &["metadata", "ownerReferences"]);
        if new["status"]["qosClass"].is_empty() {
            keep(new, old, &["status", "qosClass"]);
        }
        keep_observed_generations(new, old);
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        update::whole(object, errors);
        let spec = &object["spec"];
        let at = PathRef::root("spec");
        if !spec["ephemeralContainers"].is_empty() {
            at.field("ephemeralContainers").forbidden(errors, "cannot be set on create");
        }
        if !spec["schedulingGates"].is_empty() && !spec["nodeName"].is_empty() {
            let detail = "cannot be set until all schedulingGates have been cleared";
            at.field("nodeName").forbidden(errors, detail);
        }
        annotations::match_fields(&object["metadata"]["annotations"], spec, &at, errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["spec"].same(&old["spec"]) {
            update::whole(new, errors);
        }
        update::validate_spec_update(new, old, errors);
    }

    fn validate_status(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        update::validate_status_update(new, old, errors);
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        if old.is_none() {
            annotations::warn_app_armor(new, warnings);
            warnings::of_pod(new, warnings);
        }
    }
}

/// Keeps the previous `observedGeneration` of a status or condition that lacks one, because old kubelets drop
/// the field.
fn keep_observed_generations(new: &mut Value, old: &Value) {
    if new["status"]["observedGeneration"].int() == 0 {
        keep(new, old, &["status", "observedGeneration"]);
    }
    let had = |condition: &Value| {
        let same = |earlier: &&Value| earlier["type"] == condition["type"];
        let earlier = old["status"]["conditions"].items().iter().find(same);
        earlier.map_or(Value::Null, |earlier| earlier["observedGeneration"].clone())
    };
    let lacking = |condition: &Value| condition["observedGeneration"].int() == 0 && !had(condition).is_null();
    if new["status"]["conditions"].items().iter().any(lacking) {
        each(new, &["status", "conditions"], |condition| {
            if lacking(condition) {
                let generation = had(condition);
                condition.set(&["observedGeneration"], generation);
            }
        });
    }
}

/// Returns whether a pod is Ready.
pub(crate) fn is_ready(pod: &Value) -> bool {
    super::has_condition(pod, "Ready")
}

/// Sets a condition, keeping `lastTransitionTime` if its status is unchanged.
///
/// Returns whether anything changed. Upstream: `podutil.UpdatePodCondition`.
pub(crate) fn set_condition(pod: &mut Value, condition: Value, now: Time) -> bool {
    let conditions = pod["status"]["conditions"].items();
    let place = conditions.iter().position(|found| found["type"] == condition["type"]);
    let mut condition = condition.with(&["lastProbeTime"], Value::Null).with(&["lastTransitionTime"], now);
    let Some(place) = place else {
        pod.push(&["status", "conditions"], condition);
        return true;
    };
    let found = &conditions[place];
    if found["status"] == condition["status"] {
        condition.set(&["lastTransitionTime"], &found["lastTransitionTime"]);
    }
    if *found == condition {
        return false;
    }
    let replaced = conditions.iter().enumerate().map(|(at, old)| if at == place { &condition } else { old });
    let replaced: Value = replaced.cloned().collect();
    pod.set(&["status", "conditions"], replaced);
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unchanged_status_keeps_the_transition_time() {
        let early = Time::from_unix_seconds(10);
        let late = Time::from_unix_seconds(20);
        let mut pod = value!({});
        let scheduled = || value!({"type": "PodScheduled", "status": "True"});
        assert!(set_condition(&mut pod, scheduled(), early));
        assert!(!set_condition(&mut pod, scheduled(), late));
        assert_eq!(pod["status"]["conditions"][0]["lastTransitionTime"], Value::from(early));
        assert!(set_condition(&mut pod, value!({"type": "PodScheduled", "status": "False"}), late));
        assert_eq!(pod["status"]["conditions"][0]["lastTransitionTime"], Value::from(late));
    }
}
