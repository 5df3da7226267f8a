//! The results of runs, and their reports.

use crate::error::TestError;
use crate::log::Log;
use crate::sources;
use crate::sweep::{SEED_VARIABLE, is_one_chosen};
use rules::property::{Outcome, Verdict};
use std::fmt::{self, Write as _};
use std::time::Duration;

/// The number of recent requests in the report of a failed run.
const REQUESTS_SHOWN_MAX: usize = 30;
/// The number of recent notes in the report of a failed run.
const NOTES_SHOWN_MAX: usize = 12;

/// Phrases of notes, and the clearer ones that a report shows. The notes themselves are part of the log's hash.
const NOTE_PHRASES: [(&str, &str); 9] = [
    ("from now on ", "fault starts: "),
    ("no longer, after ", "fault ends after firing "),
    (" stand still", " stall"),
    (" are late by ", " are delayed by "),
    (" are answered 410", " expire with 410 Gone"),
    (" of the answers to ", " of the responses to "),
    (" are refused with ", " are rejected with "),
    (" goes on", " is resumed"),
    (" ended by itself, and is started again", " exited and is restarted"),
];

/// The result of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Run {
    pub seed: u64,
    /// The failure message, or `None` if the run passed.
    pub failure: Option<String>,
    /// The requests, and what was done to programs.
    pub log: Log,
    /// How long the run lasted in virtual time.
    pub virtual_time: Duration,
    /// The verdict for each of Seaworthy's properties.
    pub verdicts: Vec<Verdict>,
}

/// A summary of runs that all passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    pub runs: usize,
    /// The total number of requests in all runs.
    pub requests: u64,
}

impl Summary {
    /// Summarizes runs. Fails if a run failed, or if no run exercised a property.
    pub(crate) fn of<'a>(runs: &'a [Run], optional: &[&str]) -> Result<Self, TestError<'a>> {
        if let Some(at) = runs.iter().position(|run| run.failure.is_some()) {
            return Err(TestError::SeedFailed { passed: at, run: &runs[at] });
        }
        // A single selected seed is not expected to exercise every property.
        if let Some(untested) = untested(runs, optional).filter(|_| !is_one_chosen()) {
            return Err(untested);
        }
        Ok(Self { runs: runs.len(), requests: runs.iter().map(|run| run.log.count()).sum() })
    }
}

/// Finds a property that no run exercised. The `optional` properties count only if no property was exercised.
fn untested<'a>(runs: &'a [Run], optional: &[&str]) -> Option<TestError<'a>> {
    let tests_any =
        runs.iter().flat_map(|run| &run.verdicts).any(|verdict| verdict.outcome != Outcome::NeverReached);
    let verdicts = runs.first()?.verdicts.iter().enumerate();
    let mut required = verdicts.filter(|(_, verdict)| !tests_any || !optional.contains(&&*verdict.property));
    required.find_map(|(at, verdict)| {
        let outcomes = || runs.iter().filter_map(|run| run.verdicts.get(at)).map(|verdict| verdict.outcome);
        let property = &*verdict.property;
        let runs = runs.len();
        if outcomes().all(|outcome| outcome == Outcome::NeverReached) {
            return Some(TestError::NeverApplied { property, runs });
        }
        let is_untested = |outcome| matches!(outcome, Outcome::NeverReached | Outcome::DidNotHappen);
        outcomes().all(is_untested).then_some(TestError::NeverHappened { property, runs })
    })
}

impl fmt::Display for Run {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.virtual_time.as_secs_f64();
        let Some(failure) = &self.failure else {
            return write!(out, "seed {} passed in {seconds:.3} s of simulated time", self.seed);
        };
        writeln!(out, "seed {} failed after {seconds:.3} s of simulated time:\n\n  {failure}\n", self.seed)?;
        let mut notes: Vec<_> = self.log.notes().rev().take(NOTES_SHOWN_MAX).collect();
        notes.reverse();
        if !notes.is_empty() {
            writeln!(out, "faults and restarts:")?;
        }
        for (at, note) in notes {
            let note =
                NOTE_PHRASES.iter().fold(note.to_owned(), |note, (old, new)| note.replacen(old, new, 1));
            writeln!(out, "{:>10.3} s  {note}", at.as_secs_f64())?;
        }
        // When a single seed is selected, show every request that was kept.
        let shown = if is_one_chosen() { usize::MAX } else { REQUESTS_SHOWN_MAX };
        let mut requests: Vec<_> = self.log.recent().rev().take(shown).collect();
        requests.reverse();
        writeln!(out, "\nthe last {} of {} requests:", requests.len(), self.log.count())?;
        let width = requests.iter().map(|request| request.program.len()).max().unwrap_or(0);
        for request in requests {
            writeln!(out, "  {:width$}{request}", request.program)?;
        }
        let mut again = format!("{SEED_VARIABLE}={} cargo test", self.seed);
        // The test harness names each thread after its test.
        if let Some(test) = std::thread::current().name().filter(|name| *name != "main") {
            let _ = write!(again, " {test}");
        }
        if let Some(warning) = sources::reproducibility_warning() {
            writeln!(out, "\n{warning}")?;
        }
        write!(out, "\nto run only this seed: {again}")
    }
}
