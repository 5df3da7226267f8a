//! Turns the objects of a view into those that an API server would store, with valid references to their owners.

use super::SkippedObjects;
use crate::format::ObjectImporter;
use object::{CollectMap, ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Counts rejected objects by kind, API version and reason.
#[derive(Default)]
pub(super) struct Rejections(BTreeMap<(String, String, String), usize>);

impl Rejections {
    pub(super) fn add(&mut self, object: &Value, why: &impl ToString) {
        let key = (object.kind().to_owned(), object.api_version().to_owned(), why.to_string());
        *self.0.entry(key).or_default() += 1;
    }

    pub(super) fn summary(self) -> Vec<SkippedObjects> {
        let skipped = |((kind, api_version, why), count)| SkippedObjects {
            what: format!("{kind} ({api_version})"),
            kind,
            api_version,
            why,
            count,
        };
        self.0.into_iter().map(skipped).collect()
    }
}

/// Returns objects as an API server stores them, the objects that it would not store, and why not.
pub(super) fn take_all<'a>(
    importer: &mut ObjectImporter,
    given: impl Iterator<Item = &'a Value>,
) -> (Vec<Value>, Vec<Value>, Vec<SkippedObjects>) {
    let mut left = Rejections::default();
    let mut objects = Vec::new();
    let mut rejected = Vec::new();
    let mut nameless = BTreeSet::new();
    let mut waiting: Vec<&Value> = given.collect();
    // An object that depends on a later one, such as a PriorityClass, is rejected in the first pass.
    for is_last in [false, true] {
        for given in std::mem::take(&mut waiting) {
            match importer.take(given.clone()) {
                Ok(object) => {
                    if given.uid().is_empty() {
                        nameless.insert(object.uid().to_owned());
                    }
                    // The pods of a workload are adjacent. Every simulation reads them all, and shared fields stay in
                    // the CPU's cache.
                    objects.push(object.shared_with(objects.last().unwrap_or(&Value::Null)));
                }
                Err(_) if !is_last => waiting.push(given),
                Err(error) => {
                    left.add(given, &error);
                    rejected.push(given.clone());
                }
            }
        }
    }
    link(&mut objects, &nameless);
    (objects, rejected, left.summary())
}

/// Returns the controllers that would delete objects whose owner may merely be missing from the input.
pub(super) fn blind(objects: &[Value]) -> Vec<&'static str> {
    let known: BTreeSet<&str> = objects.iter().map(ObjectExt::uid).collect();
    let mut blind = Vec::new();
    // Custom resources are not imported, and a file may contain only some objects of a kind.
    if objects.iter().any(|object| object.owners().any(|owner| !known.contains(owner.uid))) {
        blind.push("garbage-collector-controller");
    }
    blind
}

/// Assigns a new UID to an object that was copied by hand. Two owners with one UID would update each other's
/// objects forever.
pub(super) fn separate_uids(objects: &mut [Value]) {
    let references = objects.iter().flat_map(|object| object.owners());
    let named: BTreeSet<(&str, &str)> = references.map(|owner| (owner.uid, owner.name)).collect();
    let is_named = |object: &Value| named.contains(&(object.uid(), object.name()));
    let owners: BTreeSet<&str> =
        objects.iter().filter(|object| is_named(object)).map(ObjectExt::uid).collect();
    let is_copy = |at: &usize| owners.contains(objects[*at].uid()) && !is_named(&objects[*at]);
    for at in (0..objects.len()).filter(is_copy).collect::<Vec<usize>>() {
        let uid = format!("{}-{at}", objects[at].uid());
        objects[at].set(&["metadata", "uid"], uid);
    }
}

/// Resolves references by name to owners that had no UID in the input.
fn link(objects: &mut [Value], nameless: &BTreeSet<String>) {
    if nameless.is_empty() {
        return;
    }
    let key = |kind: &str, namespace: &str, name: &str| format!("{kind} {namespace}/{name}");
    let by_name: BTreeMap<String, String> = objects
        .iter()
        .filter(|object| nameless.contains(object.uid()))
        .map(|object| (key(object.kind(), object.namespace(), object.name()), object.uid().to_owned()))
        .collect_map();
    for object in objects.iter_mut().filter(|object| object.owners().next().is_some()) {
        let namespace = object.namespace().to_owned();
        let uid_of = |owner: &Value| {
            let named =
                |namespace: &str| by_name.get(&key(owner["kind"].str(), namespace, owner["name"].str()));
            named(&namespace).or_else(|| named(""))
        };
        let owners = object["metadata"]["ownerReferences"].items();
        let linked: Vec<Value> = owners
            .iter()
            .map(|owner| {
                uid_of(owner).map_or_else(|| owner.clone(), |uid| owner.clone().with(&["uid"], uid.as_str()))
            })
            .collect();
        if linked != owners {
            object.set(&["metadata", "ownerReferences"], linked);
        }
    }
}
