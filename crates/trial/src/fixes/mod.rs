//! Proposes patches for the findings of a trial, and proves them with further trials of a patched copy.

mod amend;
mod apply;
mod benefit;
mod diff;
mod edit;
mod files;
mod problem;
mod propose;
mod prove;

pub use files::{Destination, KUSTOMIZATION, NEEDS_DECISION, ObjectChange, PatchFile};

use crate::Change;
use edit::{Patch, find};
use object::{OrderBy, Value};
use problem::{Key, Problem, findings_of, is_open};
use propose::Proposer;
use prove::{Candidate, Proof};
use rehearse::{PlanError, WorkloadTimes};
use report::runbook::Runbook;
use report::{Chapter, Draft, Finding, Fixes, Unfixed, UnfixedStatus};
use scenario::{InitialState, simulation};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use view::View;

/// The most problems that one search tries to fix. Failures come before warnings.
const CANDIDATES_MAX: usize = 200;

/// The result of a trial, after waivers were applied.
pub struct TrialRun {
    /// In the trial of a cluster, the first is Health.
    pub chapters: Vec<Chapter>,
    pub runbook: Option<Runbook>,
    /// The findings outside the selection. A patch must not cause one of these either.
    pub hidden: Vec<Finding>,
}

/// How a trial is repeated with patches.
#[derive(Clone, Copy)]
pub enum Retrial<'a> {
    /// The patches are sent to a copy of the cluster, which the function tests.
    Cluster(&'a dyn Fn(&View, &InitialState) -> Result<TrialRun, PlanError>),
    /// The patches edit the manifests of a change, which the function tests.
    Change(&'a Change, &'a dyn Fn(&Change) -> TrialRun),
}

/// A search for the patches that fix the findings of a trial.
pub struct FixSearch<'a> {
    pub view: &'a View,
    /// The trial of `view`, after the selection and the waivers were applied.
    pub draft: &'a Draft,
    /// Returns whether an object is in the selection. A finding on many workloads may name others too.
    pub is_selected: &'a dyn Fn(&Value) -> bool,
    pub trial: Retrial<'a>,
    /// The most trials with patches. The control run is one more.
    pub trials_max: usize,
    /// `None` if no files are written.
    pub destination: Option<&'a Destination>,
    pub seed: u64,
}

