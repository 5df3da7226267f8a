//! What a run did not test, or did not count.

use std::collections::{BTreeMap, BTreeSet};

use object::OrderBy;
use serde::{Deserialize, Serialize};

use crate::phrase::plural;
use crate::{Chapter, Finding, ObjectRef, Outcome, Problem, Standing, Unread};

/// The number of subjects that the summary names for each kind. The others are counted.
const NAMED_MAX: usize = 3;

/// Why something is not covered by the verdict. The kinds that matter most come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum GapKind {
    /// The upgrade plan leaves it out.
    NotPlanned,
    /// The simulation did not reach it, or cannot model it.
    NotSimulated,
    /// The API server denied the request.
    Forbidden,
    /// A request, a file or an expression failed.
    Unreadable,
    /// The objects do not show whether it works, and it was not probed.
    NotVerified,
    /// A flag or the configuration file leaves it out.
    Excluded,
    /// A waiver or the baseline accepts the finding.
    Waived,
    /// A rule matched no object, or no rule knows the objects.
    Unmatched,
    /// The input files do not contain it.
    NotInInput,
}

impl GapKind {
    pub const ALL: [Self; 9] = [
        Self::NotPlanned,
        Self::NotSimulated,
        Self::Forbidden,
        Self::Unreadable,
        Self::NotVerified,
        Self::Excluded,
        Self::Waived,
        Self::Unmatched,
        Self::NotInInput,
    ];

    /// Returns the name used in JSON and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotPlanned => "not_planned",
            Self::NotSimulated => "not_simulated",
            Self::Forbidden => "forbidden",
            Self::Unreadable => "unreadable",
            Self::NotVerified => "not_verified",
            Self::Excluded => "excluded",
            Self::Waived => "waived",
            Self::Unmatched => "unmatched",
            Self::NotInInput => "not_in_input",
        }
    }

    /// Returns the text for people.
    pub fn words(self) -> &'static str {
        match self {
            Self::NotPlanned => "not in the plan",
            Self::NotSimulated => "not simulated",
            Self::NotVerified => "not verified",
            Self::NotInInput => "not in the input",
            other => other.as_str(),
        }
    }
}

/// One thing that the verdict does not cover.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Gap {
    pub kind: GapKind,
    /// A short name, such as `node worker-1`, `rule MIN_REPLICAS` or `secrets`.
    pub subject: String,
    pub reason: String,
    /// The failures that were found there, but do not count.
    #[serde(default)]
    pub failures: usize,
    /// The warnings that were found there, but do not count.
    #[serde(default)]
    pub warnings: usize,
    /// Whether the decision on an upgrade cannot be "Go" with this gap.
    #[serde(default)]
    pub prevents_go: bool,
    /// The one object that the gap concerns. A selection without that object drops the gap.
    #[serde(skip)]
    pub object: Option<ObjectRef>,
}

impl Gap {
    pub fn new(kind: GapKind, subject: impl Into<String>, reason: impl Into<String>) -> Self {
        Self {
            kind,
            subject: subject.into(),
            reason: reason.into(),
            failures: 0,
            warnings: 0,
            prevents_go: false,
            object: None,
        }
    }

    #[must_use]
    pub fn about(mut self, object: ObjectRef) -> Self {
        self.object = Some(object);
        self
    }

    #[must_use]
    pub fn preventing_go(mut self) -> Self {
        self.prevents_go = true;
        self
    }

    /// Counts the findings that the gap keeps out of the verdict.
    #[must_use]
    pub fn hiding<'a>(mut self, findings: impl IntoIterator<Item = &'a Finding>) -> Self {
        for finding in findings {
            self.failures += usize::from(finding.outcome == Outcome::Fail);
            self.warnings += usize::from(finding.outcome == Outcome::Warn);
        }
        self
    }
}

/// Everything that a verdict does not cover.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Coverage {
    /// One line, which every format shows.
    pub summary: String,
    /// Sorted by kind.
    pub gaps: Vec<Gap>,
}

impl Coverage {
    /// Combines the gaps that a command recorded with those that follow from its results.
    pub(crate) fn collect(
        recorded: &[Gap],
        chapters: &[Chapter],
        unread: &[Unread],
        problems: &[Problem],
    ) -> Self {
        let mut gaps: BTreeSet<Gap> = recorded.iter().cloned().collect();
        gaps.extend(unread.iter().filter(|unread| !unread.not_given).map(Gap::from));
        gaps.extend(accepted(chapters));

        // An error that is the reason of a recorded gap is not a gap of its own.
        let explained: BTreeSet<&str> = recorded.iter().map(|gap| gap.reason.as_str()).collect();
        let problems = problems.iter().filter(|problem| !explained.contains(problem.message.as_str()));
        gaps.extend(
            problems.map(|problem| Gap::new(GapKind::Unreadable, "part of the run", &problem.message)),
        );
        for chapter in chapters {
            let errors = chapter.errors.iter().filter(|error| !explained.contains(error.as_str()));
            gaps.extend(
                errors
                    .map(|error| Gap::new(GapKind::Unreadable, format!("part of {}", chapter.title), error)),
            );
        }

        let checks = || chapters.iter().flat_map(|chapter| &chapter.checks);
        let read = checks().flat_map(|check| &check.looked_at).filter(|read| read.count > 0);
        let given: BTreeSet<&str> = read.map(|read| read.resource.as_str()).collect();
        for check in checks() {
            let subject = format!("part of {}", check.name);
            gaps.extend(check.errors.first().map(|error| Gap::new(GapKind::Unreadable, subject, error)));

            for missing in &check.not_given {
                let other = if given.contains(missing.resource.as_str()) { "other " } else { "" };
                let subject = format!("{other}{}", crate::verdict::plain(&missing.resource));
                gaps.insert(Gap::new(
                    GapKind::NotInInput,
                    subject,
                    "a check needs objects that the files do not contain",
                ));
            }
        }

        // A list that failed is recorded again if the decision depends on it.
        for gap in recorded.iter().filter(|gap| gap.prevents_go) {
            gaps.remove(&Gap { prevents_go: false, ..gap.clone() });
        }

        let mut coverage = Self { summary: String::new(), gaps: gaps.into_iter().collect() };
        coverage.gaps.order_by_key(|gap| (gap.kind, !gap.prevents_go));
        coverage.summary = coverage.summarize(NAMED_MAX);
        coverage
    }

