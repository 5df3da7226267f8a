//! Decides whether a run has failed, and gives the failure a signature that depends on its effect, not on its fault.

use super::clues::{statuses, tail};
use super::names::Names;
use super::plan::is_step;
use super::rejection::Rejection;
use super::state::Identity;
use super::{Baseline, Difference, Exchange, Moment, Sender};
use crate::search::Severity;
use crate::search::severity::STATEFUL;
use object::{ObjectExt, OrderBy};
use report::duration::timestamp;
use report::plural;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const EFFECT_SEPARATOR: &str = "; ";

/// How much of a run is saved.
const DIFFERENCES_MAX: usize = 100;
const WRITES_MAX: usize = 40;
const WRITES_BEFORE_FAULT_MAX: usize = 15;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum TestResult {
    Passed,
    /// With its exit code, unless a signal ended it.
    Failed(Option<i32>),
    TimedOut,
}

impl std::fmt::Display for TestResult {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Passed => out.write_str("the test passed"),
            Self::Failed(Some(code)) => write!(out, "the test failed with exit code {code}"),
            Self::Failed(None) => out.write_str("a signal ended the test"),
            Self::TimedOut => out.write_str("the test timed out"),
        }
    }
}

/// What a run has shown.
pub struct Observed<'a> {
    pub test: TestResult,
    /// The differences that lasted, of all moments.
    pub differences: Vec<Difference>,
    pub exchanges: &'a [Exchange],
    /// Whether the operator exited so often that it was not restarted again.
    pub operator_gave_up: bool,
    pub operator_log: &'a str,
    pub test_log: &'a str,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    /// Failures with the same signature are one bug.
    pub signature: String,
    pub title: String,
    pub severity: Severity,
    pub test: TestResult,
    pub differences: Vec<Difference>,
    /// The operator's changes that only the runs without faults have, and those that only this run has.
    pub(super) missing_writes: Vec<String>,
    pub(super) extra_writes: Vec<String>,
    pub(super) rejection: Option<Rejection>,
    /// What else may explain it.
    pub notes: Vec<String>,
    pub(super) statuses: Vec<String>,
    /// The writes around the fault.
    pub(super) timeline: Vec<String>,
    pub(super) operator_log: String,
    pub(super) test_log: String,
}

impl Failure {
    /// Returns whether another failure has all of its effects. Work that is never resumed loses less the later it is interrupted.
    pub(super) fn is_part_of(&self, other: &Self) -> bool {
        let known: BTreeSet<&str> = other.signature.split(EFFECT_SEPARATOR).collect();
        self.signature.split(EFFECT_SEPARATOR).all(|effect| known.contains(effect))
    }

    /// Returns whether the operator stops at the same rejected write in another failure. That explains work that is left
    /// undone, but no critical damage.
    pub(super) fn has_cause_of(&self, other: &Self) -> bool {
        let rejections = self.rejection.as_ref().zip(other.rejection.as_ref());
        self.severity != Severity::Critical && rejections.is_some_and(|(own, other)| own.is_same_cause(other))
    }

    /// Returns whether it counts as a repetition of another failure.
    pub fn has_symptom_of(&self, other: &Self) -> bool {
        let have_tests_failed = self.test != TestResult::Passed && other.test != TestResult::Passed;
        self.signature == other.signature
            || have_tests_failed
            || self.differences.iter().any(|it| it.is_among(&other.differences))
    }
}

impl Baseline {
    /// Returns how a run has failed, or `None` if it has passed.
    pub fn failure(&self, observed: Observed<'_>) -> Option<Failure> {
        let Observed { test, mut differences, exchanges, .. } = observed;
        redact::learn_all(exchanges.iter().filter_map(Exchange::written));
        let names = Names::of(&self.vocabulary, exchanges, &[]);

        // A test that stops early leaves other objects, which says nothing about the operator.
        differences.retain(|it| it.is_aligned || test == TestResult::Passed);
        differences.extend(self.extra_deletions(exchanges, &names));
        let rank =
            |it: &Difference| (it.severity != Severity::Critical, it.moment, !it.is_direct, it.severity);
        differences.order_by_key(rank);
        differences.truncate(DIFFERENCES_MAX);

        let steps: Vec<&Exchange> = exchanges.iter().filter(|it| is_step(it)).collect();
        let writes = steps.iter().filter(|step| !step.is_deletion()).count();
        let own = self.changes(exchanges, &names, &steps);
        let [one, other] = [0, 1].map(|at| self.changes(&self.runs[at].exchanges, &self.names[at], &steps));
        let common = without(&one, &without(&one, &other));
        let missing_writes = without(&common, &own);
        let extra_writes = without(&without(&own, &one), &without(&other, &one));

        let mut effects = BTreeSet::new();
        let severity = if observed.operator_gave_up {
            effects.insert("the operator keeps exiting".to_owned());
            Severity::Critical
        } else if let Some(first) = differences.first() {
            // The later and lesser differences follow from these, and depend more on timing.
            effects
                .extend(differences.iter().filter(|it| rank(it) == rank(first)).map(|it| it.effect.clone()));
            first.severity
        } else if test != TestResult::Passed {
            let omitted = missing_writes.first().map(|write| format!(", and the operator does not {write}"));
            effects.insert(format!(
                "the test fails after {}{}",
                plural(writes, "write"),
                omitted.unwrap_or_default()
            ));
            Severity::WrongState
        } else {
            return None;
        };

        let effects = Vec::from_iter(effects);
        let title = match &effects[..] {
            [first, rest @ ..] if rest.len() > 1 => {
                format!("{first}, with {}", plural(rest.len(), "more difference"))
            }
            few => few.join(", and "),
        };

        Some(Failure {
            signature: effects.join(EFFECT_SEPARATOR),
            title,
            severity,
            test,
            differences,
            missing_writes,
            extra_writes,
            rejection: self.rejection(exchanges, &names),
            notes: Vec::new(),
            statuses: statuses(exchanges),
            timeline: timeline(exchanges),
            operator_log: tail(observed.operator_log),
            test_log: tail(observed.test_log),
        })
    }

