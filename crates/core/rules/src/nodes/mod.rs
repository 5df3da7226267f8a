//! Node health: every node is Ready, has free capacity, and runs a kubelet within the version skew policy.

mod conditions;
mod deletion;
mod stale_leases;

use std::collections::BTreeMap;
use std::time::Duration;

use object::{ObjectExt, Time, Value};
use report::{Evidence, ObjectRef, Outcome, count_of};

use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::condition;
use crate::context::CheckContext;
use crate::format::listed;
use crate::parameters::Parameter;

pub(crate) const CHECK: Check = Check {
    name: "node-health",
    source: "reference/node/node-status",
    layer: Layer::Compute,
    stages: &[Stage::Provisioning, Stage::PostUpgrade],
    description: "every node is Ready, can accept more pods, and runs a kubelet version that the API \
     server supports",
    parameters: &[READY_GRACE, SILENT_GRACE, CORDON_WARN, DELETION_GRACE],
    reads: &["nodes", "pods", "leases.coordination.k8s.io", "events"],
    explains: &[],
    rules: codes::nodes::RULES,
    evaluate,
};

const READY_GRACE: Parameter = Parameter::duration(
    "ready-grace",
    "5m",
    "how long a NotReady node is only a warning, and how long a node may be uninitialized or have a \
     problem condition before it is reported",
);
const SILENT_GRACE: Parameter = Parameter::duration(
    "silent-grace",
    "15m",
    "how far the Lease of a Ready node may lag behind the newest node Lease",
);
const CORDON_WARN: Parameter = Parameter::duration(
    "cordon-warn",
    "1d",
    "how long a node may be cordoned, or a pool may have mixed nodes after a node joins, \
     before the check warns",
);

const DELETION_GRACE: Parameter = Parameter::duration(
    "deletion-grace",
    "1h",
    "how long the deletion of a node, or its removal by an autoscaler, may take before the check warns",
);

const LEASES: &str = "leases.coordination.k8s.io";
/// Healthy components renew their Leases at different moments, but at least every 10 seconds.
pub(crate) const LEASE_LAG_MAX: Duration = Duration::from_mins(1);
/// How many minor versions a kubelet may be behind its API server (kubernetes.io, Version Skew Policy).
pub(crate) const BEHIND_MAX: u64 = 3;

/// Returns whether a node has been deleted. Input without any node is assumed to omit them.
pub(crate) fn is_gone(context: &CheckContext<'_>, name: &str) -> bool {
    context.view().count("nodes") > 0 && context.indexes().look_up("nodes", "", name) == view::Lookup::Absent
}

fn evaluate(context: &mut CheckContext<'_>) {
    let mut nodes = context.subjects("nodes");
    let view = context.view();
    context.retain_selected(&mut nodes, |_, node| view.pods_on_node(node.name()).next().is_some());
    nodes.retain(|node| !node["status"]["conditions"].is_empty());
    if nodes.is_empty() {
        return context.skip_without("nodes", "nodes");
    }

    context.list_related(LEASES);
    context.knows("pods", "", || "could not count the pods on each node".to_owned());

    // A kubelet is never newer than the API server, so the newest kubelet is a lower bound.
    let server = view.kubernetes_version().and_then(minor);
    let newest = nodes.iter().filter_map(|node| minor(kubelet(node))).chain(server).max();
    let newest_renewal = view.list_in(LEASES, "kube-node-lease").filter_map(renewed).max();

    stale_leases::judge(context, &nodes);
    pools(context, &nodes);
    for node in nodes {
        match deletion::of(node) {
            None => {
                readiness(context, node, newest_renewal, &READY_GRACE);
                cordoned(context, node);
            }
            // The start of the removal is unknown, so it excuses only a recent shutdown.
            Some(deletion) if deletion.since.is_none() => {
                context.note_on(
                    node,
                    format!("Node {} is marked for removal ({})", node.name(), deletion.marker),
                );
                readiness(context, node, newest_renewal, &DELETION_GRACE);
                cordoned(context, node);
            }
            Some(deletion) => {
                let lasted = context.since(deletion.since);
                if lasted.has_reached(context.duration(&DELETION_GRACE)) {
                    context.report(deletion::stuck(context, node, deletion, lasted));
                    readiness(context, node, newest_renewal, &READY_GRACE);
                } else {
                    let name = node.name();
                    let lasted = lasted.lasted();
                    let marker = deletion.marker;
                    context.note_on(node, format!("Node {name} has been in deletion {lasted} ({marker})"));
                    if deletion::remaining_pods(context, node).is_empty() {
                        continue;
                    }
                    readiness(context, node, newest_renewal, &READY_GRACE);
                }
            }
        }

        conditions::judge(context, node);
        uninitialized(context, node);
        full(context, node);
        version(context, node, server, newest);
    }
}

