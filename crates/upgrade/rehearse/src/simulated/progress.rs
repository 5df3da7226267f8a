//! Counts the finished parts of a rehearsal.

use std::sync::atomic::{AtomicUsize, Ordering};

/// The part of a rehearsal that begins next. A part is a step of the plan, a rollback or another simulation.
pub struct Stage<'a> {
    pub name: &'a str,
    /// The number of finished parts.
    pub done: usize,
    pub total: usize,
}

/// A callback that is called when a part of a rehearsal begins. Parts may run in parallel.
pub type Progress<'a> = &'a (dyn Fn(&Stage<'_>) + Sync);

pub(crate) struct ProgressCounter<'a> {
    report: Progress<'a>,
    done: AtomicUsize,
    total: usize,
}

impl<'a> ProgressCounter<'a> {
    pub(super) fn new(report: Progress<'a>, total: usize) -> Self {
        Self { report, done: AtomicUsize::new(0), total }
    }

    /// Runs one part.
    pub(super) fn count<T>(&self, name: &str, part: impl FnOnce() -> T) -> T {
        (self.report)(&Stage { name, done: self.done.load(Ordering::Relaxed), total: self.total });
        let result = part();
        self.done.fetch_add(1, Ordering::Relaxed);
        result
    }
}
