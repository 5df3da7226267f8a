//! `seaworthy drift`, which must give the same result for a live cluster and for files, and `check --watch`.

use crate::common::cli;
use crate::support::{discovery, json, kubeconfig};
use serde_json::Value;
use std::collections::BTreeSet;
use testkit::{HttpReply, HttpServer};

const DECLARED: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1', resources: {requests: {cpu: 1000m}}}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: default}
data: {level: info, mode: safe}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: reader, namespace: default}
";

/// Returns the findings without the field manager, which is unknown for files without `managedFields`.
fn found(report: &Value) -> BTreeSet<String> {
    let findings = report["chapters"][0]["checks"][0]["findings"].as_array().expect("a check with findings");
    let fields = |finding: &Value| {
        let of = |of: &Value| format!("{} {} {}", of["path"], of["observed"], of["expected"]);
        let all = finding["evidence"].as_array().expect("evidence").iter().map(of);
        all.collect::<Vec<String>>().join(", ")
    };
    findings.iter().map(|of| format!("{} {}: {}", of["code"], of["subject"], fields(of))).collect()
}

#[test]
#[ignore = "slow"]
fn a_live_cluster_and_files_give_the_same_result() {
    let cli = cli();
    cli.write("declared.yaml", DECLARED);
    let (running, _) = DECLARED.rsplit_once("---").expect("three documents");
    cli.write(
        "running.yaml",
        running.replace("replicas: 2", "replicas: 1").replace("level: info", "level: debug"),
    );
    let mut up = cli.spawn([
        "up",
        "--listen",
        "127.0.0.1:0",
        "--kubeconfig",
        "ship.yaml",
        "--manifests",
        "running.yaml",
    ]);
    up.wait_for_file("ship.yaml");
    let live =
        cli.run(["drift", "declared.yaml", "--kubeconfig", "ship.yaml", "--format", "json", "--show-values"]);
    let same = cli.run(["drift", "running.yaml", "--kubeconfig", "ship.yaml"]);
    up.terminate();
    let live = json(live.exits(1));
    assert!(same.exits(0).trim_end().ends_with("No drift found"), "{}", same.transcript());
    assert!(!live["notes"].to_string().contains("dry run failed"), "the server was asked: {}", live["notes"]);

    // A List of ServiceAccounts is taken as complete.
    let accounts = "---\nkind: ServiceAccountList\napiVersion: v1\nitems: []\n";
    cli.write("running.yaml", cli.read("running.yaml") + accounts);
    let files = cli.run([
        "drift",
        "declared.yaml",
        "--manifests",
        "running.yaml",
        "--format",
        "json",
        "--show-values",
    ]);
    let files = found(&json(files.exits(1)));
    let expected = [
        "\"OBJECT_CHANGED\" \"ConfigMap default/settings\": \"/data/level\" \"\\\"debug\\\"\" \"\\\"info\\\"\"",
        "\"OBJECT_CHANGED\" \"Deployment default/web\": \"/spec/replicas\" \"1\" \"2\"",
        "\"OBJECT_GONE\" \"ServiceAccount default/reader\": ",
    ];
    assert_eq!(files, expected.map(str::to_owned).into());
    assert_eq!(found(&live), files);
}

#[test]
fn a_warning_exits_with_1_and_points_at_its_manifest() {
    let cli = cli();
    let config = |level: &str| {
        format!(
            "kind: ConfigMap\napiVersion: v1\nmetadata: {{name: a, namespace: b}}\ndata: {{level: {level}}}\n"
        )
    };
    cli.write("declared.yaml", config("info"));
    cli.write("running.yaml", config("debug"));
    let drift = ["drift", "declared.yaml", "-f", "running.yaml"];
    let ran = cli.run(drift);
    assert_eq!(ran.exits(1).lines().last(), Some("Drift found"), "{}", ran.transcript());
    assert!(!ran.transcript().contains("strict"), "{}", ran.transcript());

    let report = json(cli.run([&drift[..], &["--format", "json"]].concat()).exits(1));
    assert_eq!(report["chapters"][0]["checks"][0]["findings"][0]["location"]["file"], "declared.yaml");

    let waived = cli.run([&drift[..], &["--waive", "OBJECT_CHANGED=debugging"]].concat());
    assert!(
        waived.exits(0).contains("No drift found, apart from 1 waived finding"),
        "{}",
        waived.transcript()
    );
}

