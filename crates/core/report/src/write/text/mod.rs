//! Terminal output: the full report, and its short forms.

mod compact;
mod decision;
mod fix_first;
mod fixes;
mod page;
mod summary;

use super::denials::Denials;
use super::gaps::Limits;
use super::outline::{Cause, Outline, affected, cause_text};
use super::{basis_tag, evidence_line, gap_details, remarks, unread_by_reason, workloads};
use crate::phrase::plural;
use crate::rank::Ranked;
use crate::{Chapter, Code, Decision, Finding, Outcome, ProblemKind, Report, Standing, Verdict};
use fix_first::Place;
use page::{BOLD, DIM, PLAIN, Page, colour_of, columns};

pub use compact::compact;
pub use summary::{Frame, summary};

#[derive(Clone, Copy, Debug)]
pub struct TextOptions {
    /// Whether ANSI colors are used.
    pub colour: bool,
    /// The terminal's width in characters; lines are wrapped to it, never below 40.
    pub width: usize,
    /// Whether evidence, reasons and notes are shown too.
    pub verbose: bool,
}

impl Default for TextOptions {
    fn default() -> Self {
        Self { colour: false, width: 80, verbose: false }
    }
}

/// The rows of a small terminal, without the one that the shell's prompt takes.
const SCREEN_ROWS: usize = 23;

/// With more skipped checks than this, one line summarizes them.
const SKIPPED_MAX: usize = 3;

/// The number of objects or consequences that a finding lists without `verbose`.
const LISTED_MAX: usize = 4;

/// Writes the full report. Its last line is the verdict.
pub fn text(report: &Report, options: &TextOptions) -> String {
    let report = if options.verbose { report } else { report.for_people() };
    let outline = Outline::of(report);
    let mut page = Page::new(*options);
    page.head(report);
    page.decision(report);
    if let Some(fleet) = &report.fleet {
        page.table(&fleet.table());
    }
    page.gap();
    page.open_and_accepted_gaps(report, if options.verbose { Limits::NONE } else { Limits::SCREEN });

    let denials = if options.verbose { Denials::default() } else { Denials::of(report) };
    let is_restricted = report.unread.iter().any(|unread| unread.forbidden && unread.not_given);
    for (at, chapter) in report.chapters.iter().enumerate() {
        page.chapter(chapter, outline.ranked.iter().filter(|entry| entry.chapter == at));
        page.checks(chapter, is_restricted, &denials);
    }
    if let Some(fixes) = &report.fixes {
        page.fixes(fixes);
    }
    page.notes(report);
    page.problems(report, &denials);
    page.next(report);

    let (causes, minor) = outline.causes();
    let mut end = Page::new(*options);
    end.last_lines(report, if causes.is_empty() { &minor } else { &causes });
    page.gap();
    if page.rows + end.rows > SCREEN_ROWS && !causes.is_empty() {
        page.fix_first(&outline, &causes, Place::AfterFindings, SCREEN_ROWS.saturating_sub(end.rows));
    }
    page.append(&end);
    page.out
}

impl Page {
    fn head(&mut self, report: &Report) {
        self.wrapped("", BOLD, &format!("seaworthy {} {}", report.tool.version, report.command));
        self.wrapped("", DIM, &super::source_facts(report).join(" · "));
    }

