//! JUnit XML: one suite per chapter, one case per check, one case for the chapter's own findings.
//!
//! Suites and cases are ordered by their most urgent finding.
//!
//! JUnit has no word for a warning: a check that only warns passes, with its warnings in `system-out` and a property.
//! No time, duration or random id is written, so that the same report gives the same bytes.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use object::OrderBy;
use quick_junit::{NonSuccessKind, Property, TestCase, TestCaseStatus, TestSuite};

use super::outline::{Outline, cause_text};
use super::{WriteError, coverage_lines, evidence_line, gap_details};
use crate::rank::Ranked;
use crate::{Chapter, Coverage, Finding, Outcome, ProblemKind, Report};

/// Writes a report as JUnit XML.
pub fn junit(report: &Report) -> Result<String, WriteError> {
    let mut suites = quick_junit::Report::new("seaworthy");
    suites.add_test_suites(report.fleet.as_ref().map(|_| clusters(report)));

    let outline = Outline::of(report);
    let mut places: Vec<Places<'_>> = vec![Places::new(); report.chapters.len()];
    for (place, entry) in outline.ranked.iter().enumerate() {
        places[entry.chapter].entry(&entry.finding.identity).or_insert((place, entry));
    }
    let mut chapters: Vec<_> = report.chapters.iter().zip(&places).collect();
    chapters.order_by_key(|(chapter, places)| first_place(chapter.unranked_findings(), places));

    // The suite of the clusters says all that the summary of a fleet does.
    chapters.retain(|(chapter, _)| report.fleet.is_none() || chapter.id != crate::fleet::SOURCE_KIND);
    suites.add_test_suites(chapters.into_iter().map(|(chapter, places)| suite(chapter, places)));
    if !report.problems.is_empty() {
        suites.add_test_suite(problems(report));
    }
    suites.add_test_suites(report.coverage.as_ref().map(|record| coverage(report, record)));
    Ok(suites.to_string()?)
}

/// Reports each cluster of a fleet as one case.
fn clusters(report: &Report) -> TestSuite {
    let mut suite = TestSuite::new("clusters");

    for row in report.cluster_rows() {
        let mut status = status_of(row.outcome());
        status.set_message(row.line()).set_description(row.errors.join("\n"));

        let mut case = TestCase::new(row.name.as_str(), status);
        case.set_classname("clusters").set_system_out(row.line());
        suite.add_test_case(case);
    }

    let mut lines = vec![report.for_people().verdict.words.clone()];
    lines.extend(report.repeated_problems());
    suite.set_system_out(lines.join("\n"));
    suite
}

fn status_of(outcome: Outcome) -> TestCaseStatus {
    match outcome {
        Outcome::Fail => TestCaseStatus::non_success(NonSuccessKind::Failure),
        Outcome::Error => TestCaseStatus::non_success(NonSuccessKind::Error),
        Outcome::Skip => TestCaseStatus::skipped(),
        Outcome::Pass | Outcome::Warn => TestCaseStatus::success(),
    }
}

/// Reports the gaps as one skipped case, because CI systems show those and ignore properties.
fn coverage(report: &Report, coverage: &Coverage) -> TestSuite {
    let mut status =
        if coverage.gaps.is_empty() { TestCaseStatus::success() } else { TestCaseStatus::skipped() };
    status.set_message(coverage.summary.as_str());

    let lines: Vec<String> = coverage_lines(report).chain(gap_details(report)).collect();
    let mut case = TestCase::new("coverage", status);
    case.set_classname("coverage").set_system_out(lines.join("\n"));

    let mut suite = TestSuite::new("coverage");
    suite.add_test_case(case);
    suite
}

/// The rank of each finding of a chapter, by identity.
type Places<'a> = BTreeMap<&'a str, (usize, &'a Ranked<'a>)>;

/// Returns the best rank of the counted findings. Without any, it is the last.
fn first_place<'a>(findings: impl Iterator<Item = &'a Finding>, places: &Places<'_>) -> usize {
    let ranked =
        findings.filter(|finding| finding.counts()).filter_map(|of| places.get(of.identity.as_str()));
    ranked.map(|(place, _)| *place).min().unwrap_or(usize::MAX)
}

