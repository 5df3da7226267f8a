//! The output formats: text, JSON, JUnit XML, HTML, Markdown, SARIF and Prometheus. Each writer is a pure
//! function of the report.
//!
//! A writer never omits a finding, an error or a problem, though it may shorten them. Markdown, SARIF,
//! Prometheus and the summary count what exceeds their limits. Findings are in the order of [`Report::ranked`].

mod chart;
mod denials;
mod fixes;
mod gaps;
mod html;
mod json;
mod junit;
mod lanes;
mod markdown;
mod outline;
mod prometheus;
mod pull_request;
mod runbook;
mod sarif;
mod text;
mod workload_table;
mod workloads;

use crate::phrase::plural;
use crate::{Evidence, Finding, Outcome, Report, verdict};
use gaps::{Gaps, Limits};
use std::collections::BTreeSet;

pub use html::{content_security_policy, finding_details, finding_summary, html, namespaces, script_hash};
pub use json::{from_json, from_json_unredacted, json};
pub use junit::junit;
pub use lanes::{BugPage, LaneRow};
pub use markdown::markdown;
pub use prometheus::{Metrics, prometheus, prometheus_without_findings};
pub use runbook::{runbook_html, runbook_markdown};
pub use sarif::sarif;
pub use text::{Frame, TextOptions, compact, summary, text};

pub const STYLE: &str = include_str!("../../templates/style.css");

/// Returns whether a remedy step is a command. Commands are not wrapped, so that they can be copied.
pub fn is_command(step: &str) -> bool {
    ["kubectl ", "seaworthy ", "helm "].iter().any(|program| step.starts_with(program))
        && !step.ends_with('.')
}

/// Returns the steps of a remedy that a short form shows.
///
/// Most commands only show more, so this is the first step in words. It comes with the command before it, which it may
/// continue, and with the one that it introduces.
fn first_advice(finding: &Finding) -> &[String] {
    let steps = &finding.remedy;
    let at = steps.iter().position(|step| !is_command(step)).unwrap_or(0);

    let introduces_next = steps.get(at).is_some_and(|step| step.ends_with(':'));
    &steps[at.saturating_sub(1)..steps.len().min(at + 1 + usize::from(introduces_next))]
}

/// Returns how a finding was established, in brackets: `[simulated]`, or `[too new]` before the end of its grace period.
fn basis_tag(finding: &Finding) -> Option<String> {
    if finding.too_new {
        return Some("[too new]".to_owned());
    }
    finding.basis.map(|basis| format!("[{}]", basis.words()))
}

/// Describes the source: its name, version, size and time.
fn source_facts(report: &Report) -> Vec<String> {
    let source = &report.source;
    let kind = match source.kind.as_str() {
        "manifests" => "input",
        crate::fleet::SOURCE_KIND => "fleet of",
        other => other,
    };
    let name = [kind, &source.name].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ");
    let mut facts = if name.is_empty() { Vec::new() } else { vec![name] };
    facts.extend(source.kubernetes_version.iter().map(|version| format!("Kubernetes {version}")));
    facts.extend(source.objects.map(|count| plural(count, "object")));
    facts.extend(report.now.iter().map(|now| format!("as of {now}")));
    facts
}

/// Lists the errors of the command, and those of its chapters and checks with their names. An error that occurs in
/// several places is listed once.
pub(crate) fn errors(report: &Report) -> Vec<String> {
    let mut errors = Vec::new();
    for problem in &report.problems {
        let hint = problem.hint.as_ref().map(|hint| format!(" (help: {hint})")).unwrap_or_default();
        errors.push(format!("{}{hint}", problem.message));
    }

    let mut seen = BTreeSet::new();
    for chapter in &report.chapters {
        let title = if report.chapters.len() > 1 { format!("{}: ", chapter.title) } else { String::new() };
        let of_checks = chapter.checks.iter().map(|check| (format!("{title}{}", check.name), &check.errors));
        for (place, own) in [(chapter.title.clone(), &chapter.errors)].into_iter().chain(of_checks) {
            let new = own.iter().filter(|error| seen.insert((&chapter.cluster, *error)));
            errors.extend(new.map(|error| format!("{place}: {error}")));
        }
    }
    errors
}

