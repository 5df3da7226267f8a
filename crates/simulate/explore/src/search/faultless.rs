//! Finds the bugs that need no fault: writes that fail for good, a revert that does not restore the objects, and a restart
//! that changes something.
//!
//! Each becomes a scenario that shows it, so that it replays like any other bug.

use super::changes::KEY;
use super::prepare::is_judge;
use super::severity::{Severity, is_incidental};
use super::trial::SEED;
use super::workloads::{PAUSE, Workload};
use super::{Attempt, Baseline, FailedRun, Search};
use object::{ObjectExt, Value, value};
use rules::faultless::{Deviation, Difference, Hides};
use rules::glob;
use scenario::rewrite::{span, with_faults};
use scenario::{CONTROLLER_HEALTHY, Problem, Run, RunError, SAME_AS_BEFORE, SkipIdle, write_mask};
use std::time::Duration;

/// The names of the properties and of the fault by which these bugs are recognized.
pub(super) const WRITES_SUCCEED: &str = "writes-succeed";
pub(super) const REVERT_RESTORES: &str = "revert-restores";
pub(crate) const RESTART: &str = "restart-when-settled";

const WRITE_VERBS: [&str; 5] = ["create", "update", "patch", "delete", "deletecollection"];
/// Rejections that say more about a made-up value or about the simulation than about the operator.
const EXCUSES: [&str; 4] = ["not found", "failed calling webhook", "must support resize", "exceeded quota"];
/// Kinds that an operator may keep after a revert on purpose, because they hold data or record the past.
const KEPT: [&str; 6] =
    ["PersistentVolumeClaim", "PersistentVolume", "Secret", "Job", "ControllerRevision", "ReplicaSet"];

fn is_failing_write(problem: &Problem) -> bool {
    let mut words = problem.key.split(' ');
    let rejection = problem.rejection.as_deref().unwrap_or_default();

    matches!(words.next(), Some("rejected" | "denied"))
        && words.next().is_some_and(|verb| WRITE_VERBS.contains(&verb))
        && !EXCUSES.iter().any(|excuse| rejection.contains(excuse))
}

/// Returns whether a difference after a revert is one that an operator may intend.
fn may_remain(difference: &Difference) -> bool {
    let is_bookkeeping = match &difference.mask.hides {
        // Annotations record restarts and hashes, unless the change itself has added one.
        Hides::Field(field) => {
            let has = |name: &str| field.0.iter().any(|part| part == name);
            has("volumeClaimTemplates") || has("finalizers") || has("annotations") && !has(KEY)
        }
        _ => false,
    };

    // After two rollouts, another pod may rightly be labelled as the primary.
    let is_role = difference.mask.kind == "Pod"
        && matches!(&difference.mask.hides, Hides::Field(field) if field.0[0] == "metadata");

    // A boolean that was unset is reverted to a value, which an operator may pass on.
    let is_explicit =
        matches!(&difference.deviation, Deviation::Field(_, [now, Value::Null]) if now.as_bool().is_some());
    is_bookkeeping
        || is_role
        || is_explicit
        || KEPT.contains(&&*difference.mask.kind)
        || is_incidental(difference)
}

impl Search {
    /// Returns the failure of a workload with one more property.
    fn violation(&self, workload: &Workload, property: Value) -> Result<(Run, Option<FailedRun>), RunError> {
        let name = property["name"].str().to_owned();
        let mut scenario = with_faults(&self.scenario_of(workload), &[]);
        scenario.push(&["properties"], property.with(&["within"], span(self.after_faults)));

        let (run, symptoms) = self.run(scenario.clone(), SEED, None, None)?;
        let symptom = symptoms.into_iter().find(|symptom| symptom.property.as_ref() == Some(&name));
        let attempt = Attempt::without_faults(SEED).of(workload);
        Ok((run, symptom.map(|symptom| FailedRun { attempt, runs: 0, symptom, scenario })))
    }

