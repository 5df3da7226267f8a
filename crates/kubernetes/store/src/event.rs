//! Events: the changes that a commit made.

use crate::key::ObjectKey;
use object::{GroupResource, Value};

/// What happened to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventKind {
    Created,
    Updated,
    Deleted,
}

/// One change of one object; cloning costs a few reference counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The revision of the commit; the operations of one transaction share it.
    pub revision: u64,
    pub kind: EventKind,
    pub resource: GroupResource,
    pub key: ObjectKey,
    /// The object after the change. For a deletion, its last state with the revision of the deletion.
    pub object: Value,
    /// The object before the change.
    pub previous: Option<Value>,
}

impl Event {
    /// Returns the object's namespace, or `""` if it is cluster-scoped.
    pub fn namespace(&self) -> &str {
        self.key.namespace()
    }

    pub fn name(&self) -> &str {
        self.key.name()
    }
}