/// Labels that name a node pool.
const POOLS: [&str; 9] = [
    "alpha.eksctl.io/nodegroup-name",
    "cloud.google.com/gke-nodepool",
    "doks.digitalocean.com/node-pool",
    "eks.amazonaws.com/nodegroup",
    "karpenter.sh/nodepool",
    "kops.k8s.io/instancegroup",
    "kubernetes.azure.com/agentpool",
    "lke.linode.com/pool-id",
    "machine.openshift.io/cluster-api-machineset",
];

/// Fields of `status.nodeInfo` that should be equal within a pool.
const SYSTEM: [(&str, &str); 4] = [
    ("osImage", "OS images"),
    ("kernelVersion", "kernel versions"),
    ("containerRuntimeVersion", "container runtime versions"),
    ("kubeletVersion", "kubelet versions"),
];

/// Reports pools with differing nodes, unless a recent join or cordon suggests an upgrade in progress.
fn pools(context: &mut CheckContext<'_>, nodes: &[&Value]) {
    let mut pools: BTreeMap<(&str, &str), Vec<&Value>> = BTreeMap::new();
    for node in nodes {
        if let Some((label, pool)) = POOLS.iter().find_map(|label| Some((*label, node.label(label)?))) {
            pools.entry((label, pool)).or_default().push(node);
        }
    }

    for ((label, pool), nodes) in pools {
        // A cordoned or new node suggests that the pool is being replaced, and is mixed only for now.
        let is_moving = |node: &&Value| {
            node["spec"]["unschedulable"].bool()
                || context.age(node).is_within(context.duration(&CORDON_WARN))
        };
        if nodes.iter().any(is_moving) {
            continue;
        }

        let differing = SYSTEM.iter().find_map(|(field, what)| {
            let mut values: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
            for node in &nodes {
                values.entry(node["status"]["nodeInfo"][*field].str()).or_default().push(node);
            }
            (values.len() > 1).then_some((*field, *what, values))
        });
        let Some((field, what, values)) = differing else { continue };
        let Some((value, fewest)) = values.iter().min_by_key(|(_, nodes)| nodes.len()) else { continue };

        let counts: Vec<String> = values
            .iter()
            .map(|(value, nodes)| format!("{value} on {}", count_of(nodes.len() as u64, "node")))
            .collect();
        let finding = context
            .finding(
                codes::NODE_POOL_MIXED,
                fewest[0],
                format!("node pool {pool:?} has mixed {what}: {}", listed(&counts)),
            )
            .about(["pool", label, pool])
            .affecting(fewest.iter().map(|node| ObjectRef::of(node)))
            .evidence(Evidence::new(format!("/status/nodeInfo/{field}"), *value));
        context.report(finding);
    }
}

fn taint_of<'a>(node: &'a Value, key: &str) -> Option<&'a Value> {
    node["spec"]["taints"].items().iter().find(|taint| taint["key"] == key)
}

fn readiness(context: &mut CheckContext<'_>, node: &Value, newest_renewal: Option<Time>, grace: &Parameter) {
    let ready = node.condition("Ready");
    let lasted = context.since(condition::since(node, "Ready"));
    if ready["status"] == "True" {
        return lease(context, node, newest_renewal);
    }

    // A node is expected to be NotReady while it joins or is removed.
    let grace = context.duration(grace);
    let is_recent = lasted.is_within(grace);
    let is_expected = context.age(node).is_within(grace) || deletion::of(node).is_some();
    if is_recent && (is_expected || !context.warns_at_once()) {
        return context.note_unsettled(
            node,
            format!(
                "Node {} has been NotReady {}, which is within the grace period",
                node.name(),
                lasted.lasted()
            ),
        );
    }
    let (code, what) = match ready["status"].str() {
        "False" => (codes::NODE_NOT_READY, "node has been NotReady"),
        "" => (codes::NODE_SILENT, "node has had no Ready condition"),
        _ => (codes::NODE_SILENT, "node has been NotReady (no heartbeat)"),
    };
    let detail = condition::message(ready);
    let detail = if detail.is_empty() { detail } else { format!(": {detail}") };

    let mut finding = context
        .finding(code, node, format!("{what} {}{detail}", lasted.lasted()))
        .evidence(condition::evidence(node, "Ready", "status", "True"));
    if is_recent {
        finding.outcome = Outcome::Warn;
    }
    context.report(finding);
}

/// Returns whether the node controller has stopped receiving heartbeats from a node.
pub(crate) fn is_unreachable(node: &Value) -> bool {
    node.condition("Ready")["status"] == "Unknown"
}

fn renewed(lease: &Value) -> Option<Time> {
    lease["spec"]["renewTime"].as_time()
}

