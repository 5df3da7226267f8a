//! The flags that `trial` shares with `check` and `rehearse`.

use crate::common::cli;
use crate::support::{FakeCluster, json, kubeconfig, up};
use serde_json::Value;
use testkit::Cli;

const HEALTHY: &str = include_str!("../fixtures/verdicts/clusters/healthy.yaml");

const WEB: &str = "
{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {user: ada}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1', envFrom: [{secretRef: {name: login}}]}]}
";

fn output(cli: &Cli, command_line: &str, exit_code: i32) -> String {
    cli.run(command_line.split(' ')).exits(exit_code).to_owned()
}

fn health_checks(report: &Value) -> Vec<&str> {
    let checks = report["chapters"][0]["checks"].as_array().unwrap();
    checks.iter().map(|check| check["name"].as_str().unwrap()).collect()
}

#[test]
#[ignore = "slow"]
fn what_the_flags_leave_out_prevents_go_until_it_is_accepted() {
    let cli = cli();
    cli.write("web.yaml", WEB);
    let _cluster = up(&cli, &["-f", "web.yaml", "--after", "10m", "--kubernetes-version", "1.36"]);

    let run = |flags: &str, exit_code| {
        json(&output(&cli, &format!("{flags} --kubeconfig ship.yaml -o json"), exit_code))
    };
    let trial = |flags: &str, exit_code| run(&format!("trial --controllers model {flags}"), exit_code);

    assert_eq!(trial("--require-go --without-secrets", 3)["decision"], "unknown");

    cli.write(
        "seaworthy.yaml",
        "{apiVersion: seaworthy.dev/v1alpha1, kind: Config, accept: [{name: secrets, reason: policy}]}",
    );
    let whole = trial("--require-go --without-secrets --advice --logs --save-baseline known.json", 0);
    assert_eq!(whole["decision"], "go");
    assert_eq!(health_checks(&whole), health_checks(&run("check --advice --logs", 0)));

    let narrow = trial("--only pod-health --baseline known.json", 0);
    assert_eq!(narrow["decision"], "unknown");
    assert_eq!(health_checks(&narrow), ["pod-health"]);

    // The advice was not asked for again, so it is not gone.
    let compared = narrow["chapters"].as_array().unwrap().last().unwrap()["headline"].to_string();
    assert!(compared.contains(" 0 gone") && !compared.contains("could not"), "{compared}");
}

#[test]
#[ignore = "slow"]
fn selecting_a_workload_does_not_hide_a_drain_that_another_one_blocks() {
    let cli = cli();
    cli.write("dump/blocked.yaml", include_str!("../fixtures/blocked-sandbox.yaml"));
    cli.write("dump/web.yaml", WEB);

    assert!(
        output(&cli, "trial -f dump --controllers model deploy/web", 1).contains("UPGRADE_DRAIN_BLOCKED")
    );
    assert!(!output(&cli, "check -f dump deploy/web", 0).contains("BLOCK"));
}

#[test]
fn the_role_follows_the_flags() {
    let role = |flags: &str| output(&cli(), &format!("trial --rbac{flags}"), 0);
    let has = |flags: &str, resource: &str| {
        role(flags).split([' ', ',', '[', ']', '\n']).any(|word| word == resource)
    };

    assert!(has("", "secrets") && !has("", "pods/log"));
    assert!(has(" --logs", "pods/log"));
    assert!(!has(" --without-secrets", "secrets") && !has(" --require-secrets=false", "secrets"));
    assert_eq!(role(" --only pod-health"), role(""), "the simulation still needs the whole cluster");
}

#[test]
fn without_secrets_none_are_requested() {
    let server = FakeCluster::start();
    let cli = cli();
    cli.write("config", kubeconfig(&server.url()));
    let has_asked = || server.requests().iter().any(|request| request.path().ends_with("/secrets"));

    output(&cli, "trial --kubeconfig config --plan-only --without-secrets", 0);
    assert!(!has_asked());

    output(&cli, "trial --kubeconfig config --plan-only", 0);
    assert!(has_asked());
}

#[test]
fn plans_and_lists_are_those_of_rehearse_and_check() {
    let cli = cli();
    cli.write("dump.yaml", HEALTHY);

    for (other, flags) in [
        ("rehearse", "-f dump.yaml --plan-only --run ./upgrade.sh --query ./count.sh"),
        ("check", "--list --layer storage -o json"),
    ] {
        assert_eq!(output(&cli, &format!("trial {flags}"), 0), output(&cli, &format!("{other} {flags}"), 0));
    }
    assert!(!cli.directory().join("seaworthy-report").exists());
}

#[test]
fn flags_that_cannot_take_effect_are_usage_errors() {
    for (command_line, named) in [
        ("trial --require-go", "--require-go"),
        ("trial deploy/cart", "needs a cluster"),
        ("trial -f dump.yaml --require-go --plan-only", "--require-go"),
        ("trial -f dump.yaml --require-go --exit-zero", "--require-go"),
        ("trial -f dump.yaml --seed 2 --seeds 3", "--seeds"),
        ("rehearse --context none --plan plan.yaml --live --require-go", "--require-go"),
    ] {
        let refused = cli().run(command_line.split(' '));
        refused.exits(2);
        assert!(refused.stderr.contains(named), "{command_line}: {}", refused.stderr);
    }
}
