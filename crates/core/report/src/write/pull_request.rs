//! Markdown for the review of a change: the verdict, what changes and what fails, with the rest collapsed.

use super::markdown::{LENGTH_MAX, clipped, decision, list_errors, plain, section, table};
use super::outline::{Outline, cause_text};
use super::{first_advice, gap_details, source_facts};
use crate::change::existing_problems;
use crate::phrase::plural;
use crate::rank::Ranked;
use crate::{Chapter, Report};

/// The length of the text at which each part ends, so that a long one leaves room for those after it.
const CHANGES_END: usize = LENGTH_MAX * 3 / 10;
const FINDINGS_END: usize = LENGTH_MAX * 7 / 10;
const GAPS_END: usize = LENGTH_MAX * 8 / 10;

pub(super) fn markdown(report: &Report, change: &[Chapter]) -> String {
    let mut text = format!("### {}\n\n", plain(&report.verdict.words));
    text +=
        &format!("seaworthy {}: {}\n\n", plain(&report.command), clipped(&source_facts(report).join(", ")));
    text += &decision(report);
    text.extend(change.iter().map(section));
    let mut notes: Vec<&String> = change.iter().flat_map(|chapter| &chapter.prose).collect();
    notes.dedup();
    text.extend(notes.into_iter().map(|paragraph| format!("- Note: {}\n", clipped(paragraph))));
    list_errors(&mut text, report);
    changes(&mut text, report);

    let outline = Outline::of(report);
    let (counted, others): (Vec<_>, Vec<_>) = outline.ranked.iter().partition(|entry| entry.finding.counts());
    if !counted.is_empty() {
        text += "\n#### Problems\n\n";
        append(&mut text, counted.into_iter().map(problem), FINDINGS_END, "finding");
    }

    let gaps = gap_details(report);
    if !gaps.is_empty() {
        text += "\n<details><summary>Coverage: what was not tested</summary>\n\n";
        append(&mut text, gaps.iter().map(|gap| format!("- {}\n", clipped(gap))), GAPS_END, "gap");
        text += "\n</details>\n";
    }

    if !others.is_empty() {
        let what = match existing_problems(&report.chapters) {
            Some(existing) => format!("{existing} that the cluster has without the change"),
            None => plural(others.len(), "finding"),
        };
        text += &format!("\n<details><summary>Not counted: {what}</summary>\n");
        table(&mut text, &outline, &others);
        text += "\n</details>\n";
    }
    text
}

/// Appends the table of created, changed and deleted objects, if the report has one.
pub(super) fn changes(text: &mut String, report: &Report) {
    let Some(table) = report.changes() else { return };
    let row = |cells: &Vec<String>| {
        let cells: Vec<String> = cells.iter().map(|cell| clipped(cell)).collect();
        format!("| {} |\n", cells.join(" | "))
    };

    *text += &format!("\n{}|{}\n", row(&table.columns), "---|".repeat(table.columns.len()));
    append(text, table.rows.iter().map(row), text.len() + CHANGES_END, "row");
}

/// Appends parts until the text has the length `end`, and counts the others.
fn append(text: &mut String, mut parts: impl ExactSizeIterator<Item = String>, end: usize, noun: &str) {
    while text.len() < end
        && let Some(part) = parts.next()
    {
        *text += &part;
    }

    if parts.len() > 0 {
        *text += &format!("\nThe full report has {}.\n", plural(parts.len(), &format!("more {noun}")));
    }
}

/// Formats a finding as a list item, with its causes and its fix.
fn problem(entry: &Ranked<'_>) -> String {
    let finding = entry.finding;
    let object = clipped(&finding.shown_object());
    let mut item = format!(
        "- {} `{}` **{object}**: {}\n",
        finding.outcome.marker(),
        finding.code,
        clipped(&finding.title)
    );

    let mut details = Vec::from_iter(finding.shown_location().map(|location| format!("file: {location}")));
    details.extend(finding.diagnosis.iter().map(ToString::to_string));
    details.extend(cause_text(entry).map(|cause| format!("caused by: {cause}")));
    details.extend(finding.consequences.first().map(|consequence| format!("impact: {consequence}")));
    if !entry.is_symptom {
        details.extend(first_advice(finding).iter().map(|step| format!("help: {step}")));
    }

    item.extend(details.iter().map(|detail| format!("  - {}\n", clipped(detail))));
    item
}
