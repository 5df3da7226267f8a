//! Compares a custom resource whose CRD is not in the input with the other objects of its kind.
//!
//! Only objects that the change leaves alone count against it, because its own earlier manifest may be what it corrects.

use super::plan::Plan;
use super::requests::is_same_kind;
use crate::codes;
use object::{ObjectExt, Value};
use report::{Finding, ObjectRef, Outcome};
use schema::{split_api_version, version_rank};

/// Enough objects to show the schema. The limit keeps a change of many objects from taking quadratic time.
const OTHERS_MAX: usize = 100;

/// The fields that hold Helm values, which differ from chart to chart.
const HELM_VALUES: [&str; 2] = ["values", "valuesObject"];

pub(super) fn check(plan: &Plan<'_>, manifest: &Value) -> Option<Finding> {
    let unchanged = plan.previous.iter().filter(|it| is_same_kind(it, manifest) && plan.is_unchanged(it));
    let context = plan.context.iter().filter(|it| is_same_kind(it, manifest));
    let others: Vec<&Value> = unchanged.chain(context).collect();

    let has_version = |other: &&Value| other.api_version() == manifest.api_version();
    let old = plan.in_base(manifest).filter(has_version);
    if old.is_none() && !others.iter().any(has_version) {
        return older_version(manifest, &others);
    }

    let field = Field {
        pointer: "/spec".to_owned(),
        value: &manifest["spec"],
        old: Vec::from_iter(old.map(|old| &old["spec"])),
        others: others.into_iter().filter(has_version).take(OTHERS_MAX).map(|it| &it["spec"]).collect(),
    };
    let name = ObjectRef::of(manifest);
    field.mismatch(&name, plan.unit_of(&name).source.has_unknown_values)
}

/// A CRD often serves an old version beside the new one, so this is a warning.
fn older_version(manifest: &Value, others: &[&Value]) -> Option<Finding> {
    let own = manifest.api_version();
    let rank = |api_version| version_rank(split_api_version(api_version).1);
    let oldest = others.iter().map(|other| other.api_version()).min_by_key(|&it| rank(it))?;
    if rank(oldest) < rank(own) {
        return None;
    }

    let title = format!("may be rejected: it uses {own}, but the unchanged objects of its kind use {oldest}");
    let finding = Finding::new(codes::ARRIVAL_REFUSED, Outcome::Warn, ObjectRef::of(manifest), title)
        .at_field("/apiVersion")
        .because("its CRD is not in the input, and may no longer serve the older version")
        .remedy(format!("set apiVersion to {oldest}, or add the CRD to the input"));
    Some(finding)
}

/// A field of the manifest, with the values that it has elsewhere. All items of a list count as one field.
struct Field<'a> {
    pointer: String,
    value: &'a Value,
    /// In the same object of the base.
    old: Vec<&'a Value>,
    others: Vec<&'a Value>,
}

impl Field<'_> {
    /// Reports this field or one below it, if no object has had its type there.
    fn mismatch(&self, object: &ObjectRef, is_unknown: Option<fn(&Value) -> bool>) -> Option<Finding> {
        let own = type_of(self.value)?;
        let usual = self.others.iter().copied().find_map(type_of)?;

        // A variable may stand for a value of any type.
        let is_variable = |value: &Value| {
            value.as_str().is_some_and(|text| text.contains('$') || is_unknown.is_some_and(|it| it(value)))
        };
        let mut known = self.old.iter().chain(&self.others);
        if is_variable(self.value) || known.any(|it| type_of(it) == Some(own) || is_variable(it)) {
            let below = self.children().into_iter().filter_map(|child| child.mismatch(object, is_unknown));
            return below.max_by_key(|finding| finding.outcome);
        }

        // A deeper field may be in a part of the schema that allows anything.
        let is_top_level = self.pointer.matches('/').count() <= 2;
        let (outcome, verb) = if is_top_level { (Outcome::Fail, "would") } else { (Outcome::Warn, "may") };

        let path = self.pointer.trim_start_matches('/').replace('/', ".");
        let title =
            format!("{verb} be rejected: {path} is {own}, but {usual} in the other objects of its kind");
        let finding = Finding::new(codes::ARRIVAL_REFUSED, outcome, object.clone(), title)
            .at_field(&self.pointer)
            .because("its CRD is not in the input, but a schema gives a field the same type in all objects")
            .remedy(format!("write {path} as {usual}, or add the CRD to the input if it allows both"));
        Some(finding)
    }

    fn children(&self) -> Vec<Self> {
        let mut children = Vec::new();

        for (key, value) in self.value.entries().filter(|(key, _)| !HELM_VALUES.contains(&key.as_str())) {
            let key = key.as_str();
            children.push(Self {
                pointer: format!("{}/{}", self.pointer, key.replace('~', "~0").replace('/', "~1")),
                value,
                old: self.old.iter().filter_map(|&it| it.get(key)).collect(),
                others: self.others.iter().filter_map(|&it| it.get(key)).collect(),
            });
        }

        for (at, value) in self.value.items().iter().enumerate() {
            children.push(Self {
                pointer: format!("{}/{at}", self.pointer),
                value,
                old: self.old.iter().copied().flat_map(Value::items).collect(),
                others: self.others.iter().copied().flat_map(Value::items).collect(),
            });
        }
        children
    }
}

/// Strings and numbers are not told apart, because many fields take both.
fn type_of(value: &Value) -> Option<&'static str> {
    match value {
        Value::Null => None,
        Value::List(_) => Some("a list"),
        Value::Map(_) => Some("a map"),
        _ => Some("a single value"),
    }
}
