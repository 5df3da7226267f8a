//! Runs the steps of an upgrade with kubectl and the cluster's scripts, and records what happens. Seaworthy takes no part.

use super::json::{full_name, items, text};
use crate::external::real_cluster::RealCluster;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use testkit::poll;

pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(90);
/// How long the pods must stay settled after a step. It is longer than the scheduler's longest backoff.
pub const SOAK: Duration = Duration::from_secs(12);
const SETTLE_TIMEOUT: Duration = Duration::from_secs(300);
const LEADER_LEASES: &str = "leases kube-controller-manager kube-scheduler --namespace kube-system";

pub type Names = BTreeSet<String>;

/// Waits until each pod has been ready, finished or unschedulable for the soak time. Returns when that time began.
pub fn wait_until_settled(cluster: &RealCluster) -> Instant {
    let is_settled = |pod: &&Value| {
        let is_finished = matches!(text(&pod["status"]["phase"]), "Succeeded" | "Failed");
        // The CronJob starts pods at any time.
        workload_of(pod).starts_with("tools/report")
            || pod["metadata"]["deletionTimestamp"].is_null()
                && (is_finished || condition(pod, "Ready")["status"] == "True" || is_unschedulable(pod))
    };
    let began = Instant::now();
    let mut settled_since = None;
    loop {
        let pods = cluster.list("pods");
        let busy: Names = pods.iter().filter(|pod| !is_settled(pod)).map(workload_of).collect();
        if !busy.is_empty() {
            settled_since = None;
        } else if settled_since.get_or_insert_with(Instant::now).elapsed() >= SOAK {
            return settled_since.expect("it was just set");
        }
        assert!(began.elapsed() < SETTLE_TIMEOUT, "the pods of {busy:?} do not settle");
        std::thread::sleep(Duration::from_secs(1));
    }
}

/// Runs a step and waits for the pods. Returns the duration of both, without the soak time.
pub fn timed_step(cluster: &RealCluster, name: &str, step: impl FnOnce()) -> Duration {
    let began = Instant::now();
    step();
    let command = began.elapsed();
    let whole = wait_until_settled(cluster) - began;
    println!("{name}: took {} s; the pods had settled after {} s", command.as_secs(), whole.as_secs());
    whole
}

/// Replaces the controller manager and the scheduler, and waits until the new ones are the leaders.
pub fn replace_controllers(cluster: &RealCluster, version: &str) {
    let old = leases(cluster, "holderIdentity");
    cluster.up(version, "--only kube-controller-manager,kube-scheduler");
    poll(|| leases(cluster, "holderIdentity"), |new| new.is_disjoint(&old) && !new.contains(""));
}

/// Returns whether both leaders renew their Leases.
pub fn are_leases_renewed(cluster: &RealCluster) -> bool {
    let old = leases(cluster, "renewTime");
    let began = Instant::now();
    let is_renewed = || leases(cluster, "renewTime").is_disjoint(&old);
    poll(is_renewed, |is_renewed| *is_renewed || began.elapsed() > Duration::from_secs(15))
}

fn leases(cluster: &RealCluster, field: &str) -> Names {
    let leases = cluster.get(LEADER_LEASES);
    items(&leases["items"]).iter().map(|lease| text(&lease["spec"][field]).to_owned()).collect()
}

/// Drains a node. If that times out, returns each workload that is left, as `WORKLOAD on NODE`.
pub fn drain(cluster: &RealCluster, node: &str) -> Names {
    let options = format!("--ignore-daemonsets --force --delete-emptydir-data --timeout {DRAIN_TIMEOUT:?}");
    let drained = cluster.try_kubectl(&format!("drain {node} {options}"));
    let is_left = |pod: &&Value| pod["spec"]["nodeName"] == node && owner_kind(pod) != "DaemonSet";
    let pods = cluster.list("pods");
    let left: Names =
        pods.iter().filter(is_left).map(|pod| format!("{} on {node}", workload_of(pod))).collect();
    assert_eq!(drained.status.success(), left.is_empty(), "{left:?}: {drained:?}");
    left
}

/// The UIDs of the pods of each workload that keeps its pods running.
pub struct RunningPods(BTreeMap<String, Names>);

impl RunningPods {
    pub fn of(cluster: &RealCluster) -> Self {
        let mut workloads: BTreeMap<String, Names> = BTreeMap::new();
        for pod in cluster.list("pods").iter().filter(|pod| owner_kind(pod) != "Job") {
            workloads.entry(workload_of(pod)).or_default().insert(text(&pod["metadata"]["uid"]).to_owned());
        }
        Self(workloads)
    }

    /// Forgets the pods of a node.
    pub fn except_on(mut self, cluster: &RealCluster, node: &str) -> Self {
        for pod in cluster.list("pods").iter().filter(|pod| pod["spec"]["nodeName"] == node) {
            if let Some(pods) = self.0.get_mut(&workload_of(pod)) {
                pods.remove(text(&pod["metadata"]["uid"]));
            }
        }
        self
    }

    /// Returns the workloads that have lost one of the pods.
    pub fn restarted(&self, cluster: &RealCluster) -> Names {
        let Self(now) = Self::of(cluster);
        self.0
            .iter()
            .filter(|(name, pods)| !now.get(*name).is_some_and(|now| now.is_superset(pods)))
            .map(|(name, _)| name.clone())
            .collect()
    }
}

/// Returns the names of the objects that match a condition.
pub fn names(cluster: &RealCluster, resources: &str, matches: impl Fn(&Value) -> bool) -> Names {
    cluster.list(resources).iter().filter(|of| matches(of)).map(|of| full_name(&of["metadata"])).collect()
}

pub fn condition<'a>(object: &'a Value, name: &str) -> &'a Value {
    items(&object["status"]["conditions"]).iter().find(|of| of["type"] == name).unwrap_or(&Value::Null)
}

pub fn is_unschedulable(pod: &Value) -> bool {
    condition(pod, "PodScheduled")["reason"] == "Unschedulable"
}

pub fn owner_kind(pod: &Value) -> &str {
    text(&pod["metadata"]["ownerReferences"][0]["kind"])
}

/// Returns `NAMESPACE/NAME` of a pod's workload. Each workload of these tests has its name in the label `app`, except Jobs.
pub fn workload_of(pod: &Value) -> String {
    let metadata = &pod["metadata"];
    let name = metadata["labels"]["app"].as_str().or(metadata["labels"]["job-name"].as_str());
    name.map_or_else(|| full_name(metadata), |name| format!("{}/{name}", text(&metadata["namespace"])))
}
