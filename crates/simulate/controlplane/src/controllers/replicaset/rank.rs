//! The order in which surplus pods are deleted (`ActivePodsWithRanks` in
//! `pkg/controller/controller_utils.go`).

use crate::machinery::{is_pod_active, pod_ready_since};
use object::{ObjectExt, OrderBy, Time, Value};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Chooses `count` of the pods to delete; `related` are the pods that count when nodes are compared.
pub(super) fn pods_to_delete(pods: &[Value], related: &[Value], count: usize, now: Time) -> Vec<Value> {
    let mut on_node: BTreeMap<&str, usize> = BTreeMap::new();
    for pod in related.iter().filter(|pod| is_pod_active(pod)) {
        *on_node.entry(pod.node_name()).or_default() += 1;
    }
    let mut ranked: Vec<&Value> = pods.iter().collect();
    if count < ranked.len() {
        ranked.order_by_key(|pod| rank(pod, on_node.get(pod.node_name()).copied().unwrap_or(0), now));
    }
    ranked.into_iter().take(count).cloned().collect()
}

/// Returns the sort key of a pod that shares its node with `neighbours` related pods: the lowest goes first.
fn rank(pod: &Value, neighbours: usize, now: Time) -> impl Ord {
    let phase = match pod.phase() {
        "Pending" => 0,
        "Unknown" => 1,
        _ => 2,
    };
    (
        !pod.node_name().is_empty(),
        phase,
        pod.is_ready(),
        deletion_cost(pod),
        Reverse(neighbours),
        age(pod_ready_since(pod), now),
        Reverse(restarts(pod)),
        age(created(pod), now),
        pod.uid(),
    )
}

/// Returns an age on a log2 scale, so that the youngest is not always chosen (KEP-2185). An unknown time comes first.
///
/// Upstream breaks a tie by UID immediately, but only if the times differ, which is not a total order. Here
/// the UID is the last criterion.
fn age(since: Option<Time>, now: Time) -> Option<u32> {
    since.map(|time| (now - time).as_nanos().max(1).ilog2())
}

fn created(pod: &Value) -> Option<Time> {
    Time::parse(pod["metadata"]["creationTimestamp"].str()).ok()
}

fn deletion_cost(pod: &Value) -> i32 {
    pod.annotation("controller.kubernetes.io/pod-deletion-cost")
        .and_then(|cost| cost.parse().ok())
        .unwrap_or(0)
}

fn restarts(pod: &Value) -> i64 {
    pod["status"]["containerStatuses"].items().iter().map(|c| c["restartCount"].int()).max().unwrap_or(0)
}
