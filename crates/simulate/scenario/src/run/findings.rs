//! Problems of a run other than violations.

use super::workload::StepProgress;
use super::{Finding, FindingKind, ProgramExit, RunResult, figures};
use crate::format::Scenario;
use rules::property::Outcome;

/// Reports a program that failed, with the tail of its log.
pub(super) fn failure(failure: &controlplane::ProgramFailure) -> Finding {
    let controlplane::ProgramFailure { process, at, why, log, .. } = failure;
    let failed = format!("{process} failed after {:.1}s", at.elapsed().as_secs_f64());
    let quoted: String = log.iter().map(|line| format!("\n  | {line}")).collect();
    let message = format!("{failed}: {why}{quoted}");

    // The error of a WebAssembly trap continues with a backtrace.
    let mut lines = why.lines().map(str::to_owned);
    let cause = lines.next().unwrap_or_default();
    let log = lines.chain(log.iter().cloned()).collect();
    let exit = ProgramExit { summary: format!("{failed}: {cause}"), cause, log };

    Finding { kind: FindingKind::ProgramFailed, subject: process.clone(), message, exit: Some(exit) }
}

/// `errors` has the name and the error of each property whose rule could not be evaluated.
pub(super) fn findings(
    scenario: &Scenario,
    result: &RunResult,
    log: &[StepProgress],
    errors: &[(String, String)],
) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut add = |kind: FindingKind, subject: &str, message: String| {
        findings.push(Finding::new(kind, subject.to_owned(), message));
    };

    if let Some(reason) = &result.broken_off {
        add(FindingKind::BrokenOff, &scenario.name, format!("the run was aborted: {reason}"));
    }

    let tests_any = result.verdicts.iter().any(|verdict| verdict.outcome != Outcome::NeverReached);
    let is_optional = |name: &str| scenario.properties.iter().any(|it| it.name == name && it.is_optional);
    for verdict in &result.verdicts {
        let name = &verdict.property;
        if let Some((_, error)) = errors.iter().find(|(property, _)| property == name) {
            add(FindingKind::RuleFailed, name, error.clone());
            continue;
        }
        match verdict.outcome {
            // An optional property may go untested, as long as the run has tested another.
            Outcome::NeverReached if tests_any && is_optional(name) => {}
            Outcome::NeverReached => {
                let message = format!("property {name} was not tested: nothing that it applies to occurred");
                add(FindingKind::NeverReached, name, message);
            }
            Outcome::Undecided => {
                let message = format!("the run ended before property {name} was decided");
                add(FindingKind::Undecided, name, message);
            }
            Outcome::Held | Outcome::Violated | Outcome::DidNotHappen => {}
        }
    }

    for fault in result.faults.iter().filter(|fault| fault.fired == 0) {
        let has_event =
            scenario.faults.iter().any(|plan| plan.name == fault.plan && plan.triggers.when.is_some());
        let reason = if fault.is_waiting && has_event {
            ", because its trigger did not occur before deadlines.faultsStop"
        } else {
            ""
        };
        let message = format!("fault {} ({}) had no effect{reason}", fault.name, fault.kind);
        add(FindingKind::NeverFired, &fault.name, message);
    }

    for (step, progress) in scenario.steps.iter().zip(log) {
        if let Some(failure) = &progress.failure {
            add(FindingKind::StepFailed, &step.name, format!("step \"{}\" failed: {failure}", step.name));
        } else if progress.over_at.is_none() {
            let message = format!("step \"{}\" had not finished when the run ended", step.name);
            add(FindingKind::StepFailed, &step.name, message);
        }
    }

    findings.extend(result.load.iter().flat_map(|load| super::load::idle_clients(scenario, load)));
    findings.extend(figures::compare(&scenario.expectations, &scenario.feature_gates(), result));
    findings
}
