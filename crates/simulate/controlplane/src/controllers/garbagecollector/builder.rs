//! Applies informer events to the graph and enqueues the affected objects
//! (`pkg/controller/garbagecollector/graph_builder.go`).

use super::graph::{AbsentOwners, Graph, GraphNode, ObjectIdentity, ObservedState, alternate_identity};
use super::{FOREGROUND, ORPHAN};
use crate::machinery::{Notification, WorkQueue};
use object::{ObjectExt, OwnerReference, Text, Value, value};
use sim::sync::UnboundedSender;
use std::rc::Rc;

pub(super) enum Change {
    Added,
    /// Contains the previous state.
    Updated(Value),
    Deleted,
}

/// An event waiting to be applied to the graph.
pub(super) struct GraphEvent {
    change: Change,
    object: Value,
    api_version: Text,
    kind: Text,
    /// Whether the event comes from a request that returned NotFound instead of from an informer.
    is_virtual: bool,
}

impl GraphEvent {
    /// Creates the event of an informer's notification.
    pub(super) fn of(api_version: &Text, kind: &Text, notification: &Notification) -> Self {
        let change = match notification {
            Notification::Add(_) => Change::Added,
            Notification::Update(old, _) => Change::Updated(old.clone()),
            Notification::Delete(_) => Change::Deleted,
        };
        Self {
            change,
            object: notification.object().clone(),
            api_version: api_version.clone(),
            kind: kind.clone(),
            is_virtual: false,
        }
    }

    fn absence_of(identity: &ObjectIdentity) -> Self {
        let mut object = value!({"metadata": {"name": &identity.name, "uid": &identity.uid}});
        object.set_or_omit(&["metadata", "namespace"], &identity.namespace);
        Self {
            change: Change::Deleted,
            object,
            api_version: identity.api_version.clone(),
            kind: identity.kind.clone(),
            is_virtual: true,
        }
    }

    fn identity(&self) -> ObjectIdentity {
        ObjectIdentity::of(&self.api_version, &self.kind, &self.object)
    }
}

/// Applies events to the graph, one at a time.
pub(super) struct GraphBuilder {
    pub(super) graph: Graph,
    pub(super) attempt_to_delete: Rc<WorkQueue<GraphNode>>,
    pub(super) attempt_to_orphan: Rc<WorkQueue<GraphNode>>,
    pub(super) absent_owners: AbsentOwners,
    /// Whether all references with one UID count as the same owner: the bug `k8s-65200`.
    pub(super) by_uid_alone: bool,
    pub(super) changes: UnboundedSender<GraphEvent>,
}

/// Returns whether an object's deletion begins, or is first seen, with a finalizer.
fn deletion_starts_with(old: Option<&Value>, new: &Value, finalizer: &str) -> bool {
    let waits = |object: &Value| object.is_deleting() && object.has_finalizer(finalizer);
    waits(new) && !old.is_some_and(waits)
}

impl GraphBuilder {
    /// Enqueues a deletion for an object that a request did not find.
    pub(super) fn enqueue_virtual_delete(&self, identity: &ObjectIdentity) {
        let sent = self.changes.send(GraphEvent::absence_of(identity));
        assert!(sent.is_ok(), "the garbage collector's graph is too far behind");
    }

    /// Applies one event to the graph (`processGraphChanges`).
    pub(super) fn process(&self, event: &GraphEvent) {
        let mut existing = self.graph.get(event.object.uid());
        if let Some(node) = existing.as_ref().filter(|node| !event.is_virtual && !node.is_observed()) {
            let observed = self.observe(node, event.identity());
            observed.mark_observed();
            existing = Some(observed);
        }
        match (&event.change, existing) {
            (Change::Added, None) => self.insert(event, None),
            (Change::Updated(old), None) => self.insert(event, Some(old)),
            (Change::Added, Some(node)) => self.update(&node, event, None),
            (Change::Updated(old), Some(node)) => self.update(&node, event, Some(old)),
            (Change::Deleted, Some(node)) => self.delete(&node, event),
            (Change::Deleted, None) => {}
        }
    }

    /// Updates a virtual node with the identity of the observed object.
    fn observe(&self, node: &GraphNode, observed: ObjectIdentity) -> GraphNode {
        if observed == *node.identity() || self.by_uid_alone {
            return node.clone();
        }
        // Dependents that refer to this UID with other coordinates may have no owner at all.
        for dependent in node.partition_dependents(&observed).1 {
            self.attempt_to_delete.add(dependent);
        }
        self.graph.replace(node, observed)
    }

    fn insert(&self, event: &GraphEvent, old: Option<&Value>) {
        let object = &event.object;
        let seen = ObservedState {
            object,
            is_virtual: false,
            deleting_dependents: object.is_deleting() && object.has_finalizer(FOREGROUND),
            being_deleted: object.is_deleting(),
        };
        let node = self.graph.make(event.identity(), &seen);
        self.graph.put(&node);
        self.add_to_owners(&node, object.owners());
        // A create and a delete may arrive as one event.
        self.process_transitions(&node, object, old);
    }

