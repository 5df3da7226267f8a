//! Generates the workloads of an operator: short tests that each continue from the objects that the scenario creates.
//!
//! A CRD allows hundreds of changes, and most of them make the operator do the same thing. So each change is tried
//! without faults, and kept only if the operator stays healthy and writes something that no other change made it write.

use super::prepare::{SETTLE_MAX, is_judge, settled_at};
use super::systematic::interleave;
use super::{Attempt, FailedRun, Search, SearchState, changes};
use crate::story::changed_fields;
use object::{ObjectExt, Value, value};
use rules::equivalence::is_sign_of_life;
use scenario::rewrite::{span, with_faults};
use scenario::{FindingKind, Run, RunError, Scenario, SkipIdle, for_each_on};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steps::Action;
use store::EventKind;

/// The scenario field that turns this on.
const FIELD: &str = "generateWorkloads";
/// The number of changes that are tried together.
const TRIALS_PER_BATCH: usize = 16;
/// More changes are tried once every workload has had one run for this many changes.
const TRIALS_PER_RUN: u64 = 4;
/// No more changes are tried once this many workloads are kept.
const WORKLOADS_MAX: usize = 64;
/// A workload that reverts a change is scheduled as if it already had this many runs.
const REVERT_HANDICAP: u64 = 8;
/// The time between the last write of one step and the next step.
const PAUSE: Duration = Duration::from_secs(5);
/// How long a trial must be quiet to end.
pub(super) const TRIAL_QUIET: Duration = Duration::from_secs(30);

/// The scenario's own steps, followed by generated ones.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Workload {
    /// Empty for the scenario's own steps alone.
    pub name: String,
    pub(super) steps: Vec<Value>,
    /// When the last change by the user begins, in seconds.
    pub(super) last_step: u64,
    /// When the controllers have made their last write, in seconds.
    pub(super) settled: u64,
    pub(super) is_revert: bool,
    /// Masks for what varies without faults. `None` until they are learned.
    pub(super) masks: Option<Vec<Value>>,
    pub runs: u64,
    /// The number of systematic runs that it has. `None` until they are planned.
    pub planned: Option<u64>,
    /// The number of those that were made.
    pub systematic_runs: u64,
}

/// The workloads of a search, as stored in `search.json`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Workloads {
    pub kept: Vec<Workload>,
    /// The number of changes that were generated, and that were tried without faults.
    pub changes: u64,
    pub tried: u64,
    /// The names of the workloads that were not kept, by reason.
    pub skipped: BTreeMap<String, Vec<String>>,
    /// Digests of what the operator wrote in each kept workload.
    effects: BTreeSet<u64>,
}

/// A change of an object, and the step that reverts it.
pub(super) struct Candidate {
    change: Vec<Value>,
    revert: Value,
}

impl Workload {
    pub(super) fn has_systematic_runs_left(&self) -> bool {
        self.planned.is_none_or(|planned| self.systematic_runs < planned)
    }

    fn is_change_of_field(&self) -> bool {
        matches!(&self.steps[..], [step] if !step["patch"].is_null())
    }

    fn rank(&self) -> (bool, u64) {
        (!self.has_systematic_runs_left(), self.runs + if self.is_revert { REVERT_HANDICAP } else { 0 })
    }
}

impl Workloads {
    pub(super) fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    /// Returns the index of the workload that gets the next runs.
    pub(super) fn next(&self) -> usize {
        (0..self.kept.len()).min_by_key(|at| self.kept[*at].rank()).unwrap_or_default()
    }

    pub(super) fn needs_trials(&self) -> bool {
        let is_due = |it: &Workload| it.rank() >= (false, self.tried / TRIALS_PER_RUN);
        self.tried < self.changes && self.kept.len() < WORKLOADS_MAX && self.kept.iter().all(is_due)
    }

