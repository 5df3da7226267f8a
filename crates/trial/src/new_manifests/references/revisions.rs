//! The objects before and after a change, including those that the simulation leaves out.

use crate::new_manifests::apply::Comparison;
use crate::new_manifests::plan::Plan;
use crate::new_manifests::requests::Key;
use crate::new_manifests::results::Results;
use object::{ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};
use view::{PodTemplate, Workload, WorkloadRef};

pub(in crate::new_manifests) struct Revisions {
    pub(super) base: BTreeMap<Key, Value>,
    pub(super) head: BTreeMap<Key, Value>,
    /// The objects that the change has or removes.
    pub(super) touched: BTreeSet<Key>,
    /// The objects that the manifests no longer have, but that no tool deletes.
    pub(super) abandoned: BTreeSet<Key>,
}

impl Revisions {
    /// `comparison` is `None` if nothing was simulated.
    pub(in crate::new_manifests) fn of(
        plan: &Plan<'_>,
        comparison: Option<&Comparison>,
        results: &Results,
    ) -> Self {
        let live = plan.cluster.snapshot().iter().map(|(_, object)| object).filter(|object| {
            !matches!(object.kind(), "EndpointSlice" | "Event")
                && !Workload::of(object).is_some_and(Workload::is_part_of_another)
        });

        let mut base = BTreeMap::new();
        for object in plan.context.iter().chain(&plan.previous).chain(live) {
            base.insert(Key::of(object), object.clone());
        }

        let mut revisions =
            Self { head: base.clone(), base, touched: BTreeSet::new(), abandoned: BTreeSet::new() };
        revisions.apply(plan, comparison, results);
        revisions.remove(plan);
        revisions.follow_owners(plan);
        revisions
    }

    fn apply(&mut self, plan: &Plan<'_>, comparison: Option<&Comparison>, results: &Results) {
        for manifest in plan.given.iter().chain(plan.sent().map(|item| &item.object)) {
            self.touched.insert(Key::of(manifest));
            self.head.insert(Key::of(manifest), manifest.clone());
        }

        // An object of a cluster keeps the keys and labels that others have added.
        let Some(comparison) = comparison else { return };
        for item in &plan.objects {
            let name = item.name();
            let is_stored = item.find(plan.cluster).is_some_and(|live| !live.uid().is_empty());
            let is_applied = comparison.reached.contains(&name) && !results.seen.rejected.contains(&name);

            if let Some(merged) = item.find(&comparison.after).filter(|_| is_stored && is_applied) {
                self.head.insert(Key::of(merged), merged.clone());
            }
        }
    }

    fn remove(&mut self, plan: &Plan<'_>) {
        let pruned: BTreeSet<Key> = plan.pruned().map(|item| Key::of(&item.object)).collect();
        let context: BTreeSet<Key> = plan.context.iter().map(Key::of).collect();

        for key in plan.previous.iter().map(Key::of).chain(pruned.clone()) {
            if context.contains(&key) || !self.touched.insert(key.clone()) {
                continue;
            }
            self.head.remove(&key);
            if !pruned.contains(&key) {
                self.abandoned.insert(key);
            }
        }
    }

    /// Removes what is deleted with its owner, and gives running pods their new template.
    fn follow_owners(&mut self, plan: &Plan<'_>) {
        for (key, object) in &self.base {
            let owner = match object.kind() {
                "Pod" => Some(WorkloadRef::of_pod(plan.cluster, object)),
                _ => WorkloadRef::controller_of(object),
            };
            let Some(owner) = owner else { continue };
            let owner = Key::new(owner.api_version, owner.kind, owner.namespace, owner.name);
            if !self.touched.contains(&owner) || self.touched.contains(key) {
                continue;
            }

            match (self.base.get(&owner), self.head.get(&owner)) {
                (_, None) if !self.abandoned.contains(&owner) => _ = self.head.remove(key),
                (Some(old), Some(new)) if object.kind() == "Pod" => {
                    let replaced = replacement(object, old, new);
                    self.head.insert(key.clone(), replaced);
                }
                _ => {}
            }
        }
    }

    pub(super) fn is_new(&self, object: &Value) -> bool {
        !self.base.contains_key(&Key::of(object))
    }

    pub(super) fn remains(&self, object: &Value) -> bool {
        self.head.contains_key(&Key::of(object))
    }

    /// Returns whether an object of the head is new or has a new spec.
    pub(super) fn has_new_spec(&self, object: &Value) -> bool {
        self.base.get(&Key::of(object)).is_none_or(|old| old["spec"] != object["spec"])
    }
}

/// Returns a pod of a workload's new template, with the labels and containers that were added to the old pod at run time.
fn replacement(pod: &Value, old: &Value, new: &Value) -> Value {
    let Some((old, new)) = PodTemplate::of(old).zip(PodTemplate::of(new)) else { return pod.clone() };
    let mut replaced = pod.clone();

    for (key, _) in old.labels().entries() {
        replaced.remove(&["metadata", "labels", key.as_str()]);
    }
    for (key, value) in new.labels().entries() {
        replaced.set(&["metadata", "labels", key.as_str()], value);
    }

    let is_injected =
        |container: &&Value| old.spec().containers().iter().all(|own| own["name"] != container["name"]);
    let injected = pod["spec"]["containers"].items().iter().filter(is_injected);
    let containers: Value = new.spec().containers().iter().chain(injected).cloned().collect();
    replaced.with(&["spec", "containers"], containers)
}
