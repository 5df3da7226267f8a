//! The cores of an API server, shared as Go's scheduler shares them: runnable goroutines take turns.
//!
//! So a cheap request is slow on a busy server, because each of its steps waits for one turn of every expensive request.

use sim::Instant;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

/// How long Go lets a goroutine run before it preempts it (`forcePreemptNS` in `runtime/proc.go`).
pub(super) const TURN: Duration = Duration::from_millis(10);

/// When each core has finished the turns that were reserved so far.
pub(super) struct Cores(BinaryHeap<Reverse<Instant>>);

impl Cores {
    pub(super) fn new(count: u32) -> Self {
        Self((0..count).map(|_| Reverse(Instant::START)).collect())
    }

    /// Reserves the next free core, and returns when the work is done.
    pub(super) fn reserve(&mut self, now: Instant, work: Duration) -> Instant {
        let mut free = self.0.peek_mut().expect("there is a core");
        free.0 = free.0.max(now) + work;
        free.0
    }

    /// Reserves the work of many goroutines that nothing waits for.
    pub(super) fn reserve_spread(&mut self, now: Instant, work: Duration, goroutines: u64) {
        let parts = goroutines.min(self.0.len() as u64).min(work.div_duration_f64(TURN).ceil() as u64) as u32;
        for _ in 0..parts {
            self.reserve(now, work / parts);
        }
    }

    /// Reserves work that many goroutines share evenly, and returns when all of it is done.
    pub(super) fn reserve_parallel(&mut self, now: Instant, work: Duration, goroutines: usize) -> Instant {
        let parts = goroutines.min(self.0.len()) as u32;
        (0..parts).map(|_| self.reserve(now, work / parts)).max().unwrap_or(now)
    }

    /// Returns how long a goroutine would wait for its turn.
    pub(super) fn wait(&self, now: Instant) -> Duration {
        self.0.peek().map_or(Duration::ZERO, |free| free.0.since(now))
    }
}
