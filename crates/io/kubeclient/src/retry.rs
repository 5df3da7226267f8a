//! Retrying failed requests, and polling until a deadline.

use crate::error::RequestError;
use std::ops::ControlFlow;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The delay before a retry if the server suggests none (`rest.retryAfterResponse` in client-go).
pub(crate) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Which failures of an idempotent request are retried, and how often. The delay is 1 s; only
/// [`Retry::CLIENT_GO`] follows `Retry-After`.
#[derive(Clone, Copy, Debug)]
pub struct Retry {
    pub(crate) retries: u32,
    pub(crate) condition: fn(&RequestError) -> bool,
    /// Whether attempts are rate-limited and share one request timeout, as in client-go. Otherwise each has its own.
    pub(crate) is_throttled: bool,
}

impl Retry {
    pub const NEVER: Self = Self::transient(0);

    /// What client-go does (`rest.NewRequest`): up to 10 retries if the server sends `Retry-After` or closes the connection.
    /// All attempts share one request timeout, and are subject to the client's rate limit.
    pub const CLIENT_GO: Self =
        Self { retries: 10, condition: RequestError::invites_retry, is_throttled: true };

    /// Retries up to `retries` times after any [transient](RequestError::is_transient) failure.
    pub const fn transient(retries: u32) -> Self {
        Self { retries, condition: RequestError::is_transient, is_throttled: false }
    }

    /// Replaces the condition under which a failure is retried.
    pub const fn when(self, condition: fn(&RequestError) -> bool) -> Self {
        Self { condition, ..self }
    }
}

/// Calls `check` at least once, with a pause of `interval` between calls, until it returns `Break` or `timeout` has passed.
///
/// # Errors
/// After the timeout, the state that the last call returned with `Continue`. A call in progress is not interrupted.
pub async fn wait<T, S>(
    timeout: Duration,
    interval: Duration,
    mut check: impl AsyncFnMut() -> ControlFlow<T, S>,
) -> Result<T, S> {
    let began = Instant::now();
    loop {
        match check().await {
            ControlFlow::Break(result) => return Ok(result),
            ControlFlow::Continue(state) if began.elapsed() >= timeout => return Err(state),
            ControlFlow::Continue(_) => {}
        }
        sleep(interval).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_ends_with_the_result_or_the_last_state() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let count_to_three = |timeout| {
            let mut calls = 0;
            runtime.block_on(wait(timeout, Duration::ZERO, async || {
                calls += 1;
                if calls == 3 { ControlFlow::Break("done") } else { ControlFlow::Continue(calls) }
            }))
        };
        assert_eq!(count_to_three(Duration::MAX), Ok("done"));
        assert_eq!(count_to_three(Duration::ZERO), Err(1));
    }
}
