//! The store: the current state, its history, and commits.

use crate::event::{Event, EventKind};
use crate::history::History;
use crate::index::Indexes;
use crate::key::{ObjectKey, can_form_key};
use crate::size;
use crate::snapshot::Snapshot;
use crate::table::Stored;
use crate::transaction::{CommitError, Committed, Conflict, Op, Transaction};
use object::{ObjectExt, Value};
use std::collections::BTreeSet;

/// Size limits of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum object size, in bytes of JSON. The default is etcd's request limit of 1.5 MiB. etcd counts
    /// the API server's storage encoding, which is somewhat smaller than JSON for built-in kinds.
    pub object_bytes_max: usize,
    /// The maximum number of events kept. Older ones are compacted and counted in
    /// [`Statistics::compacted_by_limit`].
    pub events_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { object_bytes_max: 3 << 19, events_max: 250_000 }
    }
}

/// Counters of a store's activity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Statistics {
    /// Transactions that changed something.
    pub commits: u64,
    /// Transactions that changed nothing.
    pub unchanged: u64,
    /// Transactions that were rejected.
    pub refused: u64,
    /// Events dropped because [`Limits::events_max`] was reached.
    pub compacted_by_limit: u64,
}

/// Why a revision cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The revision has been compacted.
    #[error("revision {requested} has been compacted, the oldest kept is {oldest}")]
    Compacted {
        requested: u64,
        /// The oldest revision that can be read.
        oldest: u64,
    },
    /// The revision is in the future.
    #[error("revision {requested} has not been reached, the newest is {newest}")]
    Future {
        requested: u64,
        /// The newest revision.
        newest: u64,
    },
}

/// Revisioned storage.
///
/// As in etcd, the revision starts at 1 and the first write has revision 2. To use a state after it is
/// compacted, keep its [`Snapshot`]. Cloning a store increments a reference count for each retained state and
/// event.
#[derive(Clone, Debug)]
pub struct Store {
    head: Snapshot,
    history: History,
    compacted: u64,
    indexes: Indexes,
    limits: Limits,
    statistics: Statistics,
}

impl Default for Store {
    fn default() -> Self {
        Self::new()
    }
}

impl Store {
    /// Creates an empty store with the default indexes and limits.
    pub fn new() -> Self {
        Self::with(Indexes::kubernetes(), Limits::default())
    }

    /// Creates an empty store.
    pub fn with(indexes: Indexes, limits: Limits) -> Self {
        Self { compacted: 0, ..Self::from_snapshot(Snapshot::empty(), indexes, limits) }
    }

    /// Creates a store with the objects and revision of `snapshot`, and no history.
    ///
    /// Objects without a revision get the snapshot's. Existing resources keep the snapshot's indexes, and
    /// `indexes` applies to resources that are added later. Only resources that lack a revision in some
    /// object are visited.
    pub fn from_snapshot(snapshot: Snapshot, indexes: Indexes, limits: Limits) -> Self {
        let mut head = snapshot;
        head.stamp_all();
        let compacted = head.revision;
        let history = History::starting_at(head.clone());
        Self { head, history, compacted, indexes, limits, statistics: Statistics::default() }
    }

    /// Returns the revision of the last write that changed something.
    pub fn revision(&self) -> u64 {
        self.head.revision
    }

    /// Returns the compaction revision, or 0 if nothing has been compacted. It is the oldest revision that
    /// can be read or watched from.
    pub fn compacted(&self) -> u64 {
        self.compacted
    }

    pub fn statistics(&self) -> Statistics {
        self.statistics
    }

    pub fn limits(&self) -> Limits {
        self.limits
    }

    /// Returns the current state, in O(1).
    pub fn snapshot(&self) -> Snapshot {
        self.head.clone()
    }

    /// Borrows the current state.
    pub fn current(&self) -> &Snapshot {
        &self.head
    }

    /// Returns the state at a retained revision. An older state than the current one is rebuilt from a few events.
    pub fn snapshot_at(&self, revision: u64) -> Result<Snapshot, Error> {
        self.check_kept(revision, self.oldest())?;
        if revision == self.head.revision {
            return Ok(self.snapshot());
        }
        Ok(self.history.state_at(revision, &self.indexes))
    }

    /// Returns the events after `revision`, oldest first.
    pub fn events_after(&self, revision: u64) -> Result<impl ExactSizeIterator<Item = &Event>, Error> {
        self.check_kept(revision, self.compacted)?;
        Ok(self.history.events.range(self.history.first_after(revision)..))
    }

