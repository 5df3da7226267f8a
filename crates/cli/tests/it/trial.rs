//! `seaworthy trial` and `seaworthy rehearse`, as a user runs them.

use crate::common::cli;
use crate::support::{FakeCluster, json, kubeconfig, well_formed};
use std::collections::BTreeSet;
use testkit::CratePath;

fn chapter<'a>(report: &'a serde_json::Value, id: &str) -> &'a serde_json::Value {
    let chapters = report["chapters"].as_array().expect("chapters");
    chapters.iter().find(|chapter| chapter["id"] == id).unwrap_or_else(|| panic!("no chapter {id}"))
}

#[test]
#[ignore = "slow"]
fn the_demo_fits_on_one_screen_and_writes_every_report_format() {
    let cli = cli();
    let text = cli.run(["demo"]).exits(0).to_owned();
    for wanted in ["Decision: No-go\n", "FAIL  Health", "FAIL  Upgrade", "POD_NOT_READY", "seaworthy check"] {
        assert!(text.contains(wanted), "{wanted} is not in:\n{text}");
    }
    assert!(!text.contains("Injected faults"), "{text}");
    assert!(
        text.ends_with("\nDemo cluster: found 13 of 13 injected problems; 0 false positives\n"),
        "{text}"
    );
    assert!(text.lines().count() <= 60, "{text}");
    let report = json(&cli.read("seaworthy-report/report.json"));
    assert_eq!(report["source"]["name"], "demo cluster, seed 1");
    let planted = chapter(&report, "validate")["checks"].as_array().expect("checks").iter();
    let standings = planted.flat_map(|check| check["findings"].as_array().expect("findings"));
    let standings: Vec<&str> =
        standings.map(|finding| finding["standing"].as_str().expect("a word")).collect();
    assert!(
        standings.len() >= 4 && standings.iter().all(|standing| *standing == "expected"),
        "{standings:?}"
    );
    well_formed(&cli.read("seaworthy-report/report.junit.xml"));
    assert!(cli.read("seaworthy-report/report.html").contains("<svg"), "the page shows the chart");
    assert!(cli.read("seaworthy-report/report.html").contains("id=\"runbook\""));
}

#[test]
#[ignore = "slow"]
fn the_seed_decides_the_report() {
    let cli = cli();
    let made = |seed: &str| cli.run(["trial", "--seed", seed, "-o", "json"]).exits(0).to_owned();
    let first = made("5");
    assert_eq!(json(&first)["command"], "trial", "without a source, trial runs the demo");
    assert!(!cli.directory().join("json").exists());
    assert_eq!(first, made("5"));
    assert_ne!(first, made("6"));
}

#[test]
#[ignore = "slow"]
fn an_omitted_fault_is_not_found() {
    let cli = cli();
    let text = cli.run(["demo", "-v", "--without", "memory-leak"]).exits(0).to_owned();
    assert!(!text.contains("POD_OOM_KILLED"), "{text}");
    assert!(text.contains("Injected faults") && text.contains("Healthy objects that look broken"), "{text}");
    let refused = cli.run(["trial", "--without", "earthquake"]);
    refused.exits(2);
    assert!(
        refused.stderr.contains("the demo cluster has no injected fault named \"earthquake\"; with random seed 1, the faults are memory-leak"),
        "{}",
        refused.stderr
    );
}

#[test]
#[ignore = "slow"]
fn an_existing_cluster_is_checked_and_tested_on_a_copy() {
    let cli = cli();
    cli.write("dump/all.yaml", include_str!("../fixtures/small-cluster.yaml"));
    // Most kinds are missing from the dump, so some checks are incomplete. Findings take precedence in the
    // exit code.
    let report = json(cli.run(["trial", "-f", "dump", "--format", "json"]).exits(1));
    let found = chapter(&report, "validate")["checks"][0]["findings"][0]["code"].as_str();
    assert_eq!(found, Some("POD_CRASH_LOOP"));
    let withstand = chapter(&report, "withstand");
    let prose = withstand["prose"].to_string();
    assert!(prose.contains("version, 1.35, was taken from its newest kubelet"), "{prose}");
    assert!(prose.contains("Deployment shop/web was scaled from 2 to 4 replicas"), "{prose}");
    assert!(
        prose.contains("1 object was not simulated") && prose.contains("Gadget (example.com/v1)"),
        "{prose}"
    );
    // In 1.35 the gate is off by default: two pods exist, and two more are created three times.
    assert_eq!(withstand["figures"][0]["value"], 8.0);
    assert_eq!(withstand["figures"][1]["value"], 4.0);
    let codes: Vec<(&str, &str)> = withstand["findings"]
        .as_array()
        .expect("findings")
        .iter()
        .map(|f| (f["code"].as_str().expect("text"), f["standing"].as_str().expect("text")))
        .collect();
    assert_eq!(codes, [("REPLICASET_RUNAWAY", "expected")]);
}

