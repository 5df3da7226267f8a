//! Status conditions as evidence.

use object::{ObjectExt, Time, Value};
use report::Evidence;

use crate::age::created_at;
use crate::format::cause;

/// Returns a field of a condition as evidence.
pub(crate) fn evidence(object: &Value, kind: &str, field: &str, expected: &str) -> Evidence {
    let conditions = object.conditions();
    let Some(index) = conditions.iter().position(|condition| condition["type"] == kind) else {
        return Evidence::new("/status/conditions", format!("no {kind} condition")).expected(expected);
    };
    let observed = conditions[index][field].str();
    Evidence::new(format!("/status/conditions/{index}/{field}"), observed).expected(expected)
}

/// Returns a condition's `lastTransitionTime`, or else the object's creation time.
pub(crate) fn since(object: &Value, kind: &str) -> Option<Time> {
    let changed = object.condition(kind)["lastTransitionTime"].as_time();
    changed.or_else(|| created_at(object))
}

/// Returns a condition's message, or else its reason.
pub(crate) fn message(condition: &Value) -> String {
    let message = condition["message"].str();
    cause(if message.is_empty() { condition["reason"].str() } else { message })
}