    /// Commits one write. On an error, nothing changes.
    ///
    /// A put is a no-op if its object equals the stored one except for `metadata.resourceVersion`.
    ///
    /// # Panics
    /// If the object's name or namespace differs from the transaction's, which is a bug in the caller.
    pub fn commit(&mut self, transaction: Transaction) -> Result<Committed, CommitError> {
        let write = self
            .prepare(transaction, self.head.revision + 1)
            .inspect_err(|_| self.statistics.refused += 1)?;
        let object = write.stored.object.clone();
        let changed = write.change.is_some();
        self.apply([write]);
        Ok(Committed { revision: self.head.revision, object, changed })
    }

    /// Commits several writes atomically, at one revision.
    ///
    /// # Errors
    /// If any write fails as in [`Store::commit`], or if two writes have the same key.
    ///
    /// # Panics
    /// As [`Store::commit`].
    pub fn commit_all(&mut self, transactions: Vec<Transaction>) -> Result<Vec<Committed>, CommitError> {
        let revision = self.head.revision + 1;
        let prepared: Result<Vec<_>, _> =
            transactions.into_iter().map(|one| self.prepare(one, revision)).collect();
        let writes = prepared.and_then(refuse_duplicates).inspect_err(|_| self.statistics.refused += 1)?;
        let results: Vec<_> =
            writes.iter().map(|write| (write.stored.object.clone(), write.change.is_some())).collect();
        self.apply(writes);
        let revision = self.head.revision;
        Ok(results.into_iter().map(|(object, changed)| Committed { revision, object, changed }).collect())
    }

    /// Drops history up to `revision`, whose state stays readable.
    ///
    /// # Errors
    /// If the revision is already compacted (as in etcd) or is in the future.
    pub fn compact(&mut self, revision: u64) -> Result<(), Error> {
        if revision <= self.compacted {
            return Err(Error::Compacted { requested: revision, oldest: self.oldest() });
        }
        self.check_kept(revision, self.oldest())?;
        self.drop_before(revision);
        Ok(())
    }

    /// Rolls back to an older revision, like an etcd restore from backup. Later writes reuse the following
    /// revisions for different content.
    pub fn restore_to(&mut self, revision: u64) -> Result<(), Error> {
        self.head = self.snapshot_at(revision)?;
        self.history.drop_after(revision);
        self.assert_consistent();
        Ok(())
    }

    /// Restores the state of an older revision under a revision that no client has seen, and compacts all
    /// history. This is `etcdutl snapshot restore --bump-revision --mark-compacted`, which invalidates
    /// caches.
    ///
    /// # Panics
    /// If the new revision is not higher than every revision issued so far.
    pub fn restore_bumped(&mut self, revision: u64, bump: u64) -> Result<(), Error> {
        self.restore_as(self.snapshot_at(revision)?, revision.saturating_add(bump));
        Ok(())
    }

    /// Like [`Self::restore_bumped`], but restores an external snapshot at the given revision.
    ///
    /// # Panics
    /// If clients have already seen that revision.
    pub fn restore_as(&mut self, mut state: Snapshot, revision: u64) {
        assert!(revision > self.head.revision, "clients have seen revision {revision}");
        state.revision = revision;
        self.head = state;
        self.compacted = revision;
        self.history = History::starting_at(self.head.clone());
    }

    /// Checks consistency, for tests, and returns the first problem. In addition to [`Snapshot::problem`],
    /// states and events must have no gaps, and each state must equal the previous one with its events
    /// applied.
    pub fn problem(&self) -> Option<String> {
        self.history.problem(&self.head, &self.indexes).or_else(|| self.head.problem())
    }

    fn oldest(&self) -> u64 {
        self.history.oldest()
    }

    fn check_kept(&self, revision: u64, oldest: u64) -> Result<(), Error> {
        if revision > self.head.revision {
            return Err(Error::Future { requested: revision, newest: self.head.revision });
        }
        if revision < oldest {
            return Err(Error::Compacted { requested: revision, oldest: self.oldest() });
        }
        Ok(())
    }

    /// Validates a write against the current state and computes its effect, without applying it.
    fn prepare(&self, transaction: Transaction, revision: u64) -> Result<PreparedWrite, CommitError> {
        let Transaction { resource, namespace, name, op, precondition } = transaction;
        if !can_form_key(&namespace, &name) {
            return Err(CommitError::BadKey { namespace, name });
        }
        let entry = self.head.entry(&resource, &namespace, &name);
        let current = entry.map(|(_, stored)| &stored.object);
        let unmet = precondition.unmet(current).or_else(|| op.unmet(current));
        if let Some(unmet) = unmet {
            let current = current.cloned();
            let revision = self.head.revision;
            let conflict = Conflict { resource, namespace, name, unmet, current, revision };
            return Err(CommitError::Conflict(Box::new(conflict)));
        }
        let previous = current.cloned();
        let key = entry.map_or_else(|| ObjectKey::new(&namespace, &name), |(key, _)| key.clone());
        let (kind, stored) = match op {
            Op::Put(object) => {
                assert_eq!(
                    (object.namespace(), object.name()),
                    (&*namespace, &*name),
                    "an object lies where it says"
                );
                self.prepare_put(object, entry.map(|(_, stored)| stored), revision)?
            }
            Op::Delete { final_object } => {
                let mut last = final_object.or_else(|| previous.clone()).expect("a delete needs an object");
                stamp(&mut last, revision);
                (Some(EventKind::Deleted), last.into())
            }
        };
        let change =
            kind.map(|kind| Event { revision, kind, resource, key, object: stored.object.clone(), previous });
        Ok(PreparedWrite { stored, change })
    }

