//! The search for bugs: observes a fault-free run, generates faults at its events, and shrinks the failures.
//!
//! Runs are made in batches. Each batch depends only on earlier batches, never on thread timing. This module
//! does not read the clock; the caller decides when to stop.

mod coverage;
mod generate;
mod prepare;
mod shrink;
mod state;
mod symptom;
pub mod workload;

pub use generate::fault_names;
pub use state::{Bug, MergeError, SearchState, StateError, VerdictCounts};
pub use symptom::{Symptom, describe_doubt, describe_symptom};

use generate::{Rng, TriggerPoints};
use object::Value;
use rules::faultless::Tally;
use scenario::for_each_on;
use scenario::rewrite::with_faults;
use scenario::{RecordOptions, Run, RunError, run};
use scenario::{ScenarioFile, Settings};
use state::Fork;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

/// The number of runs in a batch. They share a simulation seed, and therefore one fault-free run.
const BATCH: u64 = 16;
/// The number of seeds in a shard.
const SHARD: u64 = 1_000_000_000;
/// The maximum number of bugs that are shrunk and stored. Further failures only count as invalid runs.
pub const BUGS_MAX: usize = 100;

/// The strategies, see `docs/simulation/search.md`.
pub const STRATEGIES: [&str; 4] = ["random", "priority", "partial-order", "fork"];

#[derive(Clone, Debug, Default)]
pub struct SearchOptions {
    /// The strategies to alternate between; empty for all.
    pub strategies: Vec<String>,
    /// The kinds of faults to generate; empty for all but `changeField`.
    pub faults: Vec<String>,
    /// The processes to target; empty for the user's programs or, without any, the controller managers and
    /// schedulers.
    pub processes: Vec<String>,
    /// Skip the scenario's own faults.
    pub is_blind: bool,
    /// Count only violations of the scenario's own properties, and program failures.
    pub only_properties: bool,
    /// The steps were generated, so drop those that fail even without faults.
    pub has_made_up_steps: bool,
    /// Selects the range of seeds.
    pub shard: u32,
    /// The number of parallel runs; `None` for one per core.
    pub jobs: Option<NonZeroUsize>,
}

/// A prepared search.
pub struct Search {
    file: ScenarioFile,
    /// Only the programs and the monitor. All other settings are applied to `written`.
    settings: Settings,
    options: SearchOptions,
    /// The self-contained scenario that is searched, including its own faults.
    pub written: Value,
    faults_stop: Duration,
    /// Notes for the user on how the scenario was changed.
    pub notes: Vec<String>,
}

/// The results of a fault-free run.
struct Baseline {
    tally: Option<Arc<Tally>>,
    symptoms: Vec<Symptom>,
    are_steps_done: bool,
}

/// One run of a batch.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// The strategy that planned it.
    pub strategy: String,
    /// The seed of the simulation.
    pub seed: u64,
    /// In the syntax of scenario files.
    pub faults: Vec<Value>,
    /// The combinations of fault kind and event class that it tries.
    aims: Vec<String>,
}

/// A run that showed a symptom.
#[derive(Clone, Debug)]
pub struct FailedRun {
    /// The attempt, with only the faults that took effect.
    pub attempt: Attempt,
    /// The number of runs up to and including this one.
    pub runs: u64,
    pub symptom: Symptom,
}

struct AttemptResult {
    symptom: Option<Symptom>,
    doubt: Option<&'static str>,
    struck: Vec<Value>,
    cells: BTreeMap<String, Duration>,
}

impl Search {
    fn run(
        &self,
        written: Value,
        seed: u64,
        baseline: Option<&Baseline>,
    ) -> Result<(Run, Vec<Symptom>), RunError> {
        let record = RecordOptions {
            history: true,
            faultless: baseline.and_then(|it| it.tally.clone()),
            ..RecordOptions::default()
        };
        let run = run(&self.file.with_contents(written.clone()), &self.settings, seed, &record)?;
        let mut symptoms = Symptom::all(&run, &written);
        symptoms.retain(|it| !(self.options.only_properties && it.key.starts_with(symptom::STEP)));
        symptoms.retain(|it| {
            baseline.is_none_or(|baseline| baseline.symptoms.iter().all(|known| known.key != it.key))
        });
        Ok((run, symptoms))
    }