#[test]
fn manifests_without_server_set_fields_complete_a_trial() {
    let cli = cli();
    // A Deployment that was exported without its ReplicaSet, and neither has the defaults of its template.
    cli.write(
        "web.yaml",
        "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop, uid: d1, generation: 1, creationTimestamp: '2026-01-01T00:00:00Z'}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: 'web:1'}]}}
status: {replicas: 2, readyReplicas: 2, availableReplicas: 2, updatedReplicas: 2, observedGeneration: 1}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop, uid: s1, generation: 1, creationTimestamp: '2026-01-01T00:00:00Z'}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: 'db:1'}]}}
",
    );
    let report = json(cli.run(["trial", "-f", "web.yaml", "--format", "json"]).exits(0));
    let figures = chapter(&report, "withstand")["figures"].clone();
    assert_eq!((&figures[0]["value"], &figures[1]["value"]), (&8.0.into(), &4.0.into()), "{figures}");
}

#[test]
#[ignore = "slow"]
fn objects_missing_from_an_export_are_not_treated_as_deleted() {
    // The dump has neither the Deployment nor the node of the pods.
    let whole = include_str!("../fixtures/small-cluster.yaml");
    let is_kept =
        |document: &&str| !document.contains("kind: Deployment\n") && !document.contains("kind: Node\n");
    let part: Vec<&str> = whole.split("---\n").filter(is_kept).collect();
    let cli = cli();
    cli.write("dump/part.yaml", part.join("---\n"));
    let arguments =
        |dump: &'static str| ["trial", "-f", dump, "--at", "2026-01-31T09:30:00Z", "--format", "json"];
    let report = json(cli.run(arguments("dump")).exits(1));
    let withstand = chapter(&report, "withstand");
    let prose = withstand["prose"].to_string();
    assert!(prose.contains("ReplicaSet shop/web-abc was scaled from 2 to 4 replicas"), "{prose}");
    assert!(prose.contains("did not run: garbage-collector-controller"), "{prose}");
    assert_eq!(
        (&withstand["figures"][0]["value"], &withstand["figures"][1]["value"]),
        (&8.0.into(), &4.0.into())
    );
    assert_eq!(withstand["errors"], serde_json::json!([]));

    cli.write("pods/part.yaml", part[1..3].join("---\n"));
    let report = json(cli.run(arguments("pods")).exits(1));
    let skipped =
        chapter(&report, "withstand")["checks"][0]["skipped"].as_str().expect("a reason").to_owned();
    assert!(skipped.starts_with("the input has no ReplicaSet"), "{skipped}");
}

#[test]
#[ignore = "slow"]
fn a_live_cluster_is_only_read_and_skipped_tests_are_reported() {
    let server = FakeCluster::start();
    let cli = cli();
    cli.write("config", kubeconfig(&server.url()));
    let report =
        json(cli.run(["trial", "--kubeconfig", "config", "--context", "play", "--format", "json"]).exits(1));
    assert_eq!(report["source"]["kind"], "context");
    let validate = chapter(&report, "validate");
    assert_eq!(validate["checks"][0]["findings"][0]["code"], "POD_CRASH_LOOP");
    assert!(server.pages_of_pods() >= 3, "pods are read in pages");
    let withstand = chapter(&report, "withstand");
    assert_eq!(withstand["outcome"], "skip");
    assert!(
        withstand["checks"][0]["skipped"].as_str().expect("a reason").contains("no ReplicaSet"),
        "{withstand}"
    );
}

