//! Parses the events that start and end faults.

use super::fault::FaultPlan;
use controlplane::Trigger;
use document::{Fields, Node, Read};
use object::{FieldPath, Value, value};
use store::EventKind;

const EVENTS: [(&str, EventKind); 3] =
    [("created", EventKind::Created), ("updated", EventKind::Updated), ("deleted", EventKind::Deleted)];
/// The maximum length of a field path.
const DEPTH_MAX: usize = 100;

/// The events that start and end one fault.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Triggers {
    /// The event that starts the fault.
    pub when: Option<Trigger>,
    /// Events count only after this other fault has started.
    pub after: Option<String>,
    /// The event that ends the fault.
    pub until: Option<Trigger>,
}

impl Triggers {
    /// Returns the processes that the triggers name.
    pub(crate) fn processes(&self) -> impl Iterator<Item = &str> {
        let named = self.when.iter().chain(&self.until).flat_map(|trigger| [&*trigger.by, &*trigger.seen_by]);
        named.filter(|name| !name.is_empty())
    }
}

/// Parses the triggers of a fault. They may refer to `earlier` faults.
pub(super) fn read_triggers(fields: &mut Fields<'_>, earlier: &[FaultPlan]) -> Read<Triggers> {
    let mut triggers = Triggers::default();
    let written = fields.node().value;
    if let Some(when) = fields.get("when") {
        if !written["at"].is_null() {
            return Err(when.error("set either `at` or `when`, not both"));
        }
        let mut fields = when.fields()?;
        triggers.after = fields.maybe("after", |node| match node.text()? {
            name if earlier.iter().any(|plan| plan.name == name) => Ok(name.to_owned()),
            name => Err(node.error(format!("no earlier fault is named {name:?}"))),
        })?;
        triggers.when = Some(read_trigger(fields)?);
    }
    if written["until"].as_map().is_some() {
        triggers.until = Some(read_trigger(fields.require("until")?.fields()?)?);
    }
    Ok(triggers)
}

fn read_trigger(mut fields: Fields<'_>) -> Read<Trigger> {
    let node = fields.node().clone();
    // Null is meaningful here: it matches an absent field.
    let [from, to] =
        ["from", "to"].map(|name| fields.get(name).map(|it| it.value).or(node.value.get(name)).cloned());
    let trigger = Trigger {
        kind: fields.require("kind")?.text()?.to_owned(),
        namespace: fields.text("namespace")?,
        name: fields.text("name")?,
        event: fields.maybe("event", |node| node.word_for("event", &EVENTS))?,
        field: fields.maybe("field", read_field)?,
        from,
        to,
        by: fields.text("by")?,
        answered: fields.or("answered", false, Node::bool)?,
        seen_by: fields.text("seenBy")?,
        nth: fields.or("nth", 1, |node| node.int(1, 1_000_000_000))?.unsigned_abs(),
    };
    fields.finish()?;
    if trigger.field.is_none() && (trigger.from.is_some() || trigger.to.is_some()) {
        return Err(node.error("`from` and `to` require `field`"));
    }
    if trigger.answered && (trigger.by.is_empty() || !trigger.seen_by.is_empty()) {
        return Err(node.error("`answered` requires `by`, and cannot be combined with `seenBy`"));
    }
    Ok(trigger)
}

pub(super) fn read_field(node: &Node<'_>) -> Read<FieldPath> {
    let field = FieldPath::parse(node.text()?);
    if field.0.is_empty()
        || field.0.len() > DEPTH_MAX
        || node.text()?.contains('[')
        || node.text()?.starts_with('/')
    {
        return Err(node.error("invalid field path: expected a path such as spec.containers.0.image"));
    }
    Ok(field)
}

/// Returns a commit trigger in the syntax of scenario files.
pub fn write_trigger(trigger: &Trigger) -> Value {
    let event = EVENTS.iter().find(|(_, kind)| Some(*kind) == trigger.event).map(|(word, _)| *word);
    let all = value!({
        "kind": &trigger.kind, "namespace": &trigger.namespace, "name": &trigger.name, "event": event,
        "field": trigger.field.as_ref().map(ToString::to_string), "by": &trigger.by,
        "nth": (trigger.nth > 1).then_some(trigger.nth),
    });
    all.entries()
        .filter(|(_, value)| !value.is_empty())
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}
