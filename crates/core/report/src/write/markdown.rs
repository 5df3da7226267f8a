//! Markdown for a pull request or a job summary: the verdict, a ranked table of the counted findings, and the
//! rest collapsed.

use std::collections::BTreeMap;

use super::gaps::{Gaps, Limits};
use super::outline::{Outline, cause_text};
use super::{errors, remarks, source_facts, workloads};
use crate::fleet::Fleet;
use crate::phrase::plural;
use crate::rank::Ranked;
use crate::{Chapter, Outcome, Report};

/// Beyond this length findings are summarized by code. A GitHub comment is limited to 65,536 characters.
pub(super) const LENGTH_MAX: usize = 50_000;

/// The number of errors that are listed. The others are counted.
const ERRORS_MAX: usize = 20;

/// The longest text in a table. A message of the API server may quote a whole pod template.
const CELL_CHARS_MAX: usize = 1_000;

pub fn markdown(report: &Report) -> String {
    let report = report.for_people();
    if let Some(chapters) = report.change() {
        return super::pull_request::markdown(report, chapters);
    }

    let mut text = format!("### seaworthy {}: {}\n\n", plain(&report.command), plain(&report.verdict.words));
    text += &format!("{}\n\n", plain(&source_facts(report).join(", ")));
    text.extend(report.fleet.as_ref().map(clusters));
    text += &decision(report);
    text.extend(report.coverage.iter().map(|coverage| format!("Coverage: {}\n\n", plain(&coverage.summary))));
    text.extend(report.chapters.iter().map(section));

    list_errors(&mut text, report);
    for remark in remarks(report) {
        text += &format!("- Note: {}\n", plain(&remark));
    }
    super::pull_request::changes(&mut text, report);

    let outline = Outline::of(report);
    let (counted, others): (Vec<_>, Vec<_>) = outline.ranked.iter().partition(|entry| entry.finding.counts());
    table(&mut text, &outline, &counted);
    if !others.is_empty() {
        let count = plural(others.len(), "finding");
        text += &format!(
            "\n<details><summary>Not counted: {count} (waived, in the baseline or expected)</summary>\n"
        );
        table(&mut text, &outline, &others);
        text.push_str("\n</details>\n");
    }

    match super::runbook::markdown_section(report) {
        Some(section) if text.len() + section.len() <= LENGTH_MAX => text += &section,
        Some(_) => {
            text +=
                "\nThe runbook is too long for this summary. To write it to a file, pass `--runbook FILE`.\n"
        }
        None => {}
    }
    text
}

/// Writes the table of a fleet, in at most half of the room.
fn clusters(fleet: &Fleet) -> String {
    let table = fleet.table();
    let mut text = format!("| {} |\n|{}\n", table.columns.join(" | "), "---|".repeat(table.columns.len()));

    for (at, row) in table.rows.iter().enumerate() {
        if text.len() > LENGTH_MAX / 2 {
            text += &format!("| and {} more |\n", table.rows.len() - at);
            break;
        }

        let cells: Vec<String> = row.iter().map(|cell| clipped(cell)).collect();
        text += &format!("| {} |\n", cells.join(" | "));
    }
    text + "\n"
}

/// Writes the decision, and a paragraph for each entry about its gaps.
pub(super) fn decision(report: &Report) -> String {
    if report.decision.is_none() {
        return String::new();
    }

    let gaps = Gaps::of(report, Limits::SCREEN).lines();
    let gaps: String = gaps.iter().map(|line| format!("{}\n\n", clipped(line))).collect();
    format!("{}\n\n{gaps}", decision_line(&report.decision_clauses()))
}

pub(super) fn decision_line(clauses: &[String]) -> String {
    let clauses: Vec<String> = clauses.iter().map(|clause| plain(clause)).collect();
    format!("Decision: {}", clauses.join("<br>"))
}

