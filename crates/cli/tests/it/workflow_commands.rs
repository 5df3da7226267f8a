//! How a step of a workflow finds its commands, and what happens if one is missing.

use crate::common::workflow::{cli, expect, run};
use crate::workflow::can_run_steps;
use std::path::Path;

#[test]
#[ignore = "needs mount namespaces"]
fn steps_find_programs_of_path_in_the_hosts_temporary_directory() {
    if !can_run_steps() {
        return;
    }

    let tools = testkit::TestDir::new();
    std::os::unix::fs::symlink("/bin/sh", tools.path().join("own-shell")).expect("a symlink");
    let path = format!("{}:/usr/bin:/bin:/usr/sbin", tools.path().display());
    let (_, report) =
        run(&cli().with_env("PATH", &path), "  steps: [{name: it, shell: own-shell -c true}]\n", &[]);
    expect(&report, &[("it", "pass")]);
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_quoted_not_found_message_is_not_a_missing_command() {
    if !can_run_steps() {
        return;
    }

    let spec = r#"
  steps:
  - {name: quotes, shell: 'echo "/bin/sh: 1: migrate: not found"'}
  - {name: ignores, run: {command: [sh, -c, "no-such-tool || true"]}}
"#;
    expect(&run(&cli(), spec, &[]).1, &[("quotes", "pass"), ("ignores", "error")]);
}

#[test]
#[ignore = "needs mount namespaces and BusyBox"]
fn discarding_stderr_does_not_hide_a_missing_command() {
    let [Some(busybox), Some(dash)] = ["busybox", "dash"].map(testkit::find_tool) else {
        return testkit::skip("BusyBox or dash is not installed");
    };
    if !can_run_steps() {
        return;
    }

    let report = |shell: &Path, script: &str| {
        let cli = cli();
        let bin = cli.directory().join("bin");
        let without_bash =
            r#"mkdir "$0"; cd "$0"; ln -s /usr/bin/* .; ln -sf /usr/sbin/* .; rm -f bash; ln -sf "$1" sh"#;
        let linked =
            std::process::Command::new("sh").args(["-ec", without_bash]).arg(&bin).arg(shell).status();
        assert!(linked.expect("sh runs").success());

        let spec = format!("  steps: [{{name: it, shell: {script:?}}}]");
        run(&cli.with_env("PATH", &bin.to_string_lossy()), &spec, &[]).1
    };
    let has_gap =
        |report: &serde_json::Value| report["coverage"].to_string().contains("the commands of step it");

    let missing = "! no-such-tool 2>/dev/null";
    assert!(report(&busybox, missing).to_string().contains("command not found: no-such-tool"));
    assert!(has_gap(&report(&dash, missing)));
    assert!(has_gap(&report(&busybox, &format!("echo '{missing}' >test; sh test"))));

    for healthy in [report(&busybox, "! command -v no-such-tool 2>/dev/null"), report(&dash, "true")] {
        expect(&healthy, &[("it", "pass")]);
        assert!(!has_gap(&healthy), "{healthy}");
    }
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_step_can_have_a_path_without_the_hosts_programs() {
    if !can_run_steps() {
        return;
    }

    let spec = r#"
  container: {env: [{name: PATH, value: /opt/app/bin}]}
  steps:
  - {name: runs, shell: 'test "$PATH" = /opt/app/bin'}
  - {name: lacks, shell: ls}
"#;
    expect(&run(&cli(), spec, &[]).1, &[("runs", "pass"), ("lacks", "error")]);
}
