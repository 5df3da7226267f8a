//! Evaluates a rule once, on one view.

use crate::property::rule::{AffectedSubjects, Change, EvaluationPoint, Explanation, Judge, Judgement};
use crate::property::subject::Subject;
use std::time::Duration;
use store::EventKind;
use view::{Unread, View};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Evaluation {
    /// The number of subjects that the rule applied to.
    pub applied: usize,
    pub broken: Vec<BrokenSubject>,
}

/// A subject that violates a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokenSubject {
    pub subject: Subject,
    pub observed: String,
    pub allowed: String,
    pub evidence: Vec<String>,
}

/// Why a rule could not be evaluated. This is never a pass.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvaluationError {
    #[error("the rule must watch the cluster over time, so you can use the rule only in a simulation")]
    NeedsHistory,
    #[error(transparent)]
    Unread(Unread),
}

/// Evaluates a rule on every subject of a view.
pub fn judge_once(rule: &mut dyn Judge, view: &View) -> Result<Evaluation, EvaluationError> {
    if rule.needs_history() {
        return Err(EvaluationError::NeedsHistory);
    }
    for resource in rule.reads() {
        let unread = if *resource == "*" { view.unread().first() } else { view.listed(*resource).err() };
        unread.map_or(Ok(()), |unread| Err(EvaluationError::Unread(unread.clone())))?;
    }
    Ok(judge_all(rule, view))
}

/// Like [`judge_once`], for callers that have already checked what could be read.
pub(crate) fn judge_all(rule: &mut dyn Judge, view: &View) -> Evaluation {
    let moment = EvaluationPoint { at: Duration::ZERO, view };
    let mut once = Evaluation::default();
    for subject in take_in(rule, view) {
        match rule.judge(&subject, &moment) {
            Judgement::Idle => {}
            Judgement::Holds => once.applied += 1,
            Judgement::Broken => {
                once.applied += 1;
                let Explanation { observed, allowed, evidence } = rule.explain(&subject, &moment);
                once.broken.push(BrokenSubject { subject, observed, allowed, evidence });
            }
        }
    }
    once
}

/// Feeds all existing objects to a rule, and returns every subject.
pub(crate) fn take_in(rule: &mut dyn Judge, view: &View) -> impl Iterator<Item = Subject> + use<> {
    rule.forget();
    let mut touched = AffectedSubjects::default();
    for (resource, object) in view.snapshot().iter() {
        let change = Change {
            at: Duration::ZERO,
            revision: view.snapshot().revision(),
            kind: EventKind::Created,
            initial: true,
            resource,
            object,
            previous: None,
            writer: "",
            after: view,
        };
        rule.observe(&change, &mut touched);
    }
    touched.into_sorted().into_iter()
}