    fn baseline(&self, written: &Value, seed: u64) -> Result<(Run, Baseline), RunError> {
        let (run, symptoms) = self.run(with_faults(written, &[]), seed, None)?;
        let tally = run.tally.clone().filter(|_| run.result.broken_off.is_none());
        let baseline = Baseline { tally, symptoms, are_steps_done: symptom::are_steps_done(&run) };
        Ok((run, baseline))
    }

    /// Returns whether this search's scenario passes an attempt that failed in another search.
    pub fn withstands(&self, hit: &FailedRun) -> Result<bool, RunError> {
        let (run, symptoms) =
            self.run(with_faults(&self.written, &hit.attempt.faults), hit.attempt.seed, None)?;
        Ok(run.result.broken_off.is_none() && symptoms.iter().all(|it| it.key != hit.symptom.key))
    }

    /// Makes the next batch of runs, up to the given number, and returns those that failed. No run starts
    /// once `is_over` returns true.
    pub fn batch(
        &self,
        progress: &mut SearchState,
        most: u64,
        is_over: &(dyn Fn() -> bool + Sync),
    ) -> Result<Vec<FailedRun>, RunError> {
        let done = progress.shards.get(&self.options.shard).copied().unwrap_or_default();
        let first = u64::from(self.options.shard) * SHARD + done;
        let strategy =
            |number: u64| &self.options.strategies[number as usize % self.options.strategies.len()];
        let numbers = first..first + most.min(BATCH);
        let fork =
            numbers.clone().any(|number| strategy(number) == "fork").then(|| progress.take_fork()).flatten();
        let fresh = Fork { seed: first + 1, ..Fork::default() };
        let starts: Vec<Fork> = [fresh].into_iter().chain(fork).collect();
        let grounds = for_each_on(self.options.jobs, &starts, |start| self.start(start));
        let grounds = grounds.into_iter().collect::<Result<Vec<_>, _>>()?;
        let mut planned = Vec::new();
        for number in numbers {
            let at = if strategy(number) == "fork" { starts.len() - 1 } else { 0 };
            planned.push((
                self.plan(strategy(number), number, &starts[at], &grounds[at].1, progress),
                &grounds[at].0,
            ));
        }
        let faultless = Attempt {
            strategy: "no fault".to_owned(),
            seed: first + 1,
            faults: Vec::new(),
            aims: Vec::new(),
        };
        let faultless = |symptom: &Symptom| FailedRun {
            attempt: faultless.clone(),
            runs: done,
            symptom: symptom.clone(),
        };
        let mut hits: Vec<FailedRun> = grounds[0].0.symptoms.first().map(faultless).into_iter().collect();
        let tried = for_each_on(self.options.jobs, &planned, |(attempt, baseline)| {
            (!is_over()).then(|| self.attempt(attempt, baseline))
        });
        for ((mut attempt, _), tried) in planned.into_iter().zip(tried.into_iter().map_while(|tried| tried)) {
            let tried = tried?;
            let runs = progress.count(self.options.shard, &attempt, &tried);
            attempt.faults = tried.struck;
            hits.extend(tried.symptom.map(|symptom| FailedRun { attempt, runs, symptom }));
        }
        Ok(hits)
    }

    /// Returns the baseline for runs that continue from `start`, and the events at which they can get faults.
    fn start(&self, start: &Fork) -> Result<(Baseline, TriggerPoints), RunError> {
        let (mut run, baseline) = self.baseline(&self.written, start.seed)?;
        if !start.faults.is_empty() {
            (run, _) = self.run(with_faults(&self.written, &start.faults), start.seed, Some(&baseline))?;
        }
        let history = run.history.expect("it was kept");
        Ok((
            baseline,
            TriggerPoints::of(
                &history,
                &self.options.processes,
                Duration::from_millis(start.at_ms)..self.faults_stop,
            ),
        ))
    }

