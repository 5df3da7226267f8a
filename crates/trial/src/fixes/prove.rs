//! Finds the patches that together remove their problems and cause no new ones.
//!
//! All candidates are tried at once. One that fails is replaced with its next alternative, or rejected, and the rest is tried again.
//! Only if a new problem points to no candidate are they split into halves. The result has always passed one trial as a whole.

use super::amend::amend;
use super::apply::apply;
use super::edit::{Edit, Patch, find};
use super::problem::{Key, Problem, Problems, errors_of, findings_of, is_noise};
use super::propose::Alternatives;
use super::{FixSearch, Retrial, TrialRun};
use crate::{Change, codes};
use object::{ObjectExt, OrderBy, Value};
use report::{Chapter, FindingRef, ObjectRef, Outcome, Unfixed, UnfixedStatus, plural};
use scenario::InitialState;
use std::collections::BTreeMap;
use std::rc::Rc;

/// A problem with the edits that may fix it.
pub(super) struct Candidate {
    pub(super) key: Key,
    pub(super) finding: FindingRef,
    /// The first is the one under test.
    pub(super) alternatives: Alternatives,
}

impl Candidate {
    pub(super) fn edits(&self) -> &[Edit] {
        &self.alternatives[0]
    }

    pub(super) fn unfixed(&self, status: UnfixedStatus, reason: String) -> Unfixed {
        let tried = self.edits().iter().map(|edit| format!("{}: {}", edit.target(), edit.title));
        Unfixed { finding: self.finding.clone(), status, reason, changes: tried.collect() }
    }
}

/// The trial of a copy with some patches.
pub(super) struct Attempt {
    pub(super) patches: Vec<Patch>,
    pub(super) run: TrialRun,
    pub(super) problems: Problems,
    /// Why the patch of an object could not be applied.
    rejected: BTreeMap<ObjectRef, String>,
}

impl Attempt {
    fn of(search: &FixSearch<'_>, copy: &InitialState, patches: Vec<Patch>) -> Result<Self, String> {
        let trial = match search.trial {
            Retrial::Cluster(trial) => trial,
            Retrial::Change(change, test) => return Ok(Self::of_change(change.clone(), test, patches)),
        };

        let patched = apply(search.view, copy, &patches, search.seed).map_err(|error| error.to_string())?;
        let mut run = trial(&patched.view, &patched.state).map_err(|error| error.to_string())?;

        // The copy has stored the manifests, so its trial no longer checks them as such.
        let is_manifest = |object: &Value| {
            find(search.view, &ObjectRef::of(object)).is_some_and(|given| !apiserver::was_stored(given))
        };
        if findings_of(&search.draft.chapters).any(|it| it.code == rules::codes::MANIFEST_SELECTS_NOTHING) {
            run.hidden.extend(crate::references::unmatched_selectors(&patched.view, &is_manifest).findings);
        }

        let problems = Problems::of(findings_of(&run.chapters).chain(&run.hidden));

        Ok(Self { patches, run, problems, rejected: patched.rejected })
    }

    fn of_change(mut change: Change, test: &dyn Fn(&Change) -> TrialRun, patches: Vec<Patch>) -> Self {
        let mut rejected = BTreeMap::new();
        for patch in &patches {
            if amend(&mut change, patch).is_none() {
                rejected.insert(patch.target(), "it fits no manifest of the repository".to_owned());
            }
        }

        let run = test(&change);
        let problems = Problems::of(findings_of(&run.chapters).chain(&run.hidden));
        Self { patches, run, problems, rejected }
    }
}

/// An attempt, or why its simulation failed.
type AttemptResult = Result<Rc<Attempt>, String>;

/// The state of a search, and at its end the result.
pub(super) struct Proof<'a> {
    search: &'a FixSearch<'a>,
    copy: &'a InitialState,
    /// The trial of a copy that ran as long without patches.
    pub(super) control: Attempt,
    /// The problems of the cluster and of the control run.
    known: Problems,
    /// The trials with patches so far, by their patches.
    attempts: Vec<(Vec<Patch>, AttemptResult)>,
    pub(super) proven: Vec<Candidate>,
    /// The trial of all proven candidates.
    pub(super) passed: Option<Rc<Attempt>>,
    pub(super) unfixed: Vec<Unfixed>,
}

