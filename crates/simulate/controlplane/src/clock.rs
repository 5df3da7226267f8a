//! Skips hours in which an operator only waits for a timer, which would take too long to simulate.
//!
//! All wall clocks jump, and so does the monotonic clock of users' programs. Kubernetes's components keep their
//! monotonic clocks, because they would otherwise take every node for dead.

use sim::sync::Notify;
use sim::{Control, ProcessId};
use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::time::Duration;

/// How far the clocks have been advanced.
#[derive(Default)]
pub struct Clock {
    skipped: Cell<Duration>,
    sleepers: RefCell<Vec<Weak<Notify>>>,
}

impl Clock {
    pub fn skipped(&self) -> Duration {
        self.skipped.get()
    }

    /// Registers a program that must look at its timers again when the clock is advanced.
    pub fn wake_on_advance(&self, sleeper: &Rc<Notify>) {
        let mut sleepers = self.sleepers.borrow_mut();
        sleepers.retain(|known| known.strong_count() > 0);
        sleepers.push(Rc::downgrade(sleeper));
    }

    pub fn advance(&self, control: &Control, by: Duration) {
        self.skipped.set(self.skipped.get() + by);
        for process in control.processes() {
            control.jump_wall(process, nanoseconds(by));
        }

        for sleeper in self.sleepers.borrow().iter().filter_map(Weak::upgrade) {
            sleeper.notify_one();
        }
    }

    /// Sets the wall clock of a new process to that of the others.
    pub(crate) fn catch_up(&self, control: &Control, process: ProcessId) {
        if !self.skipped.get().is_zero() {
            control.jump_wall(process, nanoseconds(self.skipped.get()));
        }
    }
}

fn nanoseconds(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}