fn suite(chapter: &Chapter, places: &Places<'_>) -> TestSuite {
    let mut cases = Vec::new();
    for check in &chapter.checks {
        let case_result = CaseResult {
            outcome: check.outcome,
            findings: &check.findings,
            errors: &check.errors,
            skipped: check.skipped.as_deref(),
            places,
        };
        let mut case = case_result.case(&check.name);
        case.set_classname(format!("{}.{}", chapter.id, check.layer));
        cases.push((first_place(check.findings.iter(), places), case));

        if !check.too_new.is_empty() {
            let mut status = TestCaseStatus::skipped();
            status.set_message(crate::too_new::lines(&check.too_new).join("; "));

            let mut case = TestCase::new(format!("{} (too new to tell)", check.name), status);
            case.set_classname(format!("{}.{}", chapter.id, check.layer));
            cases.push((usize::MAX, case));
        }
    }
    let has_own_results =
        chapter.claims.is_some() || !chapter.findings.is_empty() || !chapter.errors.is_empty();
    if chapter.checks.is_empty() || has_own_results {
        cases.push((first_place(chapter.findings.iter(), places), own_case(chapter, places)));
    }
    cases.order_by_key(|(place, _)| *place);
    let mut suite = TestSuite::new(&chapter.id);
    suite.add_test_cases(cases.into_iter().map(|(_, case)| case));
    suite
}

fn own_case(chapter: &Chapter, places: &Places<'_>) -> TestCase {
    let counted = chapter.findings.iter().filter(|finding| finding.counts()).map(|finding| finding.outcome);
    let error = (!chapter.errors.is_empty()).then_some(Outcome::Error);

    // A chapter with an unknown claim has not passed.
    let is_unsettled = chapter.claims.is_some() && chapter.outcome == Outcome::Skip;
    let skipped = chapter.skipped.as_deref().or(is_unsettled.then_some(chapter.headline.as_str()));
    let skip = skipped.map(|_| Outcome::Skip);

    let case_result = CaseResult {
        outcome: counted.chain(error).chain(skip).max().unwrap_or(Outcome::Pass),
        findings: &chapter.findings,
        errors: &chapter.errors,
        skipped,
        places,
    };
    let mut case = case_result.case(&chapter.title);
    case.set_classname(chapter.id.clone());
    case
}

/// The result of a check or a chapter.
struct CaseResult<'a> {
    outcome: Outcome,
    findings: &'a [Finding],
    errors: &'a [String],
    skipped: Option<&'a str>,
    places: &'a Places<'a>,
}

impl CaseResult<'_> {
    fn case(&self, name: &str) -> TestCase {
        let body = self.body();
        let is_bad = matches!(self.outcome, Outcome::Fail | Outcome::Error);
        let mut status = status_of(self.outcome);
        if let Some(message) = self.message() {
            status.set_message(message);
        }
        if is_bad {
            status.set_type(self.outcome.as_str()).set_description(body.as_str());
        }
        let mut case = TestCase::new(name, status);
        case.add_property(Property::new("outcome", self.outcome.as_str()));
        if !is_bad && !body.is_empty() {
            case.set_system_out(body);
        }
        case
    }

    fn message(&self) -> Option<String> {
        match self.outcome {
            Outcome::Fail => self
                .findings
                .iter()
                .find(|finding| finding.counts())
                .map(|finding| format!("{}: {}", finding.shown_object(), finding.title)),
            Outcome::Error => self.errors.first().cloned(),
            Outcome::Skip => self.skipped.map(str::to_owned),
            Outcome::Pass | Outcome::Warn => None,
        }
    }

    fn body(&self) -> String {
        let mut body = String::new();
        for error in self.errors {
            // Writing to a string cannot fail.
            let _ = writeln!(body, "error: {error}");
        }
        for finding in self.findings {
            let standing = if finding.counts() { "" } else { finding.standing.as_str() };
            let object = finding.shown_as.clone().unwrap_or_else(|| finding.object.to_string());
            let line = format!(
                "{} {} {}: {} [{}] {standing}",
                finding.outcome, finding.code, object, finding.title, finding.identity
            );
            let _ = writeln!(body, "{}", line.trim_end());
            if finding.too_new {
                body.push_str("    too new: its grace period has not ended\n");
            }
            if let Some(basis) = finding.basis {
                let _ = writeln!(body, "    basis: {}", basis.words());
            }
            for observation in &finding.diagnosis {
                let _ = writeln!(body, "    {observation}");
            }
            for consequence in &finding.consequences {
                let _ = writeln!(body, "    impact: {consequence}");
            }
            if let Some(cause) = self.places.get(finding.identity.as_str()).and_then(|(_, of)| cause_text(of))
            {
                let _ = writeln!(body, "    caused by: {cause}");
            }
            for evidence in &finding.evidence {
                let _ = writeln!(body, "    evidence: {}", evidence_line(evidence));
            }
            for step in &finding.remedy {
                let _ = writeln!(body, "    help: {step}");
            }
        }
        body
    }
}

fn problems(report: &Report) -> TestSuite {
    let mut suite = TestSuite::new("command");
    for problem in &report.problems {
        let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
        let kind = match problem.kind {
            ProblemKind::Usage => "usage",
            ProblemKind::CouldNotLook => "could_not_look",
            ProblemKind::Internal => "internal",
        };
        status.set_type(kind).set_message(problem.message.clone());
        suite.add_test_case(TestCase::new(report.command.clone(), status));
    }
    suite
}