    /// Returns the object as it will be stored, and what kind of change that is, if any.
    fn prepare_put(
        &self,
        mut object: Value,
        previous: Option<&Stored>,
        revision: u64,
    ) -> Result<(Option<EventKind>, Stored), CommitError> {
        let limit = self.limits.object_bytes_max;
        if let Some(previous) = previous {
            // With the same resourceVersion, the objects can be compared as a whole, which skips shared
            // subtrees.
            let stored_at = &previous.object["metadata"]["resourceVersion"];
            if object["metadata"].get("resourceVersion") != Some(stored_at) {
                object.set(&["metadata", "resourceVersion"], stored_at);
            }
            if object == previous.object {
                return Ok((None, previous.clone()));
            }
        }
        stamp(&mut object, revision);
        let measured = previous.map(|previous| (&previous.object, previous.bytes_max));
        let bytes_max = size::bound(&object, measured, limit).ok_or(CommitError::TooLarge { limit })?;
        let kind = if previous.is_some() { EventKind::Updated } else { EventKind::Created };
        Ok((Some(kind), Stored { object, bytes_max }))
    }

    /// Applies a transaction's changes as a new revision, unless there are none.
    fn apply(&mut self, writes: impl IntoIterator<Item = PreparedWrite>) {
        let mut events =
            writes.into_iter().filter_map(|write| Some((write.change?, write.stored))).peekable();
        if events.peek().is_none() {
            self.statistics.unchanged += 1;
            return;
        }
        self.head.revision += 1;
        for (event, stored) in events {
            assert_eq!(event.revision, self.head.revision, "a commit makes the next revision");
            let stored = (event.kind != EventKind::Deleted).then_some(stored);
            let old = self.head.table_mut(&event.resource, &self.indexes).replace(&event.key, stored);
            assert_eq!(
                old.is_some(),
                event.previous.is_some(),
                "{} was there when the write was checked",
                event.key
            );
            self.history.events.push_back(event);
        }
        self.history.reach(&self.head);
        self.statistics.commits += 1;
        self.keep_limit();
        self.assert_consistent();
    }

    /// Compacts the oldest history away while there are too many events.
    fn keep_limit(&mut self) {
        let kept = self.history.events.len();
        let Some(last_excess) =
            kept.checked_sub(self.limits.events_max + 1).map(|at| self.history.events[at].revision)
        else {
            return;
        };
        self.drop_before(last_excess);
        self.statistics.compacted_by_limit += (kept - self.history.events.len()) as u64;
    }

    fn drop_before(&mut self, revision: u64) {
        self.history.drop_before(revision, &self.indexes);
        self.compacted = revision;
        self.assert_consistent();
    }

    /// Asserts the cheap invariants, also in release builds.
    fn assert_consistent(&self) {
        let oldest = self.oldest();
        let events = &self.history.events;
        let newest = events.back().map_or(oldest, |event| event.revision);
        assert_eq!(newest, self.head.revision, "the kept events lead to the current state");
        assert!(self.compacted <= oldest, "a state before the compacted revision is kept");
        assert!(events.len() <= self.limits.events_max, "more events are kept than allowed");
        let first = events.front().map(|event| event.revision);
        assert!(first.is_none_or(|first| first == oldest + 1), "the kept events follow the oldest state");
    }
}

/// A validated write: the object to return, and the event if anything changes.
struct PreparedWrite {
    stored: Stored,
    change: Option<Event>,
}

fn stamp(object: &mut Value, revision: u64) {
    object.set(&["metadata", "resourceVersion"], revision.to_string());
}

fn refuse_duplicates(writes: Vec<PreparedWrite>) -> Result<Vec<PreparedWrite>, CommitError> {
    let mut seen = BTreeSet::new();
    for event in writes.iter().filter_map(|write| write.change.as_ref()) {
        if !seen.insert((&event.resource, &event.key)) {
            return Err(CommitError::DuplicateKey {
                resource: event.resource.clone(),
                key: event.key.clone(),
            });
        }
    }
    Ok(writes)
}
