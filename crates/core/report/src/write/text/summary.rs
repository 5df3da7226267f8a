//! The answer of `trial` and `rehearse` on one screen.

use super::TextOptions;
use super::page::{BOLD, DIM, PLAIN, Page, colour_of};
use crate::change::existing_problems;
use crate::phrase::plural;
use crate::write::outline::{Cause, Outline, more};
use crate::write::{decisive_gaps, errors, runbook, source_facts};
use crate::{Chapter, Decision, Outcome, Report, Table};
use object::OrderBy;

const ROWS_IF_PASSED: usize = 25;
const ROWS_MAX: usize = 60;

/// An upgrade over many versions has more sections. The best ones then share a line.
const SECTIONS_MAX: usize = 6;
const ERRORS_MAX: usize = 2;
const MINOR_MAX: usize = 3;
const CHANGES_MAX: usize = 7;

/// The lines that a command adds to its summary. They count towards its length.
#[derive(Clone, Copy, Debug, Default)]
pub struct Frame<'a> {
    /// What comes before everything else.
    pub first: &'a str,
    /// Where the full report is.
    pub location: &'a str,
    /// What comes after the verdict.
    pub last: &'a str,
}

/// Writes the decision, a line per section, the findings worth acting on, the coverage and the verdict.
pub fn summary(report: &Report, options: &TextOptions, frame: Frame<'_>) -> String {
    let rows_max = if report.verdict.exit_code == 0 { ROWS_IF_PASSED } else { ROWS_MAX };

    let page = lay_out(report, options, frame, rows_max, 2);
    if page.rows <= rows_max { page.out } else { lay_out(report, options, frame, rows_max, 1).out }
}

/// Lays the summary out with at most `lines_max` lines for each text. "Fix first" gets the rows that remain.
fn lay_out(
    report: &Report,
    options: &TextOptions,
    frame: Frame<'_>,
    rows_max: usize,
    lines_max: usize,
) -> Page {
    let outline = Outline::of(report);
    let (urgent, minor) = outline.causes();

    let mut page = Page::new(*options);
    page.wrapped("", BOLD, frame.first);
    page.gap();
    if report.change().is_none() {
        page.decision(report, lines_max);
    }
    page.clipped("", DIM, &source_facts(report).join(" · "), lines_max);
    page.gap();
    page.sections(report.change().map_or(&report.chapters[..], std::slice::from_ref), lines_max);
    page.first_errors(report, lines_max + 1);
    if let Some(table) = report.changes() {
        page.first_changes(table);
    }
    page.gap();

    let mut end = Page::new(*options);
    if let Some(existing) = existing_problems(&report.chapters) {
        end.clipped("Not counted: ", DIM, &format!("{existing} that the cluster has without the change"), 1);
    }
    end.minor(
        &minor,
        if lines_max > 1 && (urgent.len() < 2 || rows_max == ROWS_MAX) { MINOR_MAX } else { 1 },
    );
    if let Some(fixes) = &report.fixes {
        end.fixes_in_brief(fixes, lines_max + 1);
    }
    if let Some(coverage) = &report.coverage {
        // Wrapping between words leaves a part of each line empty.
        let length = (lines_max + 1) * (end.width() - 20);
        end.wrapped("Coverage: ", PLAIN, &coverage.summary_within(length));
    }
    for step in &report.next {
        end.step("next: ", step, lines_max);
    }
    end.clipped("", PLAIN, frame.location, lines_max + 1);
    end.verdict(report);
    frame.last.lines().for_each(|line| end.line(line));

    if !urgent.is_empty() {
        page.fix_first(&outline, &urgent, true, rows_max.saturating_sub(page.rows + end.rows));
    }
    page.append(&end);
    page
}

impl Page {
    /// Writes the decision, why it is unknown, and the maintenance window.
    pub(super) fn decision(&mut self, report: &Report, lines_max: usize) {
        let Some(decision) = report.decision else { return };

        let colour = colour_of(match decision {
            Decision::Go => Outcome::Pass,
            Decision::NoGo => Outcome::Fail,
            Decision::Unknown => Outcome::Error,
        });
        self.line(&self.paint(&format!("1;{colour}"), &format!("Decision: {}", decision.words())));

        if let Some(gap) = decisive_gaps(report).first().filter(|_| decision == Decision::Unknown) {
            self.clipped("  ", PLAIN, gap, lines_max);
        }
        if let Some(window) = runbook::window(report) {
            self.clipped("", PLAIN, &window, lines_max);
        }
    }

    fn sections(&mut self, chapters: &[Chapter], lines_max: usize) {
        let mut worst_first: Vec<usize> = (0..chapters.len()).collect();
        worst_first.order_by_key(|at| std::cmp::Reverse(chapters[*at].outcome));
        let count = if chapters.len() > SECTIONS_MAX { SECTIONS_MAX - 1 } else { chapters.len() };
        let (shown, others) = worst_first.split_at_mut(count);
        shown.sort_unstable();

        for chapter in shown.iter().map(|at| &chapters[*at]) {
            let line = format!("{}: {}", chapter.title, chapter.one_line());
            self.clipped(&format!("{} ", self.badge(chapter.outcome)), PLAIN, &line, lines_max);
        }
        if let Some(worst) = others.first() {
            self.line(&format!(
                "{} {}",
                self.badge(chapters[*worst].outcome),
                plural(others.len(), "more section")
            ));
        }
    }

    fn first_changes(&mut self, table: &Table) {
        let mut shown = table.clone();
        if table.rows.len() > CHANGES_MAX {
            shown.rows.truncate(CHANGES_MAX - 1);
            shown.row([format!("and {}", plural(table.rows.len() - shown.rows.len(), "more row"))]);
        }
        self.table(&shown);
    }

    fn first_errors(&mut self, report: &Report, lines_max: usize) {
        let errors = errors(report);
        for error in errors.iter().take(ERRORS_MAX) {
            self.clipped("error: ", colour_of(Outcome::Error), error, lines_max);
        }
        if errors.len() > ERRORS_MAX {
            self.line(&format!("error: and {}", plural(errors.len() - ERRORS_MAX, "more error")));
        }
    }

    /// Writes one line for each kind of warning that needs no action now.
    fn minor(&mut self, causes: &[Cause<'_>], count: usize) {
        let (shown, others) = causes.split_at(if causes.len() > count { count - 1 } else { causes.len() });

        for cause in shown {
            let finding = cause.entry.finding;
            let line = match cause.related {
                0 => format!("{} {}: {}", finding.code, finding.shown_object(), finding.title),
                others => {
                    format!("{} ({} warnings), first on {}", finding.code, others + 1, finding.shown_object())
                }
            };
            self.clipped("Minor: ", DIM, &line, 1);
        }
        if !others.is_empty() {
            self.clipped("Minor: ", DIM, &more(others, "warning"), 1);
        }
    }
}
