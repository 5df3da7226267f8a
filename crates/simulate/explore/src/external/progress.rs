//! The saved state of a search.

use super::{Baseline, EndedObject, Failure, Plan, ending};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// How many runs with a fault must fail before it counts as their cause.
const FAILURES_MIN: usize = 2;

/// The user's shell commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commands {
    pub operator: String,
    pub test: String,
    pub setup: Option<String>,
    pub cleanup: Option<String>,
}

/// How often a plan failed, including its first run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Repeats {
    pub failed: usize,
    pub runs: usize,
    /// Whether a run without a fault passed afterwards.
    pub has_control_passed: bool,
}

impl std::fmt::Display for Repeats {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{} of {}", self.failed, self.runs)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PlanOutcome {
    Passed,
    /// The state was wrong at first, and became right.
    RecoveredLate,
    NotFired,
    /// With the index of the bug.
    Bug(usize),
    /// A run failed, but the fault may not be the cause. The text says why.
    Unknown(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Bug {
    pub plan: Plan,
    pub failure: Failure,
    pub repeats: Repeats,
    /// The plans that had some or all of the same effects, or the same cause. They were not repeated.
    pub other_plans: Vec<Plan>,
    /// The signatures of their failures that had further effects.
    #[serde(default)]
    pub other_effects: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Progress {
    pub commands: Commands,
    /// For people, as in `a simulated cluster`.
    pub cluster: String,
    pub plans: Vec<Plan>,
    /// In the order of the plans, which start over after the last.
    pub outcomes: Vec<PlanOutcome>,
    pub bugs: Vec<Bug>,
    /// How a run without faults ended.
    pub ending: Vec<EndedObject>,
    /// How many of the operator's objects are compared, and which parts of them are not.
    pub compared_objects: usize,
    pub ignored: Vec<String>,
    /// The objects whose replacement or update the test does not make necessary.
    pub optional_updates: Vec<String>,
    /// All runs, including repetitions and those without faults.
    pub runs: usize,
    pub seconds: f64,
    /// Why the search could not start or continue.
    #[serde(skip)]
    pub stopped: Option<String>,
}

impl Progress {
    /// Starts or resumes a search. Once it has outcomes it keeps its plans, since each baseline is slightly different.
    pub fn begin(&mut self, baseline: &Baseline, kinds: &[String]) {
        self.ending = ending(&baseline.runs[1]);
        self.compared_objects = baseline.compared_objects();
        self.ignored = baseline.ignored();
        self.optional_updates = baseline.optional_updates();

        if self.outcomes.is_empty() {
            self.plans = baseline.plans(kinds);
        }
    }

    pub fn next_plan(&self) -> Option<Plan> {
        Some(self.plans[self.outcomes.len().checked_rem(self.plans.len())?].clone())
    }

    /// Returns whether a fault had an effect, and no run has failed.
    pub fn is_passing(&self) -> bool {
        self.outcomes.iter().any(|it| *it != PlanOutcome::NotFired)
            && !self.outcomes.iter().any(|it| matches!(it, PlanOutcome::Bug(_) | PlanOutcome::Unknown(_)))
    }

    pub fn is_known(&self, failure: &Failure) -> bool {
        self.bug_of(failure).is_some()
    }

    fn bug_of(&self, failure: &Failure) -> Option<usize> {
        let by_cause = self.bugs.iter().position(|bug| failure.has_cause_of(&bug.failure));
        by_cause.or_else(|| self.bugs.iter().position(|bug| failure.is_part_of(&bug.failure)))
    }

    /// Records the outcome of the next plan.
    pub fn record(&mut self, outcome: PlanOutcome) {
        self.outcomes.push(outcome);
    }

    /// Records that the next plan has failed, and returns the index of its bug if it shows one.
    pub fn record_failure(&mut self, failure: Failure, repeats: Repeats) -> Option<usize> {
        let plan = self.next_plan()?;

        if let Some(at) = self.bug_of(&failure) {
            let bug = &mut self.bugs[at];
            if bug.plan != plan && !bug.other_plans.contains(&plan) {
                bug.other_plans.push(plan);
            }
            if !failure.is_part_of(&bug.failure) {
                bug.other_effects.insert(failure.signature);
            }

            self.record(PlanOutcome::Bug(at));
            return Some(at);
        }

        let doubt = if repeats.failed < FAILURES_MIN {
            format!("only in {repeats} runs")
        } else if !repeats.has_control_passed {
            "a run without faults then failed too, so the test or the operator is flaky".to_owned()
        } else {
            let at = self.bugs.len();
            self.bugs.push(Bug {
                plan,
                failure,
                repeats,
                other_plans: Vec::new(),
                other_effects: BTreeSet::new(),
            });
            self.record(PlanOutcome::Bug(at));
            return Some(at);
        };

        self.record(PlanOutcome::Unknown(format!("{} when {plan}, but {doubt}", failure.title)));
        None
    }

    /// Returns each outcome with its plan.
    pub(super) fn results(&self) -> impl Iterator<Item = (&Plan, &PlanOutcome)> {
        self.plans.iter().cycle().zip(&self.outcomes)
    }

    /// Returns the plans that were tried, and whose fault never had an effect.
    pub(super) fn unfired(&self) -> Vec<&Plan> {
        let mut unfired: Vec<&Plan> = self.plans.iter().take(self.outcomes.len()).collect();
        for (fired, _) in self.results().filter(|(_, outcome)| **outcome != PlanOutcome::NotFired) {
            unfired.retain(|plan| *plan != fired);
        }
        unfired
    }
}
