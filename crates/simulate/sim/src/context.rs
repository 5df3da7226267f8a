//! The handle through which simulated code uses clocks, randomness, tasks, the network and the trace. Models
//! have no other access to them.

use std::any::Any;
use std::borrow::Cow;
use std::convert::Infallible;
use std::fmt;
use std::future::{Future, Pending, pending, poll_fn};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use crate::control::Control;
use crate::hash::text;
use crate::kernel::Kernel;
use crate::process::ProcessId;
use crate::record::TraceKind;
use crate::slab::Key;
use crate::task::JoinHandle;
use crate::time::{Instant, nanos};
use crate::wait::{self, Wait};
use crate::wake::LocalWaker;

/// The handle of one incarnation of a process. It is cheap to clone and must not be passed to another
/// process.
#[derive(Clone)]
pub struct Ctx {
    pub(crate) kernel: Rc<Kernel>,
    pub(crate) process: ProcessId,
    pub(crate) incarnation: u32,
}

impl Ctx {
    pub(crate) fn new(kernel: Rc<Kernel>, process: ProcessId, incarnation: u32) -> Self {
        Ctx { kernel, process, incarnation }
    }

    // --- time ---

    /// Virtual monotonic time.
    #[inline]
    pub fn now(&self) -> Instant {
        self.kernel.now.get()
    }

    /// This machine's wall clock, in nanoseconds since 1970 UTC. It drifts and jumps, see [`Control::set_drift_ppm`].
    pub fn wall(&self) -> i64 {
        let processes = self.kernel.processes.borrow();
        let process = processes.get(self.process);
        process.clock_reads.set(process.clock_reads.get() + 1);
        process.clock.read(self.now())
    }

    /// Sleeps on the monotonic clock, which does not drift.
    #[inline]
    pub fn sleep(&self, duration: Duration) -> Sleep {
        self.sleep_until(self.now() + duration)
    }

    /// Sleeps until a deadline. Returns immediately if it has passed.
    #[inline]
    pub fn sleep_until(&self, deadline: Instant) -> Sleep {
        Sleep { kernel: self.kernel.clone(), deadline, timer: None }
    }

    /// Awaits a future with a timeout, after which the future is dropped.
    ///
    /// # Errors
    /// [`Elapsed`] on timeout. A future that becomes ready exactly at the deadline wins.
    pub async fn timeout<F: Future>(&self, duration: Duration, future: F) -> Result<F::Output, Elapsed> {
        let mut future = pin!(future);
        let mut sleep = self.sleep(duration);
        poll_fn(|cx| {
            if let Poll::Ready(value) = future.as_mut().poll(cx) {
                return Poll::Ready(Ok(value));
            }
            Pin::new(&mut sleep).poll(cx).map(|()| Err(Elapsed))
        })
        .await
    }

    /// Yields to other runnable tasks, subject to the scheduling strategy.
    pub async fn yield_now(&self) {
        let mut yielded = false;
        poll_fn(|cx| {
            if std::mem::replace(&mut yielded, true) {
                return Poll::Ready(());
            }
            LocalWaker::of(cx).wake();
            wait::note(Wait::Turn);
            Poll::Pending
        })
        .await;
    }

    // --- tasks ---