    /// Returns why a change of a field needs no faults, given what the operator wrote.
    fn redundancy(&self, workload: &Workload, effect: &BTreeSet<String>) -> Option<&'static str> {
        let reason = if effect.is_empty() {
            Some("the operator changes no other object")
        } else {
            self.effects
                .contains(&digest(effect))
                .then_some("the operator writes the same fields as for another change")
        };
        reason.filter(|_| workload.is_change_of_field())
    }

    /// Merges the workloads of another shard, which tries the same changes in the same order.
    pub(super) fn merge(&mut self, mut other: Self) {
        if (other.tried, other.kept.len()) > (self.tried, self.kept.len()) {
            std::mem::swap(self, &mut other);
        }
        for (own, other) in self.kept.iter_mut().zip(other.kept) {
            own.runs += other.runs;
            if other.systematic_runs > own.systematic_runs {
                (own.planned, own.systematic_runs) = (other.planned, other.systematic_runs);
            }
        }
    }
}

/// Returns whether a search of this self-contained scenario generates workloads.
pub fn generates_workloads(written: &Value) -> bool {
    written[FIELD].as_bool() == Some(true)
}

/// Returns the changes of the custom resources that a scenario creates, or of its last object if none is custom.
pub(super) fn candidates(scenario: &Scenario) -> Vec<Candidate> {
    let created = scenario.steps.iter().flat_map(|step| match &step.action {
        Action::Create(objects) | Action::Apply(objects) => objects.as_slice(),
        _ => &[],
    });
    let defines = |crd: &Value, it: &Value| {
        crd.kind() == "CustomResourceDefinition"
            && steps::crd_resources(crd)
                .iter()
                .any(|own| *own.kind == *it.kind() && own.api_version() == it.api_version())
    };
    let mut samples: Vec<_> =
        created.map(|(_, it)| (it, scenario.objects.iter().find(|crd| defines(crd, it)))).rev().collect();
    if samples.iter().any(|(_, crd)| crd.is_some()) {
        samples.retain(|(_, crd)| crd.is_some());
    }
    let is_alone = samples.len() == 1;
    let of_sample = |(sample, crd): (&Value, Option<&Value>)| {
        let target = super::workload::target(sample);
        let subject = format!("{} {}", sample.kind(), sample.name());
        let deletion = Candidate {
            change: vec![
                value!({"name": format!("delete {subject}"), "delete": &target}),
                value!({"name": "wait until it is gone", "waitFor": target.clone().with(&["gone"], true)}),
            ],
            revert: value!({"name": "create it again", "create": sample}),
        };
        let patches = changes::of(crd, sample).into_iter().map(|change| {
            let path: Vec<&str> = change.field.0.iter().map(String::as_str).collect();
            let patch = Value::map().with(&path, &change.to);
            let of = if is_alone { String::new() } else { format!(" of {subject}") };
            let name = format!("set {}{of} to {:.60}", change.field, change.to.to_string());
            let step = |name: &str, patch: Value| value!({"name": name, "patch": target.clone().with(&["merge"], patch)});
            Candidate { revert: step("revert it", reverse(&patch, sample)), change: vec![step(&name, patch)] }
        });
        std::iter::once(deletion).chain(patches).collect()
    };
    interleave(samples.into_iter().map(of_sample)).collect()
}

fn digest(effect: &BTreeSet<String>) -> u64 {
    object::fnv::digest(effect.iter().flat_map(|write| write.as_bytes().iter().chain(b"\n")))
}

/// Returns the JSON merge patch that undoes `patch`.
fn reverse(patch: &Value, original: &Value) -> Value {
    if patch.as_map().is_none() || original.as_map().is_none() {
        return original.clone();
    }
    let undo = |undone: Value, (key, value): (&object::Key, &Value)| {
        undone.with(&[key.as_str()], reverse(value, &original[key.as_str()]))
    };
    patch.entries().fold(Value::map(), undo)
}

/// The result of a workload without faults.
enum Trial {
    Healthy {
        workload: Workload,
        effect: BTreeSet<String>,
    },
    Skipped(String),
    /// The operator crashed or is in a hot loop.
    Failed(Box<FailedRun>),
}

