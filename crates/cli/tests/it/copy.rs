//! `seaworthy copy`: taking, anonymizing, loading and comparing copies.

mod isolation;
mod load;
mod masking;

use crate::common::cli;
use testkit::{Cli, RunningProcess};

const CLUSTER: &str = r"
apiVersion: v1
kind: Namespace
metadata: {name: kube-system, uid: 11111111-2222-4333-8444-555555555555}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cart, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: cart}}
  template:
    metadata: {labels: {app: cart}}
    spec: {containers: [{name: cart, image: 'registry.shop.example/cart:1'}]}
---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {type: LoadBalancer, selector: {app: cart}, ports: [{port: 80}]}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: bills, namespace: shop}
spec:
  schedule: '@every 24h'
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: bills, image: 'registry.shop.example/bills:1'}]}}}}
---
apiVersion: v1
kind: Secret
metadata: {name: login, namespace: shop}
stringData: {password: hunter2-of-the-shop}
";

fn up<'a>(cli: &'a Cli, kubeconfig: &str, more: &[&str]) -> RunningProcess<'a> {
    drop(std::fs::remove_file(cli.directory().join(kubeconfig)));
    let own = ["up", "--listen", "127.0.0.1:0", "--nodes", "2", "--kubeconfig", kubeconfig];
    let mut running = cli.spawn(own.iter().chain(more));
    running.wait_for_file(kubeconfig);
    running
}

#[test]
#[ignore = "slow"]
fn a_renamed_copy_loads_into_another_cluster() {
    let cli = cli();
    cli.write("shop.yaml", CLUSTER);
    let names = "apiVersion: seaworthy.dev/v1alpha1\nkind: Names\nnames:\n- {from: shop, to: stage}\n- {from: nobody, to: x}\n";
    cli.write("names.yaml", names);
    let prod = up(&cli, "prod.yaml", &["--manifests", "shop.yaml", "--after", "1m"]);
    let taken = cli.run(["copy", "take", "--kubeconfig", "prod.yaml", "-o", "prod.tar.gz"]);
    assert!(taken.exits(0).ends_with("\nWrote prod.tar.gz\n"), "{}", taken.transcript());
    let back =
        cli.run(["copy", "load", "prod.tar.gz", "--kubeconfig", "prod.yaml", "--context", "seaworthy"]);
    assert_eq!(back.code, Some(2));
    assert!(
        back.stderr.contains("cannot load an archive into the cluster that it was taken from"),
        "{}",
        back.stderr
    );
    prod.terminate();

    let renamed =
        cli.run(["copy", "rename", "-f", "prod.tar.gz", "--map", "names.yaml", "-o", "stage.tar.gz"]);
    assert!(renamed.exits(0).contains("0 (not found)"), "{}", renamed.transcript());
    let shown = cli.run(["copy", "show", "stage.tar.gz"]);
    let stdout = shown.exits(0);
    assert!(
        stdout.contains("without the values of Secrets") && stdout.contains("Changes since then: renamed"),
        "{stdout}"
    );

    assert!(!stdout.contains("did not stream"), "objects are as they are stored: {stdout}");

    let stage = up(&cli, "stage.yaml", &[]);
    let target = ["--kubeconfig", "stage.yaml", "--context", "seaworthy", "--timeout", "60s"];
    let loaded = cli.run([&["copy", "load", "stage.tar.gz"], &target[..]].concat());
    let stdout = loaded.exits(0);
    assert!(stdout.contains("1 of 1 workload ready"), "{stdout}");
    let again = cli.run(["copy", "take", "--kubeconfig", "stage.yaml", "-o", "again.tar.gz"]);
    again.exits(0);
    let differs = cli.run(["copy", "diff", "./stage.tar.gz", "./again.tar.gz"]);
    let stdout = differs.exits(0);
    assert!(stdout.contains("the clusters differ in StorageClasses\n"), "{stdout}");
    stage.terminate();
}

#[test]
fn invalid_copy_input_is_reported() {
    let cli = cli();
    cli.write("not.tar.gz", "no archive");
    cli.write("names.yaml", "apiVersion: seaworthy.dev/v1alpha1\nkind: Names\nnames: [{from: a}]\n");
    let refused = |arguments: &[&str]| {
        let ran = cli.run(arguments.iter().copied());
        (ran.code, ran.stderr)
    };
    let (code, stderr) =
        refused(&["copy", "rename", "-f", "not.tar.gz", "--map", "names.yaml", "-o", "x.tar.gz"]);
    assert_eq!((code, stderr.contains("names.yaml:3:9: missing field \"to\"")), (Some(2), true), "{stderr}");
    let (code, stderr) = refused(&["copy", "take", "-f", "not.tar.gz", "-o", "x.tar.gz"]);
    assert_eq!((code, stderr.contains("copy take` needs a live cluster")), (Some(2), true), "{stderr}");
    cli.write("half.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n---\nkind: [broken\n");
    let truncated = cli.run(["copy", "anonymise", "-f", "half.yaml", "-o", "x.tar.gz"]);
    assert!(truncated.exits(3).contains("nothing was done"), "{}", truncated.transcript());
    let (code, _) = refused(&["copy", "show", "nowhere.tar.gz"]);
    assert_eq!(code, Some(2));
    assert!(!cli.directory().join("x.tar.gz").exists());
}

/// Returns the code and severity of each finding in a report.
fn codes(ran: &testkit::RunOutput) -> Vec<String> {
    let report: serde_json::Value = serde_json::from_str(&ran.stdout).expect("JSON");
    let list = |value: &serde_json::Value, field: &str| value[field].as_array().cloned().unwrap_or_default();
    let of = |chapter: &serde_json::Value| {
        let checks = list(chapter, "checks");
        checks.iter().chain([chapter]).flat_map(|of| list(of, "findings")).collect::<Vec<_>>()
    };
    let findings = list(&report, "chapters").iter().flat_map(of).collect::<Vec<_>>();
    let mut codes: Vec<String> =
        findings.iter().map(|of| format!("{} {}", of["outcome"], of["code"])).collect();
    codes.sort();
    codes
}

#[test]
#[ignore = "slow"]
fn an_anonymized_copy_has_the_same_findings() {
    let cli = cli();
    let harbor = testkit::in_crate("../core/rules/tests/fixtures/harbor");
    let made = cli.run(["copy", "anonymize", "-f", harbor, "-o", "nobody.tar.gz"]);
    let stdout = made.exits(0);
    assert!(stdout.contains("verified that none remains"), "{stdout}");
    let check = |path: &str| codes(&cli.run(["check", "-f", path, "--format", "json"]));
    let rehearse = |path: &str| {
        let upgrade =
            ["rehearse", "--from", "1.35", "--to", "1.36", "--controllers", "model", "--format", "json"];
        codes(&cli.run([&upgrade[..], &["-f", path]].concat()))
    };
    let checked = check(harbor);
    let rehearsed = rehearse(harbor);
    assert!(checked.len() > 20 && rehearsed.len() > 4, "{checked:?} {rehearsed:?}");
    assert_eq!(check("nobody.tar.gz"), checked);
    assert_eq!(rehearse("nobody.tar.gz"), rehearsed);
}
