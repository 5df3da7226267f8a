//! Findings in the form in which two trials are compared.

use crate::codes;
use report::{Chapter, Code, Finding, FindingRef, ObjectRef, Outcome, Standing};
use std::collections::{BTreeMap, BTreeSet};

/// One finding with such a code covers several workloads or Services, or names a node that changes when pods move.
const COLLECTIVE: [Code; 5] = [
    codes::LOSS_CAUSES_OUTAGE,
    report::codes::LOSS_NOT_SURVIVED,
    rehearse::codes::UPGRADE_DATA_LOST,
    rehearse::codes::UPGRADE_SERVICE_SILENT,
    rehearse::codes::UPGRADE_WORKLOAD_DOWN,
];

/// A finding, or the part of a collective finding that is about one object.
#[derive(Clone, Debug)]
pub(super) struct Problem<'a> {
    pub(super) finding: &'a Finding,
    pub(super) object: &'a ObjectRef,
}

/// The code and the subject of a problem.
pub(super) type Key = (String, String);

impl<'a> Problem<'a> {
    /// Splits a finding into its problems.
    pub(super) fn all_of(finding: &'a Finding) -> Vec<Self> {
        let whole = Self { finding, object: &finding.object };
        if !whole.is_collective() || finding.affected.is_empty() {
            return vec![whole];
        }

        finding.affected.iter().map(|object| Self { finding, object }).collect()
    }

    pub(super) fn is_collective(&self) -> bool {
        COLLECTIVE.iter().any(|code| self.finding.code == *code)
    }

    pub(super) fn key(&self) -> Key {
        let subject =
            if self.is_collective() { self.object.to_string() } else { self.finding.subject.clone() };
        (self.finding.code.clone(), subject)
    }

    /// Returns the objects that the problem is about.
    pub(super) fn objects(&self) -> BTreeSet<&'a ObjectRef> {
        let finding = self.finding;
        if self.is_collective() {
            return BTreeSet::from([self.object]);
        }

        finding.affected.iter().chain(&finding.owner).chain([self.object]).collect()
    }

    pub(super) fn reference(&self) -> FindingRef {
        let owner = self.finding.owner.as_ref().filter(|_| !self.is_collective());

        FindingRef {
            code: self.finding.code.clone(),
            object: owner.unwrap_or(self.object).clone(),
            identity: self.finding.identity.clone(),
        }
    }
}

/// The problems of one or more trials, each with its worst outcome.
#[derive(Clone, Debug, Default)]
pub(super) struct Problems(BTreeMap<Key, Outcome>);

impl Problems {
    pub(super) fn of<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> Self {
        let mut problems = BTreeMap::new();
        for problem in findings.into_iter().flat_map(Problem::all_of) {
            let outcome = problem.finding.outcome;
            let worst = problems.entry(problem.key()).or_insert(outcome);
            *worst = outcome.max(*worst);
        }

        Self(problems)
    }

    pub(super) fn contains(&self, key: &Key) -> bool {
        self.0.contains_key(key)
    }

    /// Returns whether the same problem or a worse one is among these.
    pub(super) fn covers(&self, problem: &Problem<'_>) -> bool {
        let key = problem.key();
        let is_known = self.0.get(&key).is_some_and(|known| *known >= problem.finding.outcome);

        // A workload that recovers late is better off than one that never did.
        is_known
            || problem.finding.code == codes::LOSS_CAUSES_OUTAGE
                && self.contains(&(report::codes::LOSS_NOT_SURVIVED.as_str().to_owned(), key.1))
    }
}

/// Returns whether a finding is worth a patch. A baseline only says that it is not new.
pub(super) fn is_open(finding: &Finding) -> bool {
    finding.counts() || finding.standing == Standing::Baseline
}

/// Returns whether a finding can differ between two simulations without a difference between the clusters.
pub(super) fn is_noise(finding: &Finding) -> bool {
    // The first names whichever ReplicaSet is the largest. The second comes from how simulated kubelets choose addresses.
    finding.code == report::codes::REPLICASET_RUNAWAY || finding.code == rules::codes::POD_IP_DUPLICATE
}

pub(super) fn findings_of(chapters: &[Chapter]) -> impl Iterator<Item = &Finding> {
    chapters.iter().flat_map(Chapter::unranked_findings)
}

pub(super) fn errors_of(chapters: &[Chapter]) -> impl Iterator<Item = &String> {
    let of_checks = chapters.iter().flat_map(|chapter| &chapter.checks).flat_map(|check| &check.errors);
    chapters.iter().flat_map(|chapter| &chapter.errors).chain(of_checks)
}
