//! The runbook of a report: as a document of its own, and as a section of the HTML and Markdown reports.

mod markdown;
mod schedule;

use askama::Template;

use super::gaps::{Gaps, HOW_TO_ACCEPT, Limits};
use super::html::cards;
use super::outline::Outline;
use super::{WriteError, errors, sentence, source_facts};
use crate::phrase::plural;
use crate::rank::Ranked;
use crate::runbook::Runbook;
use crate::{Decision, Outcome, Report};
use schedule::Schedule;

pub use markdown::runbook_markdown;
pub(super) use markdown::{fenced, markdown_section};

/// The decision, as a document shows it.
pub(super) struct Banner {
    pub(super) clauses: Vec<String>,
    /// The class of the banner in the style sheet.
    pub(super) class: &'static str,
    reasons: Vec<String>,
}

impl Banner {
    pub(super) fn of(report: &Report) -> Self {
        let decision = report.decision.unwrap_or(Decision::Unknown);
        let counts = &report.verdict.counts;
        let class = match decision {
            Decision::Go if counts.warnings + counts.not_counted + report.assumptions.len() == 0 => "proven",
            Decision::Go => "qualified",
            Decision::NoGo => "findings",
            Decision::Unknown => "could_not_look",
        };

        let mut reasons = vec![report.verdict.words.clone()];
        reasons.extend(errors(report));
        reasons.extend(super::outdated(report).cloned());
        reasons.extend(report.coverage.as_ref().map(|coverage| format!("Coverage: {}", coverage.summary)));

        let reasons = reasons.iter().map(|reason| sentence(reason.trim_end_matches('.'))).collect();
        Self { clauses: report.decision_clauses(), class, reasons }
    }

    /// Returns the decision for a runbook. That about a change will not do, because it ignores the cluster's existing problems.
    fn of_upgrade(report: &Report) -> Self {
        let mut banner = Self::of(report);

        if report.change().is_some() && report.decision != Some(Decision::NoGo) {
            let reason =
                "This run judges only the change. Pass --to or --plan for a decision about the upgrade.";
            banner.clauses = vec![Decision::Unknown.words().to_owned()];
            banner.class = "could_not_look";
            banner.reasons.insert(0, reason.to_owned());
        }
        banner
    }
}

/// Returns the sentence that gives the length of the maintenance window.
pub(super) fn window(report: &Report) -> Option<String> {
    let runbook = report.runbook.as_ref().filter(|runbook| !runbook.steps.is_empty())?;
    Some(Schedule::of(runbook).window)
}

/// The findings under one heading.
struct FindingGroup<'a> {
    heading: String,
    introduction: &'static str,
    is_expanded: bool,
    entries: Vec<&'a Ranked<'a>>,
}

/// Sorts every finding into one group, and returns the groups that are not empty.
fn finding_groups<'a>(report: &Report, outline: &'a Outline<'a>) -> Vec<FindingGroup<'a>> {
    const GROUPS: [(&str, &str, bool); 4] = [
        ("Blockers", "Fix these problems, and then rehearse again.", true),
        ("Accepted failures", "A waiver or the baseline accepts these failures. Expect them to occur.", true),
        ("What the drains lose", "No rollback restores these pods and data.", true),
        ("Warnings", "These findings do not block the upgrade.", false),
    ];
    let loss_codes = report.runbook.as_ref().map_or(&[][..], |runbook| &runbook.loss_codes);
    let group_of = |entry: &Ranked<'_>| match entry.finding.outcome {
        Outcome::Fail => usize::from(!entry.finding.counts()),
        _ if loss_codes.contains(&entry.finding.code) => 2,
        _ => 3,
    };
    let group = |(at, (name, introduction, is_expanded))| {
        let entries: Vec<_> = outline.ranked.iter().filter(|entry| group_of(entry) == at).collect();
        let heading = format!("{name} ({})", plural(entries.len(), "finding"));
        (!entries.is_empty()).then_some(FindingGroup { heading, introduction, is_expanded, entries })
    };
    GROUPS.into_iter().enumerate().filter_map(group).collect()
}

fn title(report: &Report) -> &str {
    report.runbook.as_ref().map_or("Upgrade", |runbook| &runbook.title)
}

#[derive(Template)]
#[template(path = "runbook-page.html")]
struct Page<'a> {
    report: &'a Report,
    title: &'a str,
    facts: String,
    decision: Banner,
    gaps: Gaps<'a>,
    window: Option<String>,
    /// Each group with the HTML of its findings.
    groups: Vec<(FindingGroup<'a>, String)>,
    /// The HTML of the patches.
    fixes: Option<String>,
    /// The HTML of [`Procedure`].
    procedure: String,
}

#[derive(Template)]
#[template(path = "runbook.html")]
struct Procedure<'a> {
    runbook: &'a Runbook,
    schedule: Schedule<'a>,
    /// The decision, unless the page already shows it.
    decision: Option<Banner>,
}

fn procedure(report: &Report, decision: Option<Banner>) -> Result<Option<String>, WriteError> {
    let Some(runbook) = &report.runbook else { return Ok(None) };
    Ok(Some(Procedure { runbook, schedule: Schedule::of(runbook), decision }.render()?))
}

/// Writes the runbook as a part of the HTML report, which already lists the findings.
pub(super) fn html_section(report: &Report) -> Result<Option<String>, WriteError> {
    procedure(report, Some(Banner::of_upgrade(report)))
}

/// Writes the runbook as one HTML file without scripts or outside references. The report of a failed command gives a
/// page with the errors and without steps.
pub fn runbook_html(report: &Report) -> Result<String, WriteError> {
    let outline = Outline::of(report);
    let mut groups = Vec::new();
    for group in finding_groups(report, &outline) {
        let html = cards(&outline, &group.entries, group.is_expanded)?;
        groups.push((group, html));
    }
    let page = Page {
        report,
        title: title(report),
        facts: source_facts(report).join(" · "),
        decision: Banner::of_upgrade(report),
        gaps: Gaps::of(report, Limits::DOCUMENT),
        window: window(report),
        groups,
        fixes: super::fixes::html(report)?,
        procedure: procedure(report, None)?.unwrap_or_default(),
    };
    Ok(page.render()?)
}
