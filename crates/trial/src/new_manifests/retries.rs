//! The rejections that do not fail a change, because the tool gets past them, the base has them too, or they rest on an
//! assumption. The simulation is then repeated with another request for the object.

use super::KINDS_WITH_DATA;
use super::edits::changed_fields;
use super::plan::Plan;
use super::requests::Item;
use super::results::{Doubt, Results};
use object::{ObjectExt, Value};
use report::{Finding, ObjectRef, Outcome};
use scenario::InitialState;
use std::collections::{BTreeMap, BTreeSet};

/// What precedes the list of unknown fields in a message of the API server.
const UNKNOWN_FIELDS: &str = "strict decoding error: ";
/// What it says if a server-side apply does not fit the schema.
const UNTYPED: &str = "failed to create typed patch object";
const INVALID: &str = " is invalid: ";
/// What it says if a Service does not fit the address ranges, IP families or node ports of the cluster.
const OUTSIDE_NETWORK: [&str; 3] =
    ["does not match the current range", "not in the valid range", "not configured"];
const NOT_EXPANDABLE: &str = "must support resize";
const UNBOUND: &str = "for bound claims";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Retry {
    /// Server-side apply stops at a problem of the base, which may hide a new one.
    ClientSide,
    /// The API server drops unknown fields.
    Lenient,
    /// The object is deleted and created again.
    Replace,
    Skip,
}

#[derive(Clone)]
struct Cause {
    message: String,
    is_in_base: bool,
    /// What is unknown, and may be why the object is rejected.
    unknown: Option<&'static str>,
}

#[derive(Clone, Default)]
pub(super) struct Retries(BTreeMap<ObjectRef, BTreeMap<Retry, Cause>>);

impl Retries {
    pub(super) fn has(&self, item: &Item, retry: Retry) -> bool {
        self.0.get(&item.name()).is_some_and(|retries| retries.contains_key(&retry))
    }

    /// Returns whether a rejected object gets another attempt. `of_base` is why its manifest in the base is rejected.
    pub(super) fn add(
        &mut self,
        plan: &Plan<'_>,
        copy: &InitialState,
        item: &Item,
        message: &str,
        of_base: Option<&str>,
    ) -> bool {
        let object = &item.object;
        let unit = plan.unit_of(&item.name());

        let is_in_base = of_base.is_some_and(|old| adds_no_problem(message, old));
        let unknown = unknown_cause(plan, copy, item, message).or_else(|| {
            let accepted = plan.in_base(object).filter(|_| of_base.is_none()).unwrap_or(&Value::Null);
            let is_unknown = unit.source.has_unknown_values?;

            (is_unknown(&Value::from(message)) || changes_unknown(accepted, object, is_unknown))
                .then_some("one of its values")
        });
        let can_replace = unit.forces(object)
            && item.find(plan.cluster).is_some()
            && !KINDS_WITH_DATA.contains(&object.kind())
            && !self.has(item, Retry::Replace);

        let retry = if message.contains(UNKNOWN_FIELDS) {
            (is_in_base || unit.is_lenient(object)).then_some(Retry::Lenient)
        } else if message.contains(UNTYPED) && (is_in_base || unknown.is_some()) {
            Some(Retry::ClientSide)
        } else if is_in_base {
            Some(Retry::Skip)
        } else if message.contains(INVALID) && can_replace {
            Some(Retry::Replace)
        } else {
            unknown.map(|_| Retry::Skip)
        };

        let cause = Cause { message: message.to_owned(), is_in_base, unknown };
        retry.is_some_and(|retry| self.0.entry(item.name()).or_default().insert(retry, cause).is_none())
    }