    fn plan(
        &self,
        strategy: &str,
        number: u64,
        start: &Fork,
        moments: &TriggerPoints,
        progress: &mut SearchState,
    ) -> Attempt {
        let rng = &mut Rng::new(number);
        let mut attempt = Attempt {
            strategy: strategy.to_owned(),
            seed: start.seed,
            faults: start.faults.clone(),
            aims: Vec::new(),
        };
        let own = if self.options.is_blind || !start.faults.is_empty() {
            &[]
        } else {
            self.written["faults"].items()
        };
        let is_first = number.is_multiple_of(SHARD);
        if !own.is_empty() && (is_first || rng.below(4) == 0) {
            // Random choices are keyed by the name.
            let is_open = |fault: &Value| {
                !fault["draw"].is_null() && own.iter().all(|it| it["when"]["after"] != fault["name"])
            };
            let renamed =
                |fault: &Value| fault.clone().with(&["name"], format!("{}-{number}", fault["name"].str()));
            attempt
                .faults
                .extend(own.iter().map(|fault| if is_open(fault) { renamed(fault) } else { fault.clone() }));
            if is_first {
                return attempt;
            }
        }
        let is_allowed = |name: &str| self.options.faults.iter().any(|it| it == name);
        let is_ordered = match strategy {
            "fork" => self.options.faults.len() == 1 && attempt.faults.is_empty(),
            "random" => self.options.faults.len() == 1 || rng.below(8) == 0,
            _ => true,
        };
        let order = (is_ordered && is_allowed("reorder"))
            .then(|| moments.order(strategy, &format!("order-{number}"), rng));
        attempt.faults.extend(order.flatten());
        let least = u64::from(attempt.faults.len() == start.faults.len());
        let more = if is_allowed("changeField") { 0 } else { u64::from(rng.below(3) > least) };
        for count in 0..least + more {
            // Of a few candidates, take the one that has least often failed to add coverage.
            let name = format!("fault-{number}-{count}");
            let drawn = (0..64).filter_map(|_| moments.invent(&self.options.faults, &name, rng)).take(4);
            if let Some((aim, faults)) =
                drawn.min_by_key(|(aim, _)| progress.barren.get(aim).copied().unwrap_or_default())
            {
                *progress.barren.entry(aim.clone()).or_default() += 1;
                attempt.aims.push(aim);
                attempt.faults.extend(faults);
            }
        }
        attempt
    }

    fn attempt(&self, attempt: &Attempt, baseline: &Baseline) -> Result<AttemptResult, RunError> {
        let (run, symptoms) =
            self.run(with_faults(&self.written, &attempt.faults), attempt.seed, Some(baseline))?;
        Ok(AttemptResult {
            symptom: symptoms.into_iter().next(),
            doubt: baseline
                .symptoms
                .first()
                .map(|_| "the run without faults fails, too")
                .or(symptom::doubt(&run)),
            struck: shrink::decided(&attempt.faults, &run),
            cells: coverage::cells(&run, &self.options.processes),
        })
    }

    /// Attributes failed runs to known bugs, and shrinks the others into new bugs until `is_over` returns
    /// true.
    pub fn file_bugs(
        &self,
        progress: &mut SearchState,
        mut hits: Vec<FailedRun>,
        seconds: f64,
        is_over: &(dyn Fn() -> bool + Sync),
    ) {
        hits.sort_by_key(|hit| hit.attempt.faults.len());
        while !hits.is_empty() {
            let (mut new, mut later): (Vec<FailedRun>, _) = (Vec::new(), Vec::new());
            for hit in hits {
                if progress.count_known(&hit.symptom.key, &hit.attempt.faults, 1)
                    || progress.bugs.len() + new.len() >= BUGS_MAX
                {
                    continue;
                }
                // It may turn out to be the same bug as an earlier failure.
                if new.iter().any(|it| it.symptom.key == hit.symptom.key) {
                    later.push(hit)
                } else {
                    new.push(hit)
                }
            }
            for bug in for_each_on(self.options.jobs, &new, |hit| shrink::shrink(self, hit, is_over)) {
                progress.add(Bug { seconds, ..bug });
            }
            hits = later;
        }
    }
}
