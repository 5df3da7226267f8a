//! Notifications without a payload.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use crate::wait::{self, Wait};
use crate::wake::LocalWaker;

/// Wakes tasks that wait for something to change. Clones are the same notifier.
///
/// The usual form is a loop: `while !condition() { notify.notified().await }`.
#[derive(Clone)]
pub struct Notify {
    state: Rc<RefCell<State>>,
    name: &'static str,
}

#[derive(Default)]
struct State {
    /// A stored notification that had no waiter. There is at most one.
    kept: bool,
    next: u64,
    /// Ordered by ID. A waiter that is not here any more was notified.
    waiting: VecDeque<(u64, LocalWaker)>,
    /// Waiters that `notify_all` woke, and that were not polled yet.
    woken_together: VecDeque<u64>,
}

impl State {
    #[inline]
    fn notify_one(&mut self) -> Option<LocalWaker> {
        let Some((_, waker)) = self.waiting.pop_front() else {
            self.kept = true;
            return None;
        };
        Some(waker)
    }

    #[inline]
    fn place_of(&self, id: u64) -> Option<usize> {
        self.waiting.binary_search_by_key(&id, |(id, _)| *id).ok()
    }

    /// Forgets a notified waiter. Returns whether `notify_all` woke it.
    #[inline]
    fn forget(&mut self, id: u64) -> bool {
        self.woken_together.binary_search(&id).is_ok_and(|place| self.woken_together.remove(place).is_some())
    }
}

impl Notify {
    pub fn new() -> Self {
        Notify::named("")
    }

    /// Creates a notifier with a name for deadlock reports.
    pub fn named(name: &'static str) -> Self {
        Notify { state: Rc::default(), name }
    }

    /// Wakes the longest-waiting task. If there is none, the next waiter returns immediately.
    #[inline]
    pub fn notify_one(&self) {
        let waker = self.state.borrow_mut().notify_one();
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Wakes all current waiters. Later waiters are not affected.
    pub fn notify_all(&self) {
        if self.state.borrow().waiting.is_empty() {
            return;
        }
        let waiting = std::mem::take(&mut self.state.borrow_mut().waiting);
        self.state.borrow_mut().woken_together.extend(waiting.iter().map(|(id, _)| *id));
        for (_, waker) in waiting {
            waker.wake();
        }
    }

    /// Waits for a notification. The future joins the queue on its first poll. If it is dropped after being
    /// notified, the next waiter gets the notification.
    #[inline]
    pub fn notified(&self) -> Notified {
        Notified { notify: self.clone(), id: None }
    }
}

impl Default for Notify {
    fn default() -> Self {
        Notify::new()
    }
}

impl fmt::Debug for Notify {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Notify({}, {} waiting)", self.name, self.state.borrow().waiting.len())
    }
}

/// Waits for a notification, see [`Notify::notified`].
#[derive(Debug)]
pub struct Notified {
    notify: Notify,
    id: Option<u64>,
}

impl Future for Notified {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let Notified { notify, id } = self.get_mut();
        let mut state = notify.state.borrow_mut();
        match id.map(|id| (id, state.place_of(id))) {
            Some((_, Some(place))) => {
                let previous = std::mem::replace(&mut state.waiting[place].1, LocalWaker::of(cx));
                drop(state);
                drop(previous);
            }
            Some((notified, None)) => {
                state.forget(notified);
                *id = None;
                return Poll::Ready(());
            }
            None if std::mem::take(&mut state.kept) => return Poll::Ready(()),
            None => {
                state.next += 1;
                let waiter = (*id.insert(state.next), LocalWaker::of(cx));
                state.waiting.push_back(waiter);
            }
        }
        wait::note(Wait::Sync { what: wait::Sync::Notification, name: notify.name });
        Poll::Pending
    }
}

impl Drop for Notified {
    #[inline]
    fn drop(&mut self) {
        let Some(id) = self.id else { return };
        let mut state = self.notify.state.borrow_mut();
        let waiting = state.place_of(id).and_then(|place| state.waiting.remove(place));
        let next = if waiting.is_none() && !state.forget(id) { state.notify_one() } else { None };
        drop(state);
        drop(waiting);
        if let Some(next) = next {
            next.wake();
        }
    }
}
