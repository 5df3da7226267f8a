//! Expectations: the creates and deletes that a controller has requested but not yet observed
//! (`pkg/controller/controller_utils.go`).

use super::ObjectKey;
use crate::constants::EXPECTATIONS_TIMEOUT;
use crate::hashed::Map;
use sim::Instant;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

struct Record {
    add: i64,
    delete: i64,
    since: Instant,
    /// The keys whose deletion is awaited, so that each is counted once.
    deleting: BTreeSet<String>,
}

/// The expectations of one controller, by owner key.
///
/// An expectation expires after five minutes. That unblocks a controller that missed an event
/// (kubernetes#129795, case 2), but also lets it create pods without bound while its informer is stalled.
pub struct Expectations {
    records: RefCell<Map<ObjectKey, Record>>,
    timeout: Option<Duration>,
}

impl Default for Expectations {
    fn default() -> Self {
        Self { records: RefCell::default(), timeout: Some(EXPECTATIONS_TIMEOUT) }
    }
}

impl Expectations {
    /// Creates expectations with a custom timeout, or with none, for mutants.
    pub fn with_timeout(timeout: Option<Duration>) -> Self {
        Self { records: RefCell::default(), timeout }
    }

    /// Expects creations, forgetting what was expected before.
    pub fn expect_creations(&self, key: &ObjectKey, count: i64, now: Instant) {
        self.set(key, Record { add: count, delete: 0, since: now, deleting: BTreeSet::new() });
    }

    /// Expects deletions of the named objects, forgetting what was expected before.
    pub fn expect_deletions(&self, key: &ObjectKey, objects: impl IntoIterator<Item = String>, now: Instant) {
        let deleting: BTreeSet<String> = objects.into_iter().collect();
        self.set(key, Record { add: 0, delete: deleting.len() as i64, since: now, deleting });
    }

    /// Expects both at once, as the DaemonSet controller does.
    pub fn set_expectations(&self, key: &ObjectKey, add: i64, delete: i64, now: Instant) {
        self.set(key, Record { add, delete, since: now, deleting: BTreeSet::new() });
    }

    fn set(&self, key: &ObjectKey, record: Record) {
        self.records.borrow_mut().insert(key.clone(), record);
    }

    /// Records that a creation was seen, or will not happen.
    pub fn creation_observed(&self, key: &ObjectKey) {
        if let Some(record) = self.records.borrow_mut().get_mut(key) {
            record.add -= 1;
        }
    }

    /// Records that a deletion was seen, or will not happen.
    pub fn deletion_observed(&self, key: &ObjectKey) {
        if let Some(record) = self.records.borrow_mut().get_mut(key) {
            record.delete -= 1;
        }
    }

    /// Records that the deletion of one named object was seen; an object that was not awaited changes
    /// nothing.
    pub fn named_deletion_observed(&self, key: &ObjectKey, object: &str) {
        if let Some(record) = self.records.borrow_mut().get_mut(key)
            && record.deleting.remove(object)
        {
            record.delete -= 1;
        }
    }

    /// Returns whether an owner's expectations are met or expired.
    pub fn satisfied(&self, key: &ObjectKey, now: Instant) -> bool {
        let records = self.records.borrow();
        let Some(record) = records.get(key) else { return true };
        let fulfilled = record.add <= 0 && record.delete <= 0;
        fulfilled || self.timeout.is_some_and(|limit| now.since(record.since) > limit)
    }

    /// Forgets an owner.
    pub fn forget(&self, key: &ObjectKey) {
        self.records.borrow_mut().swap_remove(key);
    }
}