    pub fn of_kind(&self, kind: GapKind) -> impl Iterator<Item = &Gap> {
        self.gaps.iter().filter(move |gap| gap.kind == kind)
    }

    pub(crate) fn prevents_go(&self) -> bool {
        self.gaps.iter().any(|gap| gap.prevents_go)
    }

    /// Returns the summary with fewer names, until it has at most `length` characters. No kind is left out.
    pub fn summary_within(&self, length: usize) -> String {
        let mut summaries = (1..=NAMED_MAX).rev().map(|named| self.summarize(named));
        summaries.find(|summary| summary.chars().count() <= length).unwrap_or_else(|| self.summarize(0))
    }

    fn summarize(&self, named: usize) -> String {
        if self.gaps.is_empty() {
            return "no gaps".to_owned();
        }
        let kinds = self.gaps.chunk_by(|one, next| one.kind == next.kind);
        kinds.map(|gaps| describe(gaps.iter(), named)).collect::<Vec<_>>().join("; ")
    }

    /// Returns one line for each kind and reason of the gaps that `is_wanted` selects.
    pub(crate) fn explain(&self, named: usize, is_wanted: fn(&Gap) -> bool) -> Vec<String> {
        let mut groups: BTreeMap<(GapKind, &str), Vec<&Gap>> = BTreeMap::new();
        for gap in self.gaps.iter().filter(|gap| is_wanted(gap)) {
            groups.entry((gap.kind, &gap.reason)).or_default().push(gap);
        }

        let lines = groups
            .into_iter()
            .map(|((_, reason), gaps)| format!("{} ({reason})", describe(gaps.into_iter(), named)));
        lines.collect()
    }
}

/// Describes gaps of one kind: `excluded: namespace lab, with 2 failures`.
fn describe<'a>(gaps: impl Iterator<Item = &'a Gap> + Clone, named: usize) -> String {
    let kind = gaps.clone().next().map_or("", |gap| gap.kind.words());

    let mut seen = BTreeSet::new();
    let subjects: Vec<&str> =
        gaps.clone().map(|gap| gap.subject.as_str()).filter(|name| seen.insert(*name)).collect();
    let names = match subjects.split_at(named.min(subjects.len())) {
        (shown, []) => shown.join(", "),
        ([], others) => others.len().to_string(),
        (shown, others) => format!("{} and {} more", shown.join(", "), others.len()),
    };

    match hidden(gaps) {
        Some(findings) => format!("{kind}: {names}, with {findings}"),
        None => format!("{kind}: {names}"),
    }
}

/// Counts the findings in gaps: `2 failures and 1 warning`.
pub(crate) fn hidden<'a>(gaps: impl Iterator<Item = &'a Gap>) -> Option<String> {
    match gaps.fold((0, 0), |(failures, warnings), gap| (failures + gap.failures, warnings + gap.warnings)) {
        (0, 0) => None,
        (failures, 0) => Some(plural(failures, "failure")),
        (0, warnings) => Some(plural(warnings, "warning")),
        (failures, warnings) => {
            Some(format!("{} and {}", plural(failures, "failure"), plural(warnings, "warning")))
        }
    }
}

impl From<&Unread> for Gap {
    fn from(unread: &Unread) -> Self {
        let kind = if unread.forbidden { GapKind::Forbidden } else { GapKind::Unreadable };
        let place = unread.namespace.as_ref().map(|name| format!(" in namespace {name}")).unwrap_or_default();
        Self::new(kind, format!("{}{place}", unread.resource), &unread.reason)
    }
}

/// Returns one gap for each code and reason of the findings that a waiver or the baseline accepts.
fn accepted(chapters: &[Chapter]) -> impl Iterator<Item = Gap> {
    let mut groups: BTreeMap<(&str, &str), Vec<&Finding>> = BTreeMap::new();
    for finding in chapters.iter().flat_map(Chapter::unranked_findings) {
        let subject = match finding.standing {
            Standing::Waived => finding.code.as_str(),
            Standing::Baseline => "the baseline",
            Standing::Counted | Standing::Expected | Standing::Existing => continue,
        };
        groups
            .entry((subject, finding.standing_reason.as_deref().unwrap_or_default()))
            .or_default()
            .push(finding);
    }

    groups
        .into_iter()
        .map(|((subject, reason), findings)| Gap::new(GapKind::Waived, subject, reason).hiding(findings))
}
