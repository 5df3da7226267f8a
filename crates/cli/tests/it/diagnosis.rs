//! What `check` says during an incident: the causes of findings, `--no-grace` and `--logs`.

use crate::common::cli;
use crate::support::{CRASHING, json, kubeconfig};
use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::Path;
use testkit::{Cli, CratePath, HttpReply, HttpServer};

static CRATE: CratePath = CratePath::new("");
const FATAL: &str = "FATAL: cannot log in to postgres://app:hunter2@db for customer 4711";

fn check_case(cli: &Cli, name: &str, more: &[&str]) -> testkit::RunOutput {
    let path = format!("{CRATE}/tests/fixtures/diagnosis/{name}");
    cli.run([&["check", "-f", &path, "--at", "2026-06-10T12:00:00Z"], more].concat())
}

/// Starts an API server that has one crashing pod, and answers a request for its log with a status.
fn cluster_with_log(cli: &Cli, status: u16) -> HttpServer {
    let pod = object::yaml::parse_all(CRASHING).unwrap().remove(0);

    let server = HttpServer::start(move |request| match request.path() {
        "/version" => HttpReply::json(200, r#"{"gitVersion": "v1.34.3"}"#),
        "/api" => HttpReply::json(200, r#"{"kind": "APIVersions", "versions": ["v1"]}"#),
        "/apis" => HttpReply::json(200, r#"{"kind": "APIGroupList", "groups": []}"#),
        "/api/v1" => {
            let pods = r#"{"name": "pods", "kind": "Pod", "namespaced": true, "verbs": ["list"]}"#;
            HttpReply::json(
                200,
                format!(r#"{{"kind": "APIResourceList", "groupVersion": "v1", "resources": [{pods}]}}"#),
            )
        }
        "/api/v1/pods" => {
            HttpReply::json(200, format!(r#"{{"apiVersion": "v1", "kind": "PodList", "items": [{pod}]}}"#))
        }
        "/api/v1/namespaces/shop/pods/search/log" => {
            HttpReply::json(status, format!("2026-01-31T09:29:00Z {FATAL}\n"))
        }
        _ => HttpReply::json(404, "{}"),
    });
    cli.write("kubeconfig", kubeconfig(&server.url()));
    server
}

#[test]
fn each_incident_is_reported_with_its_cause() {
    let cli = cli();
    let cases = Path::new(CRATE.as_str()).join("tests/fixtures/diagnosis").read_dir().unwrap();
    let names: BTreeSet<String> =
        cases.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();

    let mut text = String::new();
    for name in names {
        let report = report::write::from_json(&check_case(&cli, &name, &["--format=json"]).stdout).unwrap();

        writeln!(text, "== {name}: exit {}", report.verdict.exit_code).unwrap();
        for finding in report.ranked() {
            writeln!(
                text,
                "{} {} {}: {}",
                finding.outcome,
                finding.code,
                finding.shown_object(),
                finding.title
            )
            .unwrap();
            for observation in &finding.diagnosis {
                writeln!(text, "  {observation}").unwrap();
            }
        }
    }
    testkit::expect_file("tests/fixtures/diagnosis.txt", &text);
}

#[test]
fn without_grace_periods_a_recent_outage_fails() {
    let cli = cli();

    assert!(check_case(&cli, "outage-node-down-3m.yaml", &[]).exits(0).contains("WARN  node-health"));
    assert!(
        check_case(&cli, "outage-node-down-3m.yaml", &["--no-grace"]).exits(1).contains("FAIL  node-health")
    );
}

#[test]
fn logs_are_read_only_on_request_and_within_limits() {
    let cli = cli();
    let server = cluster_with_log(&cli, 200);
    let log_requests = || {
        server.requests().into_iter().filter(|request| request.path().ends_with("/log")).collect::<Vec<_>>()
    };
    let check = |more: &[&str]| {
        cli.run([&["check", "--kubeconfig", "kubeconfig", "--only", "pod-health"], more].concat())
    };

    assert!(check(&[]).exits(1).contains("or add --logs"));
    assert!(log_requests().is_empty());

    let ran = check(&["--logs", "--param", "log-health.containers=1"]);
    assert!(ran.exits(1).contains("log: FATAL: cannot log in to postgres://app:*****@db"), "{}", ran.stdout);
    assert!(
        !ran.stdout.contains("add --logs") && ran.stdout.contains("excluded: 1 container log"),
        "{}",
        ran.stdout
    );

    let [request] = &log_requests()[..] else { panic!("the limit is one log") };
    assert!(request.parameter("tailLines").is_some() && request.parameter("limitBytes").is_some());
}

#[test]
fn forbidden_logs_are_no_pass() {
    let cli = cli();
    let _server = cluster_with_log(&cli, 403);

    let ran = cli.run(["check", "--kubeconfig", "kubeconfig", "--only", "log-health"]);
    assert!(ran.exits(3).contains("pods/log"), "{}", ran.stdout);

    let role = |more: &[&str]| cli.run([&["check", "--rbac"], more].concat()).exits(0).contains("pods/log");
    assert!(role(&["--logs"]) && !role(&[]));
}

#[test]
fn the_logs_of_a_dump_reach_a_notification_only_on_request() {
    let receiver = HttpServer::start(|_| HttpReply::json(200, "ok"));
    let cli = cli().with_env("HOOK", &receiver.url());

    let marker = "logs for container app of pod shop/search ====";
    let log = format!("==== START {marker}\nstarting\n{FATAL}==== END {marker}\n");
    cli.write("dump.txt", format!("{CRASHING}{log}"));
    cli.write("directory/pods.yaml", CRASHING);
    cli.write("directory/shop/search/logs.txt", log);

    for (dump, flag, is_sent) in [("dump.txt", "--strict", false), ("directory", "--notify-logs", true)] {
        let ran = cli.run(["check", "-f", dump, "--logs", "--webhook=env:HOOK", "--slack=env:HOOK", flag]);
        assert!(ran.exits(1).contains("customer 4711"), "{}", ran.stdout);

        for request in receiver.requests().iter().rev().take(2) {
            let body = json(&request.body).to_string();
            assert_eq!(body.contains("customer 4711"), is_sent, "{body}");
            assert!(!body.contains("hunter2"), "{body}");
        }
    }
}
