//! Cancellation of steps, with deadlines and a reason.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CancelReason {
    TimedOut,
    /// Another worker failed, and `failFast` is set.
    FailedFast,
    /// A user or a signal canceled the run.
    Canceled,
    /// The steps that needed the service or heartbeat have finished.
    Done,
}

/// A cancellation flag with an optional deadline. Clones share their state.
#[derive(Clone, Debug)]
pub struct CancelToken(Arc<TokenState>);

#[derive(Debug)]
struct TokenState {
    parent: Option<CancelToken>,
    timer: Mutex<Timer>,
    reason: CancelReason,
    is_canceled: AtomicBool,
}

#[derive(Clone, Copy, Debug)]
enum Timer {
    Off,
    Until(Instant),
    /// Holds the remaining time.
    Paused(Duration),
}

impl Timer {
    fn start(timeout: Option<Duration>) -> Self {
        timeout.map_or(Self::Off, |timeout| Self::Until(Instant::now() + timeout))
    }
}

/// Resumes paused timeouts when it is dropped.
pub(crate) struct Paused(Vec<CancelToken>);

impl Drop for Paused {
    fn drop(&mut self) {
        for token in &self.0 {
            let mut timer = token.timer();
            if let Timer::Paused(left) = *timer {
                *timer = Timer::start(Some(left));
            }
        }
    }
}

impl Default for CancelToken {
    fn default() -> Self {
        Self::new(CancelReason::Canceled, None)
    }
}

impl CancelToken {
    fn timer(&self) -> MutexGuard<'_, Timer> {
        self.0.timer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Pauses the timeouts of this token and of its parents below `ancestor`.
    pub(crate) fn pause_below(&self, ancestor: &Self) -> Paused {
        let chain = std::iter::successors(Some(self), |token| token.0.parent.as_ref());
        let tokens: Vec<Self> =
            chain.take_while(|token| !Arc::ptr_eq(&token.0, &ancestor.0)).cloned().collect();
        for token in &tokens {
            let mut timer = token.timer();
            if let Timer::Until(deadline) = *timer
                && let Some(left) = deadline.checked_duration_since(Instant::now())
            {
                *timer = Timer::Paused(left);
            }
        }
        Paused(tokens)
    }

    /// Creates a token that reports `reason` once it is canceled or the timeout has passed.
    pub fn new(reason: CancelReason, timeout: Option<Duration>) -> Self {
        Self(Arc::new(TokenState {
            parent: None,
            timer: Mutex::new(Timer::start(timeout)),
            reason,
            is_canceled: AtomicBool::new(false),
        }))
    }

    /// Creates a token that is also canceled when this one is.
    #[must_use]
    pub fn child(&self, reason: CancelReason, timeout: Option<Duration>) -> Self {
        Self(Arc::new(TokenState {
            parent: Some(self.clone()),
            timer: Mutex::new(Timer::start(timeout)),
            reason,
            is_canceled: AtomicBool::new(false),
        }))
    }

    pub fn cancel(&self) {
        self.0.is_canceled.store(true, Ordering::Relaxed);
    }

    /// Cancels this token when the process receives SIGINT or SIGTERM.
    pub fn cancel_on_shutdown(&self, runtime: &Handle) {
        let _context = runtime.enter();
        let requested = host::shutdown::requested();
        let token = self.clone();
        runtime.spawn(async move {
            requested.await;
            token.cancel();
        });
    }

    /// Returns the reason if the token is canceled. The reason of a parent takes precedence.
    pub fn reason(&self) -> Option<CancelReason> {
        let own = self.0.is_canceled.load(Ordering::Relaxed)
            || matches!(*self.timer(), Timer::Until(deadline) if Instant::now() >= deadline);
        self.0.parent.as_ref().and_then(Self::reason).or(own.then_some(self.0.reason))
    }

    /// Sleeps, but returns early with the reason if the token is canceled.
    pub fn sleep(&self, time: Duration) -> Option<CancelReason> {
        let end = Instant::now() + time;
        loop {
            let left = end.saturating_duration_since(Instant::now());
            if let Some(reason) = self.reason() {
                return Some(reason);
            }
            if left.is_zero() {
                return None;
            }
            std::thread::sleep(left.min(Duration::from_millis(20)));
        }
    }
}
