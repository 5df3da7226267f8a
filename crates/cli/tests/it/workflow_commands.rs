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
  - {name: quotes-and-calls, shell: 'echo "sh: 1: date: not found"; date'}
  - {name: ignores, run: {command: [sh, -c, "no-such-tool || true"]}}
"#;
    let (_, report) = run(&cli(), spec, &[]);
    expect(&report, &[("quotes", "pass"), ("quotes-and-calls", "pass"), ("ignores", "error")]);

    let (_, report) = run(&cli(), "  steps: [{name: it, run: {command: [sh, -c, no-such-tool]}}]", &[]);
    assert!(report.to_string().contains("command not found: no-such-tool"), "{report}");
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
        |report: &serde_json::Value| report["coverage"].to_string().contains("the result of step it");

    let missing = "! no-such-tool 2>/dev/null";
    assert!(report(&busybox, missing).to_string().contains("command not found: no-such-tool"));
    assert!(has_gap(&report(&dash, missing)));
    assert!(has_gap(&report(&busybox, &format!("echo '{missing}' >test; sh test"))));

    for healthy in [report(&busybox, "! command -v no-such-tool 2>/dev/null"), report(&dash, "true")] {
        expect(&healthy, &[("it", "pass")]);
        assert!(!has_gap(&healthy), "{healthy}");
        assert_eq!(healthy["verdict"]["result"], "proven");
    }
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_script_file_is_not_verified_however_it_is_called() {
    if !can_run_steps() {
        return;
    }

    let spec = r##"
  content:
    files:
    - {path: /data/bin/smoke, mode: 493, content: "#!/bin/sh\n! no-such-tool 2>/dev/null\n"}
    - {path: /data/bin/plain, mode: 493, content: "! no-such-tool 2>/dev/null\n"}
    - {path: /data/text, mode: 420, content: "#!/bin/sh\n! no-such-tool 2>/dev/null\n"}
  container: {env: [{name: PATH, value: "/data/bin:/usr/bin:/bin"}]}
  steps:
  - {name: hidden-path, shell: /data/bin/smoke}
  - {name: hidden-name, shell: 'true && smoke | cat'}
  - {name: hidden-command, run: {command: [smoke]}}
  - {name: hidden-no-shebang, run: {command: [plain]}}
  - {name: hidden-variable, shell: 'A=smoke; "$A"'}
  - {name: hidden-substitution, shell: 'echo "$(echo "$(smoke)")"'}
  - {name: hidden-after-assignment, shell: 'A=$(date) smoke'}
  - {name: hidden-after-comment, shell: "true # it's next\nsmoke # that's all"}
  - {name: hidden-created, shell: 'cd bin; cp smoke new; new'}
  - {name: hidden-launcher, shell: timeout 60 smoke}
  - {name: hidden-argument, shell: 'find . -name bin -exec /data/bin/smoke {} +'}
  - {name: hidden-other-launcher, shell: ionice smoke}
  - {name: hidden-relative, shell: 'cd bin; ionice ./smoke'}
  - {name: hidden-escaped-quote, shell: "echo $'a\\''; smoke; echo 'b'"}
  - {name: hidden-short-loop, shell: 'set -- a; for b do smoke; done'}
  - {name: hidden-make, shell: make --version}
  - {name: hidden-directory, shell: run-parts --test /data/bin}
  - {name: hidden-not-executable, shell: rbash /data/text}
  - {name: verified-text, shell: "echo 'a; smoke' \"b | smoke\" \\\n smoke 2>&1 # ; smoke"}
  - {name: verified-loop, shell: 'for a in 1 2; do if [ "$(/bin/date)" ]; then b=$((a + 1)); fi; done'}
  - {name: verified-command, run: {command: [ls, /data]}}
  - {name: verified-inline, run: {command: [sh, -ec, 'ls; date']}}
"##;
    expect_gaps_for_hidden_steps(spec);
}

