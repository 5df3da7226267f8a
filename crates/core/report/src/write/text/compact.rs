//! The compact form of a report.

use super::TextOptions;
use super::page::{BOLD, Page};
use crate::write::outline::Outline;
use crate::write::{basis_tag, coverage_lines, errors, remarks};
use crate::{Outcome, Report, Standing};

/// Writes one line per finding and per error, and then the verdict. Lines are not wrapped.
pub fn compact(report: &Report, options: &TextOptions) -> String {
    let report = if options.verbose { report } else { report.for_people() };
    let outline = Outline::of(report);
    let mut page = Page::new(*options);
    for row in report.cluster_rows() {
        page.line(&row.line());
    }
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
