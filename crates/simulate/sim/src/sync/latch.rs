//! A one-way flag, for signals such as "stop", "synced" and "started".

use std::cell::Cell;
use std::fmt;
use std::rc::Rc;

use crate::sync::Notify;

/// A flag that tasks can wait for. Once set, it stays set. Clones share the same flag.
#[derive(Clone)]
pub struct Latch {
    set: Rc<Cell<bool>>,
    raised: Notify,
}

impl Latch {
    /// Creates a latch that is not set.
    pub fn new() -> Self {
        Latch::named("")
    }

    /// Creates a latch with a name for deadlock reports.
    pub fn named(name: &'static str) -> Self {
        Latch { set: Rc::default(), raised: Notify::named(name) }
    }

    /// Sets the flag and wakes all waiters. Further calls have no effect.
    pub fn set(&self) {
        if !self.set.replace(true) {
            self.raised.notify_all();
        }
    }

    pub fn is_set(&self) -> bool {
        self.set.get()
    }

    /// Waits until it is set.
    pub async fn wait(&self) {
        while !self.set.get() {
            self.raised.notified().await;
        }
    }
}

impl Default for Latch {
    fn default() -> Self {
        Latch::new()
    }
}

impl fmt::Debug for Latch {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Latch({:?}, set: {})", self.raised, self.is_set())
    }
}
