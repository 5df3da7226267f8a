//! The differences between two pod templates, in few words.

use object::diff::{Change, Step, changes};
use object::{OrderBy, Value};
use redact::ShownChange;

use crate::format::listed;

/// How many differences a diagnosis names.
const NAMED_MAX: usize = 4;
/// How many characters of a value it shows.
const VALUE_CHARS_MAX: usize = 90;

/// The fields of a container that most often break it, in that order.
pub(super) const SUSPECTS: [&str; 5] = ["image", "command", "args", "env", "resources"];

/// Returns the changes from one template to another, the most suspect first. An added or removed map is split into
/// its fields.
pub(super) fn between<'a>(old: &'a Value, new: &'a Value) -> Vec<Change<'a>> {
    let mut found: Vec<Change<'a>> = changes(old, new).into_iter().flat_map(split).collect();

    found.order_by_key(|change| {
        let suspect = SUSPECTS.iter().position(|suspect| has_field(change, suspect));
        (change.path.first() == Some(&Step::Field("metadata")), suspect.unwrap_or(SUSPECTS.len()))
    });
    found
}

fn split<'a>(change: Change<'a>) -> Vec<Change<'a>> {
    let is_field = matches!(change.path.last(), Some(Step::Field(_)));
    let whole = change.old.xor(change.new).filter(|_| is_field);

    let child = |step, value| {
        let path = change.path.iter().copied().chain([step]).collect();
        split(Change { path, old: change.old.and(Some(value)), new: change.new.and(Some(value)) })
    };
    match whole {
        Some(map @ Value::Map(_)) => {
            map.entries().flat_map(|(key, value)| child(Step::Field(key.as_str()), value)).collect()
        }
        Some(list) if !list.items().is_empty() && list.items().iter().all(|item| !item["name"].is_null()) => {
            let named = |(at, item): (usize, &'a Value)| {
                child(Step::Item { at, known_by: Some(("name", &item["name"])) }, item)
            };
            list.items().iter().enumerate().flat_map(named).collect()
        }
        _ => vec![change],
    }
}

pub(super) fn has_field(change: &Change<'_>, name: &str) -> bool {
    change.path.iter().any(|step| matches!(step, Step::Field(field) if *field == name))
}

/// Returns the name of the container in which a change is.
pub(super) fn container_of<'a>(change: &Change<'a>) -> Option<&'a str> {
    match change.path[..] {
        [
            Step::Field("spec"),
            Step::Field("containers" | "initContainers"),
            Step::Item { known_by, .. },
            ..,
        ] => known_by?.1.as_str(),
        _ => None,
    }
}

/// A change for display, with only the values that are known to be harmless.
pub(super) struct Shown {
    /// The path within the only container, or else within the pod's spec.
    pub(super) field: String,
    pub(super) old: Option<String>,
    pub(super) new: Option<String>,
}

impl Shown {
    pub(super) fn of(change: &Change<'_>, old: &Value, new: &Value) -> Self {
        let is_only_container =
            new["spec"]["containers"].items().len() == 1 && has_field(change, "containers");
        let skipped = match change.path[..] {
            [_, _, _, _, ..] if is_only_container => 3,
            [Step::Field("spec"), _, ..] => 1,
            _ => 0,
        };
        let field = Change { path: change.path[skipped..].to_vec(), old: None, new: None }.place();

        // The path of a variable already has its name.
        let format = if has_field(change, "env") { value_of_variable } else { Value::to_string };
        let ShownChange { old, new } = ShownChange::of(change, old, new, VALUE_CHARS_MAX, format);

        Self { field, old, new }
    }
}

fn value_of_variable(variable: &Value) -> String {
    variable.get("value").or(variable.get("valueFrom")).unwrap_or(variable).to_string()
}

/// Joins the descriptions of the first changes, and counts the others.
pub(super) fn summary(changes: &[Change<'_>], describe: impl Fn(&Change<'_>) -> String) -> String {
    let mut parts: Vec<String> = changes.iter().take(NAMED_MAX).map(describe).collect();

    if changes.len() > NAMED_MAX {
        parts.push(report::plural(changes.len() - NAMED_MAX, "more field"));
    }
    listed(&parts)
}
