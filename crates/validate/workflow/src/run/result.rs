//! The results of steps and workflows, and their conversion to a report.

use super::cause::Causes;
use super::doubt::Doubt;
use super::junit::JunitSummary;
use super::{CancelReason, ExitOutcome};
use crate::codes;
use report::{Chapter, CheckResult, Evidence, Finding, Gap, GapKind, ObjectRef, Outcome, Table, plural};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How many of a step's last log lines the report includes.
pub(crate) const LOG_LINES_MAX: usize = 20;

/// How many failed JUnit test cases of a step the report includes.
const FAILED_TESTS_MAX: usize = 50;

/// How many steps are named for each doubt.
const DOUBTED_STEPS_MAX: usize = 3;

/// The reason shown for workers that `failFast` canceled.
const FAILED_FAST: &str = "another parallel worker failed (failFast)";

/// The usual exit code of a test that ran and failed. What other codes mean depends on the program.
const TEST_FAILED: i32 = 1;

/// The status of a finished step, ordered from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum StepStatus {
    #[default]
    Skipped,
    Passed,
    Failed,
    TimedOut,
    Canceled,
    /// The step could not start or was killed, so its result is unknown.
    Aborted,
}

impl StepStatus {
    /// Returns Testkube's name for the status.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Skipped => "skipped",
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::TimedOut => "timeout",
            Self::Canceled => "canceled",
            Self::Aborted => "aborted",
        }
    }

    /// Returns whether the following steps are skipped by default.
    pub(crate) fn is_failure(self) -> bool {
        self > Self::Passed
    }
}

#[derive(Clone, Debug, Default)]
pub struct StepResult {
    pub name: String,
    pub status: StepStatus,
    /// The explanation of any status other than passed.
    pub reason: String,
    pub exit_code: Option<i32>,
    pub attempts: u32,
    pub duration: Duration,
    /// The last lines of its output.
    pub log: Vec<String>,
    pub causes: Causes,
    /// Remarks that do not affect the status.
    pub notes: Vec<String>,
    /// The first reason why a pass proves nothing.
    pub doubt: Option<Doubt>,
    /// Whether it saved a new JUnit report, whose tests ran and passed.
    pub has_passed_tests: bool,
    /// Whether it started a service, or a command that does more than print.
    pub has_started: bool,
    /// Whether a failure is only a warning.
    pub is_optional: bool,
    /// The results of nested steps.
    pub steps: Vec<StepResult>,
    /// Whether `failFast` canceled it. Such a step is reported as skipped.
    pub is_failed_fast: bool,
}

impl StepResult {
    /// Sets the status and reason, if the new status is worse.
    pub(crate) fn escalate(&mut self, status: StepStatus, reason: impl Into<String>) {
        if status > self.status {
            self.status = status;
            self.reason = reason.into();
            self.is_failed_fast = false;
        }
    }

    /// Adopts the status and reason of a nested step, if its status is worse.
    pub(crate) fn inherit(&mut self, nested: &Self) {
        if nested.status > self.status {
            self.escalate(nested.status, nested.reason.clone());
            self.is_failed_fast = nested.is_failed_fast;
        }
    }

    pub(super) fn add_doubt(&mut self, doubt: Option<Doubt>) {
        if self.doubt.is_none_or(|known| known == Doubt::UnknownProgram) {
            self.doubt = doubt.or(self.doubt);
        }
    }

    /// Applies `negative: true`: a failure becomes a pass, and a pass a failure.
    pub(super) fn negate(&mut self) {
        match self.status {
            StepStatus::Passed => {
                self.escalate(StepStatus::Failed, "the step passed, but negative: true requires it to fail")
            }
            StepStatus::Failed | StepStatus::TimedOut => {
                let steps = self.with_nested();
                let has_started = steps.iter().any(|step| step.has_started);
                let doubt = steps.iter().find_map(|step| step.doubt_as_expected_failure());

                (self.status, self.reason) = (StepStatus::Passed, String::new());
                (self.has_started, self.doubt) = (has_started, doubt);
                // Expected failures are not reported.
                self.steps.clear();
            }
            // A step that could not run is not an expected failure.
            _ => {}
        }

        // Its findings are expected.
        self.causes = Causes::default();
    }

    fn doubt_as_expected_failure(&self) -> Option<Doubt> {
        if self.status == StepStatus::TimedOut {
            return Some(Doubt::NegativeTimeout);
        }

        let has_other_code = self.exit_code.is_some_and(|code| code != 0 && code != TEST_FAILED);
        if self.status == StepStatus::Failed && (has_other_code || self.causes.could_not_check()) {
            return Some(Doubt::NegativeError);
        }
        self.doubt
    }