    /// Describes the operator's changes for as long as the test makes the same steps as in the failed run.
    fn changes(&self, exchanges: &[Exchange], names: &Names, steps: &[&Exchange]) -> Vec<String> {
        let mut steps = steps.iter();
        let mut changes = Vec::new();
        for exchange in exchanges {
            if is_step(exchange)
                && steps.next().is_none_or(|step| step.is_deletion() != exchange.is_deletion())
            {
                break;
            }
            if exchange.is_change_by(Sender::Operator) {
                let stem = self.vocabulary.stem(&names.replace(&exchange.name));
                changes.push(redact::text(&exchange.describe(&stem)));
            }
        }
        changes
    }

    /// Finds the objects with data that the operator deleted more often. No state shows that if they were created again.
    fn extra_deletions(&self, exchanges: &[Exchange], names: &Names) -> Vec<Difference> {
        let faultless = [0, 1].map(|at| deletions(&self.runs[at].exchanges, &self.names[at]));

        let mut differences = Vec::new();
        for (identity, mut uids) in deletions(exchanges, names) {
            uids.remove("");
            let usual =
                faultless.iter().filter_map(|run| run.get(&identity)).map(BTreeSet::len).max().unwrap_or(0);

            // An operator may rightly delete a duplicate that has a generated name.
            let is_kept =
                !identity.name.contains('*') && self.expected.values().any(|it| it.requires(&identity));
            if uids.len() > usual && is_kept && !self.expected[&Moment::End].hides(&identity) {
                let stem = self.vocabulary.stem(&identity.name);
                let times = plural(uids.len(), "time");
                differences.push(Difference {
                    moment: Moment::End,
                    severity: Severity::Critical,
                    effect: redact::text(&format!("the operator deletes {} {stem}", identity.kind)),
                    text: redact::text(&format!(
                        "the operator has deleted {identity} {times}; without faults: {usual}"
                    )),
                    mask: identity.kind.clone(),
                    is_direct: true,
                    is_aligned: true,
                });
            }
        }
        differences
    }
}

/// Returns the UIDs of the objects with data that the operator deleted. An empty one stands for its requests that found
/// nothing, as when the garbage collector was faster.
fn deletions<'a>(exchanges: &'a [Exchange], names: &Names) -> BTreeMap<Identity, BTreeSet<&'a str>> {
    let mut deletions: BTreeMap<Identity, BTreeSet<&str>> = BTreeMap::new();
    for exchange in exchanges.iter().filter(|it| it.sender == Sender::Operator && it.verb == "delete") {
        let resource = exchange.resource.trim_end_matches(".apps").trim_end_matches('s');
        let Some(kind) = STATEFUL.into_iter().find(|kind| kind.eq_ignore_ascii_case(resource)) else {
            continue;
        };

        // The response is either the object or a `Status`.
        let response = exchange.object.as_ref().filter(|_| exchange.has_changed);
        let uid = response.map_or("", |it| it["details"]["uid"].as_str().unwrap_or(it.uid()));
        if exchange.has_changed || exchange.code == Some(404) {
            let namespace = names.replace(&exchange.namespace);
            let identity = Identity { kind: kind.to_owned(), namespace, name: names.replace(&exchange.name) };
            deletions.entry(identity).or_default().insert(uid);
        }
    }
    deletions
}

/// Removes one occurrence from a list for each item of another.
fn without(items: &[String], removed: &[String]) -> Vec<String> {
    let mut left = items.to_vec();
    for item in removed {
        if let Some(at) = left.iter().position(|it| it == item) {
            left.remove(at);
        }
    }
    left
}

fn timeline(exchanges: &[Exchange]) -> Vec<String> {
    let is_shown = |it: &&Exchange| {
        let is_rejected = it.is_write() && it.code.is_some_and(|code| code >= 400);
        it.sender != Sender::Setup && (it.is_faulted || it.is_change() || is_rejected)
    };
    let writes: Vec<&Exchange> = exchanges.iter().filter(is_shown).collect();
    let fault = writes.iter().position(|write| write.is_faulted).unwrap_or_default();

    let mut lines = Vec::new();
    for write in writes.iter().skip(fault.saturating_sub(WRITES_BEFORE_FAULT_MAX)).take(WRITES_MAX) {
        let code = write.code.map_or("no response".to_owned(), |code| code.to_string());
        let mark = if write.is_faulted { "  <- FAULT" } else { "" };
        let at = timestamp(std::time::Duration::from_millis(write.at.as_millis() as u64));
        lines.push(redact::text(&format!(
            "[{at}] {}: {} ({code}){mark}",
            write.sender,
            write.describe(&write.name)
        )));
    }

    if writes.len() > lines.len() {
        lines.push(format!("({} not shown)", plural(writes.len() - lines.len(), "other write")));
    }
    lines
}
