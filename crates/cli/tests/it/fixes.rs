//! `seaworthy trial --fixes`, as a user runs it.

use crate::common::cli;
use crate::support::{json, up};
use serde_json::Value;
use testkit::Cli;

const SECRET: &str = "hunter2-do-not-print";
const CHECKOUT: &str = "my fixes/needs-decision/deployment_shop_checkout.yaml";

/// An input in which no finding has a patch.
const NOTHING_TO_FIX: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: shop, name: settings}}";

fn patched(report: &Value) -> Vec<String> {
    let objects =
        report["fixes"]["patches"].as_array().expect("patches").iter().map(|patch| &patch["object"]);
    objects.map(|object| format!("{} {}", object["kind"], object["name"]).replace('"', "")).collect()
}

fn exists(cli: &Cli, name: &str) -> bool {
    cli.directory().join(name).exists()
}

#[test]
#[ignore = "slow"]
fn proven_patches_are_written_and_shown_in_every_report() {
    let cli = cli();
    cli.write("shop.yaml", include_str!("../fixtures/fixable-shop.yaml"));
    let _cluster = up(&cli, &["-f", "shop.yaml", "--after", "10m"]);
    let trial = ["trial", "--kubeconfig", "ship.yaml", "--fixes", "my fixes"];

    let outputs =
        ["-o", "report.json", "-o", "report.html", "--runbook", "runbook.md", "--runbook", "runbook.html"];
    let text = cli.run(trial.iter().chain(&outputs)).exits(1).to_owned();
    assert!(text.starts_with("Decision: No-go\n") && text.lines().count() <= 60, "{text}");
    assert!(
        text.contains("With these 3 patches the upgrade is Go, and shop/search has no downtime."),
        "{text}"
    );

    let report = json(&cli.read("report.json"));
    assert_eq!(patched(&report), ["Deployment checkout", "Deployment search", "Service reviews"]);
    assert_eq!(report["fixes"]["downtimes"][0]["service"], "shop/ledger");

    let file = cli.read(CHECKOUT);
    let command = format!(
        "kubectl --kubeconfig ship.yaml -n shop patch deployments.apps/checkout --type json --patch-file '{CHECKOUT}'"
    );
    assert_eq!(report["fixes"]["patches"][0]["apply"], command);
    for wanted in [&command, "# Needs a decision: ", "# Managed by: Helm release shop/shop"] {
        assert!(file.contains(wanted), "{wanted} is not in:\n{file}");
    }

    for name in ["report.html", "runbook.html", "runbook.md"] {
        let page = cli.read(name);
        assert!(page.contains("-  replicas: 1\n") && page.contains("+  replicas: 2\n"), "{name} has no diff");
        assert!(!page.contains(SECRET) && !file.contains(SECRET), "{name}");
    }

    // The cluster still has all problems, but now only one of them is selected and not waived.
    let narrowed = [
        "--waive",
        "UPGRADE_DRAIN_BLOCKED=known",
        "--waive",
        "LOSS_CAUSES_OUTAGE=known",
        "--waive",
        "UPGRADE_SERVICE_SILENT=known",
        "-o",
        "json",
    ];
    let report = json(cli.run(trial.iter().chain(&narrowed)).exits(0));
    assert_eq!(patched(&report), ["Service reviews"]);
    assert!(exists(&cli, "my fixes/service_shop_reviews.yaml") && !exists(&cli, "my fixes/needs-decision"));
}

#[test]
fn the_directory_loses_nothing_of_the_user_and_keeps_no_stale_file() {
    let cli = cli();
    cli.write("input.yaml", NOTHING_TO_FIX);
    cli.write("fixes/notes.yaml", "mine");
    let trial = |input: &str| cli.run(["trial", "-f", input, "--fixes", "fixes"]);

    assert!(trial("input.yaml").stdout.contains("No finding has a remedy"));
    let written = cli.read("fixes/kustomization.yaml");

    cli.write("fixes/stale.yaml", &written);
    cli.write("fixes/kustomization.yaml", format!("{written}# edited\n"));
    let refused = trial("input.yaml");
    refused.exits(2);
    assert!(
        refused.stderr.contains("was edited since") && exists(&cli, "fixes/stale.yaml"),
        "{}",
        refused.stderr
    );

    cli.write("fixes/kustomization.yaml", "resources: []\n");
    assert!(trial("input.yaml").stderr.contains("was not written by Seaworthy"));
    assert_eq!(cli.read("fixes/kustomization.yaml"), "resources: []\n");

    // A run that fails removes the old patches too.
    cli.write("fixes/kustomization.yaml", &written);
    assert_ne!(trial("missing.yaml").code, Some(0));
    assert!(!exists(&cli, "fixes/stale.yaml") && !exists(&cli, "fixes/kustomization.yaml"));
    assert_eq!(cli.read("fixes/notes.yaml"), "mine");
}

#[test]
fn fixes_need_exactly_one_cluster() {
    let cli = cli();

    for (arguments, message) in [
        (&[][..], "--fixes needs a cluster"),
        (&["--context", "a", "--context", "b"], "--fixes cannot be used with more than one --context"),
    ] {
        let refused = cli.run(["trial", "--fixes", "fixes"].iter().chain(arguments));
        refused.exits(2);
        assert!(refused.stderr.contains(message) && !exists(&cli, "fixes"), "{}", refused.stderr);
    }
}

#[test]
#[ignore = "slow"]
fn a_diff_of_the_source_shows_no_secret_and_is_removed_once_it_is_stale() {
    let cli = cli();
    let diff_with = |annotations: &str| {
        let manifests = format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: web}}, spec: {{ports: [{{port: 80}}]}}}}\n---\n\
             apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata:\n  name: web\n  annotations: {annotations}\n\
             spec: {{defaultBackend: {{service: {{name: web, port: {{number: 81}}}}}}}} # the port\n"
        );
        cli.write("web.yaml", manifests);

        let report = json(cli.run(["trial", "-f", "web.yaml", "--fixes", "fixes", "-o", "json"]).exits(1));
        assert_eq!(patched(&report), ["Ingress web"]);
        report["fixes"]["patches"][0]["source_diff"].as_str().map(|path| cli.read(path))
    };

    let diff = diff_with(&format!("{{password: {SECRET}}}\n  labels: {{}}")).expect("a diff");
    assert!(diff.contains("{number: 80}}}} # the port\n") && !diff.contains(SECRET), "{diff}");

    assert_eq!(diff_with(&format!("{{password: {SECRET}}}")), None);
    assert!(!exists(&cli, "fixes/source.diff"));
}
