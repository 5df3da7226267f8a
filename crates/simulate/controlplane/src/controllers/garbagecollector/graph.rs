//! The ownership graph, built from informer events (`pkg/controller/garbagecollector/graph.go`).

use crate::hashed::Map;
use crate::indexes::text;
use object::{ObjectExt, OwnerReference, Text, Value};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

/// The coordinates and UID of an object, ordered like upstream's `referenceLessThan`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ObjectIdentity {
    pub(super) kind: Text,
    pub(super) api_version: Text,
    pub(super) namespace: Text,
    pub(super) name: Text,
    pub(super) uid: Text,
}

impl ObjectIdentity {
    pub(super) fn of(api_version: &Text, kind: &Text, object: &Value) -> Self {
        let metadata = &object["metadata"];
        Self {
            kind: kind.clone(),
            api_version: api_version.clone(),
            namespace: text(&metadata["namespace"]),
            name: text(&metadata["name"]),
            uid: text(&metadata["uid"]),
        }
    }

    /// Returns the identity of an owner as a dependent in `namespace` refers to it.
    pub(super) fn of_owner(reference: &OwnerReference<'_>, namespace: &str) -> Self {
        Self {
            kind: reference.kind.into(),
            api_version: reference.api_version.into(),
            namespace: namespace.into(),
            name: reference.name.into(),
            uid: reference.uid.into(),
        }
    }

    /// Returns whether a reference names this object, its namespace aside
    /// (`ownerReferenceMatchesCoordinates`).
    pub(super) fn is_meant_by(&self, reference: &OwnerReference<'_>) -> bool {
        reference.uid == &*self.uid
            && reference.name == &*self.name
            && reference.kind == &*self.kind
            && reference.api_version == &*self.api_version
    }
}

impl fmt::Display for ObjectIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, api_version, namespace, name, uid } = self;
        write!(f, "[{api_version}/{kind}, namespace: {namespace}, name: {name}, uid: {uid}]")
    }
}

struct GraphNodeState {
    /// The creation order, which identifies and sorts nodes.
    serial: u64,
    identity: ObjectIdentity,
    dependents: RefCell<BTreeMap<u64, GraphNode>>,
    deleting_dependents: Cell<bool>,
    being_deleted: Cell<bool>,
    /// Whether the object is known only from an owner reference.
    is_virtual: Cell<bool>,
    /// A state of the object that has its current owner references.
    owners: RefCell<Value>,
}

/// One object of the graph. Clones are the same node.
#[derive(Clone)]
pub(super) struct GraphNode(Rc<GraphNodeState>);

impl PartialEq for GraphNode {
    fn eq(&self, other: &Self) -> bool {
        self.0.serial == other.0.serial
    }
}

impl Eq for GraphNode {}

impl PartialOrd for GraphNode {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for GraphNode {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0.serial.cmp(&other.0.serial)
    }
}

impl fmt::Display for GraphNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.identity.fmt(f)
    }
}

impl GraphNode {
    pub(super) fn identity(&self) -> &ObjectIdentity {
        &self.0.identity
    }

    pub(super) fn is_observed(&self) -> bool {
        !self.0.is_virtual.get()
    }

    pub(super) fn mark_observed(&self) {
        self.0.is_virtual.set(false);
    }

    pub(super) fn is_being_deleted(&self) -> bool {
        self.0.being_deleted.get()
    }

    pub(super) fn mark_being_deleted(&self) {
        self.0.being_deleted.set(true);
    }

    /// Returns whether the object waits for its dependents to be deleted.
    pub(super) fn is_deleting_dependents(&self) -> bool {
        self.0.deleting_dependents.get()
    }

    pub(super) fn mark_deleting_dependents(&self) {
        self.0.deleting_dependents.set(true);
    }

    /// Returns an object with this one's owners; its other fields may be outdated.
    pub(super) fn owners(&self) -> Value {
        self.0.owners.borrow().clone()
    }

    pub(super) fn set_owners(&self, object: &Value) {
        *self.0.owners.borrow_mut() = object.clone();
    }

    pub(super) fn dependents(&self) -> Vec<Self> {
        self.0.dependents.borrow().values().cloned().collect()
    }

    pub(super) fn has_dependents(&self) -> bool {
        !self.0.dependents.borrow().is_empty()
    }

    pub(super) fn add_dependent(&self, dependent: &Self) {
        self.0.dependents.borrow_mut().insert(dependent.0.serial, dependent.clone());
    }

    pub(super) fn remove_dependent(&self, dependent: &Self) {
        self.0.dependents.borrow_mut().remove(&dependent.0.serial);
    }

    /// Returns the dependents that block a foreground deletion of the object.
    pub(super) fn blocking_dependents(&self) -> Vec<Self> {
        let uid = &*self.0.identity.uid;
        let blocks = |dependent: &Self| {
            dependent.0.owners.borrow().owners().any(|owner| owner.uid == uid && owner.block_owner_deletion)
        };
        self.dependents().into_iter().filter(blocks).collect()
    }

    /// Splits the dependents into those whose reference matches an identity and those that use its UID with
    /// other coordinates. A dependent with several references may be in both (`partitionDependents`).
    pub(super) fn partition_dependents(&self, owner: &ObjectIdentity) -> (Vec<Self>, Vec<Self>) {
        let mut matching = Vec::new();
        let mut others = Vec::new();
        for dependent in self.dependents() {
            let elsewhere = !owner.namespace.is_empty() && owner.namespace != dependent.0.identity.namespace;
            let object = dependent.owners();
            let references: Vec<_> = object.owners().filter(|owner_of| owner_of.uid == &*owner.uid).collect();
            let is_match = |reference: &OwnerReference<'_>| owner.is_meant_by(reference);
            if elsewhere || !references.iter().all(is_match) {
                others.push(dependent.clone());
            }
            if !elsewhere && references.iter().any(is_match) {
                matching.push(dependent);
            }
        }
        (matching, others)
    }
}

