//! Divides the time of a search between preparation, runs, shrinking and writing the results.

use std::time::{Duration, Instant};

/// The percentages of the budget after which no run starts, and after which runs and shrinking are aborted. The rest
/// is for writing the results.
const SEARCH_ENDS: u32 = 90;
const RUNS_ABORT: u32 = 95;
/// The percentage of the budget that shrinking may use.
const SHRINKING: u32 = 30;

/// The real time of one command.
pub(super) struct Budget {
    began: Instant,
    /// `None` if only the number of runs is limited.
    pub(super) total: Option<Duration>,
    preparing: Duration,
    shrinking: Duration,
}

impl Budget {
    pub(super) fn new(began: Instant, total: Option<Duration>) -> Self {
        Self { began, total, preparing: Duration::ZERO, shrinking: Duration::ZERO }
    }

    pub(super) fn used(&self) -> Duration {
        self.began.elapsed()
    }

    fn part(&self, percent: u32) -> Option<Duration> {
        self.total.map(|total| total / 100 * percent)
    }

    pub(super) fn is_search_over(&self) -> bool {
        self.part(SEARCH_ENDS).is_some_and(|end| self.used() >= end)
    }

    /// Returns when the runs in progress are aborted.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.began.checked_add(self.part(RUNS_ABORT)?)
    }

    pub(super) fn end_preparation(&mut self) {
        self.preparing = self.used();
    }

    /// Calls `shrink` with a function that says when to stop. Unless the search `is_ending`, half of the time that is
    /// left for shrinking is saved for later bugs.
    pub(super) fn shrink(&mut self, is_ending: bool, shrink: impl FnOnce(&(dyn Fn() -> bool + Sync))) {
        let began = Instant::now();
        let deadline = self.deadline();
        let allowed =
            self.part(SHRINKING).filter(|_| !is_ending).map(|all| all.saturating_sub(self.shrinking) / 2);
        shrink(&|| {
            allowed.is_some_and(|allowed| began.elapsed() >= allowed)
                || deadline.is_some_and(|at| Instant::now() >= at)
        });
        self.shrinking += began.elapsed();
    }

    /// Describes how the time was used.
    pub(super) fn note(&self) -> String {
        let searching = self.used().saturating_sub(self.preparing + self.shrinking);
        let [preparing, searching, shrinking] =
            [self.preparing, searching, self.shrinking].map(|time| time.as_secs_f64());
        format!(
            "this command spent {preparing:.0}s on preparation, {searching:.0}s on the search and {shrinking:.0}s on shrinking"
        )
    }
}
