//! The answer of `trial` and `rehearse` on one screen.

use super::TextOptions;
use super::fix_first::Place;
use super::page::{BOLD, DIM, PLAIN, Page, colour_of};
use crate::change::existing_problems;
use crate::claims::Event;
use crate::phrase::plural;
use crate::write::denials::Denials;
use crate::write::gaps::Limits;
use crate::write::outline::{Cause, Outline, more};
use crate::write::{errors, outdated, source_facts, workloads};
use crate::{Chapter, Decision, Outcome, Report, Table};
use object::OrderBy;

/// The lengths that the summary aims for. They only decide how many entries "Fix first" explains.
const ROWS_IF_PASSED: usize = 25;
const ROWS_IF_FAILED: usize = 60;

/// An upgrade over many versions has more sections. The best ones then share a line.
const SECTIONS_MAX: usize = 6;
const ERRORS_MAX: usize = 2;
const FLEET_ERRORS_MAX: usize = 20;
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
    let outline = Outline::of(report);
    let (urgent, minor) = outline.causes();

    let mut page = Page::new(*options);
    page.wrapped("", BOLD, frame.first);
    page.gap();
    page.decision(report);
    page.wrapped("", DIM, &source_facts(report).join(" · "));
    page.gap();
    if let Some(fleet) = &report.fleet {
        page.first_errors(report, FLEET_ERRORS_MAX);
        page.table(&fleet.table());
    } else {
        page.sections(report.deciding_chapters());
        page.first_errors(report, ERRORS_MAX);
    }
    if let Some(table) = report.changes() {
        page.first_changes(&table);
    }
    page.gap();

    // Gaps come first if they are the reason for the decision.
    let mut end = Page::new(*options);
    let part = if report.decision == Some(Decision::Unknown) { &mut page } else { &mut end };
    part.open_and_accepted_gaps(report, Limits::SCREEN.unless_no_go(report));
    page.gap();

    if let Some(existing) = existing_problems(&report.chapters) {
        end.wrapped("Not counted: ", DIM, &format!("{existing} that the cluster has without the change"));
    }
    end.minor(&minor, if urgent.len() > MINOR_MAX { 1 } else { MINOR_MAX });
    if let Some(fixes) = &report.fixes {
        end.fixes_in_brief(fixes);
    }
    if let Some(coverage) = &report.coverage {
        end.wrapped("Coverage: ", PLAIN, &coverage.summary);
    }
    for step in &report.next {
        end.step("next: ", step);
    }
    end.wrapped("", PLAIN, frame.location);
    end.verdict(report);
    frame.last.lines().for_each(|line| end.line(line));

    if !urgent.is_empty() {
        let rows = if report.verdict.exit_code == 0 { ROWS_IF_PASSED } else { ROWS_IF_FAILED };
        let rows = rows + report.cluster_rows().len();
        page.fix_first(&outline, &urgent, Place::Summary, rows.saturating_sub(page.rows + end.rows));
    }
    if let Some(notice) = outdated(report) {
        page.wrapped("note: ", PLAIN, notice);
    }
    page.append(&end);
    page.out
}

impl Page {
    fn sections(&mut self, chapters: &[Chapter]) {
        let mut worst_first: Vec<usize> = (0..chapters.len()).collect();
        worst_first.order_by_key(|at| std::cmp::Reverse(chapters[*at].outcome));
        let count = if chapters.len() > SECTIONS_MAX { SECTIONS_MAX - 1 } else { chapters.len() };
        let (shown, others) = worst_first.split_at_mut(count);
        shown.sort_unstable();

        let mut previous = Vec::new();
        for chapter in shown.iter().map(|at| &chapters[*at]) {
            let line = format!("{}: {}", chapter.title, chapter.one_line());
            self.wrapped(&format!("{} ", self.badge(chapter.outcome)), PLAIN, &line);

            // A rollback mostly repeats what its upgrade does.
            let is_rollback = chapter.claims.as_ref().is_some_and(|claims| claims.event == Event::Rollback);
            let harms = workloads::harms(chapter);
            if !is_rollback || harms != previous {
                self.workloads(chapter);
            }
            previous = harms;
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

    fn first_errors(&mut self, report: &Report, shown_max: usize) {
        let denials = Denials::of(report);
        let others = errors(report).into_iter().filter(|error| denials.quoted_by(error).is_none());
        let errors: Vec<String> = denials.summary(&report.command).into_iter().chain(others).collect();

        for error in errors.iter().take(shown_max) {
            self.wrapped("error: ", colour_of(Outcome::Error), error);
        }
        if errors.len() > shown_max {
            self.line(&format!("error: and {}", plural(errors.len() - shown_max, "more error")));
        }
    }

    /// Writes an entry for each kind of warning that needs no action now.
    fn minor(&mut self, causes: &[Cause<'_>], count: usize) {
        let (shown, others) = causes.split_at(if causes.len() > count { count - 1 } else { causes.len() });

        for cause in shown {
            let finding = cause.entry.finding;
            let line = match cause.related.len() {
                0 => format!("{} {}: {}", finding.code, finding.shown_object(), finding.title),
                others => {
                    format!("{} ({} warnings), first on {}", finding.code, others + 1, finding.shown_object())
                }
            };
            self.wrapped("Minor: ", DIM, &line);
        }
        if !others.is_empty() {
            self.wrapped("Minor: ", DIM, &more(others, "warning"));
        }
    }
}
