//! Turns the decision of a report into a finding, so that it is routed, notified and resolved like any incident.

use crate::codes;
use crate::task::{Notify, Task};
use report::{CheckResult, Decision, Finding, Impact, ObjectRef, Outcome, Report};

/// The name of the pseudo-check.
pub(super) const CHECK: &str = "decision";
/// How many failures the finding names.
const FAILURES_MAX: usize = 5;

/// Returns the pseudo-check of a task with `notify: decision`. A run that could not start has decided nothing.
pub(crate) fn check(task: &Task, report: &Report) -> Option<CheckResult> {
    if task.notify != Notify::Decision || report.chapters.is_empty() {
        return None;
    }

    let decision = report.decision.unwrap_or(match report.verdict.exit_code {
        0 => Decision::Go,
        1 => Decision::NoGo,
        _ => Decision::Unknown,
    });
    let check = CheckResult::new(CHECK, "", "");
    let outcome = match decision {
        Decision::Go => return Some(check),
        Decision::NoGo => Outcome::Fail,
        Decision::Unknown => Outcome::Warn,
    };

    let name = format!("Decision of task {}", task.name);
    let title = format!("{} ({})", decision.words(), report.verdict.words);
    let mut finding = Finding::new(codes::DECISION_NOT_GO, outcome, ObjectRef::default(), title)
        .about([name.as_str()])
        .shown_as(&name);
    finding.impact = Some(Impact::AtRisk);

    let mut failures = Vec::new();
    for failure in report.ranked() {
        if failure.counts() && failure.outcome == Outcome::Fail {
            failures.push(format!("{}: {}", failure.shown_object(), failure.title));
        }
    }
    finding.consequences = report::first_items(failures, FAILURES_MAX);

    Some(check.with_findings([finding]))
}
