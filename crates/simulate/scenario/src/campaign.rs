//! Many seeds: a scenario run over a range of them on all cores, and what that says as a whole.
//!
//! This module is an edge, the only one of this crate: a run is one thread and knows nothing of others, and whoever runs
//! many of them uses as many threads as the caller says. Nothing of the threads shows in what comes out: results stand
//! in the order of the seeds, whichever ends first.

use crate::format::{ScenarioFile, Settings};
use crate::run::{Finding, FindingKind, RecordOptions, RunError, RunResult, run};
use crate::twin::{Twins, twins};
use rules::property::Outcome;
use serde::Serialize;
use sim::Instant;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

/// The most seeds of one campaign.
pub const SEEDS_MAX: u64 = 100_000_000;

/// What is run.
#[derive(Clone, Debug)]
pub struct Campaign<'a> {
    /// The scenario.
    pub file: &'a ScenarioFile,
    /// What is changed about it.
    pub settings: Settings,
    /// The seeds.
    pub seeds: Range<u64>,
    /// How many runs at once.
    pub jobs: NonZeroUsize,
    /// Whether to end at the first violation; seeds before it are still run.
    pub stop_at_violation: bool,
}

/// What a campaign gives.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CampaignResult {
    /// The scenario.
    pub scenario: String,
    /// The results in the order of their seeds.
    pub runs: Vec<RunResult>,
    /// What was never tested in any of the runs, and what else is not as it should be.
    pub findings: Vec<Finding>,
}

impl Campaign<'_> {
    /// Runs everything; `progress` is told of each run as it ends, in any order.
    ///
    /// # Errors
    /// [`RunError`] when the runs cannot be made.
    pub fn run(&self, progress: &(dyn Fn(&RunResult) + Sync)) -> Result<CampaignResult, RunError> {
        let mut settings = self.settings.clone();
        if let Some(past) = settings.past {
            // What programs did until then, one run finds out for all.
            settings.programs = settings.programs.remembering(Instant::START + past.until);
        }
        let mut runs = self.each(|seed| {
            let result = run(self.file, &settings, seed, &RecordOptions::default())?.result;
            progress(&result);
            // The next seeds would take as long.
            let is_last = result.is_timed_out() || (self.stop_at_violation && result.is_violated());
            Ok((result, is_last))
        })?;
        if self.stop_at_violation
            && let Some(first) = runs.iter().position(RunResult::is_violated)
        {
            runs.truncate(first + 1);
        }
        let findings = summarise(&runs);
        Ok(CampaignResult { scenario: self.file.name().to_owned(), runs, findings })
    }

    /// Runs each seed twice, as the settings say and with models alone, and compares; `progress` is told of each pair.
    ///
    /// # Errors
    /// [`RunError`] when the runs cannot be made.
    pub fn twins(&self, progress: &(dyn Fn(&Twins) + Sync)) -> Result<Vec<Twins>, RunError> {
        self.each(|seed| {
            let pair = twins(self.file, &self.settings, seed)?;
            progress(&pair);
            Ok((pair, false))
        })
    }

    /// Does something for each seed, until it says that no more are needed; gives what came out, in the order of seeds.
    fn each<T: Send>(
        &self,
        work: impl Fn(u64) -> Result<(T, bool), RunError> + Sync,
    ) -> Result<Vec<T>, RunError> {
        // What is wrong with the scenario or the settings is told before anything is started.
        self.file.resolve(&self.settings)?;
        let queue = Queue::new(self.seeds.clone());
        let take_turns = || {
            while let Some(seed) = queue.take() {
                let outcome = work(seed);
                if !matches!(outcome, Ok((_, false))) {
                    queue.stop();
                }
                queue.put(seed, outcome.map(|(made, _)| made));
            }
        };
        #[expect(
            clippy::disallowed_methods,
            reason = "the runner of many seeds is an edge: each run is one thread"
        )]
        std::thread::scope(|scope| {
            for _ in 0..self.jobs.get() {
                scope.spawn(take_turns);
            }
        });
        let done = queue.done.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
        done.into_values().collect()
    }
}

/// Does something for each of several things on all cores, each with runs of its own, and gives what came of them in their
/// order.
pub fn for_each<I: Sync, T: Send>(items: &[I], work: impl Fn(&I) -> T + Sync) -> Vec<T> {
    for_each_on(None, items, work)
}

/// Does the same on so many threads.
pub fn for_each_on<I: Sync, T: Send>(
    jobs: Option<NonZeroUsize>,
    items: &[I],
    work: impl Fn(&I) -> T + Sync,
) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let done = Mutex::new(BTreeMap::new());
    let take_turns = || {
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let Some(item) = items.get(at) else { break };
            let made = work(item);
            done.lock().unwrap_or_else(std::sync::PoisonError::into_inner).insert(at, made);
        }
    };
    #[expect(clippy::disallowed_methods, reason = "each run is one thread, as in a campaign")]
    std::thread::scope(|scope| {
        let threads = jobs.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        for _ in 1..threads.min(items.len()) {
            scope.spawn(take_turns);
        }
        take_turns();
    });
    done.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner).into_values().collect()
}

