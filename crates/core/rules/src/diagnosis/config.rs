//! ConfigMaps and Secrets that changed shortly before a problem.

use std::time::Duration;

use object::{ObjectExt, Time, Value};
use report::{Finding, ObjectRef, ObservationKind};
use view::managers::{FieldManager, writers};

use super::{Diagnoser, Onset, SKEW, observe};
use crate::age::{Age, created_at};
use crate::format::quoted_names;
use crate::pods::required_objects;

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
        let update =
            last_update(object, |fields| !fields["f:data"].is_null() || !fields["f:binaryData"].is_null());
        let (what, time, by) = match (update, recreated) {
            (Some((time, by)), _) => ("a change to", time, format!(", by {}{}", by.name(), keys(object, by))),
            (None, Some(time)) => ("the creation of", time, String::new()),
            (None, None) => continue,
        };

        if onset.follows(time) {
            let ago = Age::of(view, Some(time)).ago();
            let text = format!("{what} {} ({ago}{by}) preceded the problem", ObjectRef::of(object));
            observe(finding, ObservationKind::Change, text);
        }
    }
}

/// Returns the last write after an object's creation by a manager whose `fieldsV1` are of interest.
fn last_update(object: &Value, is_of_interest: impl Fn(&Value) -> bool) -> Option<(Time, FieldManager<'_>)> {
    let last =
        writers(object).filter(|writer| is_of_interest(writer.fields())).max_by_key(FieldManager::time)?;
    let time = last.time()?;

    (time.since(created_at(object)?) > SAME_WRITE).then_some((time, last))
}

/// Names the keys that a manager wrote. The only manager of an object has all keys, whichever it changed.
fn keys(object: &Value, manager: FieldManager<'_>) -> String {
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
