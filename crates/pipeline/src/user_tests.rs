//! The verdicts of the user's own tests, for `rules test` and `guest test`.

use crate::failure::Failure;
use crate::rule_files;
use report::{Verdict, plural};
use scenario::{FindingKind, RunResult};
use std::path::PathBuf;

/// The output of a test command, and the verdict that determines its exit code.
pub struct TestSummary {
    pub text: String,
    pub verdict: Verdict,
}

/// Runs the tests in rule files.
pub fn of_rules(paths: &[PathBuf]) -> Result<TestSummary, Failure> {
    let rules = rule_files::read(paths)?;
    let results = rules.run_tests();

    let mut lines = Vec::new();
    for result in &results {
        let marker = if result.failures.is_empty() { "PASS" } else { "FAIL" };
        lines.push(format!("{marker}  {}:{}  {}", result.file, result.line, result.name));
        lines.extend(result.failures.iter().map(|failure| format!("      {failure}")));
    }
    lines.extend(rules.untested_rules().iter().map(|rule| {
        format!(
            "WARN  {}:{}  no test has an object that violates this {} rule",
            rule.file, rule.line, rule.code
        )
    }));

    let failed = results.iter().filter(|result| !result.failures.is_empty()).count();
    let tests = plural(results.len(), "test");
    let (verdict, last_line) = match failed {
        0 if results.is_empty() => (
            Verdict::CouldNotLook,
            "No tests found; add example objects under `tests` in the rule file".to_owned(),
        ),
        0 => (Verdict::Proven, format!("{tests} passed")),
        _ => (Verdict::Findings, format!("{failed} of {tests} failed")),
    };

    lines.push(last_line);
    let text = redact::text(&(lines.join("\n") + "\n"));
    Ok(TestSummary { text, verdict })
}

/// The tests of a Go package.
pub struct GoTests<'a> {
    pub package: &'a str,
    /// The options that repeat the tests, each after a space and quoted for a shell.
    pub options: &'a str,
    /// Whether the user has neither given a scenario nor turned the controllers off.
    pub has_default_cluster: bool,
}

impl GoTests<'_> {
    /// Judges one run for each seed, and shows the first that failed.
    pub fn summarize(&self, runs: &[RunResult]) -> TestSummary {
        let Self { package, options, has_default_cluster } = *self;
        let seeds = plural(runs.len(), "seed");

        let failed: Vec<&RunResult> = runs.iter().filter(|run| !failures(run).is_empty()).collect();
        let Some(first) = failed.first() else {
            let text = format!("ok: the tests of {package} passed with {seeds}\n");
            return TestSummary { text, verdict: Verdict::Proven };
        };

        let seed = first.seed;
        let mut text: String =
            failures(first).iter().map(|failure| format!("seed {seed}: {failure}\n\n")).collect();
        if has_default_cluster && first.findings.iter().any(|it| it.kind == FindingKind::ProgramFailed) {
            text += "If the tests expect that no Kubernetes controller runs, as in envtest, add --no-controllers.\n";
        }

        text += &format!(
            "To run only this seed:\n  seaworthy guest test {package}{options} --seeds {seed}..{}\n",
            seed + 1
        );
        text += &format!("\nFAIL: the tests of {package} failed with {} of {seeds}\n", failed.len());
        TestSummary { text, verdict: Verdict::Findings }
    }
}

/// Returns the failures of a run. An aborted run counts as failed.
fn failures(run: &RunResult) -> Vec<String> {
    let kinds = [FindingKind::BrokenOff, FindingKind::ProgramFailed, FindingKind::StepFailed];
    let findings = run.findings.iter().filter(|it| kinds.contains(&it.kind)).map(|it| it.message.clone());
    let violations = run.verdicts.iter().filter_map(|verdict| {
        let found = verdict.violation.as_ref()?;
        Some(format!(
            "{}: {}: {} (allowed: {})",
            verdict.property, found.object, found.observed, found.allowed
        ))
    });
    findings.chain(violations).collect()
}