    /// Spawns a task in this incarnation. If the process crashes or exits, the task is dropped at its current
    /// await point. After that, no task is started and the handle reports [`crate::Aborted`].
    ///
    /// The name becomes part of the task's stable path, which keys its scheduling, so use a few constant
    /// names.
    pub fn spawn<T: 'static>(
        &self,
        name: impl Into<Cow<'static, str>>,
        future: impl Future<Output = T> + 'static,
    ) -> JoinHandle<T> {
        self.kernel.spawn((self.process, self.incarnation), name.into(), Box::pin(future))
    }

    /// Exits the process: all its tasks are dropped and its connections are closed. The caller runs until its
    /// next await point, so await the result: `ctx.exit("lost the lease").await;`
    pub fn exit(&self, reason: &str) -> Pending<Infallible> {
        self.kernel.exit(self.process, self.incarnation, reason);
        pending()
    }

    // --- randomness ---

    /// Chooses a number in `0..n`, keyed by (seed, site, entity, occurrence). See [`crate::Override`].
    ///
    /// The site names a location in the code, and the entity names what the choice is for. Specific names
    /// keep a choice stable when unrelated choices are added or removed.
    ///
    /// # Panics
    /// If `n` is zero.
    pub fn choose(&self, site: &'static str, entity: &str, n: u64) -> u64 {
        assert!(n > 0, "nothing to choose from at {site} for {entity}");
        self.kernel.choose(site, entity, n)
    }

    /// Chooses a number in `0.0..1.0`. As an override it is a multiple of 2⁻⁵³.
    pub fn choose_f64(&self, site: &'static str, entity: &str) -> f64 {
        const STEPS: u64 = 1 << 53;
        self.kernel.choose(site, entity, STEPS) as f64 / STEPS as f64
    }

    /// Chooses a duration between two bounds, both included, in whole nanoseconds.
    pub fn choose_duration(
        &self,
        site: &'static str,
        entity: &str,
        min: Duration,
        max: Duration,
    ) -> Duration {
        let min = nanos(min);
        let max = nanos(max);
        let span = max.saturating_sub(min).saturating_add(1);
        Duration::from_nanos(min + self.kernel.choose(site, entity, span))
    }

    // --- identity ---

    pub fn process(&self) -> ProcessId {
        self.process
    }

    pub fn process_name(&self) -> Rc<str> {
        self.kernel.processes.borrow().name(self.process)
    }

    /// Returns how many times the process has been started, including this time.
    pub fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// Returns whether this incarnation is still running. This is false only in destructors.
    pub fn is_alive(&self) -> bool {
        self.kernel.is_incarnation(self.process, self.incarnation)
    }

    // --- the world ---

    /// Records a model event. The kind, subject and time are part of the trace hash. The detail is for
    /// readers, and is built only if the trace is kept.
    pub fn trace(&self, kind: &'static str, subject: &str, detail: impl FnOnce() -> String) {
        let digest = text(subject);
        self.kernel.record(TraceKind::new(kind), Some(self.process), digest, || (subject.into(), detail()));
    }

    /// Returns the [`Control`] of the simulation. It is for scenarios, fault scripts and tests, not for
    /// models.
    pub fn control(&self) -> Control {
        Control::new(self.kernel.clone())
    }

    /// Returns the state that tests and properties share with the models. See [`Control::set_world`].
    ///
    /// # Panics
    /// If there is none, or it is of another type.
    pub fn world<T: Any>(&self) -> Rc<T> {
        self.control().world()
    }
}

impl fmt::Debug for Ctx {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Ctx({}#{})", self.process_name(), self.incarnation)
    }
}

/// A timeout expired before the future was ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("time elapsed")]
pub struct Elapsed;

/// A future that completes at a virtual instant.
pub struct Sleep {
    kernel: Rc<Kernel>,
    deadline: Instant,
    timer: Option<Key>,
}

impl Sleep {
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    #[inline]
    fn cancel(&mut self) {
        if let Some(timer) = self.timer.take() {
            let wakeup = self.kernel.queue.borrow_mut().cancel_timer(timer);
            drop(wakeup);
        }
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if self.kernel.now.get() >= self.deadline {
            self.cancel();
            return Poll::Ready(());
        }
        wait::note(Wait::Until(self.deadline));
        match self.timer {
            Some(timer) => {
                let wakeup = self.kernel.wakeup(cx);
                let previous = self.kernel.queue.borrow_mut().rearm(timer, wakeup);
                drop(previous);
            }
            // An infinite sleep schedules no event, so a run ends when only such sleeps remain.
            None if self.deadline == Instant::NEVER => {}
            None => self.timer = Some(self.kernel.add_timer(self.deadline, cx)),
        }
        Poll::Pending
    }
}

impl Drop for Sleep {
    #[inline]
    fn drop(&mut self) {
        self.cancel();
    }
}

impl fmt::Debug for Sleep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Sleep(until {})", self.deadline)
    }
}
