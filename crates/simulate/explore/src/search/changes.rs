//! Derives changes of a sample from the schema of its CRD: the edits that a user of the operator could make.
//!
//! Each field gets a few candidate values, and an in-memory API server selects the first one that the CRD allows.

mod example;
mod names;
mod references;
mod validator;
mod values;

#[cfg(test)]
mod tests;

pub use example::example;
pub use references::{Reference, references};
pub use validator::{Rejected, Validator, schema_of};
pub(super) use values::KEY;

use names::Meaning;
use object::{FieldPath, ObjectExt, OrderBy, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of changes of one sample.
pub const CHANGES_MAX: usize = 200;
/// The maximum number of fields that are visited.
const FIELDS_MAX: usize = 5_000;
/// The maximum depth of a changed field.
const DEPTH_MAX: usize = 12;
/// The maximum number of absent parents that a change creates.
const ABSENT_PARENTS_MAX: usize = 2;
/// The maximum number of items of a list whose fields are changed.
const ITEMS_MAX: usize = 2;

/// What each level of nesting adds to the rank of a change. Changes with a low rank come first.
const RANK_PER_LEVEL: usize = 2;
/// What a field that the sample omits adds to the rank.
const RANK_ABSENT: usize = 4;
/// What each earlier change below the same parent adds to the rank.
const RANK_PER_SIBLING: usize = 2;
/// What a setting of a feature that is switched off adds to the rank.
const RANK_SWITCHED_OFF: usize = 1_000;
/// The rank of a change of an embedded Kubernetes type, which operators usually only copy.
const RANK_EMBEDDED: usize = 1_000_000;

/// A new value for one field of a sample.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    /// A path of map keys, which usually starts with `spec` or `data`. It never leads into a list.
    pub field: FieldPath,
    /// The whole new value of the field. It is never null.
    pub to: Value,
}

/// A change with alternative values, of which the first valid one is used.
struct Candidate {
    field: FieldPath,
    alternatives: Vec<Value>,
    rank: usize,
    /// The map that contains the changed value.
    parent: FieldPath,
    /// The name of the field that holds the embedded Kubernetes type, if the change is inside one.
    embedded: Option<&'static str>,
}

/// A field during the walk over a sample and its schema.
#[derive(Clone)]
struct Field<'a> {
    path: FieldPath,
    /// The key of the field or, for an item, of its list.
    name: &'a str,
    schema: &'a Value,
    /// The value after defaulting; null if the field is absent.
    value: &'a Value,
    absent_parents: usize,
    embedded: Option<&'static str>,
}

/// Returns changes of a sample that its CRD allows. Those most likely to exercise the operator's own logic come first.
///
/// Without a CRD, only the fields that the sample has are changed.
pub fn of(crd: Option<&Value>, sample: &Value) -> Vec<Change> {
    let schema = crd.map_or(&Value::Null, |crd| schema_of(crd, sample.api_version()));
    // A sample that is valid only after a mutating webhook cannot be checked here.
    let stored = crd.and_then(|crd| {
        let validator = Validator::new(crd, sample.api_version()).ok()?;
        Some((validator.create(sample).ok()?, validator))
    });
    let object = stored.as_ref().map_or(sample, |(object, _)| object);

    let mut walk = Walk { sample, fields_left: FIELDS_MAX };
    let mut candidates = Vec::new();
    for name in roots(schema, object) {
        candidates.extend(walk.visit(&Field {
            path: FieldPath::default().child(name),
            name,
            schema: &schema["properties"][name],
            value: &object[name],
            absent_parents: 0,
            embedded: None,
        }));
    }
    sort(&mut candidates);

    let mut changes = Vec::<Change>::new();
    let mut embedded = BTreeSet::new();
    for Candidate { field, alternatives, embedded: inside, .. } in candidates {
        if changes.len() == CHANGES_MAX || inside.is_some_and(|name| embedded.contains(name)) {
            continue;
        }
        let is_allowed = |change: &Change| {
            change.to != *field.get(object)
                && !changes.contains(change)
                && stored.as_ref().is_none_or(|(object, validator)| validator.allows(object, change))
        };
        let mut alternatives = alternatives.into_iter().map(|to| Change { field: field.clone(), to });
        if let Some(change) = alternatives.find(is_allowed) {
            changes.push(change);
            embedded.extend(inside);
        }
    }
    changes
}