    /// Returns this step and all steps inside it.
    fn with_nested(&self) -> Vec<&Self> {
        let mut steps = vec![self];
        steps.extend(self.steps.iter().flat_map(Self::with_nested));
        steps
    }

    /// Records that the step could not run.
    pub(crate) fn abort(&mut self, error: impl std::fmt::Display) {
        self.escalate(StepStatus::Aborted, error.to_string());
    }

    /// Records the outcome of the step's command.
    pub(crate) fn end(&mut self, outcome: ExitOutcome) {
        if let ExitOutcome::Exited(code) = outcome {
            self.exit_code = Some(code);
        }
        match outcome {
            ExitOutcome::Exited(0) => self.escalate(StepStatus::Passed, ""),
            ExitOutcome::Exited(code) => {
                self.escalate(StepStatus::Failed, format!("the command exited with code {code}"))
            }
            ExitOutcome::Killed(how) => self.escalate(StepStatus::Aborted, format!("the command was {how}")),
            ExitOutcome::Stopped(CancelReason::TimedOut) => {
                self.escalate(StepStatus::TimedOut, "the timeout expired")
            }
            ExitOutcome::Stopped(CancelReason::FailedFast) => self.inherit(&Self {
                status: StepStatus::Canceled,
                reason: FAILED_FAST.to_owned(),
                is_failed_fast: true,
                ..Self::default()
            }),
            ExitOutcome::Stopped(_) => self.escalate(StepStatus::Canceled, "the step was canceled"),
            ExitOutcome::MissingPrograms(programs) => {
                self.escalate(StepStatus::Aborted, format!("command not found: {}", programs.join(", ")))
            }
            ExitOutcome::Error(reason) => self.escalate(StepStatus::Aborted, reason),
        }
    }
}

#[derive(Clone, Debug)]
pub struct WorkflowResult {
    pub name: String,
    /// The name of this execution.
    pub execution: String,
    pub root: StepResult,
    /// The saved files, relative to the artifact directory.
    pub artifacts: Vec<String>,
    /// The JUnit reports among the artifacts.
    pub tests: Vec<JunitSummary>,
    /// The repositories that were cloned from an SSH host whose key was not known.
    pub unverified_repositories: BTreeSet<String>,
}

impl WorkflowResult {
    /// Returns a report chapter with one check per step that has its own actions.
    pub fn chapter(&self) -> Chapter {
        let object = crate::workflow_ref(&self.name);
        let mut rows = Vec::new();
        add_rows(&self.root, "", false, &mut rows);
        let checks = rows.iter().map(|row| row.check(&object));
        let mut chapter = Chapter::of_checks(&self.name, &format!("Workflow {}", self.name), checks);
        let count = |among: &[StepStatus]| {
            leaves(&self.root).iter().filter(|step| among.contains(&step.status)).count()
        };
        let others = [
            (count(&[StepStatus::Failed, StepStatus::TimedOut]), "failed"),
            (count(&[StepStatus::Aborted, StepStatus::Canceled]), "aborted"),
            (count(&[StepStatus::Skipped]), "skipped"),
        ];
        let mut parts = vec![format!("{} passed", plural(count(&[StepStatus::Passed]), "step"))];
        parts.extend(
            others.into_iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}")),
        );
        chapter.headline = format!("{}, {:.1}s", parts.join(", "), self.root.duration.as_secs_f64());

        self.add_doubts(&rows, &mut chapter);

        for uri in &self.unverified_repositories {
            let title = format!("{uri} was cloned without verifying the SSH host key");
            let finding = Finding::new(codes::GIT_HOST_KEY_UNVERIFIED, Outcome::Warn, object.clone(), title)
                .about([self.name.as_str(), uri])
                .remedy("set the variable GIT_SSH_KNOWN_HOSTS in container.env to the host's lines of a known_hosts file");
            chapter.findings.push(finding);
        }
        for Row { label, causes, .. } in rows.iter().filter(|row| !row.causes.forbidden.is_empty()) {
            let resources = causes.forbidden.join(", ");
            chapter
                .prose
                .push(format!("Step {label:?} was not allowed to read, and did not check: {resources}."));
        }