/// Runs steps of one line each, and asserts that exactly those whose names start with `hidden` are not verified.
#[track_caller]
fn expect_gaps_for_hidden_steps(spec: &str) {
    let (_, report) = run(&cli(), spec, &[]);

    let coverage = report["coverage"].to_string();
    for name in spec.lines().filter_map(|line| line.strip_prefix("  - {name: ")?.split(',').next()) {
        let has_gap = coverage.contains(&format!("the result of step {name}\""));
        assert_eq!(has_gap, name.starts_with("hidden"), "{name}: {coverage}");
    }
    assert!(report["chapters"][0]["prose"][0].to_string().contains(", because "), "{report}");
    assert_eq!(report["verdict"]["result"], "nothing_wrong", "{report}");
}

#[test]
#[ignore = "needs mount namespaces"]
fn an_exit_code_that_can_hide_a_failure_is_not_verified() {
    if !can_run_steps() {
        return;
    }

    expect_gaps_for_hidden_steps(
        r#"
  steps:
  - {name: verified-pipefail, shell: "set -euo pipefail\ndate | cat"}
  - {name: verified-search, shell: 'date | cat | grep -q :'}
  - {name: verified-input, shell: 'echo "a|b" | cat || true'}
  - {name: hidden-pipe, shell: 'false | cat'}
  - {name: hidden-without-set-e, run: {command: [sh, -c, 'echo start; false; echo end']}}
  - {name: hidden-list, shell: "false && echo ok\necho end"}
  - {name: hidden-shell-error, shell: 'if [ null -gt 0 ]; then exit 1; fi'}
  - {name: hidden-no-workers, parallel: {count: 0, shell: 'false'}}
  - {name: hidden-not-found, shell: 'ionice no-such-tool || true'}
  - {name: hidden-empty-script, shell: '# later'}
  - {name: hidden-no-command, container: {command: ["false"]}}
  - {name: verified-negative, negative: true, shell: 'false'}
  - {name: hidden-syntax-error, negative: true, shell: 'true; done'}
  - {name: hidden-timeout, negative: true, timeout: 1s, shell: sleep 60}
  - {name: hidden-in-group, negative: true, steps: [{shell: 'ionice no-such-tool || false'}]}
"#,
    );
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_step_is_no_more_verified_than_its_junit_reports_and_seaworthy_commands() {
    if !can_run_steps() {
        return;
    }

    expect_gaps_for_hidden_steps(
        r#"
  container: {workingDir: /data}
  content:
    files:
    - {path: passed.xml, content: '<testsuite><testcase name="a"/></testsuite>'}
    - {path: failed.xml, content: '<testsuite><testcase name="a"><failure/></testcase></testsuite>'}
    - {path: skipped.xml, content: '<testsuite><testcase name="a"><skipped/></testcase></testsuite>'}
    - {path: empty.xml, content: ' '}
    - {path: cut.xml, content: '<testsuite><testcase name="a"/>'}
    - path: inner.yaml
      content: |
        {apiVersion: testworkflows.testkube.io/v1, kind: TestWorkflow, metadata: {name: waits}, spec: {steps: [{delay: 1ms}]}}
  steps:
  - {name: verified-tests, shell: 'true', artifacts: {paths: [passed.xml, skipped.xml]}}
  - {name: verified-optional, optional: true, shell: 'false'}
  - {name: verified-report-of-optional, artifacts: {paths: [failed.xml]}}
  - {name: hidden-failed, shell: 'true', artifacts: {paths: [failed.xml]}}
  - {name: hidden-skipped, shell: 'true', artifacts: {paths: [skipped.xml]}}
  - {name: hidden-cut, shell: 'true', artifacts: {paths: [cut.xml]}}
  - {name: hidden-empty, shell: 'true', artifacts: {paths: [empty.xml, passed.xml]}}
  - {name: hidden-absent, shell: 'true', artifacts: {paths: ['out/*.xml']}}
  - {name: hidden-compressed, shell: 'true', artifacts: {paths: [failed.xml], compress: {name: all}}}
  - {name: verified-no-screenshots, shell: 'true', artifacts: {paths: ['*.png']}}
  - {name: verified-seaworthy, shell: seaworthy workflow lint inner.yaml}
  - {name: hidden-ignored, shell: 'seaworthy workflow lint absent.yaml >/dev/null 2>&1 || true'}
  - {name: hidden-partial, run: {command: [seaworthy, workflow, run, inner.yaml]}}
"#,
    );
}

#[test]
#[ignore = "needs mount namespaces"]
fn an_unknown_program_is_verified_only_by_its_junit_report() {
    if !can_run_steps() {
        return;
    }

    expect_gaps_for_hidden_steps(
        r#"
  container: {workingDir: /data}
  content:
    files:
    - {path: a.xml, content: '<testsuite><testcase name="a"/></testsuite>'}
    - {path: b.xml, content: '<testsuite><testcase name="b"/></testsuite>'}
    - {path: c.xml, content: '<testsuite><testcase name="c"/></testsuite>'}
  steps:
  - {name: hidden-interpreter, run: {command: [awk, 'BEGIN { system("no-such-tool 2>/dev/null") }']}}
  - {name: hidden-negative, negative: true, shell: "awk 'BEGIN { exit 1 }'"}
  - {name: hidden-curl, shell: 'curl -sS file:///dev/null'}
  - {name: verified-curl, shell: 'curl -fsS file:///dev/null'}
  - {name: hidden-unrelated-test, shell: 'test -d /data; curl -s file:///dev/null'}
  - {name: verified-output, shell: 'curl -fs file:///data/a.xml | grep -q testcase'}
  - {name: verified-own-report, shell: "awk 'BEGIN {}'", artifacts: {paths: [a.xml]}}
  - {name: hidden-old-report, shell: "awk 'BEGIN {}'", artifacts: {paths: [a.xml]}}
  - {name: hidden-earlier, shell: "awk 'BEGIN {}'"}
  - {name: verified-later-report, shell: "awk 'BEGIN {}'"}
  - {name: verified-save, artifacts: {paths: [b.xml]}}
  - {name: hidden-despite-report, shell: "awk 'BEGIN { exit 1 }' | cat", artifacts: {paths: [c.xml]}}
"#,
    );
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_skipped_step_is_not_verified_unless_it_handles_a_failure() {
    if !can_run_steps() {
        return;
    }

    expect_gaps_for_hidden_steps(
        r#"
  config: {env: {type: string, default: prod}}
  steps:
  - {name: verified-runs, condition: 'config.env == "prod"', shell: 'true'}
  - {name: hidden-typo, condition: 'config.env == "production"', shell: 'false'}
  - {name: hidden-group, condition: 'passed && config.env == ""', steps: [{shell: 'false'}]}
  - {name: verified-logs, condition: failed, shell: 'false'}
  - {name: verified-logs-of-prod, condition: 'config.env == "prod" && !passed', shell: 'false'}
"#,
    );
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_workflow_that_runs_no_command_is_not_proven() {
    if !can_run_steps() {
        return;
    }

    let result = |spec: &str| run(&cli(), spec, &[]).1["verdict"]["result"].clone();
    let with_condition = |condition: &str| {
        format!("  steps: [{{condition: '{condition}', shell: 'true'}}, {{artifacts: {{paths: ['*']}}}}]")
    };

    assert_eq!(result("  steps: []"), "could_not_look");
    assert_eq!(result("  steps: [{name: it, container: {command: ['false']}}]"), "could_not_look");
    assert_eq!(result("  steps: [{optional: true, shell: 'false'}]"), "nothing_wrong");
    assert_eq!(result("  steps: [{run: {command: [sh, -c], args: [echo, 'a; false']}}]"), "nothing_wrong");
    assert_eq!(result(&with_condition("false")), "nothing_wrong");
    assert_eq!(result(&with_condition("true")), "proven");

    for setting in ["paused: true", "timeout: 1m"] {
        let spec = format!("  steps: [{{parallel: {{count: 2, {setting}, steps: [{{shell: 'true'}}]}}}}]");
        assert_eq!(result(&spec), "proven", "{setting}");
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
