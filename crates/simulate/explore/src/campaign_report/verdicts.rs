//! The verdicts of simulations, for the output formats that have no report.

use report::Verdict;
use scenario::{CampaignResult, Finding, FindingKind, RunResult, TwinRuns};

/// Returns the verdict of a campaign, which is also that of its report.
pub fn verdict(result: &CampaignResult) -> Verdict {
    let is_failure = |finding: &Finding| finding.kind != FindingKind::RuleFailed;
    if result.violated().next().is_some() || result.findings.iter().any(is_failure) {
        Verdict::Findings
    } else if result.findings.is_empty() {
        Verdict::Proven
    } else {
        Verdict::CouldNotLook
    }
}

/// Returns the verdict of a comparison of simulated and real controllers.
pub fn twin_verdict(pairs: &[TwinRuns]) -> Verdict {
    if pairs.iter().all(TwinRuns::are_alike) { Verdict::Proven } else { Verdict::Findings }
}

/// What a replayed run has shown.
pub struct ReplayOutcome {
    pub verdict: Verdict,
    /// The failures of the run, followed by the rules that could not be evaluated.
    pub shown: Vec<Finding>,
    /// The findings that count in a report.
    pub reported: Vec<Finding>,
}

impl ReplayOutcome {
    /// Judges a run. If it `is_bug` that a search has saved, it also fails by a program that fails or a step that never ends.
    pub fn of(run: &RunResult, is_bug: bool) -> Self {
        let failures = run.findings.iter().filter(|finding| match finding.kind {
            FindingKind::BrokenOff | FindingKind::ProgramFailed => true,
            FindingKind::StepFailed => is_bug,
            _ => false,
        });
        let mut shown: Vec<Finding> = failures.cloned().collect();
        let has_failed = run.is_timed_out() || (is_bug && !shown.is_empty());

        let errors: Vec<Finding> = run.findings_of(FindingKind::RuleFailed).cloned().collect();
        shown.extend_from_slice(&errors);

        let verdict = if run.is_violated() || has_failed {
            Verdict::Findings
        } else if errors.is_empty() {
            Verdict::Proven
        } else {
            Verdict::CouldNotLook
        };
        Self { verdict, shown, reported: if has_failed { run.findings.clone() } else { errors } }
    }
}