#[test]
fn missing_input_is_reported() {
    let cli = cli();
    cli.write("a.yaml", "kind: ConfigMap\napiVersion: v1\nmetadata: {name: a, namespace: b}\n");
    cli.write("chart/deployment.yaml", "kind: Deployment\nspec: {{ .Values.spec }}\n");
    for (arguments, code, message) in [
        (&["drift", "--manifests", "a.yaml"][..], 2, "pass the manifests to compare with"),
        (&["drift", "none", "--manifests", "a.yaml"], 2, "none: no such file"),
        (&["drift", "chart", "--manifests", "a.yaml"], 2, "helm template"),
        (&["drift", "a.yaml", "--since", "a.yaml"], 2, "cannot be used with"),
    ] {
        let ran = cli.run(arguments);
        assert_eq!(ran.code, Some(code), "{}", ran.transcript());
        assert!(ran.stderr.contains(message), "{message:?} is not in:\n{}", ran.stderr);
    }
    // Files without any ServiceAccount do not prove that none exists.
    cli.write("declared.yaml", "kind: ServiceAccount\napiVersion: v1\nmetadata: {name: a, namespace: b}\n");
    let ran = cli.run(["drift", "declared.yaml", "--manifests", "a.yaml"]);
    assert!(ran.exits(3).contains("serviceaccounts could not be read"), "{}", ran.transcript());
}

#[test]
fn watch_reports_changes() {
    let cli = cli();
    let pod = |state: &str| {
        format!(
            "\
apiVersion: v1
kind: Pod
metadata: {{name: web, namespace: shop, creationTimestamp: '2026-01-31T08:00:00Z'}}
spec: {{nodeName: worker-1, containers: [{{name: app, image: web}}]}}
status: {{phase: Running, containerStatuses: [{{name: app, ready: true, restartCount: 9, state: {{{state}}}}}]}}
"
        )
    };
    // The file is replaced in one step, because the command may read it at any moment.
    let set_state = |state: &str| {
        let written = cli.write("next.yaml", pod(state));
        std::fs::rename(written, cli.directory().join("pod.yaml")).expect("the file is replaced");
    };

    set_state("running: {}");
    let watching = ["check", "--watch", "50ms", "--at", "2026-01-31T09:30:00Z", "-f", "pod.yaml"];
    let mut watching = cli.spawn(watching);
    watching.wait_for_stdout("No problems found in 1 pod");
    set_state("waiting: {reason: CrashLoopBackOff}");
    watching.wait_for_stdout("new  POD_CRASH_LOOP  Pod shop web");
    set_state("running: {}");
    watching.wait_for_stdout("gone  POD_CRASH_LOOP");
    let ended = watching.terminate();
    assert_eq!(ended.stdout.matches("POD_CRASH_LOOP").count(), 2, "{}", ended.transcript());
    let refused = cli.run(["check", "--watch", "-f", "pod.yaml", "--output", "report.json"]);
    assert!(refused.stderr.contains("--watch prints only text"), "{}", refused.transcript());
}

#[test]
fn a_cluster_without_declarations_is_never_proven() {
    let cli = cli();
    cli.write("running.yaml", DECLARED);
    assert_eq!(cli.run(["drift", "-f", "running.yaml"]).code, Some(2));

    let ran = cli.run(["drift", "-f", "running.yaml", "--allow-empty", "-o", "json"]);
    let report: Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    assert_eq!(report["verdict"]["result"], "nothing_wrong");
    assert_eq!(report["verdict"]["counts"]["checks_passed"], 0);
}

#[test]
fn a_forbidden_cluster_is_not_empty() {
    let server = HttpServer::start(|request| match request.path() {
        "/version" => HttpReply::json(200, r#"{"gitVersion": "v1.36.3"}"#),
        "/api" => discovery("", &["secrets Secret"]),
        "/apis" => discovery("apps", &["deployments Deployment"]),
        _ => HttpReply::json(403, r#"{"kind": "Status", "code": 403, "message": "you may not"}"#),
    });
    let cli = cli();
    cli.write("config", kubeconfig(&server.url()));

    let ran = cli.run(["drift", "--kubeconfig", "config", "--allow-empty"]);
    assert!(ran.code == Some(3) && ran.stderr.contains("deployments"), "{}", ran.transcript());
}