#[test]
#[ignore = "slow"]
fn bad_input_is_reported_and_leaves_no_report() {
    let cli = cli();
    cli.write("empty/.keep", "");
    cli.write("broken/a.yaml", "kind: [\n");
    cli.write("config", kubeconfig("https://127.0.0.1:1"));
    let cases: [(&[&str], i32, &str); 7] = [
        (&["trial", "-f", "nowhere"], 2, "nowhere"),
        (&["trial", "-f", "empty"], 3, "empty"),
        (&["trial", "--kubeconfig", "config"], 3, "127.0.0.1:1"),
        (&["trial", "--namespace", "shop"], 2, "--namespace needs a cluster"),
        (&["trial", "-f", "empty", "--without", "memory-leak"], 2, "--without"),
        (&["trial", "--seed", "many"], 2, "many"),
        (&["trial", "-o", "config"], 2, "another directory"),
    ];
    for (arguments, code, expected) in cases {
        let ran = cli.run(arguments.iter().copied());
        ran.exits(code);
        assert!(ran.stderr.contains(expected), "{arguments:?}: {}", ran.stderr);
    }
    let text = cli.run(["trial", "-f", "broken"]).exits(3).to_owned();
    assert!(text.contains("broken/a.yaml"), "{text}");
}

#[test]
#[ignore = "slow"]
fn an_upgrade_is_rehearsed_by_a_plan_that_can_be_edited() {
    let cli = cli();
    cli.write("dump/all.yaml", include_str!("../fixtures/small-cluster.yaml"));
    let source = ["--manifests", "dump", "--at", "2026-01-31T09:30:00Z"];
    let with = |arguments: &[&'static str]| [&["rehearse"], arguments, &source[..]].concat();
    let plan = cli.run(with(&["--from", "1.35", "--to", "1.36.3", "--plan-only"])).exits(0).to_owned();
    assert!(plan.contains("kind: UpgradePlan\n") && plan.contains("upgrade: apiServers\n"), "{plan}");

    cli.write("plan.yaml", plan.replace("soak: 10m", "soak: 2m"));
    let planned = cli.run(with(&["--plan", "plan.yaml", "--controllers", "model", "--format", "json"]));
    let report = json(&planned.stdout);
    let ids: Vec<&str> = report["chapters"]
        .as_array()
        .expect("chapters")
        .iter()
        .map(|of| of["id"].as_str().expect("an id"))
        .collect();
    assert_eq!(ids, ["rehearse-1.36", "back-from-1.36"], "{}", planned.stderr);
    let first = &report["chapters"][0]["tables"][0]["rows"][0];
    assert_eq!((&first[0], &first[1]), (&"API servers to 1.36.3".into(), &"2 min".into()));

    cli.write("wrong.yaml", plan.replace("soak: 10m", "soka: 2m"));
    for (arguments, expected) in [
        (with(&["--plan", "wrong.yaml"]), "unknown field \"soka\"; did you mean \"soak\"?"),
        (with(&["--from", "1.36", "--to", "1.35"]), "the target version is older than the cluster"),
        (with(&["--to", "1.99"]), "1.99"),
        (with(&["--plan", "plan.yaml", "--to", "1.36"]), "cannot be used with"),
        (vec!["rehearse", "--to", "1.36"], "no cluster was selected"),
    ] {
        let refused = cli.run(&arguments);
        refused.exits(2);
        assert!(refused.stderr.contains(expected), "{arguments:?}: {}", refused.stderr);
    }
}

/// Returns the findings that block an upgrade from 1.36 to 1.37, as code and object name.
fn causes(cli: &testkit::Cli) -> BTreeSet<String> {
    let arguments =
        ["rehearse", "--from", "1.36", "--to", "1.37", "--controllers", "model", "--manifests", "dump"];
    let report = json(
        cli.run([&arguments[..], &["--at", "2026-02-01T12:00:00Z", "--format", "json"]].concat()).exits(1),
    );
    let there = chapter(&report, "rehearse-1.37");
    let of_checks =
        there["checks"].as_array().expect("checks").iter().filter_map(|check| check["findings"].as_array());
    let findings = of_checks.chain(there["findings"].as_array()).flatten();
    findings.map(|of| format!("{} {}", of["code"], of["object"]["name"]).replace('"', "")).collect()
}

#[test]
#[ignore = "slow"]
fn causes_of_failed_upgrades_are_found_without_false_positives() {
    let cli = cli();
    cli.write("dump/all.json", include_str!("../fixtures/upgrade-causes.json"));
    let found = causes(&cli);
    let wanted = [
        "LABEL_GONE reflectors",
        "UPGRADE_API_REMOVED old",
        "UPGRADE_DRAIN_BLOCKED web",
        "UPGRADE_GATE_REFUSED kube-apiserver-n1",
        "UPGRADE_RELEASE_BROKEN old",
        "UPGRADE_SERVICE_SILENT alone",
        "UPGRADE_VERSION_STORED bgppeers.net.example.com",
        "VOLUME_ON_LOST_NODE left",
    ];
    assert_eq!(found.iter().map(String::as_str).collect::<Vec<_>>(), wanted);

    // The only pod of a mandatory pod admission webhook is on the first node, so no evicted pod can be
    // recreated.
    let webhook = "\
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: alone, uid: w-alone, creationTimestamp: '2026-01-01T00:00:00Z'}
webhooks:
- name: alone.example.com
  failurePolicy: Fail
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: {service: {namespace: guard, name: alone, port: 443}}
  rules: [{apiGroups: [''], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
";
    cli.write("dump/webhook.yaml", webhook);
    let found = causes(&cli);
    for wanted in ["UPGRADE_WEBHOOK_ALONE alone", "WEBHOOK_DOWN alone", "UPGRADE_TEST_FAILED a Job runs"] {
        assert!(found.contains(wanted), "{wanted} is not among {found:?}");
    }
}

static HARBOR: CratePath = CratePath::new("../core/rules/tests/fixtures/harbor");

fn cluster(name: &str) -> String {
    format!("{}/tests/fixtures/verdicts/clusters/{name}.yaml", testkit::crate_directory())
}

#[test]
#[ignore = "slow"]
fn the_upgrade_headline_counts_what_it_lists_and_a_lost_zone_is_shown_as_the_zone() {
    let report = json(cli().run(["trial", "-f", HARBOR.as_str(), "-o", "json"]).exits(1));
    let upgrade = chapter(&report, "rehearse");
    let claims = upgrade["claims"]["items"].as_array().expect("claims");
    let findings = upgrade["findings"].as_array().expect("findings");
    let blockers = findings.iter().filter(|finding| finding["code"] == "UPGRADE_DRAIN_BLOCKED").count();

    let headline = upgrade["headline"].as_str().expect("a headline");
    assert!(headline.contains(&format!(" of {} workloads stay up", claims.len())), "{headline}");
    assert!(headline.contains(&format!("{blockers} block the drain")), "{headline}");
    assert!(headline.contains("WEBHOOK_DOWN (listed under Health)"), "{headline}");

    let losses = chapter(&report, "withstand")["findings"].as_array().expect("findings");
    let zone = losses.iter().find(|finding| finding["shown_as"] == "Zone zone-a").expect("the zone");
    assert_eq!(zone["object"]["name"], "cp-1");
    assert_eq!(zone["subject"], "Zone zone-a", "that Node has a finding of its own");
}

#[test]
#[ignore = "slow"]
fn the_last_line_says_what_blocks_an_upgrade_and_exit_zero_ignores_it() {
    let cli = cli();
    let dump = cluster("budget-blocks");
    let arguments = ["rehearse", "--to", "1.35", "--controllers", "model", "-v", "-f", &dump];
    let text = cli.run(arguments).exits(1).to_owned();
    assert!(text.ends_with("\nUpgrade to 1.35 is blocked by 1 problem\n"), "{text}");
    let at = |wanted: &str| text.find(wanted).unwrap_or_else(|| panic!("{wanted} is not in:\n{text}"));
    assert!(at("UPGRADE_DRAIN_BLOCKED") < at("Simulated controllers were used"), "{text}");
    at("Removed APIs: none in use");
    assert!(!text.contains("does not serve by default"), "{text}");
    cli.run(arguments.into_iter().chain(["--exit-zero"])).exits(0);
}

#[test]
#[ignore = "slow"]
fn a_rehearsal_without_drains_says_so() {
    let dump = cluster("fargate");
    let ran = cli().run(["rehearse", "--to", "1.35", "--controllers", "model", "-f", &dump]);
    let text = ran.exits(0);
    assert!(text.replace("\n      ", " ").contains("node upgrade not rehearsed"), "{text}");
    assert!(text.contains("\nControl plane upgrade to 1.35 passed in simulation"), "{text}");
}
