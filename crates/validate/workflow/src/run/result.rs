//! How steps end, and what a report says of it.

use super::junit::JunitSummary;
use super::{CancelReason, ExitOutcome};
use report::{Chapter, CheckResult, Code, Evidence, Finding, ObjectRef, Outcome, Table, plural};
use std::time::Duration;

/// How many of the last lines of a step are kept for the report.
pub(crate) const LOG_LINES_MAX: usize = 20;

/// Why copies are ended whose result matters no more.
const FAILED_FAST: &str = "another copy had failed";

/// How a step ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum StepStatus {
    /// It did not have to run.
    #[default]
    Skipped,
    /// It did what it should.
    Passed,
    /// It said that something is wrong.
    Failed,
    /// It took too long.
    TimedOut,
    /// Somebody ended it.
    Canceled,
    /// It did not come to an end, or could not begin: nobody knows what it would have said.
    Aborted,
}

impl StepStatus {
    /// Gives the word that Testkube has for it.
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

    /// Tells whether what comes after it has a reason not to run.
    pub(crate) fn is_failure(self) -> bool {
        self > Self::Passed
    }
}

/// What came of a step.
#[derive(Clone, Debug, Default)]
pub struct StepResult {
    /// What people call it.
    pub name: String,
    /// How it ended.
    pub status: StepStatus,
    /// Why it ended so, if it did not pass.
    pub reason: String,
    /// The code with which its command ended.
    pub exit_code: Option<i32>,
    /// How often it ran.
    pub attempts: u32,
    /// How long it took.
    pub duration: Duration,
    /// The last lines that it wrote.
    pub log: Vec<String>,
    /// Whether its failure matters to nobody.
    pub is_optional: bool,
    /// The steps within it.
    pub steps: Vec<StepResult>,
    /// Whether `failFast` canceled it. Such a step is reported as skipped.
    pub is_failed_fast: bool,
}

impl StepResult {
    /// Takes over how a part of it ended, if that is worse.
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

    /// Records that the step could not run.
    pub(crate) fn abort(&mut self, error: impl std::fmt::Display) {
        self.escalate(StepStatus::Aborted, error.to_string());
    }

    /// Takes over how its command ended.
    pub(crate) fn end(&mut self, outcome: ExitOutcome) {
        if let ExitOutcome::Exited(code) = outcome {
            self.exit_code = Some(code);
        }
        match outcome {
            ExitOutcome::Exited(0) => self.escalate(StepStatus::Passed, ""),
            ExitOutcome::Exited(code) => {
                self.escalate(StepStatus::Failed, format!("its command ended with exit code {code}"))
            }
            ExitOutcome::Killed(how) => self.escalate(StepStatus::Aborted, format!("its command was {how}")),
            ExitOutcome::Stopped(CancelReason::TimedOut) => {
                self.escalate(StepStatus::TimedOut, "its time was up")
            }
            ExitOutcome::Stopped(CancelReason::FailedFast) => self.inherit(&Self {
                status: StepStatus::Canceled,
                reason: FAILED_FAST.to_owned(),
                is_failed_fast: true,
                ..Self::default()
            }),
            ExitOutcome::Stopped(_) => self.escalate(StepStatus::Canceled, "it was broken off"),
            ExitOutcome::MissingPrograms(programs) => self.escalate(
                StepStatus::Aborted,
                format!("it needs {}, which is not there", programs.join(", ")),
            ),
            ExitOutcome::Error(reason) => self.escalate(StepStatus::Aborted, reason),
        }
    }
}

/// What came of a workflow.
#[derive(Clone, Debug)]
pub struct WorkflowResult {
    /// Its name.
    pub name: String,
    /// The name of this run.
    pub execution: String,
    /// Its steps.
    pub root: StepResult,
    /// Files that were kept, below the folder of artifacts.
    pub artifacts: Vec<String>,
    /// Reports of tests among them.
    pub tests: Vec<JunitSummary>,
}