impl Search {
    /// Tries the next changes without faults, and returns those that made the operator fail. If `is_over` returns true
    /// meanwhile, the progress stays as it was.
    pub(super) fn try_changes(
        &self,
        progress: &mut SearchState,
        is_over: &(dyn Fn() -> bool + Sync),
    ) -> Result<Vec<FailedRun>, RunError> {
        let mut workloads = progress.workloads.clone();
        let candidates: Vec<_> =
            self.candidates.iter().skip(workloads.tried as usize).take(TRIALS_PER_BATCH).collect();
        workloads.tried += candidates.len() as u64;

        let first = Workload { settled: self.settled.as_secs(), ..Workload::default() };
        let mut pending: Vec<_> =
            candidates.iter().map(|it| (first.then(&it.change), Some(&it.revert))).collect();
        let mut failed_runs = Vec::new();

        while !pending.is_empty() {
            let trials = for_each_on(self.options.jobs, &pending, |(it, _)| {
                (!is_over()).then(|| self.trial(it, &workloads))
            });
            if is_over() {
                // An unfinished batch is not recorded, so a resumed search tries it again.
                return Ok(Vec::new());
            }

            for ((tried, revert), trial) in
                std::mem::take(&mut pending).into_iter().zip(trials.into_iter().flatten())
            {
                let reason = match trial? {
                    Trial::Healthy { workload, effect } => {
                        let Some(reason) = workloads.redundancy(&workload, &effect) else {
                            pending
                                .extend(revert.map(|step| (workload.then(std::slice::from_ref(step)), None)));
                            workloads.effects.extend(workload.is_change_of_field().then(|| digest(&effect)));
                            workloads.kept.push(workload);
                            continue;
                        };
                        reason.to_owned()
                    }
                    Trial::Skipped(reason) => reason,
                    Trial::Failed(hit) => {
                        failed_runs.push(FailedRun { runs: progress.runs(), ..*hit });
                        "the operator fails even without faults".to_owned()
                    }
                };
                workloads.skipped.entry(reason).or_default().push(tried.name);
            }
        }

        progress.workloads = workloads;
        Ok(failed_runs)
    }

    /// Runs a workload without faults. Most changes are redundant, which a short run shows.
    fn trial(&self, workload: &Workload, known: &Workloads) -> Result<Trial, RunError> {
        let scenario = self.scenario_of(workload);
        let began = Duration::from_secs(workload.last_step);
        if workload.is_change_of_field() {
            let skip_idle = SkipIdle { not_before: began, quiet: TRIAL_QUIET };
            let (run, symptoms) = self.run(scenario.clone(), 1, None, Some(skip_idle))?;
            let is_healthy =
                symptoms.is_empty() && run.problems.is_empty() && super::symptom::are_steps_done(&run);
            if let Some(reason) =
                known.redundancy(workload, &self.effect(&run, workload)).filter(|_| is_healthy)
            {
                return Ok(Trial::Skipped(reason.to_owned()));
            }
        }
        let (run, symptoms) = self.run(scenario.clone(), 1, None, None)?;
        let has = |kind| run.result.findings_of(kind).next().is_some();
        let is_failure = has(FindingKind::ProgramFailed) || has(FindingKind::BrokenOff);
        let reason = match (symptoms.into_iter().next(), run.problems.first()) {
            (Some(symptom), _) if is_failure => {
                let attempt = Attempt::without_faults(1);
                return Ok(Trial::Failed(Box::new(FailedRun { attempt, runs: 0, symptom, scenario })));
            }
            _ if run.result.is_timed_out() => "the run exceeds --time-limit".to_owned(),
            _ if run.steps.iter().any(|step| step.failure.is_some()) => {
                "the API server rejects the change".to_owned()
            }
            (_, Some(problem)) => format!("the operator is unhealthy even without faults ({})", problem.key),
            (Some(symptom), _) => format!("{} even without faults", super::describe_symptom(&symptom.key)),
            (None, None) => {
                let workload = Workload { settled: settled_at(&run, began).as_secs(), ..workload.clone() };
                return Ok(Trial::Healthy { effect: self.effect(&run, &workload), workload });
            }
        };
        Ok(Trial::Skipped(reason))
    }

