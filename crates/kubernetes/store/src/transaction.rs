//! Transactions, their preconditions and their results.

use crate::key::ResourceName;
use object::{GroupResource, ObjectExt, Text, Value};

/// The operation on one object.
#[derive(Clone, Debug, PartialEq)]
pub enum Op {
    /// Stores the object; its name and namespace must be the transaction's.
    Put(Value),
    /// Removes the object, which must exist.
    Delete {
        /// The object in the delete event. Defaults to the stored object.
        final_object: Option<Value>,
    },
}

impl Op {
    /// Returns the operation's implicit precondition that `current` violates, if any.
    pub(crate) fn unmet(&self, current: Option<&Value>) -> Option<ConflictReason> {
        (matches!(self, Self::Delete { .. }) && current.is_none()).then_some(ConflictReason::NotFound)
    }
}

/// Conditions on the stored object. Fields that are `None` are not checked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Precondition {
    /// Whether the object must exist (`true`) or must not (`false`).
    pub exists: Option<bool>,
    /// The revision it must have.
    pub revision: Option<u64>,
    /// The `metadata.uid` it must have.
    pub uid: Option<Text>,
}

impl Precondition {
    pub fn none() -> Self {
        Self::default()
    }

    /// Requires that the object does not exist.
    pub fn absent() -> Self {
        Self { exists: Some(false), ..Self::default() }
    }

    /// Requires that the object exists.
    pub fn present() -> Self {
        Self { exists: Some(true), ..Self::default() }
    }

    /// Requires that the object exists with this revision.
    pub fn revision(revision: u64) -> Self {
        Self { revision: Some(revision), ..Self::present() }
    }

    /// Requires that the object exists with this UID.
    pub fn uid(uid: &str) -> Self {
        Self { uid: Some(uid.into()), ..Self::present() }
    }

    /// Also requires this UID.
    #[must_use]
    pub fn and_uid(self, uid: &str) -> Self {
        Self { uid: Some(uid.into()), exists: Some(true), ..self }
    }

    /// Returns the condition that `current` violates, if any.
    pub(crate) fn unmet(&self, current: Option<&Value>) -> Option<ConflictReason> {
        let Some(current) = current else {
            let wants_one = self.exists == Some(true) || self.revision.is_some() || self.uid.is_some();
            return wants_one.then_some(ConflictReason::NotFound);
        };
        if self.exists == Some(false) {
            return Some(ConflictReason::Exists);
        }
        if self.uid.as_deref().is_some_and(|uid| uid != current.uid()) {
            return Some(ConflictReason::Uid);
        }
        self.revision
            .is_some_and(|revision| revision != current.revision())
            .then_some(ConflictReason::Revision)
    }
}

/// A write of one object.
#[derive(Clone, Debug, PartialEq)]
pub struct Transaction {
    pub resource: GroupResource,
    /// The object's namespace, or `""` if it is cluster-scoped.
    pub namespace: Text,
    pub name: Text,
    pub op: Op,
    pub precondition: Precondition,
}

impl Transaction {
    /// Stores `object` unconditionally, under the namespace and name in its metadata.
    pub fn put<'a>(resource: impl Into<ResourceName<'a>>, object: Value) -> Self {
        Self::put_in(resource.into().into(), object)
    }

    /// Like [`Transaction::put`], without copying the name of the resource.
    pub fn put_in(resource: GroupResource, object: Value) -> Self {
        let text = |field: &str| object["metadata"][field].as_text().cloned().unwrap_or_default();
        let namespace = text("namespace");
        let name = text("name");
        let precondition = Precondition::none();
        Self { resource, namespace, name, op: Op::Put(object), precondition }
    }

    /// Stores `object`, which must not exist yet.
    pub fn create<'a>(resource: impl Into<ResourceName<'a>>, object: Value) -> Self {
        Self::put(resource, object).when(Precondition::absent())
    }

    /// Deletes an object, whatever its revision.
    pub fn delete<'a>(resource: impl Into<ResourceName<'a>>, namespace: &str, name: &str) -> Self {
        Self {
            resource: resource.into().into(),
            namespace: namespace.into(),
            name: name.into(),
            op: Op::Delete { final_object: None },
            precondition: Precondition::present(),
        }
    }

    /// Replaces the precondition.
    #[must_use]
    pub fn when(self, precondition: Precondition) -> Self {
        Self { precondition, ..self }
    }
}

/// The result of a write.
#[derive(Clone, Debug, PartialEq)]
pub struct Committed {
    /// The store's revision after the write, a new one if anything changed.
    pub revision: u64,
    /// The object as stored. For a deletion, its last state with the revision of the deletion.
    pub object: Value,
    /// Whether anything changed. A no-op write has no event.
    pub changed: bool,
}

/// The part of a precondition that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConflictReason {
    /// The object does not exist.
    #[error("it does not exist")]
    NotFound,
    /// The object already exists.
    #[error("it exists already")]
    Exists,
    #[error("its uid is another")]
    Uid,
    #[error("its revision is another")]
    Revision,
}

/// A failed precondition.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{resource} {namespace}/{name}: {unmet}")]
pub struct Conflict {
    pub resource: GroupResource,
    pub namespace: Text,
    pub name: Text,
    pub unmet: ConflictReason,
    /// The currently stored object.
    pub current: Option<Value>,
    /// The store's revision at the time of the conflict.
    pub revision: u64,
}

/// Why a write was rejected. The store is unchanged.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum CommitError {
    /// A precondition failed.
    #[error(transparent)]
    Conflict(Box<Conflict>),
    /// The object's JSON exceeds the limit. etcd returns `etcdserver: request is too large`.
    #[error("object of more than {limit} bytes")]
    TooLarge {
        /// The limit, in bytes.
        limit: usize,
    },
    /// The name is empty, or the name or namespace contains a slash.
    #[error("name {name:?} in namespace {namespace:?} cannot form a key")]
    BadKey { namespace: Text, name: Text },
    /// Two operations of one transaction write the same object, which etcd also rejects.
    #[error("{resource} {key} is written twice in one transaction")]
    DuplicateKey { resource: GroupResource, key: crate::ObjectKey },
}
