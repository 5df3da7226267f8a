//! Cuts the power of each node in turn, and compares the outages with the single points of failure that `trial` listed.

use super::json::{items, text};
use super::outcome::wait_until_settled;
use super::traffic::{self, Downtime};
use crate::external::real_cluster::{RealCluster, succeed};
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;
use testkit::{poll, with_tools};

const VERSION: &str = "1.34.0";
const NODES: [&str; 3] = ["node1", "node2", "node3"];
/// A workload that is still down this long after the last predicted recovery is taken to stay down.
const PATIENCE: Duration = Duration::from_secs(75);
/// The pods of the fixture are evicted after 20 seconds, so by then every one that can move has done so.
const OBSERVED_MIN: Duration = Duration::from_secs(90);
/// A Service keeps its dead endpoints until the node is unreachable, so several requests in a row can fail by chance.
const CHANCE_MAX: Duration = Duration::from_secs(20);
/// A prediction is rounded, and the moment of a node's last heartbeat is unknown.
const ERROR_MAX: Duration = Duration::from_secs(40);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Outage {
    None,
    For(Duration),
    Lasting,
}

#[test]
#[ignore = "needs a real cluster: cargo xtask upgrades"]
fn the_predicted_outages_happen_when_a_node_loses_power() {
    with_tools(|| {
        let cluster = &RealCluster::start("upgrades", VERSION, 3)?;
        install(cluster);

        let mut wrong = Vec::new();
        for (at, node) in NODES.into_iter().enumerate() {
            wait_until_settled(cluster);
            let predicted = predict(cluster, node);
            assert!(predicted.values().any(|outage| *outage == Outage::Lasting), "{predicted:?}");

            for (service, observed) in cut_power(cluster, node, NODES[(at + 1) % NODES.len()], &predicted) {
                let expected = predicted.get(&service).copied().unwrap_or(Outage::None);
                let row = format!("{node} {service:<14} predicted {expected:.0?}, observed {observed:.0?}");
                println!("{row}");
                wrong.extend((!agree(expected, observed)).then_some(row));
            }

            cluster.up(VERSION, "--nodes 3");
        }

        assert_eq!(wrong, Vec::<String>::new());
        Ok(())
    });
}

/// Starts each workload on the node that its label `first-node` names, and the others anywhere.
fn install(cluster: &RealCluster) {
    succeed(&mut cluster.on_node("node2", &["mkdir", "-p", "/var/lib/volumes/ledger"]));
    cluster.files.write("workloads.yaml", include_str!("../../fixtures/real-upgrade/power-cuts.yaml"));
    poll(|| cluster.try_kubectl("get serviceaccount default"), |output| output.status.success());

    for node in NODES {
        cluster.kubectl(&format!("cordon --selector kubernetes.io/hostname!={node}"));
        cluster.kubectl(&format!("apply --filename workloads.yaml --selector first-node={node}"));
        wait_until_settled(cluster);
        cluster.kubectl("uncordon --selector kubernetes.io/hostname");
    }
    cluster.kubectl("apply --filename workloads.yaml");
}

/// Returns the outages that `trial` predicts for a node, by workload. Each Service has the name of its workload.
fn predict(cluster: &RealCluster, node: &str) -> BTreeMap<String, Outage> {
    let cli = crate::common::cli().with_timeout(Duration::from_secs(900));
    let output = cli.run(["trial", "--kubeconfig", &cluster.kubeconfig(), "--output", "json"]);
    cluster.files.write(&format!("{node}-report.json"), &output.stdout);
    let report: Value =
        serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{}", output.transcript()));

    let tables = items(&report["chapters"]).iter().flat_map(|chapter| items(&chapter["tables"]));
    let rows = tables
        .filter(|table| table["title"] == "Single points of failure")
        .flat_map(|table| items(&table["rows"]));

    let outages = rows.filter(|row| text(&row[0]) == format!("node {node}")).map(|row| {
        let workload = text(&row[1]).split(' ').nth(1).expect("a kind and a name");
        let outage = match text(&row[2]).split(' ').collect::<Vec<_>>()[..] {
            ["never", "recovers"] => Outage::Lasting,
            ["for", "about", count, unit] => {
                let count: u64 = count.parse().expect("a number");
                Outage::For(Duration::from_secs(if unit == "minutes" { count * 60 } else { count }))
            }
            _ => panic!("no duration in {row}"),
        };
        (workload.to_owned(), outage)
    });
    outages.collect()
}

/// Kills every process of a node, and returns what a client on another node sees of each Service.
fn cut_power(
    cluster: &RealCluster,
    node: &str,
    client: &str,
    predicted: &BTreeMap<String, Outage>,
) -> BTreeMap<String, Outage> {
    let durations = predicted.values().map(|outage| match outage {
        Outage::For(duration) => *duration,
        Outage::None | Outage::Lasting => Duration::ZERO,
    });
    let longest = durations.fold(OBSERVED_MIN, Duration::max);

    let services = cluster.list("services");
    let with_pods = services.iter().filter(|service| service["spec"]["selector"].is_object());
    for service in with_pods {
        let url = format!("http://{}/", text(&service["spec"]["clusterIP"]));
        let words = ["curl", "--fail", "--noproxy", "*", "--max-time", "2", &url];
        poll(
            || cluster.on_node(client, &words).output().expect("nsenter starts"),
            |output| output.status.success(),
        );
    }

    let ((), downtimes) = traffic::measure_from(cluster, client, || {
        succeed(Command::new("kill").args(["-KILL", &cluster.process_of(node)]));
        std::thread::sleep(longest + PATIENCE);
    });
    downtimes.into_iter().map(|(service, downtime)| (service, outage_of(&downtime))).collect()
}

fn outage_of(downtime: &Downtime) -> Outage {
    match downtime.outages.iter().max() {
        _ if downtime.is_still_down => Outage::Lasting,
        Some(longest) if *longest > CHANCE_MAX => Outage::For(*longest),
        _ => Outage::None,
    }
}

fn agree(predicted: Outage, observed: Outage) -> bool {
    match (predicted, observed) {
        (Outage::For(predicted), Outage::For(observed)) => predicted.abs_diff(observed) <= ERROR_MAX,
        _ => predicted == observed,
    }
}