/// Writes a chapter as a list item, with the workloads that come to harm.
pub(super) fn section(chapter: &Chapter) -> String {
    let marker = chapter.outcome.marker();
    let mut item = format!("- {marker} **{}**: {}\n", plain(&chapter.title), plain(chapter.one_line()));

    item.extend(workloads::harms(chapter).iter().map(|harm| format!("  - {}\n", plain(harm))));
    item
}

pub(super) fn list_errors(text: &mut String, report: &Report) {
    let errors = errors(report);
    for error in errors.iter().take(ERRORS_MAX) {
        *text += &format!("- ERROR {}\n", clipped(error));
    }
    if errors.len() > ERRORS_MAX {
        *text += &format!("- ERROR and {}\n", plural(errors.len() - ERRORS_MAX, "more error"));
    }
}

pub(super) fn table(text: &mut String, outline: &Outline<'_>, entries: &[&Ranked<'_>]) {
    if entries.is_empty() {
        return;
    }
    text.push_str("\n| Result | Code | Object | Problem |\n|---|---|---|---|\n");
    let mut rest: BTreeMap<(&str, Outcome), usize> = BTreeMap::new();
    for entry in entries {
        let finding = entry.finding;
        if text.len() > LENGTH_MAX {
            *rest.entry((&finding.code, finding.outcome)).or_default() += 1;
            continue;
        }
        let chapter = outline.chapter_of(entry).map(|title| format!(" ({title})")).unwrap_or_default();
        let object = plain(&format!("{}{chapter}", finding.shown_object()));
        let mut lines = vec![finding.title.clone()];
        lines.extend(finding.shown_location().map(|location| format!("File: {location}")));
        lines.extend(finding.too_new.then(|| "Too new: its grace period has not ended".to_owned()));
        lines.extend(finding.basis.map(|basis| format!("Basis: {}", basis.words())));
        lines.extend(finding.diagnosis.iter().map(ToString::to_string));
        lines.extend(finding.consequences.first().map(|consequence| format!("Impact: {consequence}")));
        lines.extend(cause_text(entry).map(|cause| format!("Caused by {cause}")));
        let standing = finding.standing.as_str();
        lines.extend(finding.standing_reason.as_ref().map(|reason| format!("({standing}: {reason})")));
        let mut problem = lines.iter().map(|line| clipped(line)).collect::<Vec<_>>().join("<br>");
        if let Some(fix) = finding.fix.as_ref().filter(|_| finding.counts() && !entry.is_symptom) {
            problem += &format!("<br>Fix: {}", clipped(&fix.steps()[0]));
            problem.extend(fix.command.iter().map(|command| format!("<br>{}", code_in_cell(command))));
        }
        text.push_str(&format!(
            "| {} | `{}` | {object} | {problem} |\n",
            finding.outcome.marker(),
            finding.code
        ));
    }
    for ((code, outcome), count) in rest {
        text.push_str(&format!("| {} | `{code}` | {count} more | |\n", outcome.marker()));
    }
}

/// Writes a command so that it can be copied from a table, which the invisible characters of [`plain`] would prevent.
fn code_in_cell(command: &str) -> String {
    if command.contains(['`', '\\', '<', '\n', '\r']) {
        return plain(command);
    }
    format!("`{}`", command.replace('|', "\\|"))
}

/// Like [`plain`], but cuts a long text.
pub(super) fn clipped(text: &str) -> String {
    match text.char_indices().nth(CELL_CHARS_MAX) {
        Some((end, _)) => plain(&text[..end]) + " …",
        None => plain(text),
    }
}

/// Escapes text, so that it produces no markup, user mention or issue link.
pub(super) fn plain(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '\n' | '\r' => plain.push(' '),
            '<' => plain.push_str("&lt;"),
            '&' => plain.push_str("&amp;"),
            // A word joiner after them keeps GitHub from making links.
            '@' | '#' => plain.extend(['\\', letter, '\u{2060}']),
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '~' | '$' | '!' | '>' => plain.extend(['\\', letter]),
            _ => plain.push(letter),
        }
    }
    plain
}
