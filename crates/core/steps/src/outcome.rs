//! The results of running a file of steps, and their report.

use crate::{BoxError, Step, StepError};
use report::{Chapter, CheckResult, Finding, ObjectRef, Outcome, plural};
use std::time::Duration;

/// The result of one step.
#[derive(Debug)]
pub struct StepOutcome {
    pub name: String,
    pub duration: Duration,
    pub failure: Option<StepFailure>,
}

/// Why a step did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum StepFailure {
    /// The cluster did not behave as the step requires. This is reported as a finding.
    #[error(transparent)]
    Failed(StepError),
    /// The API server was unreachable or returned 401 or 403, so the failure says nothing about the cluster.
    #[error(transparent)]
    NoAccess(StepError),
    /// The objects that the step created could not be recorded for a later cleanup.
    #[error(transparent)]
    NotRecorded(BoxError),
}

/// Returns the report of a run of `file`. Steps after the last outcome are reported as skipped.
pub fn chapter(file: &str, steps: &[Step], outcomes: &[StepOutcome]) -> Chapter {
    let skipped = steps
        .iter()
        .skip(outcomes.len())
        .map(|step| CheckResult::new(&step.name, "steps", "").with_skipped("an earlier step failed"));
    let checks = outcomes.iter().map(|outcome| check_result(outcome, file)).chain(skipped);
    let mut chapter = Chapter::of_checks("steps", "Steps", checks);
    let duration: Duration = outcomes.iter().map(|outcome| outcome.duration).sum();
    let passed = outcomes.iter().filter(|outcome| outcome.failure.is_none()).count();
    chapter.headline =
        format!("{passed} of {} passed in {:.1}s", plural(steps.len(), "step"), duration.as_secs_f64());
    chapter
}

fn check_result(outcome: &StepOutcome, file: &str) -> CheckResult {
    let check = CheckResult::new(&outcome.name, "steps", "the step succeeds");
    match &outcome.failure {
        None => check,
        Some(StepFailure::Failed(error)) => {
            let object = ObjectRef::new(document::API_VERSION, "Steps", "", file);
            let title = format!("step {:?} failed: {error}", outcome.name);
            check.with_findings([Finding::new(report::codes::STEP_FAILED, Outcome::Fail, object, title)])
        }
        Some(error) => check.with_errors([error.to_string()]),
    }
}