    fn update(&self, node: &GraphNode, event: &GraphEvent, old: Option<&Value>) {
        let object = &event.object;
        let before = node.owners();
        let was = before["metadata"]["ownerReferences"].items();
        let is = object["metadata"]["ownerReferences"].items();
        if was != is {
            let has = |list: &[Value], uid: &Value| list.iter().any(|reference| reference["uid"] == *uid);
            let removed: Vec<&Value> = was.iter().filter(|one| !has(is, &one["uid"])).collect();
            let added = object.owners().filter(|one| !was.iter().any(|old| old["uid"].str() == one.uid));
            self.enqueue_unblocked(was, is);
            self.add_to_owners(node, added);
            for reference in removed {
                self.graph.unlink(node, reference["uid"].str());
            }
        }
        node.set_owners(object);
        if object.is_deleting() {
            node.mark_being_deleted();
        }
        self.process_transitions(node, object, old);
    }

    /// Enqueues the owners that a dependent no longer blocks (`addUnblockedOwnersToDeleteQueue`).
    fn enqueue_unblocked(&self, was: &[Value], is: &[Value]) {
        for reference in was.iter().filter(|reference| reference["blockOwnerDeletion"].bool()) {
            let now = is.iter().find(|now| now["uid"] == reference["uid"]);
            if now.is_some_and(|now| now["blockOwnerDeletion"].bool()) {
                continue;
            }
            if let Some(owner) = self.graph.get(reference["uid"].str()) {
                self.attempt_to_delete.add(owner);
            }
        }
    }

    fn process_transitions(&self, node: &GraphNode, object: &Value, old: Option<&Value>) {
        if deletion_starts_with(old, object, ORPHAN) {
            self.attempt_to_orphan.add(node.clone());
            return;
        }
        if deletion_starts_with(old, object, FOREGROUND) {
            // A formerly virtual node has not been marked yet.
            node.mark_deleting_dependents();
            for dependent in node.dependents() {
                self.attempt_to_delete.add(dependent);
            }
            self.attempt_to_delete.add(node.clone());
        }
    }

    /// Adds a node to the dependents of its owners. Unknown owners get virtual nodes, which are looked up. An
    /// invalid reference enqueues the dependent (`addDependentToOwners`).
    fn add_to_owners<'a>(&self, node: &GraphNode, references: impl Iterator<Item = OwnerReference<'a>>) {
        let mut is_doubtful = false;
        let namespace = &node.identity().namespace;
        for reference in references {
            let Some(owner) = self.graph.get(reference.uid) else {
                let seen = ObservedState {
                    object: &Value::Null,
                    is_virtual: true,
                    deleting_dependents: false,
                    being_deleted: false,
                };
                let owner = self.graph.make(ObjectIdentity::of_owner(&reference, namespace), &seen);
                self.graph.put(&owner);
                owner.add_dependent(node);
                self.attempt_to_delete.add(owner);
                continue;
            };
            owner.add_dependent(node);
            let known = owner.identity();
            let is_elsewhere = known.namespace != *namespace;
            // Owners without a namespace may be referred to from anywhere; but while such an owner is virtual, it may
            // be a namespaced one that a cluster-scoped dependent wrongly refers to (kubernetes#98040).
            let is_wrong_place = is_elsewhere && (!known.namespace.is_empty() || !owner.is_observed());
            is_doubtful |= is_wrong_place || !known.is_meant_by(&reference);
        }
        if is_doubtful && !self.by_uid_alone {
            self.attempt_to_delete.add(node.clone());
        }
    }

    fn delete(&self, node: &GraphNode, event: &GraphEvent) {
        let deleted = event.identity();
        if event.is_virtual && !self.by_uid_alone && !self.confirms_absence(node, &deleted) {
            return;
        }
        self.graph.remove(node);
        let dependents = node.dependents();
        if !dependents.is_empty() {
            self.absent_owners.add(deleted);
        }
        for dependent in dependents {
            self.attempt_to_delete.add(dependent);
        }
        for reference in node.owners().owners() {
            // An owner that waits may now have nothing left to wait for.
            let waiting = self.graph.get(reference.uid).filter(GraphNode::is_deleting_dependents);
            if let Some(owner) = waiting {
                self.attempt_to_delete.add(owner);
            }
        }
    }

    /// Returns whether to remove a node whose object was not found under one identity. A virtual node stays
    /// if dependents refer to its UID with other coordinates; a node observed under another identity always
    /// stays.
    fn confirms_absence(&self, node: &GraphNode, absent: &ObjectIdentity) -> bool {
        let (matching, others) = node.partition_dependents(absent);
        let stays = if node.is_observed() { node.identity() != absent } else { !others.is_empty() };
        if !stays {
            return true;
        }
        if !matching.is_empty() {
            self.absent_owners.add(absent.clone());
            for dependent in matching {
                self.attempt_to_delete.add(dependent);
            }
        }
        if !node.is_observed()
            && node.identity() == absent
            && let Some(other) = alternate_identity(&others, absent)
        {
            let replacement = self.graph.replace(node, other);
            self.attempt_to_delete.add_rate_limited(replacement);
        }
        false
    }
}