    /// Returns which objects and fields the operator wrote after the last step, apart from the changed object's status.
    fn effect(&self, run: &Run, workload: &Workload) -> BTreeSet<String> {
        let commits = run.history.iter().flat_map(|history| history.commits()).map(|(_, commit)| commit);
        let own = commits.filter(|it| {
            it.at.elapsed().as_secs() >= workload.last_step
                && self.options.processes.iter().any(|name| *name == it.process())
        });
        let mut effect = BTreeSet::new();
        for event in own.flat_map(|commit| &*commit.events).filter(|event| !is_sign_of_life(&event.object)) {
            let object = &event.object;
            let name = object["metadata"]["generateName"].as_str().unwrap_or(object.name());
            if event.kind != EventKind::Updated {
                effect.insert(format!("{} {name} {:?}", object.kind(), event.kind));
                continue;
            }
            for field in changed_fields(event).iter().filter(|field| field.0[0] != "status") {
                let depth =
                    if matches!(&*field.0[0], "spec" | "metadata") { field.0.len().min(2) } else { 1 };
                effect.insert(format!("{} {name} {}", object.kind(), field.0[..depth].join(".")));
            }
        }
        effect
    }

    /// Returns the self-contained scenario of a workload.
    pub(super) fn scenario_of(&self, workload: &Workload) -> Value {
        let mut written = self.written.clone();
        written.remove(&[FIELD]);
        if workload.steps.is_empty() {
            return written;
        }
        let mut written = with_faults(&written, &[]);
        let faults_stop = workload.faults_stop();
        written.set(&["deadlines", "faultsStop"], span(faults_stop));
        workload.steps.iter().for_each(|step| written.push(&["steps"], step));
        super::prepare::set_length(&mut written, faults_stop + self.after_faults);
        let with_masks = |property: &Value| {
            let mut property = property.clone();
            for mask in workload.masks.iter().flatten().filter(|_| is_judge(&property)).collect::<Vec<_>>() {
                if !property["parameters"]["masks"].items().contains(mask) {
                    property.push(&["parameters", "masks"], mask);
                }
            }
            property
        };
        written.set_or_omit(
            &["properties"],
            written["properties"].items().iter().map(with_masks).collect::<Value>(),
        );
        written
    }
}

impl Workload {
    /// Returns this workload with more steps, which begin once the controllers have settled.
    fn then(&self, steps: &[Value]) -> Self {
        let at = Duration::from_secs(self.settled) + PAUSE;
        let mut steps = steps.to_vec();
        steps[0].set(&["at"], span(at));
        let is_revert = !self.steps.is_empty();
        let step = steps[0]["name"].str();
        Self {
            name: if is_revert { format!("{}, then {step}", self.name) } else { step.to_owned() },
            steps: [&self.steps[..], &steps].concat(),
            last_step: at.as_secs(),
            settled: (at + SETTLE_MAX).as_secs(),
            is_revert,
            ..Self::default()
        }
    }

    pub(super) fn faults_stop(&self) -> Duration {
        Duration::from_secs(self.settled) + super::prepare::ROOM_OF_PROGRAMS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reverted_change_removes_what_it_added_and_restores_what_it_replaced() {
        let original = value!({"spec": {"size": 1, "tls": {"enabled": false}, "ports": [1]}});
        let patch = value!({"spec": {"size": 3, "tls": {"enabled": true, "secret": "a"}, "ports": [], "ui": {"port": 1}}});
        assert_eq!(
            reverse(&patch, &original).to_string(),
            r#"{"spec":{"ports":[1],"size":1,"tls":{"enabled":false,"secret":null},"ui":null}}"#
        );
    }
}
