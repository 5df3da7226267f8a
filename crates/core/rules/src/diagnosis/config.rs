//! ConfigMaps and Secrets that changed shortly before a problem.

use std::collections::BTreeSet;
use std::time::Duration;

use object::{ObjectExt, Time, Value};
use report::{Action, Finding, ObjectRef, ObservationKind};
use view::managers::{FieldManager, writers};
use view::{View, managed_by};

use super::rollout::AT_ONCE;
use super::{Diagnoser, Onset, Patient, SKEW, observe};
use crate::age::{Age, created_at};
use crate::container::{Container, containers};
use crate::format::{listed, quoted_names};
use crate::pods::required_objects;
use crate::settings::last_applied;
use crate::settings::old_values::{has_old_values, written_at};

/// The time of a manager and that of its object's creation may differ by this much, although it is one write.
const SAME_WRITE: Duration = Duration::from_secs(2);

pub(super) fn explain(diagnoser: &Diagnoser<'_, '_>, finding: &mut Finding, pod: &Value, onset: Onset) {
    let view = diagnoser.view;
    let controller = pod
        .controller_of()
        .and_then(|owner| view.get(crate::workload::resource_of(owner.kind)?, pod.namespace(), owner.name));
    let deployed = created_at(controller.unwrap_or(pod));

    for (resource, name) in required_objects(pod) {
        let Some(object) = view.get(resource, pod.namespace(), name) else { continue };

        // An object that is newer than the workload that needs it has been replaced.
        let recreated = created_at(object)
            .filter(|created| deployed.is_some_and(|deployed| created.since(deployed) > SKEW));
        let update = last_update(object, has_data);
        let (what, time, by) = match (update, recreated) {
            (Some((time, by)), _) => ("a change to", time, format!(", by {}{}", by.name(), keys(object, by))),
            (None, Some(time)) => ("the creation of", time, String::new()),
            (None, None) => continue,
        };

        // A Ready pod that has worked with a ConfigMap for a while has another problem. Old credentials may stay valid longer.
        let in_use = containers(pod).iter().filter_map(Container::running_since).fold(time, Time::max);
        let has_worked =
            pod.is_ready() && object.kind() == "ConfigMap" && onset.earliest.since(in_use) > AT_ONCE * 3;

        if onset.follows(time) && !has_worked {
            let ago = Age::of(view, Some(time)).ago();
            let text = format!("{what} {} ({ago}{by}) preceded the problem", ObjectRef::of(object));
            observe(finding, ObservationKind::Change, text);
            old_values(view, finding, object);
            repair(view, finding, pod, object, onset.earliest.since(time) <= AT_ONCE);
        }
    }
}

/// Names the workloads that have not seen the change to a ConfigMap or Secret.
fn old_values(view: &View, finding: &mut Finding, object: &Value) {
    let mut workloads = BTreeSet::new();
    for pod in view.list_in("pods", object.namespace()) {
        if !pod.is_finished() && !pod.is_deleting() && has_old_values(pod, object) {
            workloads.insert(crate::workload::of_pod(view, pod).to_string());
        }
    }

    if !workloads.is_empty() {
        let text = format!(
            "the pods of {} still have the old values of {}, because variables and subPath mounts change only with a restart",
            listed(&Vec::from_iter(workloads)),
            ObjectRef::of(object)
        );
        observe(finding, ObservationKind::Change, text);
    }
}

/// Says how to undo the change to a ConfigMap or Secret, or how to bring it into a pod that has not seen it.
fn repair(view: &View, finding: &mut Finding, pod: &Value, object: &Value, failed_at_once: bool) {
    let config = ObjectRef::of(object);
    let workload = crate::workload::of_pod(view, pod);

    if has_old_values(pod, object) {
        // A server may have got its new password while it ran. Only a caller that started later shows that it has not.
        let has_old_caller = Patient::of(view, finding).is_some_and(|failing| {
            crate::workload::of_pod(view, failing.pod) != workload
                && started_before_change(failing.pod, object)
        });

        if failed_at_once && config.kind == "Secret" && !has_old_caller {
            let reason = format!("so that it reads the new values of {config}");
            finding.actions.push(Action::Restart { workload, reason });
        } else {
            finding.remedy.push(format!("if the pods need the new values of {config}, restart {workload}"));
        }
        return;
    }

    // The old template would run with the new configuration. Only Helm restores both.
    let has_deployer = |object: &Value| managed_by::deployer(object).is_some();
    if !has_deployer(object) || !crate::workload::get(view, &workload).is_some_and(has_deployer) {
        finding.actions.retain(|action| !matches!(action, Action::RollBack(_)));
    }
    finding
        .remedy
        .push(format!("if the change to {config} is the cause, revert it, then restart {workload}"));

    let is_edited =
        |applied: Value| applied["data"].entries().any(|(key, value)| object["data"][key.as_str()] != *value);
    if failed_at_once && config.kind == "ConfigMap" && last_applied(object).is_some_and(is_edited) {
        finding.actions.insert(0, Action::Reapply { config, workload });
    }
}

/// Returns whether no container of a pod has started since a ConfigMap or Secret was last written.
fn started_before_change(pod: &Value, object: &Value) -> bool {
    let written = written_at(object, &[]);

    containers(pod).iter().all(|container| {
        container.is_done(pod) || container.running_since().is_some_and(|start| Some(start) < written)
    })
}

fn has_data(fields: &Value) -> bool {
    !fields["f:data"].is_null() || !fields["f:binaryData"].is_null()
}

/// Returns the last write after an object's creation by a manager whose `fieldsV1` are of interest.
fn last_update(object: &Value, is_of_interest: impl Fn(&Value) -> bool) -> Option<(Time, FieldManager<'_>)> {
    let last =
        writers(object).filter(|writer| is_of_interest(writer.fields())).max_by_key(FieldManager::time)?;
    let time = last.time()?;

    (time.since(created_at(object)?) > SAME_WRITE).then_some((time, last))
}

/// Names the keys that a manager wrote. The only manager of an object has all keys, whichever it changed.
pub(super) fn keys(object: &Value, manager: FieldManager<'_>) -> String {
    let fields = manager.fields()["f:data"].entries();
    let keys: Vec<&str> = fields.filter_map(|(field, _)| field.as_str().strip_prefix("f:")).collect();

    let is_known = writers(object).count() > 1 && !keys.is_empty() || keys.len() == 1;
    if is_known { format!(", {}", quoted_names("key", &keys)) } else { String::new() }
}

/// Says who last changed a field of an object's spec, if that was after the object's creation.
pub(super) fn explain_field(
    diagnoser: &Diagnoser<'_, '_>,
    finding: &mut Finding,
    object: &Value,
    field: &str,
) {
    let update = last_update(object, |fields| !fields["f:spec"][&*format!("f:{field}")].is_null());

    if let Some((time, by)) = update {
        let ago = Age::of(diagnoser.view, Some(time)).ago();
        let text =
            format!("{}, which manages spec.{field}, last changed the {} {ago}", by.name(), object.kind());
        observe(finding, ObservationKind::Change, text);
    }
}
