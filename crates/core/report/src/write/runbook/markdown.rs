//! The runbook in Markdown.

use super::schedule::{Schedule, ScheduledStep};
use super::{Banner, finding_groups, title};
use crate::runbook::Runbook;
use crate::write::gaps::{Gaps, Limits};
use crate::write::markdown::{decision_line, plain};
use crate::write::outline::{Outline, affected};
use crate::write::{fixes, is_command, sentence, source_facts};
use crate::{Finding, Report};

/// The number of affected objects that a finding lists. The others are counted.
const AFFECTED_MAX: usize = 20;

/// Writes the runbook as a Markdown document. The report of a failed command gives the errors and no steps.
pub fn runbook_markdown(report: &Report) -> String {
    let mut text =
        format!("# Runbook: {}\n\n{}\n", plain(title(report)), plain(&source_facts(report).join(", ")));
    text += &decision(report);
    text += &list("Gaps", &Gaps::of(report, Limits::DOCUMENT).lines());

    let outline = Outline::of(report);
    for group in finding_groups(report, &outline) {
        text += &format!("\n## {}\n\n{}\n\n", group.heading, group.introduction);
        text.extend(group.entries.iter().map(|entry| finding(entry.finding)));
    }
    text += &fixes::markdown(report);
    text.extend(report.runbook.as_ref().map(procedure));
    text + &list("Notes", &report.notes)
}

/// Writes the runbook as a collapsed part of the Markdown report, which already lists the findings.
pub(in crate::write) fn markdown_section(report: &Report) -> Option<String> {
    let procedure = procedure(report.runbook.as_ref()?);
    let decision = decision(report);
    let fixes = fixes::markdown(report);
    Some(format!(
        "\n<details><summary>Runbook for the maintenance window</summary>\n{decision}{fixes}{procedure}\n</details>\n"
    ))
}

fn decision(report: &Report) -> String {
    let banner = Banner::of_upgrade(report);
    list(&decision_line(&banner.clauses), &banner.reasons)
}

/// Writes a section that is a list, unless the list is empty.
fn list(heading: &str, items: &[String]) -> String {
    let items: String = items.iter().map(|item| format!("- {}\n", plain(item))).collect();
    if items.is_empty() { items } else { format!("\n## {heading}\n\n{items}") }
}

/// Writes a block of commands in a list item.
fn commands(lines: &[String], indent: usize) -> String {
    if lines.is_empty() {
        return String::new();
    }
    fenced("sh", &lines.join("\n")).lines().map(|line| format!("{:indent$}{line}\n", "")).collect()
}

/// Writes a code block that no line of its body can end.
pub(in crate::write) fn fenced(language: &str, body: &str) -> String {
    let backticks = body.split(|letter| letter != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(backticks.max(2) + 1);
    format!("{fence}{language}\n{body}\n{fence}")
}

fn finding(finding: &Finding) -> String {
    let basis = finding.basis.map(|basis| format!(", {}", basis.words())).unwrap_or_default();
    let object = plain(&finding.shown_object());
    let title = plain(&finding.title);
    let mut text = format!("- **{object}** (`{}`{basis}): {title}\n", finding.code);
    let mut detail = |name: &str, detail: &str| text += &format!("  - {name}: {}\n", plain(detail));
    if let Some(reason) = &finding.standing_reason {
        detail("Accepted", reason);
    }
    if !finding.why.is_empty() {
        detail("Why it matters", &finding.why);
    }
    let objects = affected(finding);
    let names = crate::first_items(objects, AFFECTED_MAX);
    if !names.is_empty() {
        detail("Affects", &names.join(", "));
    }
    for step in &finding.remedy {
        text += &if is_command(step) {
            format!("  - Run:\n{}", commands(std::slice::from_ref(step), 4))
        } else {
            format!("  - Fix: {}\n", plain(step))
        };
    }
    text
}

fn procedure(runbook: &Runbook) -> String {
    let schedule = Schedule::of(runbook);
    let effects =
        schedule.irreversible().into_iter().map(|(number, effect)| format!("Step {number}: {effect}"));
    let mut text = list("What cannot be undone", &effects.collect::<Vec<_>>());
    text += &format!(
        "\n## Schedule\n\n{}\n\n| Step | Starts at (h:mm) | Duration |\n|---|---|---|\n",
        plain(&schedule.window)
    );
    for ScheduledStep { number, step, start, duration, .. } in &schedule.steps {
        text += &format!("| {number}. {} | {start} | {duration} |\n", plain(&step.title));
    }
    text += &format!("\n## Expected downtime\n\n{}\n", schedule.downtime_summary);
    if schedule.has_downtimes() {
        text += "\n| Service | Step | Step starts at (h:mm) | Downtime |\n|---|---|---|---|\n";
    }
    for ScheduledStep { number, start, downtimes, .. } in &schedule.steps {
        for row in downtimes {
            text += &format!("| {} | {number} | {start} | {} |\n", plain(&row.service), row.duration);
        }
    }
    if !runbook.variables.is_empty() {
        text += "\n## Placeholders\n\nSet these variables in each shell that you use. A command does not run if its variable is not set.\n\n";
        text.extend(
            runbook
                .variables
                .iter()
                .map(|(name, meaning)| format!("- `{name}`: {}\n", plain(&sentence(meaning)))),
        );
    }
    text.extend(schedule.steps.iter().map(step));
    text + &list("Assumptions", &runbook.assumptions) + &list("Sources of the commands", &runbook.sources)
}

fn step(ScheduledStep { number, step, duration, downtimes, .. }: &ScheduledStep<'_>) -> String {
    let mut text = format!("\n## Step {number}: {}\n\nDuration: {duration}.\n", plain(&step.title));
    if !downtimes.is_empty() {
        let each: Vec<String> =
            downtimes.iter().map(|row| format!("{} ({})", plain(&row.service), row.duration)).collect();
        text += &format!("\nExpected downtime: {}.\n", each.join(", "));
    }
    text.extend(step.warnings.iter().map(|warning| format!("\n> **Warning:** {}\n", plain(warning))));
    text.extend(
        step.irreversible.iter().map(|effect| format!("\n> **Cannot be undone:** {}\n", plain(effect))),
    );
    for (heading, instructions) in step.parts() {
        text += &format!("\n### {heading}\n\n");
        for (instruction, number) in instructions.iter().zip(1..) {
            let marker = format!("{number}. ");
            text += &format!(
                "{marker}{}\n{}",
                plain(&instruction.text),
                commands(&instruction.commands, marker.len())
            );
        }
    }
    text
}
