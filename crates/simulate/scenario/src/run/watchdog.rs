//! Periodically checks whether a run has timed out or has stopped making progress.

use crate::format::{RunMonitor, TimeoutCheck};
use controlplane::{ProgramFailure, World};
use std::collections::BTreeMap;
use std::time::Duration;

/// The interval between checks, in virtual time.
pub(crate) const EVERY: Duration = Duration::from_secs(1);
/// A program is in a hot loop if its consecutive no-op writes exceed both this count and the rate below.
const IDLE_WRITES_MAX: u64 = 1_000;
const IDLE_WRITES_PER_SECOND: u64 = 10;

/// A program's counters at its last effective write.
#[derive(Clone, Copy)]
struct LastWrite {
    at: Duration,
    requests: u64,
    written: u64,
}

pub(crate) struct Watchdog {
    timeout_check: Option<TimeoutCheck>,
    /// Whether the monitor aborted the run, which the seed does not determine.
    pub(crate) is_timed_out: bool,
    last_writes: BTreeMap<String, LastWrite>,
}

impl Watchdog {
    pub(crate) fn new(watch: &RunMonitor, seed: u64) -> Self {
        Self { timeout_check: watch.begin(seed), is_timed_out: false, last_writes: BTreeMap::new() }
    }

    /// Returns a reason to abort the run, if there is one.
    pub(crate) fn check(&mut self, world: &World, at: Duration, length: Duration) -> Option<String> {
        let is_stub = |failure: &&ProgramFailure| failure.why.starts_with(ProgramFailure::STUB_CALLED);
        if let Some(ProgramFailure { process, why, .. }) = world.failures.borrow().iter().find(is_stub) {
            return Some(format!("{process}: {why}"));
        }
        let reason = self.idle(world, at);
        let reason = reason.or_else(|| {
            let reason = self.timeout_check.as_mut()?(at, length)?;
            self.is_timed_out = true;
            Some(format!("{reason}, at {:.1}s of simulated time", at.as_secs_f64()))
        })?;
        Some(reason + &world.describe_programs())
    }

    /// Detects a program that keeps sending writes that change nothing.
    fn idle(&mut self, world: &World, at: Duration) -> Option<String> {
        let mut requests: BTreeMap<String, u64> = BTreeMap::new();
        for ((process, request), count) in world.program_requests.borrow().iter() {
            if !request.starts_with("GET ") && !request.starts_with("WATCH ") {
                *requests.entry(process.to_string()).or_default() += count;
            }
        }
        for (process, requests) in requests {
            let written = world.writes_of(&process);
            let last_write =
                self.last_writes.entry(process.clone()).or_insert(LastWrite { at, requests, written });
            if last_write.written != written {
                *last_write = LastWrite { at, requests, written };
            }
            let idle = requests - last_write.requests;
            let seconds = at.saturating_sub(last_write.at).as_secs();
            if idle > IDLE_WRITES_MAX && idle > IDLE_WRITES_PER_SECOND * seconds {
                return Some(format!(
                    "{process} is in a hot loop: it sent {idle} writes in {seconds}s that changed nothing"
                ));
            }
        }
        None
    }
}
