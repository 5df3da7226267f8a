//! Campaigns: one scenario run over a range of seeds on several threads.
//!
//! This is the only module of the crate that uses threads; each run is single-threaded. Results are sorted by
//! seed, so they do not depend on thread scheduling.

use crate::format::{ScenarioFile, Settings};
use crate::run::{Finding, FindingKind, RecordOptions, RunError, RunResult, run};
use crate::twin::{TwinRuns, twins};
use report::plural;
use rules::property::Outcome;
use serde::Serialize;
use sim::Instant;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

/// The maximum number of seeds in a campaign.
pub const SEEDS_MAX: u64 = 100_000_000;

/// A scenario with the seeds to run it with.
#[derive(Clone, Debug)]
pub struct Campaign<'a> {
    pub file: &'a ScenarioFile,
    pub settings: Settings,
    pub seeds: Range<u64>,
    /// The number of parallel runs.
    pub jobs: NonZeroUsize,
    /// Stop at the first violation. Lower seeds are still run.
    pub stop_at_violation: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CampaignResult {
    /// The name of the scenario.
    pub scenario: String,
    /// Sorted by seed.
    pub runs: Vec<RunResult>,
    /// Problems other than violations, such as a property that no run exercised.
    pub findings: Vec<Finding>,
}

impl Campaign<'_> {
    /// Runs all seeds. `progress` is called as each run finishes, in any order.
    pub fn run(&self, progress: &(dyn Fn(&RunResult) + Sync)) -> Result<CampaignResult, RunError> {
        let mut settings = self.settings.clone();
        if let Some(past) = settings.past {
            // The first run records what real controllers do in the shared prefix, and the others replay it.
            settings.programs = settings.programs.remembering(Instant::START + past.until);
        }
        let mut runs = self.each(|seed| {
            let result = run(self.file, &settings, seed, &RecordOptions::default())?.result;
            progress(&result);
            // After a timeout, the remaining seeds would probably time out too.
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

    /// Runs each seed twice, with the given settings and with models only, and compares the runs. `progress`
    /// is called for each pair.
    pub fn twins(&self, progress: &(dyn Fn(&TwinRuns) + Sync)) -> Result<Vec<TwinRuns>, RunError> {
        self.each(|seed| {
            let pair = twins(self.file, &self.settings, seed)?;
            progress(&pair);
            Ok((pair, false))
        })
    }

    /// Calls `work` for each seed until it asks to stop, and returns the results in seed order.
    fn each<T: Send>(
        &self,
        work: impl Fn(u64) -> Result<(T, bool), RunError> + Sync,
    ) -> Result<Vec<T>, RunError> {
        // Report an invalid scenario or invalid settings before starting any thread.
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

/// Maps `work` over `items` on all cores, preserving their order.
pub fn for_each<I: Sync, T: Send>(items: &[I], work: impl Fn(&I) -> T + Sync) -> Vec<T> {
    for_each_on(None, items, work)
}

/// Like [`for_each`], with a given number of threads.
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

/// The remaining seeds and the results so far.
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

    /// Returns the next seed. Seeds are handed out in order, so every seed below one that ran also runs.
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
    /// Returns the runs in which a property was violated.
    pub fn violated(&self) -> impl Iterator<Item = &RunResult> {
        self.runs.iter().filter(|run| run.is_violated())
    }

    /// Returns the total virtual time of all runs.
    pub fn virtual_time(&self) -> Duration {
        self.runs.iter().map(|run| run.virtual_time).sum()
    }

    /// Returns the minimum and maximum of a figure over all runs.
    pub fn range(&self, figure: &str) -> Option<(f64, f64)> {
        let values = self.runs.iter().filter_map(|run| run.figure(figure));
        values.fold(None, |range, value| match range {
            None => Some((value, value)),
            Some((least, most)) => Some((least.min(value), most.max(value))),
        })
    }
}

/// Merges the findings of all runs. A property or fault counts as unexercised only if no run exercised it.
/// Every other finding is reported once, with the number of affected runs.
fn summarise(runs: &[RunResult]) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(untested_properties(runs));
    findings.extend(unfired_faults(runs));

    let mut repeated: BTreeMap<Finding, (&Finding, Vec<u64>)> = BTreeMap::new();
    for run in runs {
        // These two kinds were judged over all runs above.
        let own = run.findings.iter();
        for finding in own.filter(|f| !matches!(f.kind, FindingKind::NeverReached | FindingKind::NeverFired))
        {
            let mut key = Finding::new(finding.kind, finding.subject.clone(), finding.message.clone());
            // Findings with a log differ only in times and counts, so one log is enough.
            if let (FindingKind::BrokenOff | FindingKind::ProgramFailed, Some((head, _))) =
                (finding.kind, finding.message.split_once('\n'))
            {
                key.message = match &finding.exit {
                    Some(exit) => exit.cause.clone(),
                    None => head.replace(|c: char| c.is_ascii_digit(), ""),
                };
            }
            // The error of a rule names an object, whose name may depend on the seed.
            if finding.kind == FindingKind::RuleFailed {
                key.message.clear();
            }

            let (_, seeds) = repeated.entry(key).or_insert((finding, Vec::new()));
            seeds.extend((seeds.last() != Some(&run.seed)).then_some(run.seed));
        }
    }

    findings.extend(repeated.into_values().map(|(finding, seeds)| {
        let (head, log) =
            finding.message.split_at(finding.message.find('\n').unwrap_or(finding.message.len()));
        let message = format!(
            "{head} (in {} of {}, first with seed {}){log}",
            seeds.len(),
            plural(runs.len(), "run"),
            seeds[0]
        );
        Finding { message, ..finding.clone() }
    }));

    findings
}

fn untested_properties(runs: &[RunResult]) -> Vec<Finding> {
    let Some(first) = runs.first() else { return Vec::new() };
    let untested = first.verdicts.iter().enumerate().filter_map(|(at, verdict)| {
        let outcomes = || runs.iter().filter_map(|run| run.verdicts.get(at)).map(|verdict| verdict.outcome);
        let all = |wanted: Outcome| outcomes().all(|outcome| outcome == wanted);
        // The run does not report an optional property.
        let is_reported = |run: &RunResult| {
            run.findings_of(FindingKind::NeverReached).any(|it| it.subject == verdict.property)
        };
        if all(Outcome::NeverReached) && !runs.iter().all(is_reported) {
            return None;
        }
        let name = &verdict.property;
        let runs = plural(runs.len(), "run");
        let message = if all(Outcome::NeverReached) {
            format!("property {name} was not tested: nothing that it applies to occurred in {runs}")
        } else if outcomes().all(|outcome| matches!(outcome, Outcome::DidNotHappen | Outcome::NeverReached)) {
            format!("property {name} must be true at least once, but was never true in {runs}")
        } else {
            return None;
        };
        Some(Finding::new(FindingKind::NeverReached, name.clone(), message))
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
        let reason = if own.all(|fault| fault.is_waiting) {
            ", because its trigger did not occur before deadlines.faultsStop"
        } else {
            ""
        };
        let message = format!("fault {plan} had no effect in {}{reason}", plural(runs.len(), "run"));
        Finding::new(FindingKind::NeverFired, plan.to_owned(), message)
    };
    unfired.map(finding).collect()
}
