//! The verdict and the formats of `trial --with`.

use crate::common::cli;
use crate::coverage::start_cluster;
use crate::support::json;
use testkit::Cli;

/// One node, of whose four CPUs another namespace has three, and a pod that is Pending.
const CLUSTER: &str = include_str!("../fixtures/changes/cluster.yaml");

fn deployment(cpu: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web}}, spec: {{selector: {{matchLabels: {{app: web}}}},
          template: {{metadata: {{labels: {{app: web}}}},
            spec: {{containers: [{{name: web, image: 'web:1', resources: {{requests: {{cpu: '{cpu}'}}}}}}]}}}}}}}}"
    )
}

fn with_change(manifests: &str) -> Cli {
    let cli = cli();
    cli.write("cluster.yaml", CLUSTER);
    cli.write("new.yaml", manifests);
    cli
}

#[track_caller]
fn trial(cli: &Cli, options: &str, code: i32) -> String {
    let command = format!("trial -f cluster.yaml --with new.yaml {options}");
    cli.run(command.split_whitespace()).exits(code).to_owned()
}

#[test]
#[ignore = "slow"]
fn existing_problems_count_only_with_an_upgrade() {
    let cli = with_change(&deployment("500m"));

    let text = trial(&cli, "", 0);
    assert!(
        text.lines().last().unwrap().starts_with("The change has no failures, but is not verified"),
        "{text}"
    );
    assert!(
        text.contains("that the cluster has without the change") && !text.contains("POD_UNSCHEDULABLE"),
        "{text}"
    );

    let report = json(&cli.read("seaworthy-report/report.json"));
    let checks = report["chapters"][0]["checks"].as_array().unwrap().iter();
    let mut findings = checks.flat_map(|check| check["findings"].as_array().unwrap());
    assert!(
        findings.any(|finding| finding["code"] == "POD_UNSCHEDULABLE" && finding["standing"] == "existing")
    );
    assert_eq!(report["decision"], "unknown");
    assert_eq!(report["chapters"][0]["outcome"], "skip");

    assert!(trial(&cli, "--to 1.35", 1).ends_with("the change could not be verified\n"));
}

#[test]
#[ignore = "slow"]
fn the_target_namespace_does_not_hide_the_pods_of_others() {
    let markdown = trial(&with_change(&deployment("2")), "-n shop -o md", 1);

    assert!(markdown.starts_with("### The change is not safe: 1 failure"), "{markdown}");
    assert!(markdown.contains("| Deployment shop/web | created | rollout stuck |"), "{markdown}");
    assert!(markdown.contains("Insufficient cpu") && !markdown.contains("lab/stuck"), "{markdown}");
}

#[test]
#[ignore = "slow"]
fn markdown_fits_a_comment_and_keeps_names_as_text() {
    let invalid =
        |at| format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: '<b>@team|{at:0200}'}}}}\n---\n");
    let markdown = trial(&with_change(&(0..300).map(invalid).collect::<String>()), "-o md", 1);

    assert!(markdown.chars().count() < 65_536 && markdown.contains("more findings"));
    assert!(!markdown.contains("<b>") && !markdown.contains("@team") && !markdown.contains("team|"));
}

#[test]
fn a_missing_tool_and_misplaced_values_are_usage_errors() {
    let cli = with_change(&deployment("1"));
    cli.write("chart/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}");
    cli.write("overlay/kustomization.yaml", "{resources: [../base], namePrefix: prod-}");
    cli.write("base/kustomization.yaml", "resources: [web.yaml]");
    cli.write("base/web.yaml", deployment("1"));
    let cli = cli.with_env("PATH", "/nonexistent");

    for (options, message) in [
        ("--with chart", "helm is not on the PATH"),
        ("--with overlay", "kubectl is not on the PATH"),
        ("--with chart --with new.yaml", "must be the only path"),
        ("--with new.yaml --set a=b", "need a Helm chart"),
    ] {
        let output = cli.run(format!("trial -f cluster.yaml {options}").split(' '));
        assert!(output.code == Some(2) && output.stderr.contains(message), "{}", output.transcript());
    }
}

