//! What a run did not test, or did not count.

use std::collections::{BTreeMap, BTreeSet};

use object::OrderBy;
use serde::{Deserialize, Serialize};

use crate::phrase::{abbreviate, plural};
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

/// The claims that depend on a gap: among those of its chapter, or among all if the gap belongs to no chapter.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    #[default]
    AllClaims,
    Objects(Vec<ObjectRef>),
    NoClaim,
}

/// One thing that the verdict does not cover. The claims that depend on it are unknown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Gap {
    pub kind: GapKind,
    /// A short name, such as `node worker-1`, `rule MIN_REPLICAS` or `secrets`. Users accept a gap by this name, so it
    /// should not change between runs.
    pub subject: String,
    pub reason: String,
    /// The failures that were found there, but do not count.
    #[serde(default)]
    pub failures: usize,
    /// The warnings that were found there, but do not count.
    #[serde(default)]
    pub warnings: usize,
    /// How to close it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// The user's reason for accepting it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) accepted: Option<String>,
    /// Derived from the claims, and written under its released name.
    #[serde(default, rename = "prevents_go")]
    pub(crate) is_decisive: bool,
    #[serde(skip)]
    pub(crate) reach: Reach,
    /// The ID of the chapter that recorded it.
    #[serde(skip)]
    pub(crate) chapter: Option<String>,
}

impl Gap {
    /// The subject of the gap that a selection of checks leaves.
    pub const OTHER_CHECKS: &str = "other checks";

    /// Creates a gap on which all claims depend, unless it is the user's own choice.
    pub fn new(kind: GapKind, subject: impl Into<String>, reason: impl Into<String>) -> Self {
        let is_chosen = matches!(kind, GapKind::Excluded | GapKind::Waived | GapKind::Unmatched);

        Self {
            kind,
            subject: subject.into(),
            reason: reason.into(),
            failures: 0,
            warnings: 0,
            remedy: None,
            accepted: None,
            is_decisive: false,
            reach: if is_chosen { Reach::NoClaim } else { Reach::AllClaims },
            chapter: None,
        }
    }

    /// Limits the gap to the claim of an object, and to those of earlier calls.
    #[must_use]
    pub fn about(mut self, object: ObjectRef) -> Self {
        match &mut self.reach {
            Reach::Objects(objects) => objects.push(object),
            other => *other = Reach::Objects(vec![object]),
        }
        self
    }

    /// States that no claim depends on the gap. The caller should say why.
    #[must_use]
    pub fn affecting_no_claim(mut self) -> Self {
        self.reach = Reach::NoClaim;
        self
    }

    /// Undoes [`Gap::about`].
    #[must_use]
    pub fn affecting_all_claims(mut self) -> Self {
        self.reach = Reach::AllClaims;
        self
    }

    pub fn affects_claims(&self) -> bool {
        self.reach != Reach::NoClaim
    }

    #[must_use]
    pub fn remedy(mut self, remedy: impl Into<String>) -> Self {
        self.remedy = Some(remedy.into());
        self
    }

    /// Returns the objects of [`Gap::about`].
    pub fn objects(&self) -> &[ObjectRef] {
        match &self.reach {
            Reach::Objects(objects) => objects,
            Reach::AllClaims | Reach::NoClaim => &[],
        }
    }

    /// Drops the objects that are not selected, and returns whether the gap still applies.
    pub fn select(&mut self, is_selected: &dyn Fn(&ObjectRef) -> bool) -> bool {
        let Reach::Objects(objects) = &mut self.reach else { return true };

        objects.retain(is_selected);
        !objects.is_empty()
    }

    /// Returns whether the gap of a concluded report leaves the decision open.
    pub fn is_decisive(&self) -> bool {
        self.is_decisive
    }

    /// Returns the gap as the coverage lists it: once, however many chapters record it.
    fn listed(&self) -> Self {
        Self { reach: Reach::NoClaim, chapter: None, ..self.clone() }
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

/// Optional evidence that a run did not read, such as logs. Unlike a gap, it affects no claim, metric or test case.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UnreadSource {
    pub subject: String,
    /// How to read it, or else why it cannot be read.
    pub hint: String,
}

impl UnreadSource {
    pub fn new(subject: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { subject: subject.into(), hint: hint.into() }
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
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unread_sources: BTreeSet<UnreadSource>,
}

impl Coverage {
    /// Combines the gaps that a command recorded with those that follow from its results.
    pub(crate) fn collect(
        recorded: &[Gap],
        chapters: &[Chapter],
        unread: &[Unread],
        problems: &[Problem],
        unread_sources: BTreeSet<UnreadSource>,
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

        let is_inconclusive =
            |error: &str| recorded.iter().any(|gap| gap.kind == GapKind::NotVerified && gap.reason == error);
        let checks = || chapters.iter().flat_map(|chapter| &chapter.checks);
        let read = checks().flat_map(|check| &check.looked_at).filter(|read| read.count > 0);
        let given: BTreeSet<&str> = read.map(|read| read.resource.as_str()).collect();
        for check in checks() {
            let subject = format!("part of {}", check.name);
            let error = check.errors.iter().find(|error| !is_inconclusive(error));
            gaps.extend(error.map(|error| Gap::new(GapKind::Unreadable, subject, error)));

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

        // A gap can be recorded twice, as when a list has failed and a claim depends on it.
        let mut gaps: BTreeSet<Gap> = gaps.iter().map(Gap::listed).collect();
        for gap in recorded.iter().filter(|gap| gap.is_decisive || gap.accepted.is_some()) {
            for remedy in [None, gap.remedy.clone()] {
                gaps.remove(&Gap { is_decisive: false, accepted: None, remedy, ..gap.listed() });
            }
        }

        let mut coverage = Self { summary: String::new(), gaps: gaps.into_iter().collect(), unread_sources };
        coverage.gaps.order_by_key(|gap| (gap.kind, !gap.is_decisive));
        coverage.summary = coverage.summarize();
        coverage
    }

    pub fn of_kind(&self, kind: GapKind) -> impl Iterator<Item = &Gap> {
        self.gaps.iter().filter(move |gap| gap.kind == kind)
    }

    fn summarize(&self) -> String {
        let kinds = self.gaps.chunk_by(|one, next| one.kind == next.kind);
        let mut parts: Vec<String> = kinds.map(|gaps| describe(gaps.iter(), NAMED_MAX)).collect();

        if !self.unread_sources.is_empty() {
            let sources =
                self.unread_sources.iter().map(|source| format!("{} ({})", source.subject, source.hint));
            parts.push(format!("not read: {}", sources.collect::<Vec<_>>().join(", ")));
        }

        if parts.is_empty() { "no gaps".to_owned() } else { parts.join("; ") }
    }

    /// Returns one line for each kind and reason.
    pub(crate) fn explain(&self, named: usize) -> Vec<String> {
        let mut groups: BTreeMap<(GapKind, &str), Vec<&Gap>> = BTreeMap::new();
        for gap in &self.gaps {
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
    let subjects = gaps.clone().map(|gap| gap.subject.as_str()).filter(|name| seen.insert(*name));
    let names = abbreviate(subjects, named);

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
