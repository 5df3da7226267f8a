//! Verifies catalog entries: checks them against the policy, and runs them on their fixtures.

use super::fixture::Fixture;
use super::policy;
use super::roles::CommandRoles;
use crate::codes;
use crate::pool::map_parallel;
use crate::{Library, Manifest, workflow_ref};
use object::{OrderBy, Value};
use report::{Chapter, CheckResult, Code, Evidence, Finding, Outcome, plural};
use std::path::Path;
use std::time::{Duration, Instant};

/// How many fixtures run at once, at most.
const THREADS_MAX: usize = 8;

/// Verifies entries. Its fields supply what only the command line and the simulator know.
pub struct Verifier<'a> {
    /// The `seaworthy` binary, which serves the simulated clusters and runs the entries.
    pub program: &'a Path,
    pub command_roles: CommandRoles<'a>,
    /// Returns the text of a scenario file with the sections in a fixture's `cluster` field.
    pub scenario: &'a (dyn Fn(&Value) -> String + Sync),
    /// Called as each fixture finishes.
    pub on_fixture: &'a (dyn Fn(FixtureOutcome<'_>) + Sync),
}

/// The result of running an entry on one fixture.
#[derive(Clone, Copy, Debug)]
pub struct FixtureOutcome<'a> {
    pub workflow: &'a str,
    pub fixture: &'a str,
    pub is_as_expected: bool,
    pub duration: Duration,
}

impl Verifier<'_> {
    /// Returns a report chapter with one check per workflow and one per fixture.
    pub fn verify(&self, library: &Library, workflows: &[&Manifest]) -> Chapter {
        let mut checks: Vec<CheckResult> =
            workflows.iter().map(|workflow| check_policy(library, workflow)).collect();
        let mut runs = Vec::new();
        for workflow in workflows {
            match Fixture::read_all(workflow) {
                Ok(fixtures) => runs.extend(fixtures.into_iter().map(|fixture| (*workflow, fixture))),
                Err(error) => {
                    let missing = finding(workflow, codes::FIXTURE_MISSING, &error.to_string());
                    checks.push(passed(workflow, "fixtures").with_findings([missing]));
                }
            }
        }
        runs.order_by_key(|(workflow, fixture)| (workflow.name.clone(), fixture.name.clone()));
        let threads = std::thread::available_parallelism().map_or(2, usize::from).min(THREADS_MAX);
        checks.extend(map_parallel(&runs, threads, |_, (workflow, fixture)| {
            self.check_fixture(library, workflow, fixture)
        }));
        let mut chapter = Chapter::of_checks("catalogue", "Catalog workflows", checks);
        chapter.headline =
            format!("{} on {}", plural(workflows.len(), "workflow"), plural(runs.len(), "simulated cluster"));
        chapter
    }

    fn check_fixture(&self, library: &Library, workflow: &Manifest, fixture: &Fixture) -> CheckResult {
        let started = Instant::now();
        let result = fixture.run(self, library, workflow);
        (self.on_fixture)(FixtureOutcome {
            workflow: &workflow.name,
            fixture: &fixture.name,
            is_as_expected: result.is_ok(),
            duration: started.elapsed(),
        });
        match result {
            Ok(()) => passed(workflow, &fixture.name),
            Err(error) => {
                let title = format!("fixture {:?}: {error}", fixture.name).replace('\n', " ");
                let rerun = format!(
                    "run catalog verify with --only {} -v to see the workflow's output",
                    workflow.name
                );
                let mut differs = finding(workflow, codes::FIXTURE_DIFFERS, &title).remedy(rerun);
                let lines = error.output().lines().filter(|line| !line.trim().is_empty());
                differs.evidence.extend(lines.map(|line| Evidence::new("log", line)));
                passed(workflow, &fixture.name).with_findings([differs])
            }
        }
    }
}

fn check_policy(library: &Library, workflow: &Manifest) -> CheckResult {
    let violations = policy::check(library, workflow).into_iter();
    let findings = violations.map(|violation| finding(workflow, violation.code, &violation.message));
    CheckResult::new(&workflow.name, "catalogue", "the workflow meets the security policy of the catalog")
        .with_findings(findings)
}

fn finding(workflow: &Manifest, code: Code, message: &str) -> Finding {
    Finding::new(code, Outcome::Fail, workflow_ref(&workflow.name), message)
}

fn passed(workflow: &Manifest, name: &str) -> CheckResult {
    CheckResult::new(&format!("{} / {name}", workflow.name), "catalogue", "")
}