        if !self.artifacts.is_empty() {
            chapter.prose.push(format!("Artifacts: {}.", report::abbreviate(&self.artifacts, 10)));
        }
        if !self.tests.is_empty() {
            let mut table = Table::new("JUnit test reports", ["report", "tests", "failed", "skipped"]);
            table.rows.extend(self.tests.iter().map(JunitSummary::row));
            chapter.tables.push(table);
        }
        chapter
    }

    /// Says why steps are not verified, and adds a gap if the workflow passed without a successful test.
    fn add_doubts(&self, rows: &[Row<'_>], chapter: &mut Chapter) {
        let mut labels: BTreeMap<Doubt, Vec<String>> = BTreeMap::new();
        for row in rows {
            if let Some(doubt) = row.doubt {
                labels.entry(doubt).or_default().push(format!("{:?}", row.label));
            }
        }
        for (doubt, labels) in labels {
            let steps = report::abbreviate(&labels, DOUBTED_STEPS_MAX);
            chapter.prose.push(format!("Not verified: {steps}, because {}.", doubt.reason()));
        }

        let steps = self.root.with_nested();
        let has_tested = steps.iter().any(|step| step.has_started && step.status == StepStatus::Passed);
        if self.root.status == StepStatus::Passed && !has_tested {
            let reason = "no command that could test something has succeeded";
            let gap = Gap::new(GapKind::NotVerified, format!("the result of workflow {}", self.name), reason);
            chapter.gaps.push(gap.about(crate::workflow_ref(&self.name)));
            chapter.prose.push(format!("The workflow is not verified, because {reason}."));
        }
    }
}

fn leaves(step: &StepResult) -> Vec<&StepResult> {
    if step.steps.is_empty() { vec![step] } else { step.steps.iter().flat_map(leaves).collect() }
}

/// A step that gets a check of its own in the report.
struct Row<'a> {
    label: String,
    step: &'a StepResult,
    is_optional: bool,
    causes: Causes,
    doubt: Option<Doubt>,
}

fn add_rows<'a>(step: &'a StepResult, parent: &str, is_optional: bool, rows: &mut Vec<Row<'a>>) {
    let name =
        [parent, &step.name].into_iter().filter(|name| !name.is_empty()).collect::<Vec<_>>().join(" / ");
    let is_optional = is_optional || step.is_optional;
    for inner in &step.steps {
        add_rows(inner, &name, is_optional, rows);
    }
    // A step that only groups others gets no check, unless its status is worse than theirs.
    let worst_nested = step.steps.iter().map(|inner| inner.status).max().unwrap_or_default();
    let is_group = !step.steps.is_empty()
        && (step.exit_code.is_none() || !step.status.is_failure())
        && (worst_nested >= step.status || !step.status.is_failure());
    // A step that runs no command saves the JUnit reports of an earlier step.
    if step.exit_code.is_none()
        && (is_group || !step.status.is_failure())
        && let Some(failed) = rows.iter_mut().rfind(|row| row.step.status.is_failure())
        && failed.causes.failed_tests.is_empty()
    {
        failed.causes.failed_tests.clone_from(&step.causes.failed_tests);
    }

    let doubt = step.doubt.filter(|_| !step.status.is_failure());
    if !is_group || doubt.is_some() {
        let label = if name.is_empty() { "workflow".to_owned() } else { name };
        rows.push(Row { label, step, is_optional, causes: step.causes.clone(), doubt });
    }

    // Passed tests speak only for the last command before them.
    if step.has_passed_tests
        && let Some(last) = rows.iter_mut().rfind(|row| row.step.exit_code.is_some())
    {
        last.doubt.take_if(|doubt| *doubt == Doubt::UnknownProgram);
    }
}

impl Row<'_> {
    fn check(&self, object: &ObjectRef) -> CheckResult {
        let Self { label, step, is_optional, causes, doubt } = self;
        let mut check = CheckResult::new(label, "workflow", "the step succeeds");
        check.notes = step.notes.iter().cloned().map(Into::into).collect();
        if let Some(doubt) = doubt {
            let subject = format!("the result of step {label}");
            check.gaps.push(Gap::new(GapKind::NotVerified, subject, doubt.reason()).about(object.clone()));
        }

        let reason = || format!("{}{}", step.reason, causes.summary(&step.log));
        match step.status {
            StepStatus::Passed => check,
            StepStatus::Skipped => check.with_skipped(step.reason.clone()),
            StepStatus::Canceled if step.is_failed_fast => check.with_skipped(FAILED_FAST),
            StepStatus::Aborted | StepStatus::Canceled => check.with_errors([reason()]),
            StepStatus::Failed | StepStatus::TimedOut => {
                let outcome = if *is_optional { Outcome::Warn } else { Outcome::Fail };
                let code = if step.status == StepStatus::Failed {
                    report::codes::STEP_FAILED
                } else {
                    codes::STEP_TIMED_OUT
                };
                let title = format!("step {label:?} failed: {}", reason());
                let mut finding = Finding::new(code, outcome, object.clone(), title)
                    .about([object.name.as_str(), label.as_str()]);
                let tests = causes.failed_tests.iter().take(FAILED_TESTS_MAX);
                finding.evidence.extend(tests.map(|test| Evidence::new("junit", test.as_str())));
                finding.evidence.extend(step.log.iter().map(|line| Evidence::new("log", line.as_str())));
                check.with_findings([finding].into_iter().chain(causes.findings(
                    &object.name,
                    label,
                    outcome,
                )))
            }
        }
    }
}
