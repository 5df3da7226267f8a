//! The ranked findings of a report, as the writers present them.

use crate::change::environment_of;
use crate::codes;
use crate::rank::{Ranked, rank};
use crate::{Finding, Impact, ObjectRef, Outcome, Report, Standing, plural};
use object::OrderBy;
use std::collections::{BTreeMap, BTreeSet};

/// The length of the "Fix first" list.
pub(super) const TOP_MAX: usize = 5;

/// The number of entries that come before the worst failure of each other section.
const LEADING: usize = 3;

/// One entry of a short list: a root cause, and the findings that it stands for.
pub(super) struct Cause<'a> {
    pub(super) entry: Ranked<'a>,
    /// Its symptoms, and the warnings that are like it.
    pub(super) related: Vec<&'a Finding>,
    /// Whether it belongs in "Fix first".
    needs_action: bool,
    /// Whether it is a failure that breaks nothing yet, after another with the same code.
    is_repeat: bool,
}

impl Cause<'_> {
    /// Returns the worst outcome of the entry. A warning can be the cause of a failure.
    pub(super) fn outcome(&self) -> Outcome {
        self.worse_symptom().unwrap_or(self.entry.finding).outcome
    }

    /// Returns what the entry breaks, which may show only in a symptom.
    pub(super) fn consequence(&self) -> Option<&String> {
        let symptoms = self.related.iter().take_while(|related| related.caused_by.is_some());
        [&self.entry.finding].into_iter().chain(symptoms).find_map(|finding| finding.consequences.first())
    }

    pub(super) fn worse_symptom(&self) -> Option<&Finding> {
        self.related.iter().copied().find(|related| related.outcome > self.entry.finding.outcome)
    }

    pub(super) fn others(&self) -> String {
        if self.related.is_empty() { String::new() } else { format!("(and {} related)", self.related.len()) }
    }
}

/// Counts the findings that some entries stand for, and names their codes: `3 more findings: A, B`.
pub(super) fn more(causes: &[Cause<'_>], noun: &str) -> String {
    let count = causes.iter().map(|cause| 1 + cause.related.len()).sum();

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
        (self.is_mixed && chapter.cluster.is_none() && environment_of(chapter).is_none())
            .then_some(chapter.title.as_str())
    }

    /// Returns the counted root causes, the most urgent first: those that need action, and the minor ones.
    ///
    /// Warnings with the same code are one entry. A failure is part of another entry only as a symptom, or if one edit
    /// causes it in several environments.
    pub(super) fn causes(&self) -> (Vec<Cause<'a>>, Vec<Cause<'a>>) {
        let mut causes: Vec<Cause<'a>> = Vec::new();
        let mut places = BTreeMap::new();
        let mut risks = BTreeSet::new();

        for family in
            self.ranked.chunk_by(|_, next| next.is_symptom).filter(|family| family[0].finding.counts())
        {
            let entry = family[0];
            let root = entry.finding;
            let members = || family.iter().map(|member| member.finding);

            let needs_action = members().any(|member| self.needs_action(member));
            let distinction = if members().any(|member| member.outcome == Outcome::Fail) {
                Some(&root.identity)
            } else {
                // Each single point of failure that takes something else down for good needs its own fix.
                root.consequences.first().filter(|_| root.code == codes::LOSS_NOT_SURVIVED)
            };

            let key = if environment_of(&self.report.chapters[entry.chapter]).is_some() {
                // Overlays give one object many names, but it has one place in the source.
                let source =
                    root.shown_location().map_or_else(|| root.object.to_string(), |place| place.to_string());
                (None, &root.code, distinction.map(|_| source), needs_action)
            } else {
                (Some(entry.chapter), &root.code, distinction.cloned(), needs_action)
            };
            let place = *places.entry(key).or_insert(causes.len());
            if let Some(cause) = causes.get_mut(place) {
                cause.related.extend(members());
                continue;
            }

            let is_risk = root.outcome == Outcome::Fail && root.impact == Some(Impact::AtRisk);
            let is_repeat = is_risk && !risks.insert(&root.code);
            causes.push(Cause { entry, related: members().skip(1).collect(), needs_action, is_repeat });
        }

        // A short list should explain each kind of failure before it explains one kind twice.
        if let Some(last) = causes.iter().rposition(|cause| cause.outcome() == Outcome::Fail) {
            causes[..=last].order_by_key(|cause| cause.is_repeat);
        }

        // Many failures of one section must not crowd out what blocks the upgrade or the new manifests.
        let mut seen = BTreeSet::new();
        let mut next = LEADING;
        for at in 0..causes.len() {
            let entry = causes[at].entry;
            if causes[at].outcome() == Outcome::Fail && seen.insert(entry.chapter) && at >= next {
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