/// Returns the top-level fields that hold what the user wants. Some kinds have these in place of a `spec`.
fn roots<'a>(schema: &Value, object: &'a Value) -> Vec<&'a str> {
    if let Some(name) = ["spec", "data"].into_iter().find(|name| !object[*name].is_null()) {
        return vec![name];
    }
    if schema.is_null() || !schema["properties"]["spec"].is_null() {
        return vec!["spec"];
    }

    let names = object.entries().map(|(name, _)| name.as_str());
    names.filter(|name| !matches!(*name, "apiVersion" | "kind" | "metadata" | "status")).collect()
}

/// Sorts by rank, so that each parent is represented before any parent has many changes.
fn sort(candidates: &mut [Candidate]) {
    candidates.order_by_key(|candidate| candidate.rank);
    let mut earlier = BTreeMap::<FieldPath, usize>::new();
    for candidate in candidates.iter_mut().filter(|candidate| candidate.embedded.is_none()) {
        let siblings = earlier.entry(candidate.parent.clone()).or_default();
        // The fields directly below `spec` are unrelated to each other.
        candidate.rank += *siblings * if candidate.parent.0.len() > 1 { RANK_PER_SIBLING } else { 1 };
        *siblings += 1;
    }
    candidates.order_by_key(|candidate| candidate.rank);
}

struct Walk<'a> {
    sample: &'a Value,
    fields_left: usize,
}

