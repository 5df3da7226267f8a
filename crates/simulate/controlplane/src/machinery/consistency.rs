//! The consistency store of KEP-5647, which checks that a controller's cache has observed its own writes
//! (`pkg/controller/util/consistency/consistency.go`, Kubernetes 1.36).

use super::ObjectKey;
use crate::hashed::Map;
use object::{GroupResource, GroupVersionResource, ObjectExt, Text, Value};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The cache has not yet seen a write of this controller.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("waiting for {resource} to be read at {wrote}: the cache is at {read}")]
pub struct ConsistencyError {
    /// The resource that was written.
    pub resource: GroupResource,
    /// The revision of the controller's latest write.
    pub wrote: u64,
    /// The revision that the cache has seen.
    pub read: u64,
}

struct Record {
    uid: Text,
    versions: BTreeMap<GroupResource, u64>,
}

/// Returns the revision that the store of an informer has seen; `None` when it is not known.
pub type ReadRevision = Box<dyn Fn() -> Option<u64>>;

/// Tracks in memory, per owner, the highest revision that this controller wrote of each resource.
pub struct ConsistencyStore {
    enabled: bool,
    reads: BTreeMap<GroupResource, ReadRevision>,
    records: RefCell<Map<ObjectKey, Record>>,
}

impl ConsistencyStore {
    /// Creates the store. If its feature gate is off, every check passes.
    pub fn new(enabled: bool, reads: impl IntoIterator<Item = (GroupResource, ReadRevision)>) -> Self {
        Self { enabled, reads: reads.into_iter().collect(), records: RefCell::default() }
    }

    /// Records a write on behalf of an owner. An owner with another UID replaces the record.
    pub fn wrote_at(&self, owner: &ObjectKey, uid: &str, resource: &GroupResource, revision: u64) {
        if !self.enabled {
            return;
        }
        let mut records = self.records.borrow_mut();
        let fresh = || Record { uid: uid.into(), versions: BTreeMap::new() };
        let record = records.entry(owner.clone()).or_insert_with(fresh);
        if *record.uid != *uid {
            *record = fresh();
        }
        let version = record.versions.entry(resource.clone()).or_default();
        *version = revision.max(*version);
    }

    /// Returns a callback for [`Self::wrote_at`] that takes the owner object. Without an owner it records
    /// nothing.
    pub fn noting(self: &Rc<Self>, resource: &GroupVersionResource) -> impl Fn(&Value, u64) + use<> {
        let store = self.clone();
        let resource = resource.group_resource();
        move |owner, revision| {
            if !owner.is_null() {
                store.wrote_at(&ObjectKey::of(owner), owner.uid(), &resource, revision);
            }
        }
    }

    /// Checks that every cache has observed the owner's writes, and reports the first one that has not.
    ///
    /// It fails open, as upstream does: a resource whose cache or revision is unknown is skipped.
    pub fn ensure_ready(&self, owner: &ObjectKey) -> Result<(), ConsistencyError> {
        let mut records = self.records.borrow_mut();
        let Some(record) = records.get(owner) else { return Ok(()) };
        for (resource, wrote) in &record.versions {
            let Some(read) = self.reads.get(resource).and_then(|read| read()) else { continue };
            if *wrote > read {
                return Err(ConsistencyError { resource: resource.clone(), wrote: *wrote, read });
            }
        }
        records.swap_remove(owner);
        Ok(())
    }

    /// Forgets an owner if the UID matches or is empty.
    pub fn clear(&self, owner: &ObjectKey, uid: &str) {
        let mut records = self.records.borrow_mut();
        if records.get(owner).is_some_and(|record| uid.is_empty() || *record.uid == *uid) {
            records.swap_remove(owner);
        }
    }
}