/// The seeds that are left, and the results so far.
struct Queue<T> {
    next: AtomicU64,
    end: u64,
    stopped: AtomicBool,
    done: Mutex<BTreeMap<u64, Result<T, RunError>>>,
}

impl<T> Queue<T> {
    fn new(seeds: Range<u64>) -> Self {
        let end = seeds.end.min(seeds.start.saturating_add(SEEDS_MAX));
        Self {
            next: AtomicU64::new(seeds.start),
            end,
            stopped: AtomicBool::new(false),
            done: Mutex::new(BTreeMap::new()),
        }
    }

    /// Gives the next seed. Seeds are given out in their order, so that all before one that was run are run, too.
    fn take(&self) -> Option<u64> {
        if self.stopped.load(Ordering::Relaxed) {
            return None;
        }
        let seed = self.next.fetch_add(1, Ordering::Relaxed);
        (seed < self.end).then_some(seed)
    }

    fn stop(&self) {
        self.stopped.store(true, Ordering::Relaxed);
    }

    fn put(&self, seed: u64, outcome: Result<T, RunError>) {
        let mut done = self.done.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        done.insert(seed, outcome);
    }
}

impl CampaignResult {
    /// Gives the runs in which a property was violated.
    pub fn violated(&self) -> impl Iterator<Item = &RunResult> {
        self.runs.iter().filter(|run| run.is_violated())
    }

    /// Gives the sum of virtual time.
    pub fn virtual_time(&self) -> Duration {
        self.runs.iter().map(|run| run.virtual_time).sum()
    }

    /// Gives the least and the most of a figure over all runs.
    pub fn range(&self, figure: &str) -> Option<(f64, f64)> {
        let values = self.runs.iter().filter_map(|run| run.figure(figure));
        values.fold(None, |range, value| match range {
            None => Some((value, value)),
            Some((least, most)) => Some((least.min(value), most.max(value))),
        })
    }
}

/// Gives what a campaign has to say beside violations. What one run did not reach another may have reached: only what none
/// did is a finding. Everything else is told once, with the number of runs.
fn summarise(runs: &[RunResult]) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(untested_properties(runs));
    findings.extend(unfired_faults(runs));
    let mut repeated: BTreeMap<Finding, (&Finding, Vec<u64>)> = BTreeMap::new();
    for run in runs {
        let own = run.findings.iter();
        for finding in own.filter(|f| !matches!(f.kind, FindingKind::NeverReached | FindingKind::NeverFired))
        {
            let mut key = finding.clone();
            // Those with a log differ by their times and counts, and one log is enough.
            if let (FindingKind::BrokenOff | FindingKind::ProgramFailed, Some((head, _))) =
                (finding.kind, finding.message.split_once('\n'))
            {
                let (head, status) = head.split_once("exit status").unwrap_or((head, ""));
                key.message = head.replace(|c: char| c.is_ascii_digit(), "") + status;
            }
            let (_, seeds) = repeated.entry(key).or_insert((finding, Vec::new()));
            seeds.extend((seeds.last() != Some(&run.seed)).then_some(run.seed));
        }
    }
    findings.extend(repeated.into_values().map(|(finding, seeds)| {
        let (head, log) =
            finding.message.split_at(finding.message.find('\n').unwrap_or(finding.message.len()));
        let message =
            format!("{head} (in {} of {} runs, first with seed {}){log}", seeds.len(), runs.len(), seeds[0]);
        Finding { message, ..finding.clone() }
    }));
    findings
}

fn untested_properties(runs: &[RunResult]) -> Vec<Finding> {
    let Some(first) = runs.first() else { return Vec::new() };
    let untested = first.verdicts.iter().enumerate().filter_map(|(at, verdict)| {
        let outcomes = || runs.iter().filter_map(|run| run.verdicts.get(at)).map(|verdict| verdict.outcome);
        let all = |wanted: Outcome| outcomes().all(|outcome| outcome == wanted);
        let (name, runs) = (&verdict.property, runs.len());
        let message = if all(Outcome::NeverReached) {
            format!("property {name} never applied in any of {runs} runs: it proves nothing")
        } else if outcomes().all(|outcome| matches!(outcome, Outcome::DidNotHappen | Outcome::NeverReached)) {
            format!("{name} did not happen in any of {runs} runs")
        } else {
            return None;
        };
        Some(Finding { kind: FindingKind::NeverReached, subject: name.clone(), message })
    });
    untested.collect()
}

fn unfired_faults(runs: &[RunResult]) -> Vec<Finding> {
    let mut fired: BTreeMap<&str, u64> = BTreeMap::new();
    for fault in runs.iter().flat_map(|run| &run.faults) {
        *fired.entry(&fault.plan).or_default() += fault.fired;
    }
    let unfired = fired.into_iter().filter(|(_, fired)| *fired == 0);
    let finding = |(plan, _): (&str, u64)| {
        let mut own = runs.iter().flat_map(|run| &run.faults).filter(|fault| fault.plan == plan);
        let why = if own.all(|fault| fault.is_waiting) {
            ", since what begins it did not come before faultsStop"
        } else {
            ""
        };
        let message =
            format!("fault {plan} never mattered in any of {} runs{why}: it proves nothing", runs.len());
        Finding { kind: FindingKind::NeverFired, subject: plan.to_owned(), message }
    };
    unfired.map(finding).collect()
}