    fn chapter<'a>(&mut self, chapter: &Chapter, findings: impl Iterator<Item = &'a Ranked<'a>>) {
        self.gap();
        self.wrapped(&format!("{} ", self.badge(chapter.outcome)), BOLD, &chapter.title);
        self.wrapped("      ", PLAIN, &chapter.headline);
        self.workloads(chapter);
        for error in &chapter.errors {
            self.wrapped("      error: ", colour_of(Outcome::Error), error);
        }
        if let Some(reason) = &chapter.skipped {
            self.wrapped("      skipped: ", DIM, reason);
        }
        let is_old =
            |entry: &&Ranked<'_>| entry.finding.standing == Standing::Baseline && !self.options.verbose;
        let (old, others): (Vec<_>, Vec<_>) = findings.partition(is_old);
        for entry in others {
            self.finding(entry);
        }
        if !old.is_empty() {
            self.gap();
            self.wrapped("  ", DIM, "Already in the baseline:");
        }
        for Ranked { finding, .. } in old {
            let lead = format!("  {} ", self.badge(finding.outcome));
            self.fields(
                &lead,
                &[
                    (PLAIN, &finding.shown_object()),
                    (PLAIN, &finding.code),
                    (DIM, &basis_tag(finding).unwrap_or_default()),
                ],
            );
        }
        for paragraph in &chapter.prose {
            self.gap();
            self.step("  ", paragraph);
        }
        self.figures(chapter);
        chapter.tables.iter().for_each(|table| self.table(table));
    }

    /// Names the workloads that come to harm or, with `verbose`, all whose claims do not simply hold.
    fn workloads(&mut self, chapter: &Chapter) {
        let lines = match &chapter.claims {
            Some(claims) if self.options.verbose => workloads::exceptions(claims),
            _ => workloads::harms(chapter),
        };
        for line in lines {
            self.wrapped("      - ", PLAIN, &line);
        }
    }

    fn finding(&mut self, entry: &Ranked<'_>) {
        let finding = entry.finding;
        let verbose = self.options.verbose;
        let tag = match finding.standing {
            Standing::Counted => finding.impact.map(|impact| format!("[{}]", impact.words())),
            other => Some(format!("({})", other.as_str())),
        };
        let tags: Vec<String> = tag.into_iter().chain(basis_tag(finding)).collect();

        self.gap();
        self.fields(
            &format!("  {} ", self.badge(finding.outcome)),
            &[(BOLD, &finding.shown_object()), (PLAIN, &finding.code), (DIM, &tags.join(" "))],
        );
        self.wrapped("    ", PLAIN, &finding.title);

        let reason =
            finding.standing_reason.as_ref().filter(|_| verbose || finding.standing == Standing::Waived);
        if let Some(reason) = reason {
            self.wrapped(&format!("    {}: ", finding.standing.as_str()), PLAIN, reason);
        }

        if !finding.counts() && !verbose {
            // This finding needs no action.
            return;
        }

        self.source_line("    ", finding);

        // Findings of one code that are grouped have much the same diagnosis, but each program has its own errors.
        let is_repeat = entry.is_symptom
            && entry.cause.is_some_and(|(cause, _)| cause.code == finding.code)
            && !finding.diagnosis.iter().any(|observation| observation.kind.is_from_application());
        for observation in finding.diagnosis.iter().filter(|_| verbose || !is_repeat) {
            self.wrapped(&format!("    {}: ", observation.kind.as_str()), PLAIN, &observation.text);
        }
        for consequence in shortened(&finding.consequences, verbose) {
            self.wrapped("    impact: ", PLAIN, &consequence);
        }
        if let Some(cause) = cause_text(entry) {
            self.wrapped("    caused by: ", PLAIN, &cause);
        }

        // The remedy of a symptom is that of its cause, which the report has just shown.
        if entry.is_symptom && !verbose {
            return;
        }

        let affected = affected(finding);
        if !affected.is_empty() {
            self.wrapped("    affects: ", DIM, &shortened(affected, verbose).join(", "));
        }

        if verbose {
            for evidence in &finding.evidence {
                self.wrapped("    evidence: ", DIM, &evidence_line(evidence));
            }
            if !finding.why.is_empty() {
                self.wrapped("    why: ", PLAIN, &finding.why);
            }
        }

        for step in &finding.remedy {
            self.step("    help: ", step);
        }
    }

    /// Writes the file and line of a finding without wrapping them, so that a terminal can open the file.
    fn source_line(&mut self, indent: &str, finding: &Finding) {
        let Some(location) = finding.shown_location().filter(|_| !finding.follows_from_version()) else {
            return;
        };

        let line = format!("--> {}", self.paint(DIM, &location.to_string()));
        let indent = if columns(&line) + indent.len() > self.width() { "" } else { indent };
        self.line(&format!("{indent}{line}"));
    }

    fn figures(&mut self, chapter: &Chapter) {
        let names = chapter.figures.iter().map(|figure| columns(&figure.name)).max().unwrap_or(0);
        let names = names.min(self.width() / 2);
        if !chapter.figures.is_empty() {
            self.gap();
        }
        for figure in &chapter.figures {
            let goal = figure.goal_text().map(|goal| {
                format!(" (goal {goal}: {})", if figure.is_met() == Some(true) { "met" } else { "missed" })
            });
            let value = format!("{}{}", figure.text(), goal.unwrap_or_default());
            if columns(&figure.name) > names {
                self.wrapped("  ", PLAIN, &format!("{}: {value}", figure.name));
            } else {
                self.wrapped(&format!("  {:<names$}  ", figure.name), PLAIN, &value);
            }
        }
    }

    /// `is_restricted` says whether checks may have been skipped for lack of permissions.
    fn checks(&mut self, chapter: &Chapter, is_restricted: bool, denials: &Denials<'_>) {
        let checks = &chapter.checks;
        let verbose = self.options.verbose;
        let is_alone = checks.len() == 1 && chapter.prose.is_empty();
        let names = checks.iter().map(|check| columns(&check.name)).max().unwrap_or(0).min(self.width() / 3);
        if !checks.is_empty() {
            self.gap();
        }
        let skipped: Vec<&str> =
            checks.iter().filter(|check| check.skipped.is_some()).map(|check| check.name.as_str()).collect();
        let is_folded = skipped.len() > SKIPPED_MAX && !verbose;
        for check in checks.iter().filter(|check| !is_folded || check.skipped.is_none()) {
            let lead = format!("  {} ", self.badge(check.outcome));
            let mut result = check.skipped.clone().unwrap_or_else(|| check.result_text(verbose));
            if let Some(denied) = denials.describe(&check.errors) {
                result = if result.is_empty() { denied } else { format!("{result}; {denied}") };
            }

            if columns(&check.name) > names {
                self.fields(&lead, &[(PLAIN, &check.name), (DIM, &result)]);
            } else {
                self.wrapped(&format!("{lead}{:<names$}  ", check.name), DIM, &result);
            }
            for error in check.errors.iter().filter(|error| denials.quoted_by(error).is_none()) {
                self.wrapped("        error: ", colour_of(Outcome::Error), error);
            }
            // A check that was run alone has room for its notes, such as "no removed APIs found".
            for note in shortened(&check.notes, verbose).iter().filter(|_| verbose || is_alone) {
                self.wrapped("        note: ", DIM, note);
            }
        }
        if is_folded {
            let lead = format!("  {} ", self.badge(Outcome::Skip));
            let reason = if is_restricted { "no access, or nothing to check," } else { "nothing to check" };
            self.wrapped(&lead, DIM, &format!("{reason} for {}", skipped.join(", ")));
        }
    }

    fn notes(&mut self, report: &Report) {
        let expected = report.chapters.iter().flat_map(Chapter::unranked_findings);
        let expected = match expected.filter(|finding| finding.standing == Standing::Expected).count() {
            0 => None,
            count => Some(format!("not counted: {}", plural(count, "expected finding"))),
        };
        self.gap();
        for note in report.notes.iter().chain(&expected) {
            self.wrapped("note: ", DIM, note);
        }
        for remark in remarks(report) {
            self.wrapped("note: ", PLAIN, &remark);
        }

        if let Some(coverage) = &report.coverage {
            self.wrapped("Coverage: ", PLAIN, &coverage.summary);
        }
        if self.options.verbose {
            for gap in gap_details(report) {
                self.wrapped("  - ", DIM, &gap);
            }
        }
    }

    fn problems(&mut self, report: &Report, denials: &Denials<'_>) {
        self.gap();
        if let Some(message) = denials.summary(&report.command) {
            self.wrapped("warning: ", colour_of(Outcome::Error), &message);
        }
        for (reason, resources) in unread_by_reason(report) {
            if denials.has_reason(reason) {
                continue;
            }
            let message = format!("could not read {}: {reason}", resources.join(", "));
            self.wrapped("warning: ", colour_of(Outcome::Error), &message);
        }
        for problem in &report.problems {
            let lead = if problem.kind == ProblemKind::Internal { "internal error: " } else { "error: " };
            self.wrapped(lead, colour_of(Outcome::Fail), &problem.message);
            if let Some(hint) = &problem.hint {
                self.step("  help: ", hint);
            }
        }
    }

    fn next(&mut self, report: &Report) {
        self.gap();
        for step in &report.next {
            self.step("next: ", step);
        }
    }

    /// Writes the pointer to the explanation of the most urgent code, and the verdict.
    fn last_lines(&mut self, report: &Report, causes: &[Cause<'_>]) {
        if let Some(code) = causes.iter().find_map(|cause| Code::parse(&cause.entry.finding.code)) {
            self.wrapped("", DIM, &format!("For causes and fixes, run: seaworthy explain {code}"));
        }
        self.verdict(report);
    }

    /// Writes the last line. It is never wrapped, so that `tail -1` gets all of it.
    fn verdict(&mut self, report: &Report) {
        let outcome = match report.verdict.result {
            Verdict::NothingWrong if report.decision == Some(Decision::Unknown) => Outcome::Error,
            Verdict::Proven | Verdict::NothingWrong if report.verdict.counts.warnings > 0 => Outcome::Warn,
            Verdict::Proven | Verdict::NothingWrong => Outcome::Pass,
            Verdict::CouldNotLook => Outcome::Error,
            Verdict::Findings | Verdict::Usage | Verdict::Internal => Outcome::Fail,
        };
        self.line(&self.paint(&format!("1;{}", colour_of(outcome)), &report.verdict.words));
    }
}

/// Lists the first items and counts the rest, unless `whole`. A DaemonSet can have hundreds of pods.
fn shortened(items: &[impl std::fmt::Display], whole: bool) -> Vec<String> {
    let shown = if whole { items.len() } else { LISTED_MAX };
    crate::first_items(items, shown)
}
