//! The last line of a report: one sentence that says what happened.

use std::collections::{BTreeMap, BTreeSet};

use crate::chapter::counted;
use crate::decision::Settlement;
use crate::phrase::plural;
use crate::{Chapter, Counts, Gap, GapKind, Outcome, Standing, Verdict, change, too_new};

/// How a command words its last line. The default is "3 failures, 2 warnings" or "No problems found".
///
/// The verdict selects the sentence. Warnings, accepted findings and errors are appended to it, so a sentence
/// does not need to mention them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Headline {
    passed: Option<String>,
    failed: Option<Failed>,
    inconclusive: Option<String>,
    caveat: Option<String>,
    mentions_change: bool,
    pub(crate) is_about_change: bool,
    pub(crate) is_about_selection: bool,
    pub(crate) allows_empty: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Failed {
    Sentence(String),
    /// The action that the failures block.
    Blocked(String),
}

impl Headline {
    /// Sets the sentence for exit code 0, such as "Wrote prod.tar.gz".
    #[must_use]
    pub fn passed(mut self, sentence: impl Into<String>) -> Self {
        self.passed = Some(sentence.into());
        self
    }

    /// Sets the sentence for exit code 1, such as "Found 2 bugs in 94 runs".
    #[must_use]
    pub fn failed(mut self, sentence: impl Into<String>) -> Self {
        self.failed = Some(Failed::Sentence(sentence.into()));
        self
    }

    /// Sets the sentence for exit code 3, for a command that did its work but could not settle the result.
    #[must_use]
    pub fn inconclusive(mut self, sentence: impl Into<String>) -> Self {
        self.inconclusive = Some(sentence.into());
        self
    }

    /// Sets a clause that ends the sentence for every exit code.
    #[must_use]
    pub fn caveat(mut self, clause: impl Into<String>) -> Self {
        self.caveat = Some(clause.into());
        self
    }

    /// Makes the verdict, the summary and the Markdown form about the [change](crate::change) alone.
    #[must_use]
    pub fn about_change(mut self) -> Self {
        self.is_about_change = true;
        self
    }

    /// Makes the verdict about selected objects. They do not pass while a recent error leaves them without ready pods.
    #[must_use]
    pub fn about_selection(mut self) -> Self {
        self.is_about_selection = true;
        self
    }

    /// Makes it no error that every check was skipped.
    #[must_use]
    pub fn allowing_empty(mut self) -> Self {
        self.allows_empty = true;
        self
    }

    /// Ends the sentence with the result of the [change](crate::change).
    #[must_use]
    pub fn mentioning_change(mut self) -> Self {
        self.mentions_change = true;
        self
    }

    /// Words exit code 1 as "`action` is blocked by 2 problems".
    #[must_use]
    pub fn blocked(mut self, action: impl Into<String>) -> Self {
        self.failed = Some(Failed::Blocked(action.into()));
        self
    }
}

/// What a command tells the verdict besides its results.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Terms {
    pub(crate) headline: Headline,
    pub(crate) strict: bool,
    pub(crate) is_partial: bool,
    pub(crate) omission: Option<String>,
    pub(crate) gaps: Vec<Gap>,
    pub(crate) accepted: BTreeMap<String, String>,
    pub(crate) requires_go: bool,
}

/// The facts that the last line is made of.
pub(crate) struct LastLine<'a> {
    pub(crate) terms: &'a Terms,
    pub(crate) chapters: &'a [Chapter],
    pub(crate) counts: &'a Counts,
    pub(crate) settlement: &'a Settlement,
    /// The number of errors of the command itself.
    pub(crate) problems: usize,
}

/// With more kinds of objects than this, the last line gives only their total.
pub(crate) const KINDS_MAX: usize = 2;