impl<'a> Proof<'a> {
    /// Runs the control trial.
    pub(super) fn new(search: &'a FixSearch<'a>, copy: &'a InitialState) -> Result<Self, String> {
        let control = Attempt::of(search, copy, Vec::new())?;
        let of_control = findings_of(&control.run.chapters).chain(&control.run.hidden);
        let known = Problems::of(findings_of(&search.draft.chapters).chain(of_control));

        Ok(Self {
            search,
            copy,
            control,
            known,
            attempts: Vec::new(),
            proven: Vec::new(),
            passed: None,
            unfixed: Vec::new(),
        })
    }

    /// Returns the number of trials so far, without the control run.
    pub(super) fn trials(&self) -> usize {
        self.attempts.len()
    }

    pub(super) fn run(&mut self, candidates: Vec<Candidate>) {
        let (mut testable, others): (Vec<_>, Vec<_>) =
            candidates.into_iter().partition(|candidate| self.control.problems.contains(&candidate.key));

        // Candidates that share a patch should stay in the same half.
        testable.order_by_key(|candidate| candidate.edits()[0].target());

        let mut batches = vec![testable];
        while let Some(batch) = batches.pop() {
            if !batch.is_empty() {
                batches.extend(self.test(batch));
            }
        }

        // Another finding may have proven the same edits.
        let written: Vec<&Edit> = self.proven.iter().flat_map(Candidate::edits).collect();
        let untested = others.iter().filter(|it| !it.edits().iter().all(|edit| written.contains(&edit)));

        let reason = "the simulated copy does not have this finding even without a patch";
        self.unfixed.extend(untested.map(|it| it.unfixed(UnfixedStatus::NotTested, reason.to_owned())));
    }

    /// Tries some candidates together with the proven ones. Returns the batches to try next, the first one last.
    fn test(&mut self, mut batch: Vec<Candidate>) -> Vec<Vec<Candidate>> {
        let Some(attempt) = self.attempt(&batch) else {
            let reason = self.limit_reached();
            self.unfixed.extend(batch.iter().map(|it| it.unfixed(UnfixedStatus::NotTested, reason.clone())));
            return Vec::new();
        };

        let (failures, harm) = match &attempt {
            Ok(attempt) => self.judge(attempt, &batch),
            Err(error) => (Vec::new(), Some(format!("the trial with it failed: {error}"))),
        };

        if failures.iter().any(Option::is_some) {
            let judged = batch.into_iter().zip(failures);
            let next = judged.filter_map(|(candidate, failure)| match failure {
                Some(reason) => self.advance(candidate, reason),
                None => Some(candidate),
            });
            return vec![next.collect()];
        }

        match harm {
            Some(reason) if batch.iter().all(|candidate| candidate.edits() == batch[0].edits()) => {
                vec![
                    batch
                        .into_iter()
                        .filter_map(|candidate| self.advance(candidate, reason.clone()))
                        .collect(),
                ]
            }
            Some(_) => vec![batch.split_off(batch.len() / 2), batch],
            None => {
                self.proven.extend(batch);
                self.passed = attempt.ok();
                Vec::new()
            }
        }
    }

    /// Returns the trial of the proven candidates and some others, or `None` if the limit allows no further trial.
    fn attempt(&mut self, batch: &[Candidate]) -> Option<AttemptResult> {
        let edits = self.proven.iter().chain(batch).flat_map(Candidate::edits);
        let patches = Patch::all_of(edits, self.search.view);

        if let Some((_, known)) = self.attempts.iter().find(|(tried, _)| *tried == patches) {
            return Some(known.clone());
        }
        if self.trials() >= self.search.trials_max {
            return None;
        }

        let attempt = Attempt::of(self.search, self.copy, patches.clone()).map(Rc::new);
        self.attempts.push((patches, attempt.clone()));
        Some(attempt)
    }

