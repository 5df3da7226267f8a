//! Waiting for a condition instead of sleeping for a fixed time.

use std::fmt::Debug;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(120);
const INTERVAL_MAX: Duration = Duration::from_millis(200);

/// Calls `observe` until `is_done` accepts its result, and returns that result.
///
/// # Panics
///
/// Panics with the last result after two minutes.
#[track_caller]
pub fn poll<T: Debug>(mut observe: impl FnMut() -> T, is_done: impl Fn(&T) -> bool) -> T {
    let started = Instant::now();
    let mut interval = Duration::from_millis(10);
    loop {
        let state = observe();
        if is_done(&state) {
            return state;
        }
        assert!(started.elapsed() < TIMEOUT, "timed out after {TIMEOUT:?}; last state: {state:?}");
        std::thread::sleep(interval);
        interval = (interval * 2).min(INTERVAL_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_the_first_accepted_result() {
        let mut numbers = 1..;
        assert_eq!(poll(|| numbers.next(), |number| *number >= Some(3)), Some(3));
    }
}
