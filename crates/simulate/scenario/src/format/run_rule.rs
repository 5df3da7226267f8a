//! Rules that apply to a whole run rather than to each of its states.

use super::model::ObjectSelector;
use super::trigger::read_field;
use document::{Fields, Node, Read};
use object::Value;
use rules::faultless::{self, Hides, Mask};
use std::time::Duration;

/// The rule that requires queues to recover from overload.
pub(crate) const LEAVES_OVERLOAD: &str = "leaves-overload";
const MEETS_LATENCY_SLOS: &str = "meets-latency-slos";
const FIGURE_AT_MOST: &str = "figure-at-most";
/// The rule that compares the final objects with earlier ones.
pub const SAME_AS_BEFORE: &str = "same-as-before";
/// The rule that requires a user's controller to work at the end of a run.
pub const CONTROLLER_HEALTHY: &str = "controller-healthy";

/// The name and summary of each rule.
pub const RUN_RULES: [(&str, &str); 6] = [
    (
        faultless::RULE,
        "with and without injected faults, the final objects and the numbers of creations and deletions are the same",
    ),
    (
        SAME_AS_BEFORE,
        "apart from their status, the final objects (field `objects`, by default all) are the same as at an earlier time (field `at`)",
    ),
    (
        CONTROLLER_HEALTHY,
        "at the end of the run, your controller has none of the problems in the field `problems`, by default none except unanswered requests",
    ),
    (
        LEAVES_OVERLOAD,
        "no queue of requests or events holds more than one second of work, and no API server is at its request limit",
    ),
    (
        MEETS_LATENCY_SLOS,
        "for each verb and resource, 99% of the requests take at most 1 second, or 30 seconds for a list",
    ),
    (
        FIGURE_AT_MOST,
        "a measurement of the simulation (field `figure`) does not exceed a limit (field `max`)",
    ),
];

/// A whole-run rule with its parameters.
#[derive(Clone, Debug, PartialEq)]
pub enum RunRule {
    /// The run matches the fault-free run, except for masked differences.
    Faultless(Vec<Mask>),
    /// The final objects match earlier ones.
    SameAsBefore(Earlier),
    /// The run ends without the problems that have these keys, or without any.
    ControllerHealthy(Vec<String>),
    /// The queues recover from overload.
    LeavesOverload,
    /// The requests meet SIG Scalability's SLOs for API call latency.
    MeetsLatencySlos,
    /// A figure stays within a bound.
    FigureAtMost(String, f64),
}

/// The earlier objects with which the final ones are compared.
#[derive(Clone, Debug, PartialEq)]
pub struct Earlier {
    pub at: Duration,
    /// Empty for all.
    pub objects: Vec<ObjectSelector>,
    pub masks: Vec<Mask>,
}

/// Parses the parameters of a whole-run rule; `None` for any other rule.
pub(super) fn read_run_rule(rule: &str, property: &mut Fields<'_>) -> Read<Option<RunRule>> {
    if RUN_RULES.iter().all(|(name, _)| *name != rule) {
        return Ok(None);
    }
    let none = Value::map();
    let node = property.get("parameters").unwrap_or_else(|| property.node().clone());
    let node = if property.node().value["parameters"].is_null() {
        Node { document: node.document, value: &none, pointer: node.pointer }
    } else {
        node
    };
    let mut fields = node.fields()?;
    let rule = match rule {
        LEAVES_OVERLOAD => RunRule::LeavesOverload,
        MEETS_LATENCY_SLOS => RunRule::MeetsLatencySlos,
        FIGURE_AT_MOST => RunRule::FigureAtMost(
            fields.require("figure")?.text()?.to_owned(),
            fields.require("max")?.number()?,
        ),
        SAME_AS_BEFORE => RunRule::SameAsBefore(Earlier {
            at: fields.require("at")?.duration()?,
            objects: fields
                .or("objects", Vec::new(), |node| node.items()?.iter().map(read_selector).collect())?,
            masks: read_masks(&mut fields)?,
        }),
        CONTROLLER_HEALTHY => RunRule::ControllerHealthy(fields.or("problems", Vec::new(), |node| {
            node.items()?.iter().map(|key| key.text().map(str::to_owned)).collect()
        })?),
        _ => RunRule::Faultless(read_masks(&mut fields)?),
    };
    fields.finish()?;
    Ok(Some(rule))
}

fn read_selector(node: &Node<'_>) -> Read<ObjectSelector> {
    let mut fields = node.fields()?;
    let selector = ObjectSelector {
        kind: fields.require("kind")?.text()?.to_owned(),
        namespace: fields.text("namespace")?,
        name: fields.text("name")?,
    };
    fields.finish()?;
    Ok(selector)
}

fn read_masks(fields: &mut Fields<'_>) -> Read<Vec<Mask>> {
    fields.or("masks", Vec::new(), |node| node.items()?.iter().map(read_mask).collect())
}

fn read_mask(node: &Node<'_>) -> Read<Mask> {
    let mut fields = node.fields()?;
    let is_any = fields.maybe("counts", |node| node.word(&[("any", true), ("fewer", false)]))?;
    let hides = match (fields.maybe("field", read_field)?, is_any) {
        (Some(_), Some(_)) => {
            return Err(node.error("a mask cannot have both `field` and `counts`; write two masks"));
        }
        (Some(field), None) => Hides::Field(field),
        (None, Some(true)) => Hides::Counts,
        (None, Some(false)) => Hides::Fewer,
        (None, None) => Hides::Object,
    };
    let mask = Mask {
        kind: fields.text("kind")?,
        namespace: fields.text("namespace")?,
        name: fields.text("name")?,
        hides,
    };
    fields.finish()?;
    if mask.hides == Hides::Object
        && [&mask.kind, &mask.namespace, &mask.name].iter().all(|it| matches!(it.as_str(), "" | "*"))
    {
        return Err(node.error("this mask would ignore every difference; set `kind`, `field` or `counts`"));
    }
    Ok(mask)
}

pub fn write_mask(mask: &Mask) -> Value {
    let hides = match &mask.hides {
        Hides::Object => ("field", String::new()),
        Hides::Field(field) => ("field", field.to_string()),
        Hides::Counts => ("counts", "any".to_owned()),
        Hides::Fewer => ("counts", "fewer".to_owned()),
    };
    let mut written = Value::map();
    for (key, text) in
        [("kind", &mask.kind), ("namespace", &mask.namespace), ("name", &mask.name), (hides.0, &hides.1)]
    {
        written.set_or_omit(&[key], text);
    }
    written
}
