//! Wakers. They only list a task; the kernel schedules the listed tasks before its next event.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Wake, Waker};

use crate::task::TaskId;

/// The tasks of one kernel that were woken, in that order.
#[derive(Default)]
pub(crate) struct Wakes {
    tasks: RefCell<Vec<TaskId>>,
    shared: Arc<SharedWakes>,
    /// The task that is being polled, and the address of its waker.
    polled: Cell<Option<(TaskId, usize)>>,
}

/// Wake-ups that came through `std`'s wakers, which must be thread-safe.
#[derive(Default)]
struct SharedWakes {
    is_filled: AtomicBool,
    tasks: Mutex<Vec<TaskId>>,
}

thread_local! {
    /// The list of the kernel that runs on this thread, so that [`crate::sync`] needs no handle to the kernel.
    static RUNNING: RefCell<Option<Rc<Wakes>>> = const { RefCell::new(None) };
}

impl Wakes {
    /// Creates the waker of a task.
    pub(crate) fn waker(&self, id: TaskId) -> Waker {
        Waker::from(Arc::new(TaskWaker { id, wakes: self.shared.clone() }))
    }

    /// Calls a function that runs the kernel and does not unwind.
    pub(crate) fn running<T>(self: &Rc<Self>, function: impl FnOnce() -> T) -> T {
        let outer = RUNNING.replace(Some(self.clone()));
        let result = function();
        RUNNING.set(outer);
        result
    }

    /// Calls a function that polls a task with its waker.
    #[inline]
    pub(crate) fn polling<T>(&self, id: TaskId, waker: &Waker, function: impl FnOnce() -> T) -> T {
        let outer = self.polled.replace(Some((id, waker.data() as usize)));
        let result = function();
        self.polled.set(outer);
        result
    }

    /// Returns the task that is being polled, unless a combinator has wrapped its waker.
    #[inline]
    pub(crate) fn task_of(&self, cx: &Context<'_>) -> Option<TaskId> {
        self.polled.get().filter(|(_, waker)| *waker == cx.waker().data() as usize).map(|(id, _)| id)
    }

    /// Passes each woken task to a function, which must not call a waker.
    #[inline]
    pub(crate) fn drain(&self, schedule: impl FnMut(TaskId)) {
        self.take_shared();
        let mut tasks = self.tasks.borrow_mut();
        if !tasks.is_empty() {
            tasks.drain(..).for_each(schedule);
        }
    }

    #[inline]
    fn take_shared(&self) {
        if self.shared.is_filled.load(Ordering::Acquire) {
            let mut shared = self.shared.tasks.lock().unwrap_or_else(PoisonError::into_inner);
            self.tasks.borrow_mut().append(&mut shared);
            self.shared.is_filled.store(false, Ordering::Release);
        }
    }
}

struct TaskWaker {
    id: TaskId,
    wakes: Arc<SharedWakes>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.wakes.tasks.lock().unwrap_or_else(PoisonError::into_inner).push(self.id);
        self.wakes.is_filled.store(true, Ordering::Release);
    }
}

/// A waker that has the effect of a [`Waker`], but needs no lock or atomic operation for a task of the kernel.
pub(crate) enum LocalWaker {
    Task(Rc<Wakes>, TaskId),
    Other(Waker),
}

impl LocalWaker {
    #[inline]
    pub(crate) fn of(cx: &Context<'_>) -> Self {
        let task = RUNNING.with_borrow(|wakes| {
            let wakes = wakes.as_ref()?;
            wakes.task_of(cx).map(|id| Self::Task(wakes.clone(), id))
        });
        task.unwrap_or_else(|| Self::Other(cx.waker().clone()))
    }

    #[inline]
    pub(crate) fn wake(self) {
        match self {
            Self::Task(wakes, id) => {
                // Earlier wake-ups stay ahead of this one.
                wakes.take_shared();
                wakes.tasks.borrow_mut().push(id);
            }
            Self::Other(waker) => waker.wake(),
        }
    }
}
