//! The short forms of a report: the "Fix first" list, the summary and the compact form.

use super::TextOptions;
use super::page::{BOLD, DIM, PLAIN, Page, colour_of};
use crate::chapter::plural;
use crate::rank::Ranked;
use crate::write::outline::{Outline, TOP_MAX, is_open};
use crate::write::{basis_tag, errors, remarks, source_facts};
use crate::{Outcome, Report, Standing};

/// The rows of the summary. With a line that names a report file, it fills 40.
const SUMMARY_ROWS: usize = 39;

/// The number of errors that the summary shows.
const SUMMARY_ERRORS_MAX: usize = 2;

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
        let (badge, object) = (page.badge(finding.outcome), page.paint(BOLD, &finding.shown_object()));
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
    page.verdict(report);
    page.out
}

/// Writes one screen: the source, each chapter's headline, the most urgent findings and the verdict.
///
/// Expected findings are listed like counted ones, so that the demo looks like the report of a broken cluster.
pub fn summary(report: &Report, options: &TextOptions) -> String {
    let outline = Outline::of(report);
    let mut page = Page::new(*options);
    page.clipped("", DIM, &source_facts(report).join(" · "), 2);
    page.gap();
    for chapter in &report.chapters {
        let headline = Some(&chapter.headline).filter(|text| !text.is_empty()).or(chapter.skipped.as_ref());
        let line =
            headline.map_or(chapter.title.clone(), |headline| format!("{}: {headline}", chapter.title));
        page.clipped(&format!("{} ", page.badge(chapter.outcome)), PLAIN, &line, 2);
    }
    let errors = errors(report);
    for error in errors.iter().take(SUMMARY_ERRORS_MAX) {
        page.clipped("error: ", colour_of(Outcome::Error), error, 2);
    }
    if errors.len() > SUMMARY_ERRORS_MAX {
        page.line(&format!("error: and {}", plural(errors.len() - SUMMARY_ERRORS_MAX, "more error")));
    }
    page.gap();

    let causes = outline.causes(is_open);
    let mut end = Page::new(*options);
    for remark in remarks(report) {
        end.clipped("note: ", PLAIN, remark, 2);
    }
    for step in &report.next {
        end.step("next: ", step, 2);
    }
    end.last_lines(report, &causes);
    if !causes.is_empty() {
        page.fix_first(&outline, &causes, true, SUMMARY_ROWS.saturating_sub(page.rows + end.rows));
    }
    page.append(&end);
    page.out
}

impl Page {
    /// Lists the most urgent causes in at most `rows` rows. The most urgent ones get the room first: a text
    /// that does not fit is cut after one line, and findings are dropped from the end if that is not enough.
    pub(super) fn fix_first(
        &mut self,
        outline: &Outline<'_>,
        causes: &[&Ranked<'_>],
        remedies: bool,
        rows: usize,
    ) {
        let list = |lines: &[usize]| {
            let mut page = Page::new(self.options);
            page.line(&page.paint(BOLD, "Fix first:"));
            for (at, (entry, lines_max)) in causes.iter().zip(lines).enumerate() {
                page.cause(outline, at + 1, entry, remedies, *lines_max);
            }
            let more = outline.more_than(&causes[..lines.len()]);
            if more > 0 {
                page.line(&page.paint(DIM, &format!("   and {}", plural(more, "more finding"))));
            }
            page.gap();
            page
        };
        let mut lines = vec![1; causes.len().min(TOP_MAX)];
        // The summary stands alone, so it prefers whole sentences to a longer list.
        if remedies {
            lines.fill(2);
        }
        while lines.len() > 1 && list(&lines).rows > rows {
            lines.pop();
        }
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
        entry: &Ranked<'_>,
        remedy: bool,
        lines_max: usize,
    ) {
        let finding = entry.finding;
        let chapter = outline.chapter_of(entry).map(|title| format!("[{title}]")).unwrap_or_default();
        self.fields(
            &format!("{place}. {} ", self.badge(finding.outcome)),
            &[(BOLD, &finding.shown_object()), (PLAIN, &finding.code), (DIM, &chapter)],
        );
        self.clipped("   ", PLAIN, &finding.title, lines_max);
        if let Some(consequence) = finding.consequences.first() {
            // The end of the sentence says what is down, so it gets more room than the title.
            self.clipped("   impact: ", PLAIN, consequence, lines_max.max(2));
        }
        if let Some(step) = finding.remedy.first().filter(|_| remedy) {
            self.step("   help: ", step, lines_max);
        }
    }
}
