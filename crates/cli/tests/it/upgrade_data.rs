//! What `upgrade-readiness` looks up: the user's data files, and the API server's metric of deprecated APIs.

use crate::common::cli;
use testkit::{Cli, HttpReply, HttpServer};

const CHECK: &str = "check --only upgrade-readiness --param upgrade-readiness.target=1.34";

const KARPENTER: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {namespace: kube-system, name: karpenter}
spec: {template: {spec: {containers: [{name: c, image: 'public.ecr.aws/karpenter/controller:1.5.0'}]}}}
";

const NEWER_DATA: &str = r#"apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
addOns:
  - name: Karpenter
    images: [karpenter/controller]
    source: https://example.com/karpenter
    checked: 2099-01-31
    versions: {"1.5": "1.26-1.34"}
"#;

/// Runs a command, and returns its output without line breaks.
#[track_caller]
fn run(cli: &Cli, command: &str, exit_code: i32) -> String {
    let output = cli.run(command.split(' '));
    output.exits(exit_code);
    output.transcript().split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "slow"]
fn a_row_of_the_user_replaces_the_built_in_row() {
    let cli = cli();
    cli.write("cluster.yaml", KARPENTER);
    cli.write("data.yaml", NEWER_DATA);
    let built_in = run(&cli, &format!("{CHECK} -f cluster.yaml"), 0);
    assert!(built_in.contains("Karpenter 1.5.0 supports Kubernetes only up to 1.33"), "{built_in}");
    let newer = run(&cli, &format!("{CHECK} -f cluster.yaml --rules data.yaml"), 0);
    assert!(!newer.contains("UPGRADE_ADDON") && newer.contains(" to 2099-01-31"), "{newer}");
}

#[test]
fn old_data_is_announced_even_if_the_user_has_a_new_row() {
    let cli = cli();
    cli.write("cluster.yaml", KARPENTER);
    cli.write("data.yaml", NEWER_DATA);
    let on =
        |day: &str| run(&cli, &format!("{CHECK} -f cluster.yaml --rules data.yaml --at {day}T00:00:00Z"), 0);

    assert!(on("2099-02-01").contains("months old"));
    assert!(!on("2027-03-01").contains("months old"));
}

#[test]
fn a_data_file_may_have_an_empty_table() {
    let cli = cli();
    cli.write("cluster.yaml", KARPENTER);
    cli.write("data.yaml", "apiVersion: seaworthy.dev/v1alpha1\nkind: UpgradeData\nregressions: []\n");
    let output = run(&cli, &format!("{CHECK} -f cluster.yaml --rules data.yaml"), 0);
    assert!(output.contains("Karpenter 1.5.0 supports Kubernetes only up to 1.33"), "{output}");
}

#[test]
fn an_invalid_data_file_is_refused_with_its_line() {
    let cli = cli();
    cli.write("cluster.yaml", KARPENTER);
    for (valid, invalid, place, message) in [
        ("2099-01-31", "yesterday", "data.yaml:7", "checked must be a date"),
        ("\"1.26-1.34\"", "1.30", "data.yaml:8", "a range in quotes"),
        ("1.26-1.34", "1.34-1.26", "data.yaml:8", "ends before it begins"),
        ("    source: https://example.com/karpenter\n", "", "data.yaml:4", "source"),
        ("addOns", "addons", "data.yaml:3", "addOns"),
    ] {
        cli.write("data.yaml", NEWER_DATA.replace(valid, invalid));
        let output = run(&cli, &format!("{CHECK} -f cluster.yaml --rules data.yaml"), 2);
        assert!(output.contains(place) && output.contains(message), "{output}");
    }
}

#[test]
fn a_removed_api_in_a_manifest_is_found_with_several_namespaces() {
    let cli = cli();
    let old = "apiVersion: batch/v1beta1\nkind: CronJob\nmetadata: {namespace: shop, name: old}\n";
    cli.write("cluster.yaml", format!("{KARPENTER}---\n{old}"));
    let output = run(&cli, &format!("{CHECK} -f cluster.yaml -n shop -n kube-system"), 1);
    assert!(output.contains("CronJob batch/v1beta1 is used by a manifest"), "{output}");
}

