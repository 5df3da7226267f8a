//! Measures the downtime of Services from a node, through their cluster IPs and kube-proxy.

use super::json::{full_name, text};
use crate::external::real_cluster::RealCluster;
use std::collections::BTreeMap;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const INTERVAL: Duration = Duration::from_secs(1);
/// The simultaneous requests of each attempt. A Service is down only if all of them fail, because kube-proxy keeps
/// sending a random share to a pod that has just stopped.
const ATTEMPTS: [usize; 4] = [1, 6, 6, 6];

/// The outages of one Service.
#[derive(Debug, Default)]
pub struct Downtime {
    /// The outages that ended.
    pub outages: Vec<Duration>,
    pub is_still_down: bool,
}

/// Tells the clients to stop, also if the test panics.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Sends requests from node2 to each Service that has a selector, until `work` returns.
pub fn measure<T>(cluster: &RealCluster, work: impl FnOnce() -> T) -> (T, BTreeMap<String, Downtime>) {
    measure_from(cluster, "node2", work)
}

/// Like [`measure`], from another node.
pub fn measure_from<T>(
    cluster: &RealCluster,
    node: &str,
    work: impl FnOnce() -> T,
) -> (T, BTreeMap<String, Downtime>) {
    let node = cluster.process_of(node);
    let is_done = AtomicBool::new(false);
    let services = cluster.list("services");
    let services = services.iter().filter(|service| service["spec"]["selector"].is_object());

    std::thread::scope(|scope| {
        let stop = StopOnDrop(&is_done);
        let mut clients = Vec::new();
        for service in services {
            let name = full_name(&service["metadata"]);
            let spec = &service["spec"];
            let scheme = if spec["ports"][0]["port"] == 443 { "https" } else { "http" };
            let url = format!("{scheme}://{}/", text(&spec["clusterIP"]));
            let node = &node;
            let is_done = &is_done;
            assert!(responds(node, &url), "the Service {name} is down before the upgrade");
            clients.push((name, scope.spawn(move || follow(node, &url, is_done))));
        }

        let result = work();
        drop(stop);
        (result, clients.into_iter().map(|(name, client)| (name, client.join().expect("no panic"))).collect())
    })
}

fn follow(node: &str, url: &str, is_done: &AtomicBool) -> Downtime {
    let mut outages = Vec::new();
    let mut down_since = None::<Instant>;
    while !is_done.load(Ordering::Relaxed) {
        let sent = Instant::now();
        if responds(node, url) {
            outages.extend(down_since.take().map(|since| since.elapsed()));
        } else {
            down_since.get_or_insert(sent);
        }
        std::thread::sleep(INTERVAL.saturating_sub(sent.elapsed()));
    }
    Downtime { outages, is_still_down: down_since.is_some() }
}

fn responds(node: &str, url: &str) -> bool {
    for requests in ATTEMPTS {
        let mut curl = Command::new("nsenter");
        curl.args(["--target", node, "--net", "curl", "--fail", "--insecure", "--noproxy", "*"]);
        curl.args(["--connect-timeout", "1", "--max-time", "3", "--parallel", "--parallel-immediate"]);
        curl.args(["--write-out", "exit code %{exitcode};"]).args(vec![url; requests]);

        let output = curl.output().expect("nsenter starts");
        if String::from_utf8_lossy(&output.stdout).contains("exit code 0;") {
            return true;
        }
    }
    false
}