impl FixSearch<'_> {
    /// Returns the result for the report, and the files of the proven patches. Without any candidate, it runs no trial.
    pub fn run(&self) -> (Fixes, Vec<PatchFile>) {
        let directory = self.destination.map(|destination| destination.directory.clone());
        let mut fixes = Fixes { directory, ..Fixes::default() };

        let patches = self.search(&mut fixes).unwrap_or_else(|error| {
            fixes.summary = format!("No patch could be tested: {error}.");
            Vec::new()
        });

        let of_patches =
            patches.iter().zip(&fixes.patches).map(|(patch, described)| files::of_patch(patch, described));
        let files = of_patches.chain(files::components(&patches, self.view)).collect();
        (fixes, files)
    }

    /// Fills in the result, and returns its patches.
    fn search(&self, fixes: &mut Fixes) -> Result<Vec<Patch>, String> {
        // Pods that a patch replaces must start as slowly as before, because the next trial measures their times.
        let copy = simulation::initial_state(self.view, self.seed).map_err(|error| error.to_string())?;
        let copy = copy.with_start_times(WorkloadTimes::of_cluster(self.view).shortest_starts());

        let candidates = self.candidates(&apply::without_placeholders(&copy), &mut fixes.unfixed);
        if candidates.is_empty() {
            "No finding has a remedy that can be written as a patch.".clone_into(&mut fixes.summary);
            return Ok(Vec::new());
        }

        let mut proof = Proof::new(self, &copy)?;
        proof.run(candidates);
        fixes.trials = proof.trials();
        fixes.unfixed.append(&mut proof.unfixed);
        fixes.unfixed.order_by_key(|unfixed| unfixed.status);

        let Some(passed) = &proof.passed else {
            "No patch was proven on the simulated copy.".clone_into(&mut fixes.summary);
            return Ok(Vec::new());
        };

        let is_of_cluster = matches!(self.trial, Retrial::Cluster(_));
        let patched = is_of_cluster.then(|| benefit::report(self.draft, &proof.control, passed));
        fixes.decision = patched.as_ref().and_then(|report| report.decision);
        fixes.summary = benefit::summary(self.draft, &proof.control, passed, patched.as_ref());
        fixes.downtimes = benefit::downtimes(passed.run.runbook.as_ref());
        fixes.patches = passed.patches.iter().map(|patch| self.describe(patch, &proof.proven)).collect();
        Ok(passed.patches.clone())
    }

    /// Returns the problems that have a remedy in `copy`, and adds those to `unfixed` whose remedy does not apply.
    fn candidates(&self, copy: &View, unfixed: &mut Vec<Unfixed>) -> Vec<Candidate> {
        let is_selected = |problem: &Problem<'_>| {
            !problem.is_collective() || find(self.view, problem.object).is_some_and(self.is_selected)
        };

        let mut problems: BTreeMap<Key, Vec<Problem<'_>>> = BTreeMap::new();
        for problem in findings_of(&self.draft.chapters)
            .filter(|it| is_open(it))
            .flat_map(Problem::all_of)
            .filter(is_selected)
        {
            problems.entry(problem.key()).or_default().push(problem);
        }
        let mut problems = Vec::from_iter(problems);
        problems.order_by_key(|(_, alike)| Reverse(alike[0].finding.outcome));

        let proposer = Proposer::new(self.view, copy);
        let mut candidates = Vec::new();
        for (key, alike) in problems {
            let finding = alike[0].reference();
            match proposer.propose_for_all(&alike) {
                Ok(alternatives) if alternatives.is_empty() => {}
                Ok(alternatives) => candidates.push(Candidate { key, finding, alternatives }),
                Err(reason) => unfixed.push(Unfixed {
                    finding,
                    status: UnfixedStatus::NoPatch,
                    reason,
                    changes: Vec::new(),
                }),
            }
        }

        let reason = format!("one run tests patches for at most {CANDIDATES_MAX} problems");
        let beyond = candidates.split_off(candidates.len().min(CANDIDATES_MAX));
        unfixed.extend(
            beyond.iter().map(|candidate| candidate.unfixed(UnfixedStatus::NotTested, reason.clone())),
        );
        candidates
    }

    fn describe(&self, patch: &Patch, proven: &[Candidate]) -> report::Patch {
        let object = patch.target();
        let users =
            || proven.iter().filter(|candidate| candidate.edits().iter().any(|edit| edit.target() == object));
        let others =
            users().flat_map(Candidate::edits).map(edit::Edit::target).filter(|other| *other != object);

        let managed_by = find(self.view, &patch.edits[0].owned())
            .and_then(view::managed_by::deployer)
            .map(|it| it.to_string());

        let titles = distinct(patch.edits.iter().map(|edit| edit.title.as_str()));
        let decisions = distinct(patch.edits.iter().filter_map(|edit| edit.decision.as_deref()));
        let (file, apply) = self.destination.map(|destination| destination.locate(patch)).unzip();

        report::Patch {
            title: titles.join("; "),
            resolves: users().map(|candidate| candidate.finding.clone()).collect(),
            together_with: distinct(others),
            needs_decision: (!decisions.is_empty()).then(|| decisions.join("; ")),
            managed_by,
            diff: diff::of(patch),
            file,
            apply,
            source_diff: None,
            object,
        }
    }
}

/// Returns each item once, in the order of their first occurrence.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut distinct = Vec::new();
    for item in items {
        if !distinct.contains(&item) {
            distinct.push(item);
        }
    }
    distinct
}