#[test]
#[ignore = "slow"]
fn a_removed_api_is_found_in_a_manifest_without_a_name() {
    let cli = cli();
    for (version, kind, rest) in [
        ("authentication.k8s.io/v1beta1", "TokenReview", "spec: {}"),
        ("batch/v1beta1", "CronJob", "metadata: {generateName: report-}"),
    ] {
        cli.write("old.yaml", format!("apiVersion: {version}\nkind: {kind}\n{rest}\n"));
        let output = run(&cli, &format!("{CHECK} -f old.yaml"), 1);
        assert!(output.contains(&format!("{kind} {version} is used by a manifest")), "{output}");
    }
}

/// Starts an API server of Kubernetes 1.33 with one pod.
fn cluster(cli: &Cli, status: u16, metrics: &'static str) -> HttpServer {
    let server = HttpServer::start(move |request| match request.path() {
        "/metrics" => HttpReply::json(status, metrics),
        "/version" => HttpReply::json(200, r#"{"gitVersion": "v1.33.4"}"#),
        "/api" => HttpReply::json(200, r#"{"kind": "APIVersions", "versions": ["v1"]}"#),
        "/apis" => HttpReply::json(200, r#"{"kind": "APIGroupList", "groups": []}"#),
        "/api/v1" => HttpReply::json(
            200,
            r#"{"resources": [{"name": "pods", "kind": "Pod", "namespaced": true, "verbs": ["create", "list"]}]}"#,
        ),
        "/api/v1/pods" => HttpReply::json(
            200,
            r#"{"apiVersion": "v1", "kind": "PodList", "items": [{"metadata": {"namespace": "shop", "name": "web"}}]}"#,
        ),
        _ => HttpReply::json(200, r#"{"kind": "List", "metadata": {"resourceVersion": "1"}, "items": []}"#),
    });
    let url = server.url();
    cli.write(
        "kubeconfig",
        format!(
            "{{kind: Config, apiVersion: v1, current-context: c, contexts: [{{name: c, context: {{cluster: c}}}}], \
             clusters: [{{name: c, cluster: {{server: '{url}'}}}}]}}"
        ),
    );
    server
}

#[test]
#[ignore = "slow"]
fn a_request_to_a_removed_api_is_reported_for_a_cluster_and_its_copy() {
    let cli = cli();
    let _server = cluster(
        &cli,
        200,
        r#"# TYPE apiserver_requested_deprecated_apis gauge
apiserver_requested_deprecated_apis{group="",removed_release="",resource="endpoints",subresource="",version="v1"} 1
apiserver_requested_deprecated_apis{group="resource.k8s.io",removed_release="1.34",resource="resourceclaims",subresource="status",version="v1alpha3"} 1
"#,
    );
    run(&cli, "copy take --kubeconfig kubeconfig --output copy.tar.gz", 0);
    for source in ["--kubeconfig kubeconfig", "-f copy.tar.gz"] {
        let output = run(&cli, &format!("{CHECK} {source}"), 0);
        assert!(output.contains("resource.k8s.io/v1alpha3/resourceclaims UPGRADE_API_REQUESTED"), "{output}");
        assert!(!output.contains("v1/endpoints") && !output.contains("no removed APIs found"), "{output}");
    }
}

#[test]
#[ignore = "slow"]
fn a_metric_that_was_not_read_is_never_reported_as_empty() {
    const NONE: &str = "shows no request to an API that 1.34 removes";
    for (status, metrics, expected) in [
        (200, "apiserver_request_total{code=\"200\"} 5\n", NONE),
        (403, "{}", "RBAC does not allow get on the non-resource URL /metrics"),
        (404, "{}", "GET /metrics failed"),
        (200, "<html>Sign in</html>", "has no valid API server metrics"),
        (200, "apiserver_requested_deprecated_apis{group=\"bat", "has no valid API server metrics"),
    ] {
        let cli = cli();
        let _server = cluster(&cli, status, metrics);
        let output = run(&cli, &format!("{CHECK} --kubeconfig kubeconfig"), 0);
        assert!(output.contains(expected), "{output}");
        assert_eq!(output.contains("was not read"), expected != NONE, "{output}");
    }
}

#[test]
fn only_the_role_for_upgrade_readiness_may_read_metrics() {
    let cli = cli();
    assert!(run(&cli, &format!("{CHECK} --rbac"), 0).contains("- nonResourceURLs: [/metrics] verbs: [get]"));
    assert!(!run(&cli, "check --rbac", 0).contains("nonResourceURLs"));
}
