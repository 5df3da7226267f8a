//! Parses `faults`. A fault is either fixed or drawn at random from ranges and weights.

use super::fault_kind::{FaultKind, read_kind};
use super::trigger::{Triggers, read_triggers};
use document::{Document, Fields, Node, Read};
use object::Value;
use std::time::Duration;

/// One entry of the list of faults.
#[derive(Clone, Debug)]
pub struct FaultPlan {
    /// The name, which `--without` refers to.
    pub name: String,
    pub plan: Plan,
    /// The events that start and end the fault.
    pub triggers: Triggers,
    /// The entry as written in the file.
    pub(crate) written: Value,
}

impl FaultPlan {
    /// Returns whether a step starts the fault.
    pub(crate) fn waits(&self) -> bool {
        matches!(self.plan, Plan::Fixed { at: None, .. }) && self.triggers.when.is_none()
    }

    /// Returns the possible faults. For a random fault, there is one example for each listed value.
    pub fn kinds(&self) -> Vec<FaultKind> {
        match &self.plan {
            Plan::Fixed { kind, .. } => vec![kind.clone()],
            Plan::Drawn(draw) => draw.examples().filter_map(Result::ok).collect(),
        }
    }
}

impl Draw {
    /// Parses each alternative with the first of all its listed values, then with the second, and so on.
    fn examples(&self) -> impl Iterator<Item = Read<FaultKind>> {
        self.of.iter().flat_map(move |alternative| {
            let picks = 0..alternatives(&alternative.template).max(2);
            picks.map(move |pick| {
                read_drawn(self, alternative, &mut |_, n| pick.min(n - 1)).map(|(kind, _)| kind)
            })
        })
    }
}

/// Whether a fault is fixed or random.
#[derive(Clone, Debug)]
pub enum Plan {
    /// Happens exactly as written.
    Fixed {
        /// The start time; `None` if an event or a step starts it.
        at: Option<Duration>,
        /// The duration; `None` to last until all faults stop.
        lasting: Option<Duration>,
        kind: FaultKind,
    },
    /// The number, kinds, start times and durations are random.
    Drawn(Draw),
}

/// The distribution of random faults.
#[derive(Clone, Debug)]
pub struct Draw {
    /// The minimum and maximum number of faults.
    pub count: (u64, u64),
    /// The earliest and latest start time.
    pub between: (Duration, Duration),
    /// The minimum and maximum duration.
    pub lasting: (Duration, Duration),
    pub of: Vec<Alternative>,
    pub(crate) document: Document,
}

/// One kind of fault that can be drawn.
#[derive(Clone, Debug)]
pub struct Alternative {
    /// The weight, relative to the other alternatives.
    pub weight: u64,
    /// The fault as written. A map with `min` and `max` is a range, and a list is a choice.
    pub template: Value,
    pub(crate) pointer: String,
}

/// The maximum number of faults that one entry may draw.
const DRAWN_MAX: u32 = 1000;
/// The start time of a fault that a step starts.
const WITH_STEP: &str = "step";
/// Probabilities are stored in parts per million.
pub(super) const MILLION: f64 = 1e6;

/// Validates faults in another kind of file by the rules of scenarios.
pub fn check_faults(node: &Node<'_>) -> Read<()> {
    match read_faults(node)?.iter().find(|fault| fault.waits()) {
        Some(fault) => Err(node.error(format!(
            "fault {:?} has `at: step`, which is not allowed here; set `at` to a time",
            fault.name
        ))),
        None => Ok(()),
    }
}

pub(crate) fn read_faults(node: &Node<'_>) -> Read<Vec<FaultPlan>> {
    let mut plans: Vec<FaultPlan> = Vec::new();
    for (at, item) in node.items()?.into_iter().enumerate() {
        let mut fields = item.fields()?;
        let name = fields.or("name", format!("fault-{at}"), |name| name.text().map(str::to_owned))?;
        if plans.iter().any(|plan| plan.name == name) {
            return Err(item.error(format!("duplicate fault name {name:?}")));
        }
        let (triggers, plan) = match fields.get("draw") {
            Some(draw) => (Triggers::default(), Plan::Drawn(read_draw(&draw)?)),
            None => (read_triggers(&mut fields, &plans)?, read_fixed(&mut fields)?),
        };
        fields.finish()?;
        plans.push(FaultPlan { name, plan, triggers, written: item.value.clone() });
    }
    Ok(plans)
}

fn read_fixed(fields: &mut Fields<'_>) -> Read<Plan> {
    let written = fields.node().value;
    let at = fields.or("at", written["when"].is_null().then_some(Duration::ZERO), |node| {
        match node.value.str() {
            WITH_STEP => Ok(None),
            _ => node.duration().map(Some),
        }
    })?;
    let lasting = fields.maybe("for", Node::duration)?;
    let until = fields.get("until").filter(|until| until.value.as_map().is_none());
    let lasting = match (lasting, until) {
        (Some(_), Some(until)) => return Err(until.error("set either `for` or `until`, not both")),
        (lasting, None) => lasting,
        (None, Some(until)) => {
            let what = if written["when"].is_null() { "step" } else { "event" };
            let at = at.ok_or_else(|| {
                until.error(format!("use `for` instead of `until`, because the time of the fault's {what} is not known in advance"))
            })?;
            Some(
                until
                    .duration()?
                    .checked_sub(at)
                    .ok_or_else(|| until.error("`until` must not be earlier than `at`"))?,
            )
        }
    };
    let kind = read_kind(fields)?;
    if kind.is_momentary() && (lasting.is_some() || !written["until"].is_null()) {
        return Err(fields
            .node()
            .error(format!("{} happens only once, so it cannot have `for` or `until`", kind.name())));
    }
    Ok(Plan::Fixed { at, lasting, kind })
}