/// Returns the reasons of the verdict that repeat neither a count nor an error, such as what was not checked.
pub(crate) fn remarks(report: &Report) -> Vec<String> {
    let mut remarks = verdict::partial_input(&report.chapters, report.verdict.result, &report.terms);
    let is_skipped = report.chapters.iter().all(|chapter| chapter.outcome == Outcome::Skip);
    if is_skipped && report.problems.is_empty() && report.fleet.is_none() {
        remarks.insert(0, verdict::nothing_checked(&report.chapters).to_owned());
    }
    remarks.extend(crate::too_new::lines(crate::too_new::states(&report.chapters)));
    remarks.extend(outdated(report).cloned());
    remarks
}

/// Returns the notice that the data behind a check is old.
fn outdated(report: &Report) -> Option<&String> {
    report.chapters.iter().flat_map(|chapter| &chapter.checks).find_map(|check| check.outdated.as_ref())
}

/// Returns the lines on the decision and the coverage, for the formats that have no place of their own for them.
fn coverage_lines(report: &Report) -> impl Iterator<Item = String> {
    decision_and_coverage(report, Limits::DOCUMENT).into_iter()
}

/// Returns the lines of a chat message on the decision, its gaps and the coverage.
pub fn notification_lines(report: &Report) -> Vec<String> {
    decision_and_coverage(report, Limits::CHAT.unless_no_go(report))
}

fn decision_and_coverage(report: &Report, limits: Limits) -> Vec<String> {
    let mut lines = Vec::from_iter(report.decision_words().map(|words| format!("Decision: {words}")));
    lines.extend(Gaps::of(report, limits).lines());
    lines.extend(report.coverage.as_ref().map(|coverage| format!("Coverage: {}", coverage.summary)));
    lines
}

/// Explains the gaps, one line for each reason. Only JSON names every subject of a long list.
fn gap_details(report: &Report) -> Vec<String> {
    report.coverage.iter().flat_map(|coverage| coverage.explain(30)).collect()
}

/// Makes a sentence of a lowercase phrase. A first word such as `maxReplicas` keeps its spelling.
pub fn sentence(phrase: &str) -> String {
    let mut sentence = format!("{}.", phrase.strip_suffix('.').unwrap_or(phrase));
    let first = phrase.split([' ', ':']).next().unwrap_or_default();
    if !first.is_empty() && first.bytes().all(|byte| byte.is_ascii_lowercase()) {
        sentence[..1].make_ascii_uppercase();
    }
    sentence
}

/// Formats the location, observed value and expected value.
fn evidence_line(evidence: &Evidence) -> String {
    let object = evidence.object.as_ref().map(ToString::to_string);
    let place = [object.as_deref().unwrap_or_default(), &evidence.path].join(" ");
    // Neither an object nor a path: the whole object is meant.
    let place = if place.trim().is_empty() { "object" } else { place.trim() };
    let expected = evidence.expected.as_ref().map_or(String::new(), |wanted| format!(" (expected {wanted})"));
    let by = evidence.by.as_ref().map_or(String::new(), |by| format!(", set by {by}"));
    format!("{place} = {}{expected}{by}", evidence.observed)
}

/// Groups unread resources by reason. Resources that the input merely omits are listed with the verdict
/// instead.
fn unread_by_reason(report: &Report) -> Vec<(&str, Vec<String>)> {
    let mut by_reason: Vec<(&str, Vec<String>)> = Vec::new();
    for unread in report.unread.iter().filter(|unread| !unread.not_given) {
        let place = unread.namespace.as_ref().map_or(String::new(), |name| format!(" in namespace {name}"));
        let what = format!("{}{place}", unread.resource);
        match by_reason.iter_mut().find(|(reason, _)| *reason == unread.reason) {
            Some((_, alike)) => alike.push(what),
            None => by_reason.push((&unread.reason, vec![what])),
        }
    }
    by_reason
}

/// An error while writing or parsing a report.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WriteError {
    #[error("invalid JSON report: {0}")]
    Json(#[from] serde_json::Error),
    #[error("cannot write the JUnit report: {0}")]
    Junit(#[from] quick_junit::SerializeError),
    #[error("cannot write the HTML report: {0}")]
    Html(#[from] askama::Error),
    /// The report has a major version this program does not know.
    #[error("unsupported report schema_version {0}; this version of Seaworthy reads 1.x")]
    Version(String),
}
