//! `SEAWORTHY_LOG` and `SEAWORTHY_LOG_FORMAT`. The marker test in `safety` checks that logs are redacted.

use crate::common::cli;
use crate::support::json;

#[test]
#[ignore = "slow"]
fn the_debug_log_has_each_request_with_its_status_and_duration() {
    let server = cli();
    let mut running = server.spawn(["up", "--listen", "127.0.0.1:0", "--kubeconfig", "config"]);
    running.wait_for_file("config");
    let config = server.directory().join("config").display().to_string();
    let check = ["check", "--only", "pod-health", "--kubeconfig", &config];
    assert_eq!(cli().run(check).stderr, "");

    let text = cli().with_env("SEAWORTHY_LOG", "debug").run(check).stderr;
    let line = text.lines().find(|line| line.contains("/api/v1/pods")).unwrap_or_else(|| panic!("{text}"));
    assert!(["GET", "status=200", "duration"].iter().all(|part| line.contains(part)), "{line}");

    let lines =
        cli().with_env("SEAWORTHY_LOG", "debug").with_env("SEAWORTHY_LOG_FORMAT", "json").run(check).stderr;
    let events: Vec<_> = lines.lines().map(json).collect();
    assert!(events.iter().any(|event| event["level"] == "DEBUG" && event["status"] == 200), "{lines}");
}

#[test]
fn an_invalid_setting_is_a_usage_error() {
    for name in ["SEAWORTHY_LOG", "SEAWORTHY_LOG_FORMAT"] {
        let ran = cli().with_env(name, "loud").run(["codes"]);
        assert!(ran.code == Some(2) && ran.stderr.contains(name), "{}", ran.transcript());
    }
}
