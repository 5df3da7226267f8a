//! The GitHub Action and the release workflow.

use crate::tools::conda_program;
use std::path::Path;
use testkit::{Cli, HttpReply, HttpServer, with_tools};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Runs the action's script in the environment that a runner gives a composite step.
fn action(args: &str, slack_webhook: &str) -> Cli {
    let binaries = Path::new(env!("CARGO_BIN_EXE_seaworthy")).parent().expect("a directory");
    Cli::new("/bin/bash")
        .with_env("PATH", &format!("{}:/usr/bin:/bin", binaries.display()))
        .with_env("RUNNER_TEMP", ".")
        .with_env("GITHUB_STEP_SUMMARY", "summary.md")
        .with_env("GITHUB_OUTPUT", "outputs")
        .with_env("INPUT_ARGS", args)
        .with_env("INPUT_KUBECONFIG", "")
        .with_env("INPUT_SLACK_WEBHOOK", slack_webhook)
        .with_env("INPUT_REPORT_DIRECTORY", "reports")
}

#[test]
fn the_action_writes_reports_and_a_summary_and_notifies_slack() {
    let script = format!("{ROOT}/.github/action/run.sh");
    let slack = HttpServer::start(|_| HttpReply::json(200, "ok"));
    let args = format!(
        "check -f '{ROOT}/crates/core/rules/tests/fixtures/harbor' --waive 'CLAIM_UNUSED=$(date) ok'"
    );
    let step = action(&args, &slack.url());
    step.run([&script]).exits(1);
    assert_eq!(step.read("outputs"), "exit-code=1\n");
    assert!(step.read("summary.md").contains("POD_CRASH_LOOP"));
    assert!(step.read("reports/report.json").contains("$(date) ok"), "arguments are not evaluated");
    for report in ["html", "junit.xml", "sarif"] {
        assert!(step.read(&format!("reports/report.{report}")).contains("POD_CRASH_LOOP"), "{report}");
    }
    assert_eq!(slack.requests().len(), 1);

    let unmatched_quote = action("version 'oops", "").run([&script]);
    assert!(unmatched_quote.code != Some(0) && unmatched_quote.stdout.is_empty());
}

#[test]
fn the_action_runs_a_trial_and_never_the_demo_in_its_place() {
    let script = format!("{ROOT}/.github/action/run.sh");
    let slack = HttpServer::start(|_| HttpReply::json(200, "ok"));

    let step =
        action(&format!("trial -f '{ROOT}/crates/cli/tests/fixtures/blocked-sandbox.yaml'"), &slack.url());
    step.run([&script]).exits(1);
    assert!(step.read("summary.md").contains("Decision: No-go"));
    assert!(!step.read("reports/report.sarif").contains("automationDetails"));
    assert_eq!(slack.requests().len(), 1);

    let without_cluster = action("trial", "").run([&script]);
    without_cluster.exits(2);
    assert!(without_cluster.stderr.contains("KUBECONFIG"), "{}", without_cluster.stderr);
}

#[test]
fn the_workflows_and_scripts_pass_their_linters() {
    with_tools(|| {
        let shellcheck = conda_program("shellcheck", "shellcheck")?;
        let scripts = ["install", "run"].map(|name| format!("{ROOT}/.github/action/{name}.sh"));
        Cli::new(&shellcheck).run(scripts).exits(0);

        let cluster = std::fs::read_dir(format!("{ROOT}/xtask/cluster")).expect("a committed directory");
        let cluster = cluster.map(|entry| entry.expect("a file").path());
        let scripts = cluster.filter(|path| path.extension().is_some_and(|extension| extension == "sh"));
        Cli::new(&shellcheck).run(scripts).exits(0);

        // In a repository that contains the action, actionlint also checks the inputs that the manual uses.
        let actionlint = Cli::new(conda_program("actionlint", "actionlint")?);
        let read = |path: &str| std::fs::read_to_string(format!("{ROOT}/{path}")).expect("a committed file");
        actionlint.write(".git/HEAD", "");
        actionlint.write("seaworthy/action.yml", read("action.yml"));
        actionlint.write(".github/workflows/release.yml", read(".github/workflows/release.yml"));
        let guide = read("docs/guides/ci.md");
        let example =
            guide.split("```").find_map(|block| block.strip_prefix("yaml\nname:")).expect("a workflow");
        let example = regex::Regex::new(r"OWNER/seaworthy@\S+").unwrap().replace_all(example, "./seaworthy");
        actionlint.write(".github/workflows/example.yml", format!("name:{example}"));
        actionlint.run([format!("-shellcheck={}", shellcheck.display())]).exits(0);
        Ok(())
    });
}
