//! The verdict over a whole report and the exit code that follows from it.

use object::OrderBy;
use serde::{Deserialize, Serialize};

use std::collections::{BTreeMap, BTreeSet};

use crate::decision::Settlement;
use crate::headline::{KINDS_MAX, LastLine, Terms, checked, listed};
use crate::phrase::plural;
use crate::{Chapter, CheckResult, Outcome, too_new};

/// The overall result of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Verdict {
    /// Everything was checked and passed. There may be warnings.
    Proven,
    /// Only a part of a cluster or of its upgrade was tested, and that part passed, or something is too new to tell.
    NothingWrong,
    /// Something is wrong, or a property was violated.
    Findings,
    /// The command line or an input file is invalid.
    Usage,
    /// Something could not be checked, or there was nothing to check.
    CouldNotLook,
    /// Seaworthy itself failed.
    Internal,
}

impl Verdict {
    /// All verdicts, the one that decides the exit code first.
    pub const BY_PRECEDENCE: [Self; 6] =
        [Self::Internal, Self::Usage, Self::Findings, Self::CouldNotLook, Self::NothingWrong, Self::Proven];

    /// Returns the verdict that takes precedence.
    pub fn worse(self, other: Self) -> Self {
        Self::BY_PRECEDENCE.into_iter().find(|verdict| [self, other].contains(verdict)).unwrap_or(self)
    }

    pub fn exit_code(self) -> u8 {
        match self {
            Self::Proven | Self::NothingWrong => 0,
            Self::Findings => 1,
            Self::Usage => 2,
            Self::CouldNotLook => 3,
            Self::Internal => 4,
        }
    }

    /// Returns the name used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Proven => "proven",
            Self::NothingWrong => "nothing_wrong",
            Self::Findings => "findings",
            Self::Usage => "usage",
            Self::CouldNotLook => "could_not_look",
            Self::Internal => "internal",
        }
    }

    /// Returns a general description. [`Judgement::words`] describes one particular run.
    pub fn words(self) -> &'static str {
        match self {
            Self::Proven => "No problems found",
            Self::NothingWrong => "No problems found (partial input)",
            Self::Findings => "Problems found",
            Self::Usage => "Invalid arguments or input",
            Self::CouldNotLook => "Checks are incomplete",
            Self::Internal => "Internal error: this is a bug in Seaworthy",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ProblemKind {
    /// The command line or a file the user gave is wrong.
    Usage,
    /// The source could not be read.
    CouldNotLook,
    /// A bug in Seaworthy.
    Internal,
}

/// An error of the command itself, as opposed to a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Problem {
    pub kind: ProblemKind,
    /// What went wrong and where.
    pub message: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}

impl Problem {
    pub fn new(kind: ProblemKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), hint: None }
    }

    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }
}

/// The verdict with its reasons and counts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Judgement {
    pub result: Verdict,
    pub exit_code: u8,
    /// One sentence that says what happened. It is the last line of the text report.
    #[serde(default)]
    pub words: String,
    /// All reasons, one sentence each, the deciding ones first.
    pub reasons: Vec<String>,
    pub counts: Counts,
}

/// Counts over all chapters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Counts {
    /// Checks that were run or skipped.
    pub checks: usize,
    /// Checks that passed.
    pub checks_passed: usize,
    /// Checks that did not apply.
    pub checks_skipped: usize,
    /// Checks and chapters with errors.
    pub errors: usize,
    /// Counted findings that fail.
    pub failures: usize,
    /// Counted findings that warn.
    pub warnings: usize,
    /// Findings that were expected, known or waived.
    pub not_counted: usize,
}

impl Counts {
    fn over(chapters: &[Chapter]) -> Self {
        let mut counts = Self::default();
        for chapter in chapters {
            counts.checks += chapter.checks.len();
            let outcome = |wanted| chapter.checks.iter().filter(|c| c.outcome == wanted).count();
            counts.checks_passed += outcome(Outcome::Pass);
            counts.checks_skipped += outcome(Outcome::Skip);
            counts.errors += chapter.checks.iter().filter(|check| !check.errors.is_empty()).count();
            counts.errors += usize::from(!chapter.errors.is_empty());
            for finding in chapter.unranked_findings() {
                match finding.outcome {
                    _ if !finding.counts() => counts.not_counted += 1,
                    Outcome::Fail => counts.failures += 1,
                    Outcome::Warn => counts.warnings += 1,
                    _ => {}
                }
            }
        }
        counts
    }
}

/// The verdict repeats at most this many errors per check.
const REASONS_MAX: usize = 3;

