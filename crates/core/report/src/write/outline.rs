//! The ranked findings of a report, as the writers present them.

use crate::rank::{Ranked, rank};
use crate::{Finding, ObjectRef, Report, Standing};

/// The length of the "Fix first" list.
pub(super) const TOP_MAX: usize = 5;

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

    /// Returns the findings that are not listed under a cause, the most urgent first.
    pub(super) fn causes(&self, is_wanted: fn(&Finding) -> bool) -> Vec<&Ranked<'a>> {
        self.ranked.iter().filter(|entry| !entry.is_symptom && is_wanted(entry.finding)).collect()
    }

    /// Counts the findings that a list of causes leaves out, including their symptoms.
    pub(super) fn more_than(&self, causes: &[&Ranked<'_>]) -> usize {
        let has_expected = causes.iter().any(|entry| !entry.finding.counts());
        let is_alike = |entry: &&Ranked<'_>| entry.finding.counts() || has_expected && is_open(entry.finding);
        self.ranked.iter().filter(is_alike).count() - causes.len()
    }
}

/// Returns whether the user has not accepted a finding with a waiver or a baseline.
pub(super) fn is_open(finding: &Finding) -> bool {
    matches!(finding.standing, Standing::Counted | Standing::Expected)
}

/// Returns the objects that a finding affects, unless its heading already names the only one.
pub(super) fn affected(finding: &Finding) -> &[ObjectRef] {
    match &finding.affected[..] {
        [] if finding.owner.is_some() => std::slice::from_ref(&finding.object),
        [only] if finding.owner.is_none() && *only == finding.object => &[],
        all => all,
    }
}

/// Names the cause of a finding: `Deployment shop/checkout (POD_NOT_READY)`.
pub(super) fn cause_text(entry: &Ranked<'_>) -> Option<String> {
    entry.cause.map(|(cause, _)| format!("{} ({})", cause.shown_object(), cause.code))
}