impl LastLine<'_> {
    pub(crate) fn words(&self, result: Verdict) -> String {
        let is_about_change = self.terms.headline.is_about_change;
        let line = match result {
            Verdict::Proven | Verdict::NothingWrong => self.passed(),
            Verdict::Findings if is_about_change => format!("The change is not safe: {}", self.failed()),
            Verdict::CouldNotLook if is_about_change => {
                let errors = self.errors() + self.incomplete_checks();
                format!("The change could not be verified, because of {}", plural(errors, "error"))
            }
            Verdict::Findings => self.failed(),
            Verdict::CouldNotLook => {
                self.terms.headline.inconclusive.clone().unwrap_or_else(|| self.incomplete())
            }
            Verdict::Usage | Verdict::Internal => result.words().to_owned(),
        };

        let of_change = self.change().filter(|_| self.terms.headline.mentions_change).map(change::clause);
        let caveat = self.terms.headline.caveat.as_deref().or(of_change).map(|clause| format!("; {clause}"));
        (line + &caveat.unwrap_or_default()).replace('\n', " ")
    }

    fn change(&self) -> Option<&[Chapter]> {
        change::among(self.chapters)
    }

    /// Counts the objects about which the evidence of a check has settled nothing.
    fn not_verified(&self) -> Option<String> {
        // A simulation says that through its claims.
        let has_claims = self.chapters.iter().any(|chapter| chapter.claims.is_some());
        let gaps = self.settlement.gaps.iter().filter(|gap| !has_claims && gap.accepted.is_none());
        let objects: BTreeSet<_> =
            gaps.filter(|gap| gap.kind == GapKind::NotVerified).flat_map(Gap::objects).collect();

        (!objects.is_empty()).then(|| format!("{} not verified", plural(objects.len(), "object")))
    }

    fn passed(&self) -> String {
        let is_partial = crate::verdict::is_partial(self.chapters, self.terms);
        let warnings = (self.counts.warnings > 0).then(|| plural(self.counts.warnings, "warning"));

        let of_change = self.change().filter(|_| self.terms.headline.is_about_change);
        let of_change = of_change.map(|chapters| change::passed(chapters, self.settlement, is_partial));
        let custom = of_change.as_ref().or(self.terms.headline.passed.as_ref());
        let too_new: BTreeSet<_> = too_new::states(self.chapters).map(|state| &state.object).collect();
        let mut line = match (custom, &warnings) {
            (Some(sentence), _) => sentence.clone(),
            (None, Some(warnings)) => format!("No failures, {warnings}"),
            (None, None) if self.has_baseline_findings() => "No new problems found".to_owned(),
            (None, None) if !too_new.is_empty() => "No failures so far".to_owned(),
            (None, None) => Verdict::Proven.words().to_owned(),
        };
        let checked = checked(self.chapters);
        if is_partial && custom.is_none() && self.terms.omission.is_none() && !checked.is_empty() {
            // A manifest is also counted under its resource.
            let manifests = checked.get("manifests").copied().unwrap_or_default();
            let total = plural(manifests.max(checked.values().sum::<usize>() - manifests), "object");
            line += &format!(" in {}", if checked.len() > KINDS_MAX { total } else { listed(&checked) });
        }
        // An accepted failure is still a failure, so the sentence must not stand unqualified.
        let link =
            if custom.is_none() && self.has_baseline_findings() { "; still open:" } else { ", apart from" };
        line.extend(self.accepted().map(|accepted| format!("{link} {accepted}")));
        let mut remarks: Vec<String> = warnings.filter(|_| custom.is_some()).into_iter().collect();
        if !too_new.is_empty() {
            remarks.push(format!("{} too new to tell", plural(too_new.len(), "object")));
        }
        remarks.extend(self.not_verified());
        if is_partial {
            remarks.push(self.terms.omission.clone().unwrap_or_else(|| "partial input".to_owned()));
        }
        if !self.terms.headline.is_about_change && self.settlement.is_undecided() {
            remarks.push("the upgrade was not fully tested".to_owned());
        }
        remarks.extend(self.excluded());

        let accepted = self.settlement.gaps.iter().filter(|gap| gap.accepted.is_some());
        let accepted: BTreeSet<&str> = accepted.map(|gap| gap.subject.as_str()).collect();
        remarks.extend((!accepted.is_empty()).then(|| plural(accepted.len(), "accepted gap")));
        with_remarks(line, &remarks)
    }

    /// Counts the findings that excluded namespaces hide.
    fn excluded(&self) -> Option<String> {
        let excluded = self.terms.gaps.iter().filter(|gap| gap.kind == GapKind::Excluded);
        crate::coverage::hidden(excluded).map(|findings| format!("{findings} excluded"))
    }

    fn has_baseline_findings(&self) -> bool {
        let mut findings = self.chapters.iter().flat_map(Chapter::unranked_findings);
        findings.any(|finding| finding.standing == Standing::Baseline && finding.outcome >= Outcome::Warn)
    }

    fn failed(&self) -> String {
        let Counts { failures, warnings, .. } = *self.counts;
        let mut remarks = Vec::new();
        let line = match &self.terms.headline.failed {
            Some(Failed::Sentence(sentence)) => sentence.clone(),
            Some(Failed::Blocked(action)) => {
                let blocking = if self.terms.strict { failures + warnings } else { failures };
                if warnings > 0 && !self.terms.strict {
                    remarks.push(format!("also {}", plural(warnings, "warning")));
                }
                format!("{action} is blocked by {}", plural(blocking, "problem"))
            }
            None if failures == 0 => {
                remarks.push("warnings fail the run in strict mode".to_owned());
                plural(warnings, "warning")
            }
            None if warnings == 0 => plural(failures, "failure"),
            None => format!("{}, {}", plural(failures, "failure"), plural(warnings, "warning")),
        };
        remarks.extend(self.accepted().map(|accepted| format!("not counting {accepted}")));
        remarks.extend(self.excluded());
        match self.incomplete_checks() {
            0 if self.errors() == 0 => {}
            0 => remarks.push(format!("incomplete because of {}", plural(self.errors(), "error"))),
            checks => remarks.push(format!("{} incomplete", plural(checks, "check"))),
        }
        with_remarks(line, &remarks)
    }

    fn incomplete(&self) -> String {
        let Counts { checks, warnings, .. } = *self.counts;
        let errors = plural(self.errors(), "error");
        let line = match self.incomplete_checks() {
            0 if self.errors() == 0 => match too_new::outage(self.chapters) {
                Some(finding) => format!("Too new to tell whether {} will recover", finding.shown_object()),
                None => return "Nothing was checked".to_owned(),
            },
            0 if checks == 0 => format!("Results are incomplete because of {errors}"),
            0 => format!("Checks are incomplete because of {errors}"),
            count => format!("Checks are incomplete: {count} of {} had errors", plural(checks, "check")),
        };
        let warnings = (warnings > 0).then(|| plural(warnings, "warning"));
        with_remarks(line, &warnings.into_iter().chain(self.accepted()).collect::<Vec<_>>())
    }

    fn incomplete_checks(&self) -> usize {
        let checks = self.chapters.iter().flat_map(|chapter| &chapter.checks);
        checks.filter(|check| !check.errors.is_empty()).count()
    }

    /// Counts the errors that belong to no check.
    fn errors(&self) -> usize {
        self.problems + self.chapters.iter().map(|chapter| chapter.errors.len()).sum::<usize>()
    }

    /// Describes the findings that the user has accepted: `2 waived findings`.
    fn accepted(&self) -> Option<String> {
        let count = |standing| {
            let findings = self.chapters.iter().flat_map(Chapter::unranked_findings);
            findings
                .filter(|finding| finding.standing == standing && finding.outcome >= Outcome::Warn)
                .count()
        };
        match (count(Standing::Waived), count(Standing::Baseline)) {
            (0, 0) => None,
            (waived, 0) => Some(plural(waived, "waived finding")),
            (0, known) => Some(format!("{} in the baseline", plural(known, "finding"))),
            (waived, known) => Some(plural(waived + known, "accepted finding")),
        }
    }
}

fn with_remarks(line: String, remarks: &[String]) -> String {
    if remarks.is_empty() { line } else { format!("{line} ({})", remarks.join("; ")) }
}

/// Counts the objects that were checked themselves, by resource.
pub(crate) fn checked(chapters: &[Chapter]) -> BTreeMap<&str, usize> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let checks = chapters.iter().flat_map(|chapter| &chapter.checks);
    let read = checks.filter(|check| check.skipped.is_none()).flat_map(|check| &check.looked_at);
    for read in read.filter(|read| read.judged && read.count > 0) {
        let count = counts.entry(&read.resource).or_default();
        *count = read.count.max(*count);
    }
    counts
}

/// Formats counts of resources: `1 ingress, 2 pods`.
pub(crate) fn listed(counts: &BTreeMap<&str, usize>) -> String {
    counts.iter().map(|(resource, count)| counted(*count, resource)).collect::<Vec<_>>().join(", ")
}
