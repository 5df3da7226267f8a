//! The event queue, ordered by time, then by the strategy's tie-break, then by scheduling order.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;
use std::time::Duration;

use crate::process::ProcessId;
use crate::slab::{Key, Slab};
use crate::task::{TaskId, Wakeup};
use crate::time::Instant;

/// What an event does.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    /// Polls a task.
    Run(TaskId),
    /// Wakes the task that is sleeping on a timer.
    Timer(Key),
    /// Delivers the oldest due packet of a connection's lane.
    Packet { connection: Key, lane: u8 },
    /// Delivers a datagram.
    Datagram(Key),
    /// Calls a function of the scenario.
    Call(Key),
    /// Starts a process again.
    Start(ProcessId),
}

#[derive(Clone, Copy)]
struct Event {
    at: Instant,
    tie: u64,
    seq: u64,
    action: Action,
}

impl Event {
    #[inline]
    fn order(&self) -> (u128, u64) {
        (u128::from(self.at.as_nanos()) << 64 | u128::from(self.tie), self.seq)
    }
}

impl PartialEq for Event {
    fn eq(&self, other: &Self) -> bool {
        self.seq == other.seq
    }
}

impl Eq for Event {}

impl PartialOrd for Event {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Event {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.order().cmp(&other.order())
    }
}

/// What [`Queue::next`] found.
pub(crate) enum Next {
    /// The next event and its time, removed from the queue.
    Event(Instant, Action),
    /// Nothing is due up to the bound; the next event is later.
    Later,
    /// The queue is empty.
    Nothing,
}

/// The event queue. Most events are due within milliseconds and most timers are not, so each kind has its own
/// heap, and the busy heaps stay small.
#[derive(Default)]
pub(crate) struct Queue {
    /// Indexed by [`READY`], [`SOON`] and [`LATER`].
    heaps: [BinaryHeap<Reverse<Event>>; 3],
    timers: Slab<Wakeup>,
    /// The number of events whose timer was cancelled.
    stale: usize,
    seq: u64,
}

/// The heap of runnable tasks.
const READY: usize = 0;
/// The heap of events that were due within [`SOON_MAX`] when they were scheduled.
const SOON: usize = 1;
const LATER: usize = 2;
const SOON_MAX: Duration = Duration::from_millis(20);

/// Cancelled timers are removed once they are the majority of a queue of at least this length.
const SWEEP_MIN: usize = 256;

impl Queue {
    #[inline]
    fn push_to(&mut self, heap: usize, at: Instant, tie: u64, action: Action) {
        self.seq += 1;
        self.heaps[heap].push(Reverse(Event { at, tie, seq: self.seq, action }));
    }

    #[inline]
    pub(crate) fn push_ready(&mut self, now: Instant, tie: u64, task: TaskId) {
        self.push_to(READY, now, tie, Action::Run(task));
    }

    #[inline]
    pub(crate) fn push(&mut self, now: Instant, at: Instant, tie: u64, action: Action) {
        self.push_to(if at <= now + SOON_MAX { SOON } else { LATER }, at, tie, action);
    }

    pub(crate) fn add_timer(&mut self, now: Instant, at: Instant, tie: u64, wakeup: Wakeup) -> Key {
        let key = self.timers.insert(wakeup);
        self.push(now, at, tie, Action::Timer(key));
        key
    }

    /// Replaces a timer's wakeup, and returns the previous one.
    pub(crate) fn rearm(&mut self, key: Key, wakeup: Wakeup) -> Option<Wakeup> {
        self.timers.get_mut(key).map(|timer| std::mem::replace(timer, wakeup))
    }

    /// Takes a timer that is due.
    pub(crate) fn take_timer(&mut self, key: Key) -> Option<Wakeup> {
        self.timers.remove(key)
    }

    /// Cancels a timer. Its heap entry stays until it reaches the top or the next sweep.
    pub(crate) fn cancel_timer(&mut self, key: Key) -> Option<Wakeup> {
        let wakeup = self.timers.remove(key)?;
        self.stale += 1;
        if self.stale >= SWEEP_MIN && self.stale * 2 > self.pending_len() {
            for heap in &mut self.heaps[SOON..] {
                heap.retain(|Reverse(event)| !is_stale(&self.timers, event));
            }
            self.stale = 0;
        }
        Some(wakeup)
    }

    pub(crate) fn ready_len(&self) -> usize {
        self.heaps[READY].len()
    }

    pub(crate) fn pending_len(&self) -> usize {
        self.heaps[SOON].len() + self.heaps[LATER].len()
    }

    /// Takes the next event not later than `until`.
    #[inline]
    pub(crate) fn next(&mut self, until: Instant) -> Next {
        let Some((heap, Event { at, action, .. })) = self.first() else { return Next::Nothing };
        if at > until {
            return Next::Later;
        }
        self.heaps[heap].pop();
        Next::Event(at, action)
    }

    /// Returns when the next event is due, without removing it.
    pub(crate) fn next_at(&mut self) -> Option<Instant> {
        self.first().map(|(_, event)| event.at)
    }

    /// Returns the next event and its heap, after removing the cancelled timers before it.
    #[inline]
    fn first(&mut self) -> Option<(usize, Event)> {
        loop {
            // `Reverse` makes the earliest event the greatest, and an empty heap is less than any.
            let earlier = |one: usize, other: usize| {
                if self.heaps[one].peek() > self.heaps[other].peek() { one } else { other }
            };
            let heap = earlier(READY, earlier(SOON, LATER));
            let Reverse(event) = *self.heaps[heap].peek()?;
            if !is_stale(&self.timers, &event) {
                return Some((heap, event));
            }
            self.heaps[heap].pop();
            self.stale -= 1;
        }
    }
}

#[inline]
fn is_stale(timers: &Slab<Wakeup>, event: &Event) -> bool {
    matches!(event.action, Action::Timer(key) if timers.get(key).is_none())
}
