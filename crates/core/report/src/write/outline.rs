//! The ranked findings of a report, as the writers present them.

use crate::codes;
use crate::rank::{Ranked, rank};
use crate::{Finding, Impact, ObjectRef, Outcome, Report, Standing, plural};
use std::collections::{BTreeMap, BTreeSet};

/// The length of the "Fix first" list.
pub(super) const TOP_MAX: usize = 5;

/// The number of entries that come before the worst failure of each other section.
const LEADING: usize = 3;

/// One entry of a short list: a root cause, and the findings that it stands for.
pub(super) struct Cause<'a> {
    pub(super) entry: Ranked<'a>,
    /// The number of its symptoms, and of the findings that are like it.
    pub(super) related: usize,
    /// Whether it belongs in "Fix first".
    pub(super) needs_action: bool,
}

impl Cause<'_> {
    pub(super) fn others(&self) -> String {
        if self.related == 0 { String::new() } else { format!("(and {} related)", self.related) }
    }
}

/// Counts the findings that some entries stand for, and names their codes: `3 more findings: A, B`.
pub(super) fn more(causes: &[Cause<'_>], noun: &str) -> String {
    let count = causes.iter().map(|cause| 1 + cause.related).sum();

    let mut seen = BTreeSet::new();
    let codes =
        causes.iter().map(|cause| cause.entry.finding.code.as_str()).filter(|code| seen.insert(*code));
    format!("{}: {}", plural(count, noun), codes.collect::<Vec<_>>().join(", "))
}

pub(super) struct Outline<'a> {
    report: &'a Report,
    pub(super) ranked: Vec<Ranked<'a>>,
    /// Whether more than one chapter has findings.
    is_mixed: bool,
}

impl<'a> Outline<'a> {
    pub(super) fn of(report: &'a Report) -> Self {
        let ranked = rank(&report.chapters);
        let is_mixed = ranked.iter().any(|entry| entry.chapter != ranked[0].chapter);
        Self { report, ranked, is_mixed }
    }

    /// Returns the title of a finding's chapter, if several have findings. A finding of one of several clusters
    /// already names its cluster.
    pub(super) fn chapter_of(&self, entry: &Ranked<'_>) -> Option<&'a str> {
        let chapter = &self.report.chapters[entry.chapter];
        (self.is_mixed && chapter.cluster.is_none()).then_some(chapter.title.as_str())
    }

    /// Returns the counted root causes, the most urgent first: those that need action, and the minor ones.
    ///
    /// Warnings with the same code are one entry, and so are failures with the same message that break nothing yet.
    pub(super) fn causes(&self) -> (Vec<Cause<'a>>, Vec<Cause<'a>>) {
        let mut causes: Vec<Cause<'a>> = Vec::new();
        let mut places = BTreeMap::new();

        for family in
            self.ranked.chunk_by(|_, next| next.is_symptom).filter(|family| family[0].finding.counts())
        {
            let entry = family[0];
            let needs_action = family.iter().any(|member| self.needs_action(member.finding));
            let message = match (entry.finding.outcome, entry.finding.impact) {
                (Outcome::Fail, Some(Impact::AtRisk)) => Some(&entry.finding.title),
                (Outcome::Fail, _) => Some(&entry.finding.identity),
                // Each single point of failure that takes something else down for good needs its own fix.
                _ if entry.finding.code == codes::LOSS_NOT_SURVIVED => entry.finding.consequences.first(),
                _ => None,
            };

            let key = (entry.chapter, &entry.finding.code, message, needs_action);
            let place = *places.entry(key).or_insert(causes.len());
            match causes.get_mut(place) {
                Some(cause) => cause.related += family.len(),
                None => causes.push(Cause { entry, related: family.len() - 1, needs_action }),
            }
        }

        // Many failures of one section must not crowd out what blocks the upgrade or the new manifests.
        let mut seen = BTreeSet::new();
        let mut next = LEADING;
        for at in 0..causes.len() {
            let entry = causes[at].entry;
            if entry.finding.outcome == Outcome::Fail && seen.insert(entry.chapter) && at >= next {
                causes[next..=at].rotate_right(1);
                next += 1;
            }
        }

        causes.into_iter().partition(|cause| cause.needs_action)
    }

    fn needs_action(&self, finding: &Finding) -> bool {
        // Only the commands that record their coverage rate the impact of every finding.
        finding.outcome == Outcome::Fail || finding.impact.is_some() || self.report.coverage.is_none()
    }
}

/// Returns whether the user has not accepted a finding with a waiver or a baseline.
pub(super) fn is_open(finding: &Finding) -> bool {
    matches!(finding.standing, Standing::Counted | Standing::Expected)
}

/// Returns the objects that a finding affects, unless its heading already names the only one.
pub(super) fn affected(finding: &Finding) -> &[ObjectRef] {
    match &finding.affected[..] {
        _ if finding.follows_from_version() => &[],
        [] if finding.owner.is_some() => std::slice::from_ref(&finding.object),
        [only] if finding.owner.is_none() && *only == finding.object => &[],
        all => all,
    }
}

/// Names the cause of a finding: `Deployment shop/checkout (POD_NOT_READY)`.
pub(super) fn cause_text(entry: &Ranked<'_>) -> Option<String> {
    entry.cause.map(|(cause, _)| format!("{} ({})", cause.shown_object(), cause.code))
}