    /// Returns a failed candidate with its next alternative, or records why it is left out.
    fn advance(&mut self, mut candidate: Candidate, reason: String) -> Option<Candidate> {
        if candidate.alternatives.len() == 1 {
            self.unfixed.push(candidate.unfixed(UnfixedStatus::Rejected, reason));
            return None;
        }
        candidate.alternatives.remove(0);

        // The last trial is kept for the candidates that have not failed, because a new failure would leave them unproven.
        if self.trials() + 1 >= self.search.trials_max {
            self.unfixed.push(candidate.unfixed(UnfixedStatus::NotTested, self.limit_reached()));
            return None;
        }
        Some(candidate)
    }

    fn limit_reached(&self) -> String {
        format!("the limit of {} was reached", plural(self.search.trials_max, "trial"))
    }

    /// Returns why each candidate of a batch has failed, if it has, and the first harm that the patches did together.
    fn judge(&self, attempt: &Attempt, batch: &[Candidate]) -> (Vec<Option<String>>, Option<String>) {
        // A finding that is absent from an incomplete trial proves nothing.
        let is_new = |error: &&String| !errors_of(&self.control.run.chapters).any(|known| known == *error);
        if let Some(error) = errors_of(&attempt.run.chapters).find(is_new) {
            return (Vec::new(), Some(format!("the trial with it is incomplete: {error}")));
        }

        let new = self.new_problems(attempt);
        let causes = |problem: &Problem<'_>| format!("it causes {}", problem.reference());

        let failure = |candidate: &Candidate| {
            let edits = candidate.edits();
            if let Some(message) = edits.iter().find_map(|edit| attempt.rejected.get(&edit.target())) {
                return Some(message.clone());
            }
            if attempt.problems.contains(&candidate.key) {
                return Some("the finding remains".to_owned());
            }

            let changed: Vec<ObjectRef> = edits.iter().flat_map(Edit::objects).collect();
            new.iter().find(|problem| problem.objects().iter().any(|it| changed.contains(it))).map(causes)
        };

        let returned = self.proven.iter().find(|candidate| attempt.problems.contains(&candidate.key));
        let returned = returned.map(|candidate| format!("it brings back {}", candidate.finding));
        (batch.iter().map(failure).collect(), new.first().map(causes).or(returned))
    }

    fn new_problems<'t>(&self, attempt: &'t Attempt) -> Vec<Problem<'t>> {
        let chapters = attempt.run.chapters.iter().filter(|chapter| self.is_in_control(chapter));
        let findings = chapters.flat_map(Chapter::unranked_findings).chain(&attempt.run.hidden);
        let problems =
            findings.filter(|finding| finding.counts() && !is_noise(finding)).flat_map(Problem::all_of);

        let edits = || attempt.patches.iter().flat_map(|patch| &patch.edits);
        problems.filter(|it| !self.known.covers(it) && !edits().any(|edit| excuses(edit, it))).collect()
    }

    /// Returns whether the control run got as far as a chapter. A blocked drain keeps it from the rollback and from later versions,
    /// so a patch that unblocks the drain only uncovers their findings.
    fn is_in_control(&self, chapter: &Chapter) -> bool {
        // Unlike titles, the IDs are part of the report's format: `way-back`, `back-from-1.36` and `change-back-2`.
        let is_rollback = chapter.id.split('-').any(|part| part == "back");
        let mut chapters = self.control.run.chapters.iter();

        chapters.any(|control| control.id == chapter.id && !(is_rollback && control.skipped.is_some()))
    }
}

/// Returns whether a problem that follows an edit is no worse than the cluster without it.
fn excuses(edit: &Edit, problem: &Problem<'_>) -> bool {
    let Problem { finding, object } = *problem;

    // A Service that had no endpoints at all is better off with a short outage.
    let is_of_upgrade = finding.code == rehearse::codes::UPGRADE_SERVICE_SILENT
        || finding.code == rehearse::codes::UPGRADE_WORKLOAD_DOWN;
    let is_short_outage =
        finding.code == codes::LOSS_CAUSES_OUTAGE || is_of_upgrade && finding.outcome == Outcome::Warn;
    if is_short_outage {
        return edit.restores_traffic && edit.objects().any(|restored| restored == *object);
    }

    // An HPA loses its stand-in when its spec changes, and the simulator has no metrics for it.
    finding.code == rules::codes::AUTOSCALER_NO_METRICS
        && edit.object.kind() == "HorizontalPodAutoscaler"
        && edit.target().full_name() == object.full_name()
}