impl Walk<'_> {
    /// Returns the candidates for a field and for everything below it.
    fn visit(&mut self, field: &Field<'_>) -> Vec<Candidate> {
        if self.fields_left == 0 || field.path.0.len() > DEPTH_MAX {
            return Vec::new();
        }
        self.fields_left -= 1;
        let is_list = field.value.as_list().is_some() || field.schema["type"] == "array";
        let is_map = field.value.as_map().is_some() || field.schema["type"] == "object";
        match field.embedded {
            Some(names::CLAIM) if field.value.is_empty() && names::is_claim(field.schema) => {
                vec![self.candidate(field, Meaning::Storage, names::embedded_values(names::CLAIM))]
            }
            Some(names::CLAIM) if field.value.is_empty() => Vec::new(),
            Some(name) if field.value.is_empty() && (is_list || is_map) => {
                vec![self.candidate(field, Meaning::Other, names::embedded_values(name))]
            }
            _ if is_list => self.visit_list(field),
            _ if is_map => self.visit_map(field),
            _ if self.sample.kind() == "Secret" => {
                vec![self.candidate(field, Meaning::Other, vec![values::BASE64.into()])]
            }
            _ => {
                let value = if field.value.is_null() { &field.schema["default"] } else { field.value };
                let meaning = Meaning::of(&field.path, field.schema, value);
                let changes = values::others(field.name, meaning, field.schema, value).into_iter();
                changes.map(|alternatives| self.candidate(field, meaning, alternatives)).collect()
            }
        }
    }

    fn visit_map(&mut self, field: &Field<'_>) -> Vec<Candidate> {
        let is_absent = field.value.is_null() && field.path.0.len() > 1;
        if is_absent && field.absent_parents == ABSENT_PARENTS_MAX {
            return Vec::new();
        }

        let properties = &field.schema["properties"];
        let additional = &field.schema["additionalProperties"];
        let declared = properties.entries().filter(|_| field.embedded.is_none());
        let names: BTreeSet<&str> =
            field.value.entries().chain(declared).map(|(key, _)| key.as_str()).collect();
        let mut found = Vec::new();
        for name in names.iter().copied() {
            let schema = properties.get(name).unwrap_or(additional);
            found.extend(self.visit(&Field {
                path: field.path.child(name),
                name,
                schema,
                value: &field.value[name],
                absent_parents: field.absent_parents + usize::from(is_absent),
                embedded: field.embedded.or_else(|| names::embedded(name, schema)),
            }));
        }

        // A map that accepts any key gets a new entry.
        let is_open = additional.as_map().is_some()
            || field.schema["x-kubernetes-preserve-unknown-fields"].bool() && properties.is_empty()
            || field.schema.is_null() && names::is_open_map(field.name);
        if is_open && field.embedded != Some(names::CLAIM) && self.sample.kind() != "Secret" {
            let entry = Field { path: field.path.child(values::KEY), value: &Value::Null, ..field.clone() };
            let value =
                if additional.as_map().is_some() { example("", additional) } else { values::WORD.into() };
            found.push(self.candidate(&entry, Meaning::of_collection(field.name), vec![value]));
        }

        let switch = names.into_iter().find(|key| names::is_switch(key));
        if let Some(switch) = switch.filter(|key| field.value[*key].as_bool() == Some(false)) {
            let settings = found.iter_mut().filter(|it| it.field != field.path.child(switch));
            settings.for_each(|setting| setting.rank += RANK_SWITCHED_OFF);
        }

        // Setting a field in an absent map creates the map, which then needs its required fields.
        if field.value.is_null() {
            let required = example::required(field.name, field.schema);
            found = found.into_iter().map(|candidate| candidate.within(&field.path, &required)).collect();
        }

        // A feature that is switched on often needs its other fields, even if the schema does not require them.
        let declared = switch.filter(|key| properties.get(key).is_some());
        if let Some(switch) = declared.filter(|key| !field.value[*key].bool() && field.embedded.is_none()) {
            let filled = example::filled(field.schema, field.value).with(&[switch], true);
            let mut candidate = self.candidate(field, Meaning::Switch, vec![filled]);
            candidate.parent = field.path.clone();
            candidate.rank += RANK_PER_LEVEL + 1;
            found.push(candidate);
        }

        found
    }

    fn visit_list(&mut self, field: &Field<'_>) -> Vec<Candidate> {
        let items = field.value.items();
        let schema = &field.schema["items"];
        let meaning = Meaning::of_collection(field.name);
        let longer = values::new_items(field.name, schema, items).into_iter();
        let longer = longer.map(|item| items.iter().cloned().chain([item]).collect()).collect();
        let mut found = vec![self.candidate(field, meaning, longer)];
        if let Some((_, rest)) = items.split_last() {
            found.push(self.candidate(field, meaning, vec![rest.to_vec().into()]));
        }
        for (index, value) in items.iter().enumerate().take(ITEMS_MAX).filter(|(_, it)| it.as_map().is_some())
        {
            let item = Field { path: field.path.child(&index.to_string()), schema, value, ..field.clone() };
            found.extend(self.visit(&item).into_iter().map(|it| it.within(&field.path, field.value)));
        }
        found
    }

    fn candidate(&self, field: &Field<'_>, meaning: Meaning, alternatives: Vec<Value>) -> Candidate {
        let parent = FieldPath(field.path.0[..field.path.0.len() - 1].to_vec());
        // An operator acts on the size, the storage and the image of an embedded template.
        let embedded = field.embedded.filter(|_| !meaning.is_essential());
        let is_absent = field.path.get(self.sample).is_null();
        // Switching a feature off makes an operator delete objects, which is where stale reads do harm.
        let is_switched_on = meaning == Meaning::Switch && field.value.bool();
        let comes_first = is_switched_on || meaning.is_essential() && !field.value.is_null();
        let depth = if comes_first { 0 } else { parent.0.len() };
        let rank = meaning.rank()
            + depth * RANK_PER_LEVEL
            + if is_absent { RANK_ABSENT } else { 0 }
            + if embedded.is_some() { RANK_EMBEDDED } else { 0 };
        Candidate { field: field.path.clone(), alternatives, rank, parent, embedded }
    }
}

impl Candidate {
    /// Returns the same change as a new value for `ancestor`, whose other contents are those of `base`.
    fn within(self, ancestor: &FieldPath, base: &Value) -> Self {
        let rest = FieldPath(self.field.0[ancestor.0.len()..].to_vec());
        let alternatives = self.alternatives.iter().map(|to| rest.replace(base, to)).collect();
        Self { field: ancestor.clone(), alternatives, ..self }
    }
}