    pub(super) fn report(&self, plan: &Plan<'_>, results: &mut Results) {
        for item in plan.sent() {
            let name = item.name();
            let Some(retries) = self.0.get(&name).filter(|_| !results.seen.rejected.contains(&name)) else {
                continue;
            };
            let last = retries.iter().rfind(|(retry, _)| **retry != Retry::Replace);
            let Some((retry, Cause { message, is_in_base, unknown })) = last else { continue };

            let unit = plan.unit_of(&name);
            if *retry == Retry::Lenient && unit.is_lenient(&item.object) {
                results
                    .findings
                    .extend((!is_in_base).then(|| dropped_fields(name, unit.tool.name(), message)));
            } else if *is_in_base {
                report_existing(plan, &item.object, message, results);
            } else if let Some(unknown) = unknown {
                let reason = format!("{unknown} is unknown, which may be why it is rejected: {message}");
                results.doubt(Doubt::NotSimulated, name, reason);
            }
        }
    }
}

/// Returns what the simulation had to make up, if a rejection may be due to that.
fn unknown_cause(plan: &Plan<'_>, copy: &InitialState, item: &Item, message: &str) -> Option<&'static str> {
    let object = &item.object;
    let has_no_cluster = copy.made_nodes() > 0;

    if object.kind() == "Service" && has_no_cluster && OUTSIDE_NETWORK.iter().any(|it| message.contains(it)) {
        return Some("the service network of the cluster");
    }

    if object.kind() == "PersistentVolumeClaim"
        && let Some((stored, live)) = item.stored_in(copy).zip(item.find(plan.cluster))
    {
        let is_class_assumed = copy.is_assumed("StorageClass", "", stored["spec"]["storageClassName"].str());
        let is_resized =
            live["spec"].clone().with(&["resources"], &object["spec"]["resources"]) == object["spec"];

        if is_class_assumed && message.contains(NOT_EXPANDABLE)
            || has_no_cluster && is_resized && message.contains(UNBOUND)
        {
            return Some("the storage of the cluster");
        }
    }
    None
}

/// Returns whether a manifest differs from an accepted one in a value that is unknown on either side.
fn changes_unknown(old: &Value, new: &Value, is_unknown: fn(&Value) -> bool) -> bool {
    match (old, new) {
        _ if old == new => false,
        (Value::Map(_), Value::Map(_)) => changed_fields(old, new, &[])
            .into_iter()
            .any(|key| is_unknown(&Value::from(key)) || changes_unknown(&old[key], &new[key], is_unknown)),
        (Value::List(_), Value::List(_)) if old.items().len() == new.items().len() => {
            old.items().iter().zip(new.items()).any(|(old, new)| changes_unknown(old, new, is_unknown))
        }
        _ => is_unknown(old) || is_unknown(new),
    }
}

/// Records that a manifest is rejected in the base too. That leaves the change undecided if it edits the manifest.
pub(super) fn report_existing(plan: &Plan<'_>, manifest: &Value, message: &str, results: &mut Results) {
    let doubt = if plan.is_unchanged(manifest) { Doubt::NotApplied } else { Doubt::NotSimulated };
    results.doubt(doubt, ObjectRef::of(manifest), format!("it is rejected in the base too: {message}"));
}

/// Returns whether an earlier message of the API server lists all problems of a new one.
pub(super) fn adds_no_problem(new: &str, old: &str) -> bool {
    problems(new).is_subset(&problems(old))
}

fn problems(message: &str) -> BTreeSet<&str> {
    let parts = message.split_once(UNKNOWN_FIELDS).or(message.split_once(INVALID));
    let list = parts.map_or(message, |(_, list)| list);

    list.split(", ").map(|problem| problem.trim_matches(['[', ']'])).collect()
}

fn dropped_fields(object: ObjectRef, tool: &str, message: &str) -> Finding {
    let fields = message.split_once(UNKNOWN_FIELDS).map_or(message, |(_, fields)| fields);
    let title = format!("{tool} would apply it, but the API server would ignore the {fields}");

    Finding::new(rules::codes::MANIFEST_INVALID, Outcome::Warn, object, title)
        .because(
            "without strict field validation, the API server drops unknown fields, so they have no effect",
        )
        .at_rejected_field(message)
        .remedy("correct the name or the indentation of the field, or remove it")
}
