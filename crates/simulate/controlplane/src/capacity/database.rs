//! The size of etcd's database: it grows with every write, compaction frees pages, and only defragmentation returns them
//! (<https://etcd.io/docs/v3.6/op-guide/maintenance/>).
//!
//! There is one member, which stores objects at their JSON size. A real cluster that defragments one member at a time stalls less.

use super::{EtcdCapacity, times};
use crate::costs::Backlog;
use sim::Instant;
use std::collections::VecDeque;

#[derive(Default)]
pub(crate) struct Database {
    /// The bytes of the versions that each revision replaced or deleted, and their sum.
    history: VecDeque<(u64, u64)>,
    history_bytes: u64,
    live_bytes: u64,
    pub file_bytes: u64,
    /// The `NOSPACE` alarm, during which etcd accepts only reads and deletions.
    pub is_full: bool,
    /// The revision up to which an API server has compacted.
    pub compacted: u64,
    pub defragments_until: Instant,
    /// The reads of lists.
    pub reads: Backlog,
}

impl Database {
    pub(crate) fn replace(&mut self, revision: u64, bytes: u64) {
        self.history.push_back((revision, bytes));
        self.history_bytes += bytes;
    }

    /// Grows the file to fit the objects and their history.
    pub(crate) fn grow(&mut self, live_bytes: u64, capacity: &EtcdCapacity) {
        self.live_bytes = live_bytes;
        self.file_bytes = self.file_bytes.max(live_bytes + self.history_bytes);
        self.is_full |= self.file_bytes > capacity.quota;
    }

    /// Returns the number of versions that it removed.
    pub(crate) fn compact(&mut self, revision: u64) -> u64 {
        let count = self.history.partition_point(|(at, _)| *at <= revision);
        self.history_bytes -= self.history.drain(..count).map(|(_, bytes)| bytes).sum::<u64>();
        self.compacted = self.compacted.max(revision);
        count as u64
    }

    /// Shrinks the file to the bytes in use. A raised alarm is handled as etcd's manual says: compact everything,
    /// defragment, disarm.
    pub(crate) fn defragment(&mut self, now: Instant, capacity: &EtcdCapacity) {
        if std::mem::take(&mut self.is_full) {
            self.compact(self.history.back().map_or(0, |(revision, _)| *revision));
        }
        self.file_bytes = self.live_bytes + self.history_bytes;
        self.defragments_until = now + times(capacity.defragment_per_gib, self.file_bytes >> 20) / 1024;
    }
}