    /// Returns a bug if the API server keeps rejecting a write of the operator, although it accepted the user's change.
    pub(super) fn failing_writes(
        &self,
        workload: &Workload,
        run: &Run,
    ) -> Result<Option<FailedRun>, RunError> {
        let Some(problem) = run.problems.iter().find(|problem| is_failing_write(problem)) else {
            return Ok(None);
        };

        let property = value!({"name": WRITES_SUCCEED, "rule": CONTROLLER_HEALTHY, "parameters": {"problems": [&problem.key]}});
        Ok(self.violation(workload, property)?.1)
    }

    /// Returns a bug if an object of the operator is not as it was before a change that the workload has reverted.
    pub(super) fn incomplete_revert(
        &self,
        workload: &mut Workload,
        changed_at: Duration,
    ) -> Result<Option<FailedRun>, RunError> {
        let scenario = self.scenario_of(workload);
        let judges = scenario["properties"].items().iter().filter(|property| is_judge(property));
        let mut masks: Vec<Value> =
            judges.flat_map(|judge| judge["parameters"]["masks"].items()).cloned().collect();
        let property = |objects: Vec<Value>, masks: &[Value]| {
            let at = span(changed_at.saturating_sub(Duration::from_secs(1)));
            let parameters = value!({"at": at, "objects": objects, "masks": masks.to_vec()});
            value!({"name": REVERT_RESTORES, "rule": SAME_AS_BEFORE, "parameters": parameters})
        };
        let (run, _) = self.violation(workload, property(Vec::new(), &masks))?;

        // The other objects follow from those that the operator writes. It may also write its defaults into a sample.
        let written: Vec<&Value> = self.writes_since(&run, changed_at).map(|event| &event.object).collect();
        let is_own = |difference: &&Difference| {
            let mask = &difference.mask;
            !self.sample_kinds.contains(&mask.kind)
                && written.iter().any(|it| it.kind() == mask.kind && glob::selects(&mask.name, it.name()))
        };
        let (intended, wrong): (Vec<&Difference>, Vec<_>) =
            run.differences.iter().filter(is_own).partition(|it| may_remain(it));
        let Some(first) = wrong.first() else { return Ok(None) };

        let object =
            value!({"kind": &first.mask.kind, "namespace": &first.mask.namespace, "name": &first.mask.name});
        masks.extend(intended.iter().map(|difference| write_mask(&difference.mask)));
        let (_, bug) = self.violation(workload, property(vec![object], &masks))?;

        workload.reported.extend(run.differences.iter().map(|difference| write_mask(&difference.mask)));
        Ok(bug)
    }

    /// Returns a bug if the objects end differently when the operator restarts after it has settled. `baseline` is the
    /// run of `scenario`, which differs from the workload's only in its length.
    pub(super) fn changed_by_restart(
        &self,
        workload: &mut Workload,
        scenario: &Value,
        baseline: &Baseline,
    ) -> Result<Option<FailedRun>, RunError> {
        let at = Duration::from_secs(workload.settled) + PAUSE;
        let restart = |(process, number): (&String, usize)| {
            let name = if number == 0 { RESTART.to_owned() } else { format!("{RESTART}-{number}") };
            value!({"name": name, "at": span(at), "for": "1s", "crash": {"process": process}})
        };
        let faults: Vec<Value> = self.options.processes.iter().zip(0..).map(restart).collect();

        let skip_idle =
            SkipIdle { not_before: baseline.last_write.max(at), quiet: baseline.quiet + baseline.election };
        let run = |skip_idle| self.run(with_faults(scenario, &faults), SEED, Some(baseline), skip_idle);
        let is_serious = |severity: Severity| severity != Severity::Harmless;
        if !run(Some(skip_idle))?.1.iter().any(|symptom| is_serious(symptom.severity)) {
            return Ok(None);
        }

        let (run, symptoms) = run(None)?;
        let Some(symptom) = symptoms.into_iter().find(|symptom| is_serious(symptom.severity)) else {
            return Ok(None);
        };
        let attempt =
            Attempt { strategy: "restart".to_owned(), faults, ..Attempt::without_faults(SEED).of(workload) };
        let bug = FailedRun { attempt, runs: 0, symptom, scenario: self.scenario_of(workload) };

        workload.reported.extend(run.differences.iter().map(|difference| write_mask(&difference.mask)));
        Ok(Some(bug))
    }
}
