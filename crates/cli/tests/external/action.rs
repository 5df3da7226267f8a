//! The GitHub Action and the repository's workflows.

use crate::external::tools::conda_program;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use testkit::{Cli, CratePath, HttpReply, HttpServer, with_tools};

static ROOT: CratePath = CratePath::new("../..");

/// Runs the action's script in the environment that a runner gives a composite step.
pub(super) fn action(args: &str, slack_webhook: &str) -> Cli {
    let binaries = Path::new(testkit::binary("seaworthy")).parent().expect("a directory");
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
#[ignore = "needs jq and linters"]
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
#[ignore = "needs jq and linters"]
fn the_action_runs_a_trial_but_never_the_demo() {
    let script = format!("{ROOT}/.github/action/run.sh");
    let slack = HttpServer::start(|_| HttpReply::json(200, "ok"));

    let step =
        action(&format!("trial -f '{ROOT}/crates/cli/tests/fixtures/blocked-sandbox.yaml'"), &slack.url());
    step.run([&script]).exits(1);
    assert_eq!(step.read("outputs"), "exit-code=1\ndecision=no_go\n");
    assert!(step.read("summary.md").contains("Decision: No-go"));
    assert!(!step.read("reports/report.sarif").contains("automationDetails"));
    assert_eq!(slack.requests().len(), 1);

    let without_cluster = action("trial", "").run([&script]);
    without_cluster.exits(2);
    assert!(without_cluster.stdout.contains("KUBECONFIG"), "{}", without_cluster.stdout);

    let first = without_cluster.stdout.lines().next().unwrap();
    let token = first.strip_prefix("::stop-commands::").expect("the runner ignores commands in the output");
    assert!(token.len() == 32 && without_cluster.stdout.ends_with(&format!("\n::{token}::\n")));
}

#[test]
#[ignore = "needs git"]
fn the_action_fetches_the_base_and_annotates_the_line_of_a_new_fault() {
    let config = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: web\ndata:\n  mode: fast\n";
    let step = action("check", "").with_env("INPUT_BASE", "origin/main");
    step.write("origin/my apps/a,b.yaml", config);

    let history = "cd origin && git init -q -b main && git config user.name a && git config user.email a@example.com \
                   && git add . && git commit -qm base && git checkout -qb change && echo '  a%0Ab: c' >> my*/a,b.yaml \
                   && git commit -qam change && git clone -q --depth 1 \"file://$PWD\" ../checkout";
    step.run(["-c", history]).exits(0);

    let script = format!("cd checkout && bash '{ROOT}/.github/action/run.sh'");
    let ran = step.run(["-c", &script]);
    let annotation = ran.exits(1).lines().last().unwrap();
    assert!(
        annotation.starts_with("::error file=my apps/a%2Cb.yaml,line=7,title=ARRIVAL_REFUSED::"),
        "{}",
        ran.stdout
    );
    assert!(annotation.contains("a%250Ab") && annotation.contains("%0Ahelp: "), "{annotation}");
    assert!(step.read("checkout/summary.md").contains("my apps/a,b.yaml:7"));

    let quiet = step.run(["-c", &format!("export INPUT_ANNOTATE=false && {script}")]);
    assert!(!quiet.exits(1).contains("::error"));
}

/// Returns the environment of the install script on a platform, given as `uname -sm` prints it. The release `v1.2.3` is
/// a directory, and cargo only prints its arguments.
fn installer(platform: &str) -> Cli {
    let runner = Cli::new("/bin/bash");
    let (os, machine) = platform.split_once(' ').expect("two words");
    let uname = format!("case $1 in -s) echo {os};; -m) echo {machine};; esac");
    for (name, script) in [("uname", uname.as_str()), ("cargo", "echo cargo \"$@\"")] {
        let path = runner.write(&format!("bin/{name}"), format!("#!/bin/sh\n{script}\n"));
        std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
    }

    let directory = runner.directory().display().to_string();
    runner
        .with_env("PATH", &format!("{directory}/bin:/usr/bin:/bin"))
        .with_env("RUNNER_TEMP", &directory)
        .with_env("GITHUB_PATH", &format!("{directory}/path"))
        .with_env("GITHUB_SERVER_URL", &format!("file://{directory}"))
        .with_env("GITHUB_ACTION_PATH", "/action")
        .with_env("ACTION_REPOSITORY", "owner/repository")
        .with_env("ACTION_REF", "v1.2.3")
}

/// Adds a tarball whose binary contains the name of its target to the release, and returns its path.
fn publish(runner: &Cli, target: &str) -> String {
    let release = "owner/repository/releases/download/v1.2.3";
    let name = format!("seaworthy-1.2.3-{target}");
    runner.write(&format!("{release}/{name}/seaworthy"), target);

    let pack = format!("cd {release} && tar -czf $0.tar.gz $0 && sha256sum $0.tar.gz > $0.tar.gz.sha256");
    runner.run(["-c", &pack, &name]).exits(0);
    format!("{release}/{name}.tar.gz")
}

#[test]
#[ignore = "needs jq and linters"]
fn the_action_installs_the_release_of_its_platform_and_verifies_it() {
    let script = format!("{ROOT}/.github/action/install.sh");
    for (platform, target) in [
        ("Linux x86_64", "x86_64-unknown-linux-gnu"),
        ("Linux aarch64", "aarch64-unknown-linux-gnu"),
        ("Darwin x86_64", "x86_64-apple-darwin"),
        ("Darwin arm64", "aarch64-apple-darwin"),
    ] {
        let runner = installer(platform);
        publish(&runner, target);
        runner.run([&script]).exits(0);
        assert_eq!(runner.read("seaworthy/bin/seaworthy"), target);
        assert_eq!(runner.read("path"), format!("{}/seaworthy/bin\n", runner.directory().display()));

        let runner = installer(platform);
        runner.write(&publish(&runner, target), "a damaged download");
        assert!(runner.run([&script]).exits(1).contains(".tar.gz: FAILED"), "{platform}");
        assert!(!runner.directory().join("path").exists());
    }
}

#[test]
#[ignore = "needs jq and linters"]
fn the_action_builds_from_source_without_a_release_for_its_platform() {
    for platform in ["Darwin arm64", "Linux riscv64"] {
        let runner = installer(platform);
        publish(&runner, "x86_64-unknown-linux-gnu");

        let output = runner.run([format!("{ROOT}/.github/action/install.sh")]);
        assert!(output.exits(0).contains("cargo install --locked --path /action/crates/cli"), "{platform}");
    }
}

#[test]
#[ignore = "needs jq and linters"]
fn the_workflows_and_scripts_pass_their_linters() {
    with_tools(|| {
        let shellcheck = conda_program("shellcheck", "shellcheck")?;
        let scripts = ["annotate", "install", "run"].map(|name| format!("{ROOT}/.github/action/{name}.sh"));
        Cli::new(&shellcheck).run(scripts).exits(0);

        Cli::new(&shellcheck)
            .run(
                [".cargo/rustc.sh", ".ci/run", ".ci/sync", "xtask/time-test.sh", "examples/fleet/collect.sh"]
                    .map(testkit::in_workspace),
            )
            .exits(0);

        Cli::new(&shellcheck).run([testkit::in_crate("tests/fixtures/node-faults/run.sh")]).exits(0);

        let cluster = std::fs::read_dir(format!("{ROOT}/xtask/cluster")).expect("a committed directory");
        let cluster = cluster.map(|entry| entry.expect("a file").path());
        let scripts = cluster.filter(|path| path.extension().is_some_and(|extension| extension == "sh"));
        let tools = std::fs::read_dir(format!("{ROOT}/xtask/cluster/tools")).expect("a committed directory");
        Cli::new(&shellcheck).run(scripts.chain(tools.map(|entry| entry.expect("a file").path()))).exits(0);

        // In a repository that contains the action, actionlint also checks the inputs that the manual uses.
        let actionlint = Cli::new(conda_program("actionlint", "actionlint")?);
        let read = |path: &str| std::fs::read_to_string(format!("{ROOT}/{path}")).expect("a committed file");
        actionlint.write(".git/HEAD", "");
        actionlint.write("seaworthy/action.yml", read("action.yml"));
        actionlint.write(".github/setup/action.yml", read(".github/setup/action.yml"));
        for workflow in std::fs::read_dir(format!("{ROOT}/.github/workflows")).expect("a committed directory")
        {
            let path = format!(".github/workflows/{}", workflow.unwrap().file_name().display());
            actionlint.write(&path, read(&path));
        }

        let guide = read("docs/guides/ci.md");
        let examples: Vec<&str> =
            guide.split("```").filter_map(|block| block.strip_prefix("yaml\nname:")).collect();
        assert_eq!(examples.len(), 3);

        let action = regex::Regex::new(r"OWNER/seaworthy@\S+").unwrap();
        for (number, example) in examples.into_iter().enumerate() {
            let example = action.replace_all(example, "./seaworthy");
            actionlint.write(&format!(".github/workflows/example-{number}.yml"), format!("name:{example}"));
        }

        let matrix = read("examples/fleet/matrix.yml");
        actionlint
            .write(".github/workflows/fleet.yml", action.replace_all(&matrix, "./seaworthy").as_bytes());

        actionlint.run([format!("-shellcheck={}", shellcheck.display())]).exits(0);
        Ok(())
    });
}