impl WorkflowResult {
    /// Makes it a chapter of a report, with a check for each step that does something.
    pub fn chapter(&self) -> Chapter {
        let object = crate::workflow_ref(&self.name);
        let mut checks = Vec::new();
        add_checks(&self.root, "", false, &object, &mut checks);
        let mut chapter = Chapter::of_checks(&self.name, &format!("Workflow {}", self.name), checks);
        let count = |among: &[StepStatus]| {
            leaves(&self.root).iter().filter(|step| among.contains(&step.status)).count()
        };
        let others = [
            (count(&[StepStatus::Failed, StepStatus::TimedOut]), "failed"),
            (count(&[StepStatus::Aborted, StepStatus::Canceled]), "did not come to an end"),
            (count(&[StepStatus::Skipped]), "skipped"),
        ];
        let mut parts = vec![format!("{} passed", plural(count(&[StepStatus::Passed]), "step"))];
        parts.extend(
            others.into_iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}")),
        );
        chapter.headline = format!("{}, {:.1} s", parts.join(", "), self.root.duration.as_secs_f64());
        if !self.artifacts.is_empty() {
            let shown = self.artifacts.iter().take(10).cloned().collect::<Vec<_>>().join(", ");
            let more = self.artifacts.len().saturating_sub(10);
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            chapter.prose.push(format!("Artifacts: {shown}{more}."));
        }
        if !self.tests.is_empty() {
            let mut table = Table::new("Reports of tests", ["report", "tests", "failed", "skipped"]);
            table.rows.extend(self.tests.iter().map(JunitSummary::row));
            chapter.tables.push(table);
        }
        chapter
    }
}

fn leaves(step: &StepResult) -> Vec<&StepResult> {
    if step.steps.is_empty() { vec![step] } else { step.steps.iter().flat_map(leaves).collect() }
}

fn add_checks(
    step: &StepResult,
    parent: &str,
    is_optional: bool,
    object: &ObjectRef,
    checks: &mut Vec<CheckResult>,
) {
    let name =
        [parent, &step.name].into_iter().filter(|name| !name.is_empty()).collect::<Vec<_>>().join(" / ");
    let is_optional = is_optional || step.is_optional;
    for inner in &step.steps {
        add_checks(inner, &name, is_optional, object, checks);
    }
    // What only holds others is told by them, unless it ended otherwise than they did.
    let worst_nested = step.steps.iter().map(|inner| inner.status).max().unwrap_or_default();
    if !step.steps.is_empty()
        && (step.exit_code.is_none() || !step.status.is_failure())
        && (worst_nested >= step.status || !step.status.is_failure())
    {
        return;
    }
    let label = if name.is_empty() { "workflow".to_owned() } else { name };
    let mut check = CheckResult::new(&label, "workflow", "the step does what it should");
    let last = step.log.iter().rfind(|line| !line.trim().is_empty());
    let last = last.map_or(String::new(), |line| format!("; its last line was: {}", line.trim()));
    match step.status {
        StepStatus::Passed => {}
        StepStatus::Skipped => check = check.with_skipped(step.reason.clone()),
        StepStatus::Canceled if step.is_failed_fast => check = check.with_skipped(FAILED_FAST),
        StepStatus::Aborted | StepStatus::Canceled => {
            check = check.with_errors([format!("{}{last}", step.reason)]);
        }
        StepStatus::Failed | StepStatus::TimedOut => {
            let outcome = if is_optional { Outcome::Warn } else { Outcome::Fail };
            let (code, verb) = if step.status == StepStatus::Failed {
                (Code::STEP_FAILED, "failed")
            } else {
                (Code::STEP_TIMED_OUT, "took too long")
            };
            let title = format!("step {label:?} {verb}: {}{last}", step.reason);
            let mut finding = Finding::new(code, outcome, object.clone(), title)
                .about([object.name.as_str(), label.as_str()]);
            finding.evidence.extend(step.log.iter().map(|line| Evidence::new("log", line.as_str())));
            check = check.with_findings([finding]);
        }
    }
    checks.push(check);
}
