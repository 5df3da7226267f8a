//! A look at a run now and then: whether whoever watches lets it go on, and whether it gets anywhere.

use crate::format::{Timekeeper, Watch};
use controlplane::World;
use std::collections::BTreeMap;
use std::time::Duration;

/// How often a run is looked at, in its own time.
pub(crate) const EVERY: Duration = Duration::from_secs(1);
/// So many writes of a program in a row may change nothing, and so many a second: beyond, it never comes to rest.
const IDLE_WRITES_MAX: u64 = 1_000;
const IDLE_WRITES_PER_SECOND: u64 = 10;

/// What was last seen of a program that changed something.
#[derive(Clone, Copy)]
struct Mark {
    at: Duration,
    asked: u64,
    written: u64,
}

/// Looks at one run.
pub(crate) struct Watchdog {
    timekeeper: Option<Timekeeper>,
    /// Whether whoever watches broke the run off: when that was, no seed says.
    pub(crate) is_given_up: bool,
    marks: BTreeMap<String, Mark>,
}

impl Watchdog {
    pub(crate) fn new(watch: &Watch, seed: u64) -> Self {
        Self { timekeeper: watch.begin(seed), is_given_up: false, marks: BTreeMap::new() }
    }

    /// Gives the reason why a run is not to go on, if there is one.
    pub(crate) fn look(&mut self, world: &World, at: Duration, length: Duration) -> Option<String> {
        let why = self.idle(world, at);
        let why = why.or_else(|| {
            let why = self.timekeeper.as_mut()?(at, length)?;
            self.is_given_up = true;
            Some(format!("{why}, {:.1} s into it", at.as_secs_f64()))
        })?;
        Some(why + &world.describe_programs())
    }

    /// Finds a program that writes again and again and changes nothing by it.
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
