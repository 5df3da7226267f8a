//! Periodically checks whether a run has timed out or has stopped making progress.

use crate::format::{Timekeeper, Watch};
use controlplane::World;
use std::collections::BTreeMap;
use std::time::Duration;

/// The interval between checks, in virtual time.
pub(crate) const EVERY: Duration = Duration::from_secs(1);
/// A program is in a hot loop if its consecutive no-op writes exceed both this count and the rate below.
const IDLE_WRITES_MAX: u64 = 1_000;
const IDLE_WRITES_PER_SECOND: u64 = 10;

/// A program's counters at its last effective write.
#[derive(Clone, Copy)]
struct Mark {
    at: Duration,
    asked: u64,
    written: u64,
}

pub(crate) struct Watchdog {
    timekeeper: Option<Timekeeper>,
    /// Whether the monitor aborted the run, which the seed does not determine.
    pub(crate) is_given_up: bool,
    marks: BTreeMap<String, Mark>,
}

impl Watchdog {
    pub(crate) fn new(watch: &Watch, seed: u64) -> Self {
        Self { timekeeper: watch.begin(seed), is_given_up: false, marks: BTreeMap::new() }
    }

    /// Returns a reason to abort the run, if there is one.
    pub(crate) fn look(&mut self, world: &World, at: Duration, length: Duration) -> Option<String> {
        let why = self.idle(world, at);
        let why = why.or_else(|| {
            let why = self.timekeeper.as_mut()?(at, length)?;
            self.is_given_up = true;
            Some(format!("{why}, {:.1} s into it", at.as_secs_f64()))
        })?;
        Some(why + &world.describe_programs())
    }

    /// Detects a program that keeps sending writes that change nothing.
    fn idle(&mut self, world: &World, at: Duration) -> Option<String> {
        let mut asked: BTreeMap<String, u64> = BTreeMap::new();
        for ((process, request), count) in world.asked.borrow().iter() {
            if !request.starts_with("GET ") && !request.starts_with("WATCH ") {
                *asked.entry(process.to_string()).or_default() += count;
            }
        }
        for (process, asked) in asked {
            let written = world.writes_of(&process);
            let mark = self.marks.entry(process.clone()).or_insert(Mark { at, asked, written });
            if mark.written != written {
                *mark = Mark { at, asked, written };
            }
            let (idle, seconds) = (asked - mark.asked, at.saturating_sub(mark.at).as_secs());
            if idle > IDLE_WRITES_MAX && idle > IDLE_WRITES_PER_SECOND * seconds {
                return Some(format!(
                    "{process} sent {idle} writes in {seconds} s that changed nothing, and never comes to rest"
                ));
            }
        }
        None
    }
}
