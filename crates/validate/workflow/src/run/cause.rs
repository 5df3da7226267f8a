//! Why a step failed: the findings of the `seaworthy` commands that it ran, its failed JUnit test cases, or its output.
//!
//! A `seaworthy` command inside a step leaves its report among the step's outputs, which every runner can read back.
//! Any program in the step can write there, so these files are untrusted.

use super::doubt::Doubt;
use object::{CollectMap, OrderBy};
use report::{Chapter, Decision, Draft, Examined, Finding, Gap, GapKind, Outcome, Report, Source, Verdict};
use std::collections::BTreeMap;
use std::path::Path;

/// The environment variable that names the directory for a step's outputs.
pub const STEP_OUTPUTS_VARIABLE: &str = "SEAWORTHY_STEP_OUTPUTS";
pub(super) const STEP_OUTPUTS_DIRECTORY: &str = "/testkube/outputs";
/// The prefix of the outputs that are reports.
pub(super) const REPORT_PREFIX: &str = ".report-";

/// Marks the report of a command that passed without verifying everything.
const PARTIAL_NOTE: &str = "partial";

const REPORT_BYTES_MAX: usize = 4 << 20;
/// How many findings of one step are kept, the most urgent first.
const FINDINGS_MAX: usize = 50;
/// How many pieces of evidence and affected objects of one finding are kept.
const DETAILS_MAX: usize = 50;
const CODE_LENGTH_MAX: usize = 100;
/// How many causes the title of a finding names, and how many characters of each.
const NAMED_MAX: usize = 3;
const NAMED_LENGTH_MAX: usize = 300;
/// The words that mark a line of output as relevant to a failure.
const ERROR_WORDS: [&str; 10] =
    ["error", "fail", "fatal", "panic", "exception", "assert", "refused", "denied", "timed out", "not found"];

/// Leaves the findings and errors of a command for the workflow step that runs it. A later run of the same command
/// line replaces them, so a command that passes in the end leaves only what it did not read or verify.
pub fn leave_report(
    directory: &Path,
    command_line: &str,
    report: &Report,
    has_passed: bool,
) -> std::io::Result<()> {
    let path =
        directory.join(format!("{REPORT_PREFIX}{:016x}", object::fnv::digest(command_line.as_bytes())));
    let forbidden = report.coverage.iter().flat_map(|coverage| coverage.of_kind(GapKind::Forbidden));
    let forbidden: Vec<String> = forbidden.filter(|_| has_passed).map(|gap| gap.subject.clone()).collect();
    let is_partial = has_passed && leaves_something_open(report);
    if has_passed && forbidden.is_empty() && !is_partial {
        return if path.exists() { std::fs::remove_file(path) } else { Ok(()) };
    }
    let mut chapter = Chapter::new("step", "Step", Examined::count(report.chapters.len(), "section"));
    chapter.prose = forbidden;
    for finding in
        report.ranked().into_iter().filter(|finding| finding.counts() && !has_passed).take(FINDINGS_MAX)
    {
        let mut finding = finding.clone();
        finding.evidence.truncate(DETAILS_MAX);
        finding.affected.truncate(DETAILS_MAX);
        chapter.findings.push(finding);
    }
    let errors = (report.problems.iter().map(|problem| &problem.message))
        .chain(report.checks().flat_map(|check| &check.errors))
        .chain(report.chapters.iter().flat_map(|chapter| &chapter.errors));
    chapter.errors.extend(errors.take(FINDINGS_MAX).cloned());
    let mut draft = Draft::new(&report.command, Source::default());
    draft.chapters.push(chapter);
    draft.notes.extend(is_partial.then(|| PARTIAL_NOTE.to_owned()));

    let json = report::write::json(&draft.conclude()).map_err(std::io::Error::other)?;
    std::fs::write(&path, json)?;
    // In a pod, another user reads the file.
    super::directories::set_mode(&path, 0o644)
}

/// Removes the reports that [`leave_report`] has written to a directory, and returns why they leave open what a script
/// that succeeded was to test. The directory `pass_on_to` gets a copy of each.
pub fn take_doubt(directory: &Path, pass_on_to: Option<&Path>) -> std::io::Result<Option<&'static str>> {
    let mut causes = Causes::default();

    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        if !entry.file_name().to_string_lossy().starts_with(REPORT_PREFIX) {
            continue;
        }

        let json = host::files::read_text(&entry.path(), REPORT_BYTES_MAX as u64);
        if let Some(other) = pass_on_to.filter(|_| json.is_ok()) {
            std::fs::copy(entry.path(), other.join(entry.file_name()))?;
        }
        std::fs::remove_file(entry.path())?;

        if !json.is_ok_and(|json| causes.add_report(&json)) {
            causes.is_partial = true;
        }
    }
    Ok(causes.doubt().map(Doubt::reason))
}

/// Returns whether a command could not settle something that it was asked, as opposed to being asked about a part.
fn leaves_something_open(report: &Report) -> bool {
    let is_chosen = |gap: &Gap| matches!(gap.kind, GapKind::Excluded | GapKind::Waived | GapKind::Unmatched);
    let has_gap = report.coverage.iter().flat_map(|coverage| &coverage.gaps).any(|gap| !is_chosen(gap));

    // A command also passes with a failure if it was given `--exit-zero`.
    let is_open =
        |finding: &&Finding| finding.too_new || finding.counts() && finding.outcome == Outcome::Fail;
    let has_finding = report.ranked().iter().any(is_open);
    let lacks_go = report.decision.is_some_and(|decision| decision != Decision::Go);

    report.verdict.result != Verdict::Proven && (has_gap || has_finding || lacks_go)
}

