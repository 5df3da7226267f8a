//! The search for bugs: it watches a scenario run without faults, invents faults at its events, and shrinks what fails.
//!
//! Runs go in batches. What a batch tries follows from the batches before it, not from which thread was faster. This module
//! must never know what time it is: the caller says when to stop.

mod coverage;
mod invent;
mod prepare;
mod progress;
mod shrink;
mod symptom;
pub mod workload;

pub use invent::fault_names;
pub use progress::{Bug, MergeError, Progress, Score, StateError};
pub use symptom::Symptom;

use invent::{Dice, Moments};
use object::Value;
use progress::Fork;
use rules::faultless::Tally;
use scenario::for_each_on;
use scenario::rewrite::with_faults;
use scenario::{RecordOptions, Run, RunError, run};
use scenario::{ScenarioFile, Settings};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

/// The runs of a batch; they have one seed of the simulation, and so one run without faults.
const BATCH: u64 = 16;
/// The seeds of one shard.
const SHARD: u64 = 1_000_000_000;
/// The most bugs that are shrunk and kept; further ones only count as invalid runs.
pub const BUGS_MAX: usize = 100;

/// The strategies, see `docs/EXPLORE.md`.
pub const STRATEGIES: [&str; 4] = ["random", "priority", "partial-order", "fork"];

/// How a search goes.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The strategies that take turns; none for all.
    pub strategies: Vec<String>,
    /// The kinds of faults that are invented; none for all but `changeField`.
    pub faults: Vec<String>,
    /// The processes that get them; none for the user's programs, or else controller managers and schedulers.
    pub processes: Vec<String>,
    /// Whether the scenario's own faults are left out.
    pub is_blind: bool,
    /// Whether only the scenario's own properties judge, and the end of a program.
    pub only_properties: bool,
    /// Whether the steps were made up, so that those are dropped that fail without any fault.
    pub has_made_up_steps: bool,
    /// Which range of seeds.
    pub shard: u32,
    /// How many runs at once; none for a run on each core.
    pub jobs: Option<NonZeroUsize>,
}

/// A search that is ready.
pub struct Search {
    file: ScenarioFile,
    /// Only programs, and who watches: all else is in `written`.
    settings: Settings,
    options: Options,
    /// The scenario as it is searched: it stands alone, with its own faults.
    pub written: Value,
    faults_stop: Duration,
    /// What was changed about it that people should know.
    pub notes: Vec<String>,
}

/// What is known of a run without faults.
struct Baseline {
    tally: Option<Arc<Tally>>,
    symptoms: Vec<Symptom>,
    are_steps_done: bool,
}

/// One run of a batch.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// Who planned it.
    pub strategy: String,
    /// The seed of the simulation.
    pub seed: u64,
    /// Its faults, as a file writes them.
    pub faults: Vec<Value>,
    /// The kinds of faults and of events that it tries.
    aims: Vec<String>,
}

/// A run that is invalid.
#[derive(Clone, Debug)]
pub struct Hit {
    /// The run, with the faults that struck.
    pub attempt: Attempt,
    /// How many runs the search had made with it.
    pub runs: u64,
    /// What is wrong.
    pub symptom: Symptom,
}

/// What came of an attempt.
struct Tried {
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
        let keep = RecordOptions {
            history: true,
            faultless: baseline.and_then(|it| it.tally.clone()),
            ..RecordOptions::default()
        };
        let run = run(&self.file.saying(written.clone()), &self.settings, seed, &keep)?;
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

    /// Tells whether a run that another search found is right here.
    ///
    /// # Errors
    /// [`RunError`] when it cannot be made.
    pub fn withstands(&self, hit: &Hit) -> Result<bool, RunError> {
        let (run, symptoms) =
            self.run(with_faults(&self.written, &hit.attempt.faults), hit.attempt.seed, None)?;
        Ok(run.result.broken_off.is_none() && symptoms.iter().all(|it| it.key != hit.symptom.key))
    }

    /// Makes the next runs, at most so many, and none once `is_over` says so. Gives those that are invalid.
    ///
    /// # Errors
    /// [`RunError`] when a run cannot be made.
    pub fn batch(
        &self,
        progress: &mut Progress,
        most: u64,
        is_over: &(dyn Fn() -> bool + Sync),
    ) -> Result<Vec<Hit>, RunError> {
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
        let faultless =
            |symptom: &Symptom| Hit { attempt: faultless.clone(), runs: done, symptom: symptom.clone() };
        let mut hits: Vec<Hit> = grounds[0].0.symptoms.first().map(faultless).into_iter().collect();
        let tried = for_each_on(self.options.jobs, &planned, |(attempt, baseline)| {
            (!is_over()).then(|| self.attempt(attempt, baseline))
        });
        for ((mut attempt, _), tried) in planned.into_iter().zip(tried.into_iter().map_while(|tried| tried)) {
            let tried = tried?;
            let runs = progress.count(self.options.shard, &attempt, &tried);
            attempt.faults = tried.struck;
            hits.extend(tried.symptom.map(|symptom| Hit { attempt, runs, symptom }));
        }
        Ok(hits)
    }

    /// Gives the judge of the runs that go on from a start, and the events at which they may get faults.
    fn start(&self, start: &Fork) -> Result<(Baseline, Moments), RunError> {
        let (mut run, baseline) = self.baseline(&self.written, start.seed)?;
        if !start.faults.is_empty() {
            (run, _) = self.run(with_faults(&self.written, &start.faults), start.seed, Some(&baseline))?;
        }
        let history = run.history.expect("it was kept");
        Ok((
            baseline,
            Moments::of(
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
        moments: &Moments,
        progress: &mut Progress,
    ) -> Attempt {
        let dice = &mut Dice::new(number);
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
        if !own.is_empty() && (is_first || dice.below(4) == 0) {
            // The name keys what is drawn.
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
            "random" => self.options.faults.len() == 1 || dice.below(8) == 0,
            _ => true,
        };
        let order = (is_ordered && is_allowed("reorder"))
            .then(|| moments.order(strategy, &format!("order-{number}"), dice));
        attempt.faults.extend(order.flatten());
        let least = u64::from(attempt.faults.len() == start.faults.len());
        let more = if is_allowed("changeField") { 0 } else { u64::from(dice.below(3) > least) };
        for count in 0..least + more {
            // Of a few, the one is taken that has least often brought nothing new.
            let name = format!("fault-{number}-{count}");
            let drawn = (0..64).filter_map(|_| moments.invent(&self.options.faults, &name, dice)).take(4);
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

    fn attempt(&self, attempt: &Attempt, baseline: &Baseline) -> Result<Tried, RunError> {
        let (run, symptoms) =
            self.run(with_faults(&self.written, &attempt.faults), attempt.seed, Some(baseline))?;
        Ok(Tried {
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

    /// Counts invalid runs under the bugs that are known, and shrinks the others to new ones until `is_over` says so.
    pub fn file_bugs(
        &self,
        progress: &mut Progress,
        mut hits: Vec<Hit>,
        seconds: f64,
        is_over: &(dyn Fn() -> bool + Sync),
    ) {
        hits.sort_by_key(|hit| hit.attempt.faults.len());
        while !hits.is_empty() {
            let (mut new, mut later): (Vec<Hit>, _) = (Vec::new(), Vec::new());
            for hit in hits {
                if progress.count_known(&hit.symptom.key, &hit.attempt.faults, 1)
                    || progress.bugs.len() + new.len() >= BUGS_MAX
                {
                    continue;
                }
                // It may turn out to be the bug of an earlier one.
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
