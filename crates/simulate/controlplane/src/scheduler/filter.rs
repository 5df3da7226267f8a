//! Which nodes a pod may run on: the filter plugins of the default profile, in their order
//! (`pkg/scheduler/framework/plugins`).

use super::affinity;
use super::cache::NodeInfo;
use super::spread;
use super::volumes::VolumeView;
use object::{ObjectExt, Value};
use view::placement::{Resources, matches_node, requests, tolerated};

/// Rejection messages of the plugins that kubelets also run.
pub(crate) const NO_MATCH: &str = "node(s) didn't match Pod's node affinity/selector";
pub(crate) const NO_PORTS: &str = "node(s) didn't have free ports for the requested pod ports";

/// Why a node is not feasible.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Rejection {
    pub(super) reasons: Vec<String>,
    /// Whether preemption cannot help.
    pub(super) for_good: bool,
}

impl Rejection {
    pub(super) fn now(reason: impl Into<String>) -> Self {
        Self { reasons: vec![reason.into()], for_good: false }
    }

    pub(super) fn for_good(reason: impl Into<String>) -> Self {
        Self { reasons: vec![reason.into()], for_good: true }
    }
}

/// What is computed once for a pod, over all nodes.
pub(super) struct PreFilter<'a> {
    pub(super) pod: &'a Value,
    requests: Resources,
    pub(super) spread: spread::HardConstraints,
    pub(super) affinity: affinity::PodAffinity,
    pub(super) volumes: &'a VolumeView,
}

impl<'a> PreFilter<'a> {
    pub(super) fn new<'n>(
        pod: &'a Value,
        nodes: impl Iterator<Item = &'n NodeInfo> + Clone,
        volumes: &'a VolumeView,
    ) -> Self {
        Self {
            pod,
            requests: requests(pod),
            spread: spread::HardConstraints::new(pod, nodes.clone()),
            affinity: affinity::PodAffinity::new(pod, nodes),
            volumes,
        }
    }

    /// Returns whether the pod may run on a node.
    pub(super) fn check(&self, node: &NodeInfo) -> Result<(), Rejection> {
        let pod = self.pod;
        unschedulable(pod, node)?;
        let wanted = pod.node_name();
        if !wanted.is_empty() && wanted != node.name() {
            return Err(Rejection::for_good("node(s) didn't match the requested node name"));
        }
        tainted(pod, node)?;
        if !matches_node(pod, &node.node) {
            return Err(Rejection::for_good(NO_MATCH));
        }
        if ports_clash(pod, node.pods.values().map(|info| &info.pod)) {
            return Err(Rejection::now(NO_PORTS));
        }
        fits(&self.requests, node)?;
        self.volumes.check(node)?;
        self.spread.check(node)?;
        self.affinity.check(node)
    }
}

fn unschedulable(pod: &Value, node: &NodeInfo) -> Result<(), Rejection> {
    if !node.node["spec"]["unschedulable"].bool() {
        return Ok(());
    }
    let taint = object::value!({"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"});
    let may = tolerated(&pod["spec"]["tolerations"], &taint);
    if may { Ok(()) } else { Err(Rejection::for_good("node(s) were unschedulable")) }
}

fn tainted(pod: &Value, node: &NodeInfo) -> Result<(), Rejection> {
    let repels = |taint: &&Value| {
        matches!(taint["effect"].str(), "NoSchedule" | "NoExecute")
            && !tolerated(&pod["spec"]["tolerations"], taint)
    };
    match node.node["spec"]["taints"].items().iter().find(repels) {
        None => Ok(()),
        Some(taint) => {
            let (key, value) = (taint["key"].str(), taint["value"].str());
            // 1.36 writes the taint without its value when it has none.
            Err(Rejection::for_good(format!("node(s) had untolerated taint(s) {{{key}: {value}}}")))
        }
    }
}

fn host_ports(pod: &Value) -> Vec<(String, String, i64)> {
    let ports = pod["spec"]["containers"].items().iter().flat_map(|c| c["ports"].items());
    ports
        .filter(|port| port["hostPort"].int() > 0)
        .map(|port| {
            let protocol = port["protocol"].as_str().unwrap_or("TCP");
            let ip = port["hostIP"].as_str().filter(|ip| !ip.is_empty()).unwrap_or("0.0.0.0");
            (ip.to_owned(), protocol.to_owned(), port["hostPort"].int())
        })
        .collect()
}

/// Returns whether a pod's host ports conflict with those of other pods.
pub(crate) fn ports_clash<'a>(pod: &Value, mut others: impl Iterator<Item = &'a Value>) -> bool {
    let wanted = host_ports(pod);
    let clash = |(ip, protocol, port): &(String, String, i64), used: &(String, String, i64)| {
        *protocol == used.1 && *port == used.2 && (*ip == used.0 || ip == "0.0.0.0" || used.0 == "0.0.0.0")
    };
    !wanted.is_empty()
        && others.any(|other| {
            let used = host_ports(other);
            wanted.iter().any(|want| used.iter().any(|have| clash(want, have)))
        })
}

/// Checks that a pod's requests fit on the node (`noderesources/fit.go`).
fn fits(asked: &Resources, node: &NodeInfo) -> Result<(), Rejection> {
    let mut reasons = Vec::new();
    let mut for_good = false;
    if node.pods.len() as i64 + 1 > node.allocatable.get("pods") {
        reasons.push("Too many pods".to_owned());
    }
    for (name, asked) in &asked.0 {
        let name = name.as_str();
        if *asked == 0 {
            continue;
        }
        if *asked > node.allocatable.get(name) - node.requested.get(name) {
            reasons.push(format!("Insufficient {name}"));
            // More than an empty node has, so preemption cannot help.
            for_good |= *asked > node.allocatable.get(name);
        }
    }
    if reasons.is_empty() { Ok(()) } else { Err(Rejection { reasons, for_good }) }
}
