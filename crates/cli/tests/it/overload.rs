//! `simulate --find-limit`, cost profiles, and the arguments of `calibrate`.

use crate::common::cli;
use crate::support::json;
use std::os::unix::fs::PermissionsExt;
use testkit::Cli;

/// The server can serve ten requests per second.
const SCENARIO: &str = "\
apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: limit}
parameters: {rate: 4, retries: 0, verb: patch, cores: 1}
topology:
  controllerManagers: 0
  schedulers: 0
  provisioner: false
  costs: {profile: profile.yaml, cores: '${cores}'}
  clients:
  - {name: agent, verb: '${verb}', resource: configmaps, perSecond: '${rate}', appRetries: '${retries}', timeout: 2s, from: 1s}
objects: [{file: dump.yaml}]
deadlines: {liveness: 1m}
properties: [{rule: leaves-overload}]
";
const PROFILE: &str = "apiVersion: seaworthy.dev/v1alpha1\nkind: CostProfile\ncosts: {request: 95ms, apiserver: {reject: 5ms}}\n";

fn with_scenario() -> Cli {
    let cli = cli();
    cli.write("limit.yaml", SCENARIO);
    cli.write("profile.yaml", PROFILE);
    cli.write(
        "dump.yaml",
        "apiVersion: v1\nkind: List\nitems: [{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}]",
    );
    cli
}

/// Returns the last passing rate, the first failing rate, and the rate at which the server recovers.
fn limits(cli: &Cli, options: &str, code: i32) -> Vec<u32> {
    let command = format!("simulate limit.yaml --seeds 1 -o limit.json -o limit.html {options}");
    cli.run(command.split(' ')).exits(code);
    let report = json(&cli.read("limit.json"));
    let figures = report["chapters"][1]["figures"].as_array().cloned().unwrap_or_default();
    figures.iter().map(|figure| figure["value"].as_f64().unwrap() as u32).collect()
}

#[test]
#[ignore = "slow"]
fn the_limit_is_the_capacity_and_the_exit_code_is_that_of_the_starting_value() {
    let cli = with_scenario();
    assert_eq!(limits(&cli, "--find-limit rate", 0)[..2], [10, 11]);
    assert_eq!(limits(&cli, "--find-limit rate --param rate=15", 1)[..2], [10, 11]);
    assert_eq!(limits(&cli, "--find-limit cores --param rate=15 --param cores=4", 0), [2, 1]);
    assert_eq!(limits(&cli, "--find-limit rate=1..3", 0).len(), 0);
    assert!(cli.read("limit.html").contains("No property fails at any tested value of rate from 1 to 4"));
}

#[test]
#[ignore = "slow"]
fn retries_lower_the_rate_at_which_the_server_recovers_and_the_report_names_the_client() {
    let cli = with_scenario();
    let without = limits(&cli, "--find-limit rate", 0);
    let with = limits(&cli, "--find-limit rate --param retries=3", 0);
    assert!(with[1] == without[1] && with[2] < without[2], "{with:?} {without:?}");
    let page = cli.read("limit.html");
    for part in [
        "The requests of agent overload priority level workload-low",
        "Requests by client",
        "Queue wait times",
        "Longest latency by verb",
        "API server memory",
        "Write amplification",
    ] {
        assert!(page.contains(part), "{part}");
    }
}

#[track_caller]
fn assert_refused(cli: &Cli, command: &str, expected: &str) {
    let output = cli.run(command.split(' '));
    output.exits(2);
    assert!(output.stderr.contains(expected), "{}", output.stderr);
}

#[test]
fn an_invalid_parameter_or_profile_is_explained() {
    let cli = with_scenario();
    for (parameter, expected) in [
        ("rates", "did you mean \"rate\"?"),
        ("verb", "must be a positive number or duration"),
        ("rate=5", "expected a range"),
        ("rate=1..99999", "20000"),
    ] {
        assert_refused(&cli, &format!("simulate limit.yaml --find-limit {parameter}"), expected);
    }
    cli.write("profile.yaml", PROFILE.replace("95ms", "fast"));
    assert_refused(&cli, "simulate limit.yaml", "profile.yaml:3:");
}

#[test]
fn calibrate_names_the_binary_that_is_missing_or_too_old() {
    let cli = cli().with_env("PATH", "/nonexistent");
    let script = |name: &str, version: &str| {
        let path = cli.write(name, format!("#!/bin/sh\necho '{version}'\n"));
        std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
    };
    script("kv/etcd", "etcd Version: 3.4.16");
    assert_refused(&cli, "calibrate --binaries kv", "kube-apiserver");
    script("kv/1.34.3/kube-apiserver", "Kubernetes v1.34.3");
    assert_refused(&cli, "calibrate --binaries kv", "etcd 3.4.31, 3.5.13 or newer");
}