fn read_draw(node: &Node<'_>) -> Read<Draw> {
    let mut fields = node.fields()?;
    let count = read_range(&fields.require("count")?, |node| node.count(DRAWN_MAX).map(|n| n as u64))?;
    let between = read_range_of(&fields.require("between")?, ["from", "to"], Node::duration)?;
    let lasting = read_range(&fields.require("for")?, Node::duration)?;
    let mut of = Vec::new();
    for item in fields.require("of")?.items()? {
        let mut alternative = item.fields()?;
        let weight = alternative.or("weight", 1, |node| node.int(0, 1_000_000))?.unsigned_abs();
        let template = item.value.clone();
        of.push(Alternative { weight, template, pointer: item.pointer.clone() });
    }
    fields.finish()?;
    if of.iter().all(|alternative| alternative.weight == 0) {
        return Err(node.error("at least one weight must be greater than 0"));
    }
    let draw = Draw { count, between, lasting, of, document: node.document.clone() };
    // Parse every possible value once, so that no draw can fail later.
    draw.examples().try_for_each(|example| example.map(|_| ()))?;
    Ok(draw)
}

/// Returns the length of the longest list in a tree.
fn alternatives(template: &Value) -> u64 {
    match template {
        Value::List(list) => list.iter().map(alternatives).max().unwrap_or(0).max(list.len() as u64),
        Value::Map(map) => map.iter().map(|(_, value)| alternatives(value)).max().unwrap_or(0),
        _ => 0,
    }
}

/// Parses a random fault. `choose` decides each open value, given its path and the number of possibilities.
pub(crate) fn read_drawn(
    draw: &Draw,
    alternative: &Alternative,
    choose: &mut dyn FnMut(&str, u64) -> u64,
) -> Read<(FaultKind, Value)> {
    let decided = decide(&alternative.template, "", choose);
    let node = Node { document: &draw.document, value: &decided, pointer: alternative.pointer.clone() };
    let mut fields = node.fields()?;
    fields.get("weight");
    let kind = read_kind(&mut fields)?;
    fields.finish()?;
    Ok((kind, decided))
}

/// Replaces the ranges and choices in a template with single values.
fn decide(template: &Value, path: &str, choose: &mut dyn FnMut(&str, u64) -> u64) -> Value {
    match template {
        Value::List(list) if !list.is_empty() => {
            let at = choose(path, list.len() as u64);
            decide(&list.as_slice()[usize::try_from(at).unwrap_or(0)], path, choose)
        }
        Value::Map(map) if map.len() == 2 && map.contains("min") && map.contains("max") => {
            within(&template["min"], &template["max"], path, choose).unwrap_or_else(|| template.clone())
        }
        Value::Map(map) => {
            let decided = map.iter().map(|(key, value)| {
                let path = if path.is_empty() { key.to_string() } else { format!("{path}.{key}") };
                (key.clone(), decide(value, &path, choose))
            });
            decided.collect()
        }
        other => other.clone(),
    }
}

/// Draws a value from a range: an integer, a probability in millionths, or a duration in milliseconds.
fn within(min: &Value, max: &Value, path: &str, choose: &mut dyn FnMut(&str, u64) -> u64) -> Option<Value> {
    if let (Some(min), Some(max)) = (min.as_i64(), max.as_i64()) {
        let span = max.checked_sub(min).filter(|span| *span >= 0)?.unsigned_abs() + 1;
        return Some(Value::from(min + choose(path, span) as i64));
    }
    let number = |value: &Value| value.as_f64().or_else(|| value.as_i64().map(|n| n as f64));
    if let (Some(min), Some(max)) = (number(min), number(max)) {
        let steps = ((max - min) * MILLION).round();
        return (steps >= 0.0).then(|| Value::from(min + choose(path, steps as u64 + 1) as f64 / MILLION));
    }
    let nanos =
        |value: &Value| object::GoDuration::parse(value.as_str()?).ok().map(object::GoDuration::as_nanos);
    let min = nanos(min)?;
    let max = nanos(max)?;
    let span = max.checked_sub(min).filter(|span| *span >= 0)?.unsigned_abs() / 1_000_000 + 1;
    let drawn = min + choose(path, span) as i64 * 1_000_000;
    Some(Value::from(object::GoDuration::from_nanos(drawn).to_string()))
}

pub(super) fn read_range<'a, T: PartialOrd + Copy>(
    node: &Node<'a>,
    read: impl Fn(&Node<'a>) -> Read<T>,
) -> Read<(T, T)> {
    read_range_of(node, ["min", "max"], read)
}

/// Parses a range. A single value is both the minimum and the maximum.
fn read_range_of<'a, T: PartialOrd + Copy>(
    node: &Node<'a>,
    [low, high]: [&'static str; 2],
    read: impl Fn(&Node<'a>) -> Read<T>,
) -> Read<(T, T)> {
    if node.value.as_map().is_none() {
        let only = read(node)?;
        return Ok((only, only));
    }
    let mut fields = node.fields()?;
    let least = read(&fields.require(low)?)?;
    let most = read(&fields.require(high)?)?;
    fields.finish()?;
    if most < least {
        Err(node.error(format!("{high} must not be less than {low}")))
    } else {
        Ok((least, most))
    }
}