/// Computes the verdict. With `strict`, warnings count as findings.
pub(crate) fn judge(
    chapters: &[Chapter],
    problems: &[Problem],
    terms: &Terms,
    settlement: &Settlement,
) -> Judgement {
    let strict = terms.strict;
    let counts = Counts::over(chapters);

    let mut verdicts: Vec<(Verdict, String)> = Vec::new();
    for problem in problems {
        let verdict = match problem.kind {
            ProblemKind::Usage => Verdict::Usage,
            ProblemKind::CouldNotLook => Verdict::CouldNotLook,
            ProblemKind::Internal => Verdict::Internal,
        };
        verdicts.push((verdict, problem.message.clone()));
    }
    if counts.failures > 0 {
        verdicts.push((Verdict::Findings, plural(counts.failures, "failure")));
    }

    // A grace period keeps its warning from failing the run, also in strict mode.
    let warnings_fail = strict && counts.warnings > too_new::warnings(chapters).count();
    if warnings_fail {
        verdicts.push((Verdict::Findings, plural(counts.warnings, "warning")));
    }
    for (place, errors) in errors(chapters) {
        let (shown, more) = errors.split_at(errors.len().min(REASONS_MAX));
        verdicts.extend(shown.iter().map(|error| (Verdict::CouldNotLook, format!("{place}: {error}"))));
        if !more.is_empty() {
            verdicts
                .push((Verdict::CouldNotLook, format!("{place}: and {}", plural(more.len(), "more error"))));
        }
    }

    if let Some(finding) = too_new::outage(chapters).filter(|_| terms.headline.is_about_selection) {
        verdicts.push((Verdict::CouldNotLook, format!("{}: {}", finding.shown_object(), finding.title)));
    }

    let has_checked = chapters.iter().any(|chapter| chapter.outcome != Outcome::Skip);
    if !has_checked && verdicts.is_empty() && !terms.headline.allows_empty {
        verdicts.push((Verdict::CouldNotLook, nothing_checked(chapters).to_owned()));
    }

    let rank = |verdict| Verdict::BY_PRECEDENCE.iter().position(|v| *v == verdict);
    verdicts.order_by_key(|(verdict, _)| rank(*verdict));
    let is_untested = !has_checked || settlement.is_undecided() || too_new::states(chapters).next().is_some();
    let otherwise =
        if is_partial(chapters, terms) || is_untested { Verdict::NothingWrong } else { Verdict::Proven };
    let result = verdicts.first().map_or(otherwise, |(verdict, _)| *verdict);

    let mut reasons: Vec<String> = verdicts.into_iter().map(|(_, reason)| reason).collect();
    if counts.warnings > 0 && !warnings_fail {
        reasons.push(plural(counts.warnings, "warning"));
    }
    reasons.extend(partial_input(chapters, result, terms));

    let words =
        LastLine { terms, chapters, counts: &counts, settlement, problems: problems.len() }.words(result);
    Judgement { result, exit_code: result.exit_code(), words, reasons, counts }
}

/// Returns whether the command or one of its checks needed objects that were not read.
pub(crate) fn is_partial(chapters: &[Chapter], terms: &Terms) -> bool {
    terms.is_partial || checks(chapters).any(|check| check.partial || !check.unknown.is_empty())
}

pub(crate) fn nothing_checked(chapters: &[Chapter]) -> &'static str {
    if checks(chapters).any(|check| check.partial) {
        "no check applies to the objects in the input"
    } else {
        "there was nothing to check"
    }
}

/// Says what a partial input has and lacks.
pub(crate) fn partial_input(chapters: &[Chapter], result: Verdict, terms: &Terms) -> Vec<String> {
    let checked = checked(chapters);
    let lists_kinds = result == Verdict::NothingWrong
        && checks(chapters).any(|check| check.partial)
        && terms.omission.is_none()
        && checked.len() > KINDS_MAX;
    let kinds = lists_kinds.then(|| format!("checked: {}", listed(&checked)));
    kinds.into_iter().chain(not_given(chapters)).collect()
}

fn checks(chapters: &[Chapter]) -> impl Iterator<Item = &CheckResult> {
    chapters.iter().flat_map(|chapter| &chapter.checks)
}

/// The number of objects that are named for a missing resource. The others are counted.
const NAMED_MAX: usize = 2;

/// Lists the resources that checks needed and that the input files do not contain.
fn not_given(chapters: &[Chapter]) -> Option<String> {
    let mut wanted: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for lacking in checks(chapters).flat_map(|check| &check.not_given) {
        wanted
            .entry(plain(&lacking.resource))
            .or_default()
            .extend(lacking.objects.iter().map(String::as_str));
    }
    let looked = checks(chapters).flat_map(|check| &check.looked_at).filter(|looked| looked.count > 0);
    let given: BTreeSet<&str> = looked.map(|looked| plain(&looked.resource)).collect();
    let named = |(resource, objects): (&str, BTreeSet<&str>)| {
        let resource =
            if given.contains(resource) { format!("other {resource}") } else { resource.to_owned() };
        let mut shown: Vec<String> = objects.iter().take(NAMED_MAX).map(ToString::to_string).collect();
        if objects.len() > NAMED_MAX {
            shown.push(format!("{} more", objects.len() - NAMED_MAX));
        }
        if shown.is_empty() { resource } else { format!("{resource} ({})", shown.join(", ")) }
    };
    let wanted: Vec<String> = wanted.into_iter().map(named).collect();
    (!wanted.is_empty()).then(|| format!("not in the input, so not checked: {}", wanted.join(", ")))
}

/// Returns a resource's name without its group.
pub(crate) fn plain(resource: &str) -> &str {
    resource.split('.').next().unwrap_or_default()
}

/// Returns each check's and each chapter's errors, where there are any.
fn errors(chapters: &[Chapter]) -> impl Iterator<Item = (&str, &[String])> {
    let places = chapters.iter().flat_map(|chapter| {
        let of_checks = chapter.checks.iter().map(|check| (check.name.as_str(), &check.errors[..]));
        of_checks.chain([(chapter.id.as_str(), &chapter.errors[..])])
    });
    places.filter(|(_, errors)| !errors.is_empty())
}