/// The observed state from which a node is created.
pub(super) struct ObservedState<'a> {
    /// The object, or one with only its owner references.
    pub(super) object: &'a Value,
    pub(super) is_virtual: bool,
    pub(super) deleting_dependents: bool,
    pub(super) being_deleted: bool,
}

/// All nodes by the UIDs of their objects.
#[derive(Default)]
pub(super) struct Graph {
    nodes: RefCell<Map<Text, GraphNode>>,
    next_serial: Cell<u64>,
}

impl Graph {
    /// Creates a node; it is not in the graph yet.
    pub(super) fn make(&self, identity: ObjectIdentity, seen: &ObservedState<'_>) -> GraphNode {
        let serial = self.next_serial.get();
        self.next_serial.set(serial + 1);
        GraphNode(Rc::new(GraphNodeState {
            serial,
            identity,
            dependents: RefCell::default(),
            deleting_dependents: Cell::new(seen.deleting_dependents),
            being_deleted: Cell::new(seen.being_deleted),
            is_virtual: Cell::new(seen.is_virtual),
            owners: RefCell::new(seen.object.clone()),
        }))
    }

    /// Replaces a node with a copy that has another identity.
    pub(super) fn replace(&self, node: &GraphNode, identity: ObjectIdentity) -> GraphNode {
        let copy = self.make(
            identity,
            &ObservedState {
                object: &node.owners(),
                is_virtual: node.0.is_virtual.get(),
                deleting_dependents: node.is_deleting_dependents(),
                being_deleted: node.is_being_deleted(),
            },
        );
        copy.0.dependents.borrow_mut().clone_from(&node.0.dependents.borrow());
        self.put(&copy);
        copy
    }

    pub(super) fn put(&self, node: &GraphNode) {
        self.nodes.borrow_mut().insert(node.0.identity.uid.clone(), node.clone());
    }

    pub(super) fn get(&self, uid: &str) -> Option<GraphNode> {
        self.nodes.borrow().get(uid).cloned()
    }

    /// Removes a node from the graph and from its owners' dependents.
    pub(super) fn remove(&self, node: &GraphNode) {
        self.nodes.borrow_mut().swap_remove(&node.0.identity.uid);
        for owner in node.owners().owners() {
            self.unlink(node, owner.uid);
        }
    }

    /// Removes a node from the dependents of one owner.
    pub(super) fn unlink(&self, node: &GraphNode, owner_uid: &str) {
        if let Some(owner) = self.get(owner_uid) {
            owner.remove_dependent(node);
        }
    }
}

/// Finds another identity by which dependents refer to the UID of an absent owner: the next one in order, or
/// else the first (`getAlternateOwnerIdentity`).
pub(super) fn alternate_identity(
    dependents: &[GraphNode],
    absent: &ObjectIdentity,
) -> Option<ObjectIdentity> {
    let is_cluster_scoped = absent.namespace.is_empty();
    let mut found: Vec<ObjectIdentity> = Vec::new();
    for dependent in dependents {
        let namespace = &dependent.identity().namespace;
        for reference in dependent.owners().owners().filter(|reference| reference.uid == &*absent.uid) {
            if absent.is_meant_by(&reference) && (is_cluster_scoped || absent.namespace == *namespace) {
                continue;
            }
            let mut other = ObjectIdentity::of_owner(&reference, namespace);
            if is_cluster_scoped && other.api_version == absent.api_version && other.kind == absent.kind {
                other.namespace = "".into();
            }
            found.push(other);
        }
    }
    found.retain(|other| other != absent);
    found.sort();
    let following = found.iter().find(|other| *other > absent);
    following.or(found.first()).cloned()
}

/// An LRU cache of owners that do not exist (`uid_cache.go`).
pub(super) struct AbsentOwners {
    most: usize,
    clock: Cell<u64>,
    last_use: RefCell<BTreeMap<ObjectIdentity, u64>>,
    by_use: RefCell<BTreeMap<u64, ObjectIdentity>>,
}

impl AbsentOwners {
    pub(super) fn new(most: usize) -> Self {
        Self { most, clock: Cell::new(0), last_use: RefCell::default(), by_use: RefCell::default() }
    }

    /// Returns whether an owner of this UID was found absent, under any name and in any namespace.
    pub(super) fn has_uid(&self, uid: &str) -> bool {
        self.last_use.borrow().keys().any(|owner| *owner.uid == *uid)
    }

    fn touch(&self, owner: ObjectIdentity) {
        let now = self.clock.get() + 1;
        self.clock.set(now);
        let mut by_use = self.by_use.borrow_mut();
        if let Some(before) = self.last_use.borrow_mut().insert(owner.clone(), now) {
            by_use.remove(&before);
        }
        by_use.insert(now, owner);
        if by_use.len() > self.most
            && let Some((_, oldest)) = by_use.pop_first()
        {
            self.last_use.borrow_mut().remove(&oldest);
        }
    }

    pub(super) fn add(&self, owner: ObjectIdentity) {
        self.touch(owner);
    }

    /// Returns whether an owner is known not to exist, and marks the entry as recently used.
    pub(super) fn has(&self, owner: &ObjectIdentity) -> bool {
        let is_known = self.last_use.borrow().contains_key(owner);
        if is_known {
            self.touch(owner.clone());
        }
        is_known
    }
}
