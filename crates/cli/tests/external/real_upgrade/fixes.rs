//! Applies the patches of `trial --fixes` to a real cluster, and then drains each node.

use super::comparison::{Comparison, listed};
use super::json::{full_name, items, text};
use super::outcome::{self, Names};
use super::{traffic, workloads};
use crate::external::real_cluster::RealCluster;
use serde_json::Value;
use std::time::{Duration, Instant};
use testkit::with_tools;

const NODES: [&str; 3] = ["node1", "node2", "node3"];

/// A Service is checked only once it is five minutes old.
const SERVICE_GRACE: Duration = Duration::from_secs(310);

const FIXED: [&str; 7] = [
    "BUDGETS_OVERLAP",
    "CALL_BLOCKED",
    "SERVICE_PORT_UNSERVED",
    "SERVICE_SELECTS_NOTHING",
    "UPGRADE_DRAIN_BLOCKED",
    "UPGRADE_SERVICE_SILENT",
    "UPGRADE_WEBHOOK_ALONE",
];

#[test]
#[ignore = "needs a real cluster: cargo xtask upgrades"]
fn the_patches_apply_and_every_node_drains() {
    with_tools(|| {
        let cluster = &RealCluster::start("upgrades", "1.34.0", 3)?;
        install(cluster);

        let before = trial(cluster, "before");
        let fixes = &before["fixes"];
        assert_eq!((text(&before["decision"]), text(&fixes["decision"])), ("no_go", "go"), "{fixes:#}");
        println!("{}", text(&fixes["summary"]));

        let patches = items(&fixes["patches"]);
        let fixed: Names = patches
            .iter()
            .flat_map(|patch| items(&patch["resolves"]))
            .map(|it| text(&it["code"]).to_owned())
            .collect();
        assert!(FIXED.iter().all(|code| fixed.contains(*code)), "{fixes:#}");

        for patch in patches {
            println!(
                "{} {}: {}",
                text(&patch["object"]["kind"]),
                full_name(&patch["object"]),
                text(&patch["title"])
            );
            cluster.kubectl(text(&patch["apply"]).strip_prefix("kubectl ").expect("a kubectl command"));
        }
        outcome::wait_until_settled(cluster);

        let mut comparison = Comparison::default();
        let after = trial(cluster, "after");
        let decision = text(&after["decision"]);
        comparison.row("The decision with the patches", "go", decision, decision == "go");

        let (blocked, downtimes) = traffic::measure(cluster, || drain_each_node(cluster));
        comparison.row("Blocked drains", "none", &listed(&blocked), blocked.is_empty());

        for (service, downtime) in &downtimes {
            let predicted = items(&fixes["downtimes"]).iter().find(|it| it["service"] == **service);
            let predicted = predicted.map_or(0, |it| it["seconds_max"].as_u64().expect("it recovers"));
            let happened = downtime.outages.iter().sum::<Duration>().as_secs();

            let holds = happened <= predicted && !downtime.is_still_down;
            comparison.row(
                &format!("Downtime of {service}"),
                &format!("at most {predicted} s"),
                &format!("{happened} s"),
                holds,
            );
        }

        comparison.assert_all_rows_hold("Drains of all nodes after the patches of trial --fixes");
        Ok(())
    });
}

/// Installs the workloads and a webhook that must admit its own pod, all on node1.
fn install(cluster: &RealCluster) {
    let fixtures = testkit::in_crate("tests/fixtures/real-upgrade");
    std::os::unix::fs::symlink(fixtures, cluster.files.path().join("fixtures")).expect("a link");

    cluster.kubectl("cordon node2 node3");
    cluster.kubectl("apply -f fixtures/fixable.yaml");
    let created = Instant::now();
    cluster.kubectl("wait deployments --all --namespace shop --for condition=Available --timeout 3m");

    workloads::install_webhook(cluster);
    cluster.kubectl("uncordon node2 node3");

    std::thread::sleep(SERVICE_GRACE.saturating_sub(created.elapsed()));
}

/// Runs a trial that writes its patches to the directory `name`, and returns its report.
fn trial(cluster: &RealCluster, name: &str) -> Value {
    let directory = cluster.files.path().join(name).display().to_string();
    let kubeconfig = cluster.kubeconfig();

    let cli = crate::common::cli().with_timeout(Duration::from_secs(900));
    let output = cli.run(["trial", "--kubeconfig", &kubeconfig, "--fixes", &directory, "--format", "json"]);
    assert!(matches!(output.code, Some(0 | 1)), "{}", output.transcript());

    cluster.files.write(&format!("{name}-report.json"), &output.stdout);
    serde_json::from_str(&output.stdout).expect("JSON")
}

/// Returns the workloads that block a drain.
fn drain_each_node(cluster: &RealCluster) -> Names {
    let mut blocked = Names::new();

    for node in NODES {
        outcome::timed_step(cluster, &format!("drain {node}"), || {
            blocked.extend(outcome::drain(cluster, node));
            cluster.kubectl(&format!("uncordon {node}"));
        });
    }
    blocked
}
