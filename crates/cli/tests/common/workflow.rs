//! Runs a workflow and reads the outcomes of its steps.

use serde_json::Value;
use testkit::{Cli, RunOutput};

/// Returns the binary with the host's `PATH`, which workflow steps need.
pub fn cli() -> Cli {
    Cli::new(testkit::binary("seaworthy")).with_env("PATH", &std::env::var("PATH").expect("there is a PATH"))
}

/// Runs a workflow with this `spec`, and returns the output and the JSON report.
pub fn run(cli: &Cli, spec: &str, more: &[&str]) -> (RunOutput, Value) {
    let head = "apiVersion: testworkflows.testkube.io/v1\nkind: TestWorkflow\nmetadata: {name: own}\nspec:\n";
    cli.write("own.yaml", head.to_owned() + spec);
    let ran = cli.run([&["workflow", "run", "own.yaml", "--format", "json"], more].concat());
    let report = serde_json::from_str(&ran.stdout)
        .unwrap_or_else(|error| panic!("no JSON, {error}:\n{}", ran.transcript()));
    (ran, report)
}

/// Returns the name and outcome of each step.
pub fn steps(report: &Value) -> Vec<(String, String)> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let checks = report["chapters"]
        .as_array()
        .into_iter()
        .flatten()
        .flat_map(|chapter| chapter["checks"].as_array().into_iter().flatten());
    checks.map(|check| (text(&check["name"]), text(&check["outcome"]))).collect()
}

#[track_caller]
pub fn expect(report: &Value, wanted: &[(&str, &str)]) {
    let wanted: Vec<_> =
        wanted.iter().map(|(name, outcome)| ((*name).to_owned(), (*outcome).to_owned())).collect();
    assert_eq!(steps(report), wanted, "{report:#}");
}