/// Returns a Deployment with a PDB that allows one eviction. `pod` is added to the spec of its pods.
fn guarded(name: &str, replicas: u32, pod: &str) -> String {
    let selector = format!("selector: {{matchLabels: {{app: {name}}}}}");
    format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, spec: {{replicas: {replicas}, {selector},
          template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: app, image: 'app:1'}}], {pod}}}}}}}}}
---\n{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: {name}}}, spec: {{maxUnavailable: 1, {selector}}}}}\n"
    )
}

#[test]
#[ignore = "slow"]
fn only_the_risks_that_a_change_adds_are_reported_against_it() {
    let cli = cli();
    let _cluster = start_cluster(&cli, &(guarded("mailer", 1, "") + &guarded("web", 2, "")));
    let trial = |change: &str, options: &str, code| {
        cli.write("new.yaml", change);
        let command =
            format!("trial --kubeconfig config --controllers model --with new.yaml -o json {options}");
        json(cli.run(command.split_whitespace()).exits(code))
    };

    let both = guarded("mailer", 1, "hostname: new") + &guarded("web", 2, "hostname: new");
    let restart = trial(&both, "--strict --runbook book.md", 0);
    assert_eq!(restart["decision"], "go");
    assert!(cli.read("book.md").contains("Decision: Undecided"));

    let single = trial(&guarded("web", 1, ""), "", 0);
    let findings = single["chapters"].as_array().unwrap().last().unwrap()["findings"].to_string();
    assert!(findings.contains("LOSS_CAUSES_OUTAGE") && !findings.contains("mailer"), "{findings}");
    assert_eq!(
        single["assumptions"][0],
        "you accept a new single point of failure in Deployment default/web"
    );

    let pinned = guarded("web", 2, "nodeSelector: {kubernetes.io/hostname: node-1}");
    assert_eq!(trial(&pinned, "", 0)["decision"], "unknown");

    let blocked = trial(&pinned, "--to 1.35", 1);
    assert!(blocked["verdict"]["words"].as_str().unwrap().ends_with("the change is not safe"));

    let tight = guarded("web", 2, "").replace("maxUnavailable: 1", "maxUnavailable: 0");
    assert_eq!(trial(&tight, "", 0)["decision"], "unknown");
    assert_eq!(trial(&tight, "--waive UPGRADE_DRAIN_BLOCKED=planned", 0)["decision"], "go");
}

#[test]
#[ignore = "slow"]
fn a_grace_period_does_not_excuse_a_change_that_violates_a_rule() {
    let cli = with_change(&deployment("500m"));

    for (replicas, code) in [(2, 1), (1, 0)] {
        let rule = format!(
            "{{code: MIN_REPLICAS, message: too few, remedy: add one, severity: fail, kinds: [Deployment], grace: 2h,
              require: 'object.spec.replicas >= {replicas}'}}"
        );
        cli.write(
            "rules.yaml",
            format!("{{apiVersion: seaworthy.dev/v1alpha1, kind: RuleSet, rules: [{rule}]}}"),
        );
        trial(&cli, "--rules rules.yaml", code);
    }
}

#[test]
#[ignore = "slow"]
fn a_server_dry_run_reaches_the_webhooks_and_stores_nothing() {
    let webhook = "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: gate},
      webhooks: [{name: gate.example.com, sideEffects: None, admissionReviewVersions: [v1],
        clientConfig: {service: {name: absent, namespace: default}}, objectSelector: {matchLabels: {gate: closed}},
        rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]}]}";
    let cli = with_change(webhook);
    let mut cluster = cli.spawn(["up", "-f", "new.yaml", "--listen=127.0.0.1:0", "--kubeconfig=config"]);
    cluster.wait_for_file("config");

    // The webhook sees only a creation, so the second run also shows that the first stored nothing.
    for (gate, code) in [("open", 0), ("closed", 1)] {
        cli.write(
            "map.yaml",
            format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a, labels: {{gate: {gate}}}}}}}"),
        );
        let output = cli.run(
            "trial --kubeconfig=config --controllers=model --with=map.yaml --server-dry-run -v".split(' '),
        );
        assert_eq!(
            output.exits(code).contains("was rejected in a server dry run"),
            code == 1,
            "{}",
            output.transcript()
        );
    }
    trial(&cli, "--server-dry-run", 2);
}