/// What is known about the failure of a step, besides its output.
#[derive(Clone, Debug, Default)]
pub struct Causes {
    /// The findings of the `seaworthy` commands that the step ran.
    findings: Vec<Finding>,
    /// What those commands could not check.
    errors: Vec<String>,
    /// What those that passed were not allowed to read.
    pub(super) forbidden: Vec<String>,
    /// Whether one of those that passed left something open.
    is_partial: bool,
    /// The failed test cases in the JUnit reports that the step saved.
    pub(super) failed_tests: Vec<String>,
}

impl Causes {
    /// Adds the content of a file from [`leave_report`]. Returns false if it is too large or not a report.
    pub(super) fn add_report(&mut self, json: &str) -> bool {
        let report = (json.len() <= REPORT_BYTES_MAX).then(|| report::write::from_json(json).ok()).flatten();
        let Some(report) = report else { return false };
        let is_valid = |finding: &&Finding| {
            finding.counts()
                && matches!(finding.outcome, Outcome::Fail | Outcome::Warn)
                && (1..=CODE_LENGTH_MAX).contains(&finding.code.len())
                && finding.code.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte))
        };
        for finding in report.ranked().into_iter().filter(is_valid).take(FINDINGS_MAX) {
            if self.findings.iter().all(|known| known.identity != finding.identity) {
                self.findings.push(finding.clone());
            }
        }
        self.findings.order_by_key(|finding| finding.outcome != Outcome::Fail);
        self.findings.truncate(FINDINGS_MAX);
        self.forbidden.extend(report.chapters.iter().flat_map(|chapter| chapter.prose.iter().cloned()));
        self.forbidden.truncate(NAMED_MAX);
        self.is_partial |= report.notes.iter().any(|note| note == PARTIAL_NOTE);
        self.errors.extend(report.chapters.into_iter().flat_map(|chapter| chapter.errors));
        self.errors.truncate(FINDINGS_MAX);
        true
    }

    pub(super) fn could_not_check(&self) -> bool {
        !self.errors.is_empty() && self.findings.iter().all(|finding| finding.outcome != Outcome::Fail)
    }

    /// Returns what the `seaworthy` commands of a step say against its exit code of 0.
    pub(super) fn doubt(&self) -> Option<Doubt> {
        if !self.findings.is_empty() || !self.errors.is_empty() {
            return Some(Doubt::IgnoredSeaworthy);
        }
        self.is_partial.then_some(Doubt::PartialSeaworthy)
    }

    /// Returns the findings as those of one step, with identities of their own and no worse than `outcome`.
    pub(super) fn findings(&self, workflow: &str, step: &str, outcome: Outcome) -> Vec<Finding> {
        let adopt = |original: &Finding| {
            let mut finding = original.clone();
            // A report does not redact the fields that programs match.
            finding.code = redact::text(&finding.code);
            let evidence = finding.evidence.iter_mut().filter_map(|evidence| evidence.object.as_mut());
            let others = finding.owner.iter_mut().chain(&mut finding.affected).chain(evidence);
            for object in others.chain([&mut finding.object]) {
                object.kind = redact::text(&object.kind);
            }
            finding.stages.clear();
            // The file exists only inside the step.
            finding.location = None;
            finding.field_location = None;
            finding.outcome = finding.outcome.min(outcome);
            finding.about([workflow, step, original.subject.as_str()])
        };
        let mut adopted: Vec<Finding> = self.findings.iter().map(adopt).collect();
        let identities: BTreeMap<&String, String> = self
            .findings
            .iter()
            .zip(&adopted)
            .map(|(old, new)| (&old.identity, new.identity.clone()))
            .collect_map();
        for finding in &mut adopted {
            finding.caused_by = finding.caused_by.as_ref().and_then(|old| identities.get(old).cloned());
        }
        adopted
    }

    /// Returns the text that follows the reason of a failure, starting with its separator.
    pub(super) fn summary(&self, log: &[String]) -> String {
        let failures = self.findings.iter().filter(|finding| finding.outcome == Outcome::Fail);
        let mut named: Vec<String> =
            failures.map(|finding| format!("{}: {}", finding.shown_object(), finding.title)).collect();
        named.extend(self.errors.iter().cloned());
        if !named.is_empty() {
            return format!("; {}", listed(&named, "; "));
        }
        if !self.failed_tests.is_empty() {
            return format!("; failed tests: {}", listed(&self.failed_tests, ", "));
        }
        let lines = relevant_lines(log);
        if lines.is_empty() { String::new() } else { format!("; last output: {}", listed(&lines, " | ")) }
    }
}

/// Returns the last lines that mention an error, followed by the very last line.
fn relevant_lines(log: &[String]) -> Vec<String> {
    let mut lines =
        log.iter().rev().map(|line| line.trim()).filter(|line| line.contains(char::is_alphanumeric));
    let last = lines.next();
    let errors = lines.filter(|line| ERROR_WORDS.iter().any(|word| line.to_lowercase().contains(word)));
    let mut relevant: Vec<String> =
        last.into_iter().chain(errors).take(NAMED_MAX).map(str::to_owned).collect();
    relevant.dedup();
    relevant.reverse();
    relevant
}

fn listed(items: &[String], separator: &str) -> String {
    let shorten = |item: &String| {
        // A secret that is cut in two would no longer be masked.
        let item = redact::text(item).replace('\n', " ");
        let cut: String = item.chars().take(NAMED_LENGTH_MAX).collect();
        if cut.len() < item.len() { cut + "…" } else { cut }
    };
    report::first_items(items.iter().map(shorten), NAMED_MAX).join(separator)
}