/// Reports a Ready node whose Lease is much older than the others, which means that the node controller is
/// not running.
fn lease(context: &mut CheckContext<'_>, node: &Value, newest_renewal: Option<Time>) {
    let Some(lease) = context.view().get(LEASES, "kube-node-lease", node.name()) else { return };
    let (Some(renewed), Some(last)) = (renewed(lease), newest_renewal) else { return };
    context.indexes().record_time(Some(renewed).filter(|renewed| *renewed + LEASE_LAG_MAX <= last));
    if renewed + context.duration(&SILENT_GRACE).max(LEASE_LAG_MAX) > last {
        return;
    }
    let title = format!(
        "node is shown as Ready, but its kubelet last renewed its Lease {}",
        context.since(renewed).ago()
    );
    let evidence = Evidence::new("/spec/renewTime", renewed.rfc3339()).expected(format!("about {last}"));
    let finding =
        context.finding(codes::NODE_SILENT, node, title).evidence(evidence.on(ObjectRef::of(lease)));
    context.report(finding.remedy(
        "check that kube-controller-manager is running, because it should have marked the node \
         NotReady",
    ));
}

/// Returns whether a node would take any pod once it is uncordoned. Autoscalers taint the nodes that they remove.
pub(crate) fn is_only_cordoned(node: &Value) -> bool {
    let is_cordon = |taint: &Value| taint["key"] == "node.kubernetes.io/unschedulable";

    node["spec"]["unschedulable"].bool()
        && node.is_ready()
        && !node.is_deleting()
        && node["spec"]["taints"].items().iter().all(is_cordon)
}

fn cordoned(context: &mut CheckContext<'_>, node: &Value) {
    if !node["spec"]["unschedulable"].bool() {
        return;
    }
    let taint = taint_of(node, "node.kubernetes.io/unschedulable");
    let lasted = context.since(taint.and_then(|taint| taint["timeAdded"].as_time()));
    if !lasted.has_reached(context.duration(&CORDON_WARN)) {
        return context.note_on(node, format!("Node {} has been cordoned {}", node.name(), lasted.lasted()));
    }
    let finding = context
        .finding(
            codes::NODE_CORDONED,
            node,
            format!("node has been cordoned (SchedulingDisabled) {}", lasted.lasted()),
        )
        .evidence(Evidence::new("/spec/unschedulable", "true").expected("absent"));
    context.report(finding);
}

fn uninitialized(context: &mut CheckContext<'_>, node: &Value) {
    const TAINT: &str = "node.cloudprovider.kubernetes.io/uninitialized";
    let age = context.age(node);
    if taint_of(node, TAINT).is_none() || age.is_within(context.duration(&READY_GRACE)) {
        return;
    }
    let title = format!("node joined {}, but cloud-controller-manager has not initialized it", age.ago());
    let finding = context
        .finding(codes::NODE_UNINITIALIZED, node, title)
        .evidence(Evidence::new("/spec/taints", TAINT).expected("absent"));
    context.report(finding);
}

fn full(context: &mut CheckContext<'_>, node: &Value) {
    let room = &node["status"]["allocatable"]["pods"];
    let room = room.as_i64().or_else(|| room.str().parse().ok()).unwrap_or_default();
    let pods = context.indexes().scheduler().node(node.name()).map_or(0, |info| info.pods.len() as i64);
    // A virtual node has capacity for one pod.
    if room < 10 || pods.saturating_mul(20) < room.saturating_mul(19) {
        return;
    }
    let finding = context
        .finding(codes::NODE_FULL, node, format!("node runs {pods} pods, and its limit (maxPods) is {room}"))
        .evidence(Evidence::new("/status/allocatable/pods", room.to_string()));
    context.report(finding);
}

fn kubelet(node: &Value) -> &str {
    node["status"]["nodeInfo"]["kubeletVersion"].str()
}

/// Parses the minor version of `v1.36.3`, with or without a vendor suffix.
pub(crate) fn minor(version: &str) -> Option<u64> {
    let mut numbers = version.trim_start_matches('v').split(['.', '-', '+']);
    (numbers.next()? == "1").then(|| numbers.next()?.parse().ok())?
}

fn version(context: &mut CheckContext<'_>, node: &Value, server: Option<u64>, newest: Option<u64>) {
    if view::externally_managed::is_virtual_kubelet(node) {
        return;
    }

    let (Some(own), Some(newest)) = (minor(kubelet(node)), newest) else { return };
    let runs = kubelet(node).trim_start_matches('v');
    let (code, title, expected) = if server.is_some_and(|server| own > server) {
        let title = format!("kubelet {runs} is newer than the API server (1.{})", server.unwrap_or_default());
        (codes::NODE_KUBELET_TOO_NEW, title, format!("1.{newest} or older"))
    } else if newest.saturating_sub(own) > BEHIND_MAX {
        let behind = newest - own;
        let title = format!(
            "kubelet {runs} is {behind} minor versions behind the API server (1.{newest} or \
             later); the maximum supported skew is {BEHIND_MAX}"
        );
        (codes::NODE_KUBELET_TOO_OLD, title, format!("1.{} or later", newest - BEHIND_MAX))
    } else {
        return;
    };
    let evidence = Evidence::new("/status/nodeInfo/kubeletVersion", kubelet(node)).expected(expected);
    let finding = context.finding(code, node, title).evidence(evidence);
    context.report(finding);
}
