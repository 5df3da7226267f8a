//! A fair (FIFO) counting semaphore.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use crate::wait::{self, Wait};
use crate::wake::LocalWaker;

/// A counting semaphore. Clones share the same permits.
///
/// A large request at the head of the queue blocks smaller ones behind it, so that it is not starved.
#[derive(Clone)]
pub struct Semaphore {
    state: Rc<RefCell<State>>,
    what: wait::Sync,
    name: &'static str,
}

#[derive(Default)]
struct State {
    permits: usize,
    closed: bool,
    next: u64,
    waiting: BTreeMap<u64, (usize, LocalWaker)>,
    /// Requests that were granted but not polled yet.
    granted: BTreeMap<u64, usize>,
}

impl State {
    /// Grants as many requests as possible from the head of the queue.
    fn grant(&mut self) -> Vec<LocalWaker> {
        let mut granted = Vec::new();
        while let Some(first) = self.waiting.first_entry()
            && first.get().0 <= self.permits
        {
            let (id, (count, waker)) = first.remove_entry();
            self.permits -= count;
            self.granted.insert(id, count);
            granted.push(waker);
        }
        granted
    }
}

/// The semaphore is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("semaphore closed")]
pub struct SemaphoreClosed;

impl Semaphore {
    /// Creates a semaphore with a number of permits.
    pub fn new(permits: usize) -> Self {
        Semaphore::named(permits, "")
    }

    /// Creates a semaphore with a name for deadlock reports.
    pub fn named(permits: usize, name: &'static str) -> Self {
        Semaphore::described(permits, wait::Sync::Permit, name)
    }

    pub(crate) fn described(permits: usize, what: wait::Sync, name: &'static str) -> Self {
        Semaphore { state: Rc::new(RefCell::new(State { permits, ..State::default() })), what, name }
    }

    /// Waits for one permit, which is released on drop. Fails if the semaphore is closed.
    pub fn acquire(&self) -> Acquire {
        self.acquire_many(1)
    }

    /// Waits for several permits at once. Fails if the semaphore is closed.
    pub fn acquire_many(&self, count: usize) -> Acquire {
        Acquire { semaphore: self.clone(), count, id: None }
    }

    /// Takes permits if they are available and no task is waiting.
    pub fn try_acquire(&self, count: usize) -> Option<Permit> {
        self.try_consume(count).then(|| Permit { semaphore: self.clone(), count })
    }

    /// Like [`Self::try_acquire`], but the permits are not released.
    #[inline]
    pub(super) fn try_consume(&self, count: usize) -> bool {
        let mut state = self.state.borrow_mut();
        let is_possible = !state.closed && state.waiting.is_empty() && state.permits >= count;
        if is_possible {
            state.permits -= count;
        }
        is_possible
    }

    #[inline]
    pub fn add_permits(&self, count: usize) {
        let mut state = self.state.borrow_mut();
        state.permits += count;
        if state.waiting.is_empty() {
            return;
        }
        let granted = state.grant();
        drop(state);
        granted.into_iter().for_each(LocalWaker::wake);
    }

    pub fn available(&self) -> usize {
        self.state.borrow().permits
    }

    /// Closes the semaphore. Current and future requests fail, and granted permits stay valid.
    pub fn close(&self) {
        let mut state = self.state.borrow_mut();
        state.closed = true;
        let waiting = std::mem::take(&mut state.waiting);
        drop(state);
        for (_, waker) in waiting.into_values() {
            waker.wake();
        }
    }

    pub fn is_closed(&self) -> bool {
        self.state.borrow().closed
    }
}

impl fmt::Debug for Semaphore {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Semaphore({}, {} available)", self.name, self.available())
    }
}

/// Acquired permits, which are released on drop.
#[derive(Debug)]
pub struct Permit {
    semaphore: Semaphore,
    count: usize,
}

impl Permit {
    /// Consumes the permits without releasing them.
    pub fn forget(mut self) {
        self.count = 0;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if self.count > 0 {
            self.semaphore.add_permits(self.count);
        }
    }
}

/// Waits for permits, see [`Semaphore::acquire`].
#[derive(Debug)]
pub struct Acquire {
    semaphore: Semaphore,
    count: usize,
    id: Option<u64>,
}

impl Future for Acquire {
    type Output = Result<Permit, SemaphoreClosed>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let semaphore = self.semaphore.clone();
        if let Some(id) = self.id
            && let Some(count) = semaphore.state.borrow_mut().granted.remove(&id)
        {
            self.id = None;
            return Poll::Ready(Ok(Permit { semaphore: semaphore.clone(), count }));
        }
        if semaphore.is_closed() {
            return Poll::Ready(Err(SemaphoreClosed));
        }
        if self.id.is_none()
            && let Some(permit) = semaphore.try_acquire(self.count)
        {
            return Poll::Ready(Ok(permit));
        }
        let mut state = semaphore.state.borrow_mut();
        let id = self.id.unwrap_or(state.next);
        state.next = state.next.max(id + 1);
        self.id = Some(id);
        let previous = state.waiting.insert(id, (self.count, LocalWaker::of(cx)));
        drop(state);
        drop(previous);
        wait::note(Wait::Sync { what: semaphore.what, name: semaphore.name });
        Poll::Pending
    }
}

impl Drop for Acquire {
    fn drop(&mut self) {
        let Some(id) = self.id else { return };
        let mut state = self.semaphore.state.borrow_mut();
        let waiting = state.waiting.remove(&id);
        state.permits += state.granted.remove(&id).unwrap_or(0);
        let granted = state.grant();
        drop(state);
        drop(waiting);
        granted.into_iter().for_each(LocalWaker::wake);
    }
}
