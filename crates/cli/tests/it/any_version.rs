//! Upgrades from and to versions that the simulator does not know, and on platforms that Seaworthy does not know.

use crate::common::cli;
use crate::support::json;
use testkit::Cli;

const BUDGET_BLOCKS: &str = include_str!("../fixtures/verdicts/clusters/budget-blocks.yaml");

/// A cluster with a version, in which a PDB blocks a drain or selects no pod.
fn cluster(version: &str, is_blocked: bool) -> Cli {
    let mut list = object::yaml::parse(&BUDGET_BLOCKS.replace("v1.34.3", version)).unwrap();
    let items =
        list["items"].items().iter().filter(|item| is_blocked || item["kind"] != "PodDisruptionBudget");
    let items: object::Value = items.cloned().collect();
    list.set(&["items"], items);

    let cli = cli();
    cli.write("cluster.yaml", object::json::to_string(&list));
    cli
}

/// Runs a command on the cluster, and returns its output without line breaks.
#[track_caller]
fn run(cli: &Cli, command: &str, exit_code: i32) -> String {
    let output = cli.run(command.split(' ').chain(["-f", "cluster.yaml"]));
    output.exits(exit_code);
    output.transcript().split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "slow"]
fn drains_and_data_rules_run_for_a_version_that_the_simulator_does_not_know() {
    let text = run(&cluster("v1.23.17", true), "rehearse --controllers model", 1);
    assert!(text.contains("Upgrade from 1.23 to 1.24") && text.contains("UPGRADE_DRAIN_BLOCKED"), "{text}");

    let cli = cluster("v1.37.1", true);
    cli.write("cluster.yaml", cli.read("cluster.yaml").replace("containerd://2.0.5", "containerd://1.7.20"));
    let text = run(&cli, "trial -v", 1);
    for part in
        ["Upgrade to 1.38", "UPGRADE_DRAIN_BLOCKED", "UPGRADE_NODE_UNSUPPORTED", "--control-plane real"]
    {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
#[ignore = "slow"]
fn an_upgrade_with_the_nearest_api_never_passes_without_a_label() {
    // Without workloads, nothing but the version is left to report.
    let node = |name: &str| {
        let status = "{conditions: [{type: Ready, status: 'True'}], nodeInfo: {kubeletVersion: v1.37.1}}";
        format!("---\n{{apiVersion: v1, kind: Node, metadata: {{name: {name}}}, status: {status}}}\n")
    };
    let cli = cli();
    cli.write("cluster.yaml", node("a") + &node("b"));

    let text = run(&cli, "rehearse --to 1.41 -o report.json -o text --runbook book.md", 0);
    assert!(
        text.contains("Upgrade to 1.41 is not verified") && !text.contains("could not be built"),
        "{text}"
    );
    for part in ["simulated with the API of 1.37", "--control-plane real", "Undecided"] {
        assert!(text.contains(part), "{part}: {text}");
    }

    let report = json(&cli.read("report.json"));
    let chapters = report["chapters"].as_array().unwrap();
    assert_eq!(chapters.len(), 4, "no rollback is claimed");
    assert!(chapters.iter().all(|chapter| chapter["outcome"] != "pass"), "{text}");
    assert!(!report.to_string().contains("UPGRADE_KUBELET_TOO_OLD"), "{text}");
    assert!(cli.read("book.md").contains("Upgrade the control plane to 1.41"));
}

#[test]
fn a_plan_has_the_true_versions() {
    let cli = cluster("v1.37.1", false);
    let plan =
        cli.run("rehearse -f cluster.yaml --to 1.40 --emulate --plan-only".split(' ')).exits(0).to_owned();
    assert!(plan.contains("\"1.38\"") && plan.contains("emulate: \"1.39\""), "{plan}");

    // YAML reads an unquoted 1.40 as the number 1.4.
    let parsed = rehearse::Plan::parse("plan.yaml", &plan.replace("\"1.40\"", "1.40")).unwrap();
    assert_eq!(parsed.target().to_string(), "1.40");
}

#[test]
fn upgrade_readiness_says_what_it_cannot_know_about_a_version() {
    for version in ["v1.23.17", "v1.37.1"] {
        let text = run(&cluster(version, false), "check --only upgrade-readiness -v", 0);
        assert!(text.contains("--control-plane real"), "{text}");
    }

    let text = run(&cluster("v1.36.1", false), "check --only upgrade-readiness -v", 0);
    assert!(!text.contains("--control-plane real"), "{text}");

    let far = "check --only upgrade-readiness --param upgrade-readiness.target=1.41";
    let text = run(&cluster("v1.37.1", false), far, 1);
    assert!(text.contains("too old for Kubernetes 1.41"), "{text}");
}

#[test]
fn a_number_that_is_no_kubernetes_version_is_refused() {
    let cli = cluster("v1.37.1", false);
    for (version, error) in [("2.0", "is not a Kubernetes version"), ("1.999", "1.999 is out of range")] {
        assert!(run(&cli, &format!("rehearse --to {version}"), 2).contains(error));

        let check = format!("check --only upgrade-readiness --param upgrade-readiness.target={version}");
        assert!(run(&cli, &check, 3).contains(error));
    }
}

#[test]
fn local_data_on_an_unknown_platform_is_a_warning_that_says_so() {
    let cli = cli();
    let objects = "\
{apiVersion: v1, kind: Node, metadata: {name: a, labels: {doks.digitalocean.com/node-pool: p}}, status: {nodeInfo: {kubeletVersion: v1.34.1}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: ledger, namespace: shop}, spec: {volumeName: disk}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec: {nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [a]}]}]}}}
";
    cli.write("cluster.yaml", objects);
    let check = |platform: &str, exit_code| {
        run(
            &cli,
            &format!("check --only upgrade-readiness --param upgrade-readiness.platform={platform}"),
            exit_code,
        )
    };

    let text = run(&cli, "check --only upgrade-readiness", 0);
    assert!(text.contains("UPGRADE_LOCAL_DATA_LOST") && text.contains("the platform is unknown"), "{text}");
    assert!(check("kops", 1).contains("UPGRADE_LOCAL_DATA_LOST"));
    assert!(!check("k3s", 0).contains("UPGRADE_LOCAL_DATA_LOST"));
}

#[test]
#[ignore = "slow"]
fn host_path_data_on_replaced_nodes_prevents_a_go_until_it_is_waived() {
    let cli = cluster("v1.34.3", false);
    let mut list = object::yaml::parse(&cli.read("cluster.yaml")).unwrap();
    let items = list.slot(&["items"]).items_mut().unwrap();
    let pod = items.iter_mut().find(|item| item["kind"] == "Pod").unwrap();

    pod.push(&["spec", "volumes"], object::value!({"name": "uploads", "hostPath": {"path": "/srv/uploads"}}));
    let container = &mut pod.slot(&["spec", "containers"]).items_mut().unwrap()[0];
    container.push(&["volumeMounts"], object::value!({"name": "uploads", "mountPath": "/uploads"}));
    cli.write("cluster.yaml", object::json::to_string(&list));

    let has_gap = |flags: &str| {
        run(&cli, &format!("rehearse --controllers model -o json {flags}"), 0)
            .contains("fix or waive UPGRADE_LOCAL_DATA_LOST")
    };
    assert!(has_gap("--platform eks"));
    assert!(!has_gap("--platform eks --waive UPGRADE_LOCAL_DATA_LOST=cache"));
    assert!(!has_gap("--platform kubeadm"));
}
