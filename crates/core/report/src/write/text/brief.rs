//! The short forms of a report: the "Fix first" list and the compact form.

use super::TextOptions;
use super::page::{BOLD, DIM, PLAIN, Page};
use crate::write::outline::{Cause, Outline, TOP_MAX, more};
use crate::write::{basis_tag, coverage_lines, errors, is_command, remarks};
use crate::{Outcome, Report, Standing};

/// The length of the list in the summary, where no full list precedes it.
const ENTRIES_MAX: usize = 7;

/// Writes one line per finding and per error, and then the verdict. Lines are not wrapped.
pub fn compact(report: &Report, options: &TextOptions) -> String {
    let outline = Outline::of(report);
    let mut page = Page::new(*options);
    for entry in &outline.ranked {
        let finding = entry.finding;
        let chapter = outline.chapter_of(entry).map(|title| format!("[{title}] ")).unwrap_or_default();
        let standing = match (finding.standing, &finding.standing_reason) {
            (Standing::Counted, _) => String::new(),
            (Standing::Waived, Some(reason)) => format!(" (waived: {reason})"),
            (standing, _) => format!(" ({})", standing.as_str()),
        };
        let badge = page.badge(finding.outcome);
        let object = page.paint(BOLD, &finding.shown_object());
        let basis = basis_tag(finding).map(|tag| format!(" {tag}")).unwrap_or_default();
        let line = format!("{badge} {} {chapter}{object}: {}{basis}{standing}", finding.code, finding.title);
        page.line(&line.replace('\n', " "));
    }
    for error in errors(report) {
        page.line(&format!("{} {}", page.badge(Outcome::Error), error.replace('\n', " ")));
    }
    for remark in remarks(report) {
        page.line(&format!("note: {}", remark.replace('\n', " ")));
    }
    for line in coverage_lines(report) {
        page.line(&line.replace('\n', " "));
    }
    page.verdict(report);
    page.out
}

impl Page {
    /// Lists the most urgent causes in at most `rows` rows. The most urgent ones get the room first: a text
    /// that does not fit is cut after one line, and findings are dropped from the end if that is not enough.
    pub(super) fn fix_first(
        &mut self,
        outline: &Outline<'_>,
        causes: &[Cause<'_>],
        remedies: bool,
        rows: usize,
    ) {
        let list = |lines: &[usize]| {
            let mut page = Page::new(self.options);
            page.line(&page.paint(BOLD, "Fix first:"));
            for (at, (entry, lines_max)) in causes.iter().zip(lines).enumerate() {
                page.cause(outline, at + 1, entry, remedies, *lines_max);
            }
            if lines.len() < causes.len() {
                page.clipped("   and ", DIM, &more(&causes[lines.len()..], "more finding"), 1);
            }
            page.gap();
            page
        };

        let mut lines = vec![1; causes.len().min(if remedies { ENTRIES_MAX } else { TOP_MAX })];
        // The summary stands alone, so it prefers whole sentences to a longer list.
        if remedies {
            lines.fill(2);
        }

        while lines.len() > 1 && list(&lines).rows > rows {
            lines.pop();
        }
        if list(&lines).rows > rows {
            lines.fill(1);
        }

        // Spend the remaining rows on longer entries, the most urgent first.
        for lines_max in [2, 3] {
            for at in 0..lines.len() {
                let before = std::mem::replace(&mut lines[at], lines_max);
                if list(&lines).rows > rows {
                    lines[at] = before;
                }
            }
        }

        let list = list(&lines);
        self.append(&list);
    }

    fn cause(
        &mut self,
        outline: &Outline<'_>,
        place: usize,
        cause: &Cause<'_>,
        remedy: bool,
        lines_max: usize,
    ) {
        let finding = cause.entry.finding;
        let chapter = outline.chapter_of(&cause.entry).map(|title| format!("[{title}]")).unwrap_or_default();
        self.fields(
            &format!("{place}. {} ", self.badge(finding.outcome)),
            &[
                (BOLD, &finding.shown_object()),
                (PLAIN, &finding.code),
                (DIM, &chapter),
                (DIM, &cause.others()),
            ],
        );
        self.clipped("   ", PLAIN, &finding.title, lines_max);
        if let Some(observation) = finding.diagnosis.first() {
            self.clipped(&format!("   {}: ", observation.kind.as_str()), PLAIN, &observation.text, lines_max);
        }
        if let Some(consequence) = finding.consequences.first() {
            // The end of the sentence says what is down, so it gets more room than the title.
            self.clipped("   impact: ", PLAIN, consequence, lines_max.max(2));
        }

        // Most commands only show more, so a step that says what to change is the better fix.
        let fix = finding.remedy.iter().find(|step| !is_command(step)).or(finding.remedy.first());
        if let Some(step) = fix.filter(|_| remedy) {
            self.step("   help: ", step, lines_max);
        }
    }
}
