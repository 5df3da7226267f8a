//! Node health: every node is Ready, has free capacity, and runs a kubelet within the version skew policy.

use std::collections::BTreeMap;

use object::{ObjectExt, Time, Value};
use report::{Code, Evidence, ObjectRef, Rule};

use crate::check::{Check, Layer, Stage};
use crate::context::CheckContext;
use crate::format::listed;
use crate::{Parameter, condition};

pub(crate) const CHECK: Check = Check {
    name: "node-health",
    source: "reference/node/node-status",
    layer: Layer::Compute,
    stages: &[Stage::Provisioning, Stage::PostUpgrade],
    description: "every node is ready, has room left, and runs a kubelet that its API server supports",
    parameters: &[READY_GRACE, SILENT_GRACE, CORDON_WARN],
    reads: &["nodes", "pods", "leases.coordination.k8s.io"],
    explains: &[],
    rules: &[
        Rule::new(Code::NODE_CORDONED).drift().matters(
            "its room is paid for and missing when another node fails",
            &["kubectl uncordon {name}"],
        ),
        Rule::new(Code::NODE_DISK_PRESSURE)
            .see("concepts/scheduling-eviction/node-pressure-eviction")
            .matters(
                "its kubelet evicts pods and takes no new ones",
                &["kubectl describe node {name}", "free space on the node, or give it a larger disk"],
            ),
        Rule::new(Code::NODE_FULL).matters(
            "no more fit there, whatever room they need",
            &["raise maxPods of its kubelet and the addresses of its pods, or add a node"],
        ),
        Rule::new(Code::NODE_KUBELET_TOO_NEW)
            .see("https://kubernetes.io/releases/version-skew-policy/")
            .matters(
                "Kubernetes does not support it: the kubelet may use what the server does not know",
                &["upgrade the API server first: https://kubernetes.io/releases/version-skew-policy/"],
            ),
        Rule::new(Code::NODE_KUBELET_TOO_OLD)
            .see("https://kubernetes.io/releases/version-skew-policy/")
            .matters(
                "Kubernetes does not support it, and the next upgrade of the API server may lose the node",
                &["upgrade the node: https://kubernetes.io/releases/version-skew-policy/"],
            ),
        Rule::new(Code::NODE_MEMORY_PRESSURE)
            .see("concepts/scheduling-eviction/node-pressure-eviction")
            .matters(
                "its kubelet evicts pods that use more than they asked for",
                &["kubectl describe node {name}", "find what uses the memory, or add a node"],
            ),
        Rule::new(Code::NODE_NETWORK_UNAVAILABLE).matters(
            "pods on it reach nobody, and no new ones come",
            &["kubectl describe node {name}", "look at the network plugin's pod on this node"],
        ),
        Rule::new(Code::NODE_NOT_READY).matters(
            "its pods are taken away, and no new ones come",
            &["kubectl describe node {name}", "look into the kubelet and the runtime of the node"],
        ),
        Rule::new(Code::NODE_PID_PRESSURE)
            .see("concepts/scheduling-eviction/node-pressure-eviction")
            .matters(
                "processes on it fail to start others, the node's own included",
                &["kubectl describe node {name}", "find the pod that starts so many"],
            ),
        Rule::new(Code::NODE_PROBLEM).see("tasks/debug/debug-cluster/monitor-node-health").matters(
            "what runs there may hang or lose data",
            &["kubectl describe node {name}", "repair or replace the node"],
        ),
        Rule::new(Code::NODE_POOL_MIXED).drift().matters(
            "what works on one of them may fail on the next",
            &["finish the upgrade of the pool, or replace the nodes that were left out"],
        ),
        Rule::new(Code::NODE_RESTARTS_SERVICES)
            .see("tasks/debug/debug-cluster/monitor-node-health")
            .matters("each time its pods are unwatched for a while", &["kubectl describe node {name}"]),
        Rule::new(Code::NODE_SILENT).matters(
            "nobody knows what runs there, and its volumes stay held",
            &[
                "kubectl describe node {name}",
                "bring the machine back, or delete the Node if it is surely off",
            ],
        ),
        Rule::new(Code::NODE_UNINITIALIZED).see("concepts/architecture/cloud-controller").matters(
            "no ordinary pod is scheduled there",
            &["see that the cloud-controller-manager runs and may read the node's instance"],
        ),
    ],
    evaluate,
};

const READY_GRACE: Parameter =
    Parameter::duration("ready-grace", "5m", "how long a node may be in trouble before it fails");
const SILENT_GRACE: Parameter = Parameter::duration(
    "silent-grace",
    "15m",
    "how much older than others the lease of a node may be that is called ready",
);
const CORDON_WARN: Parameter =
    Parameter::duration("cordon-warn", "1d", "how long a node may take no new pods before it warns");

/// Conditions for which `True` is a problem, from the kubelet, cloud providers and node-problem-detector.
///
/// Other types are ignored, because `True` is healthy for some.
const TROUBLES: &[(&str, Code, &str)] = &[
    ("DiskPressure", Code::NODE_DISK_PRESSURE, "disk pressure"),
    ("MemoryPressure", Code::NODE_MEMORY_PRESSURE, "memory pressure"),
    ("PIDPressure", Code::NODE_PID_PRESSURE, "too many processes"),
    ("NetworkUnavailable", Code::NODE_NETWORK_UNAVAILABLE, "no network for pods"),
    ("ContainerRuntimeUnhealthy", Code::NODE_PROBLEM, "its container runtime is unhealthy"),
    ("CorruptDockerOverlay2", Code::NODE_PROBLEM, "Docker's overlay2 is corrupt"),
    ("KernelDeadlock", Code::NODE_PROBLEM, "its kernel hangs"),
    ("KubeletUnhealthy", Code::NODE_PROBLEM, "its kubelet is unhealthy"),
    ("NTPProblem", Code::NODE_PROBLEM, "its clock is not kept"),
    ("ReadonlyFilesystem", Code::NODE_PROBLEM, "a filesystem has become read-only"),
    ("XfsShutdown", Code::NODE_PROBLEM, "an XFS filesystem has shut down"),
    ("FrequentContainerdRestart", Code::NODE_RESTARTS_SERVICES, "containerd is restarted again and again"),
    ("FrequentDockerRestart", Code::NODE_RESTARTS_SERVICES, "Docker is restarted again and again"),
    ("FrequentKubeletRestart", Code::NODE_RESTARTS_SERVICES, "its kubelet is restarted again and again"),
];

/// Taints of a node that is being removed on purpose.
const LEAVING: [&str; 3] =
    ["ToBeDeletedByClusterAutoscaler", "DeletionCandidateOfClusterAutoscaler", "karpenter.sh/disrupted"];
const LEASES: &str = "leases.coordination.k8s.io";
/// How many minor versions a kubelet may be behind its API server (kubernetes.io, Version Skew Policy).
pub(crate) const BEHIND_MAX: u64 = 3;

fn evaluate(context: &mut CheckContext<'_>) {
    let mut nodes = context.subjects("nodes");
    let view = context.view();
    if view.namespace().is_some() {
        nodes.retain(|node| view.pods_on_node(node.name()).next().is_some());
    }
    nodes.retain(|node| !node["status"]["conditions"].is_empty());
    if nodes.is_empty() {
        return context.skip_without("nodes", "nodes");
    }
    context.list_related(LEASES);
    context.knows("pods", "", || "how many pods each node runs is unknown".to_owned());
    // A kubelet is never newer than the API server, so the newest kubelet is a lower bound.
    let server = view.kubernetes_version().and_then(minor);
    let newest = nodes.iter().filter_map(|node| minor(kubelet(node))).chain(server).max();
    let heard = view.list_in(LEASES, "kube-node-lease").filter_map(renewed).max();
    pools(context, &nodes);
    for node in nodes {
        if let Some(taint) = LEAVING.iter().find(|taint| taint_of(node, taint).is_some()) {
            context.note(format!("Node {}: about to go, as its taint {taint} says", node.name()));
            continue;
        }
        readiness(context, node, heard);
        troubles(context, node);
        cordoned(context, node);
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
    ("osImage", "systems"),
    ("kernelVersion", "kernels"),
    ("containerRuntimeVersion", "runtimes"),
    ("kubeletVersion", "kubelets"),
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
        let told: Vec<String> =
            values.iter().map(|(value, nodes)| format!("{value} on {}", nodes.len())).collect();
        let finding = context
            .finding(
                Code::NODE_POOL_MIXED,
                fewest[0],
                format!("pool {pool} has different {what}: {}", listed(&told)),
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

fn readiness(context: &mut CheckContext<'_>, node: &Value, heard: Option<Time>) {
    let ready = node.condition("Ready");
    let lasted = context.since(condition::since(node, "Ready"));
    if ready["status"] == "True" {
        return lease(context, node, heard);
    }
    if lasted.is_within(context.duration(&READY_GRACE)) {
        return context.note(format!("Node {}: not ready only {}", node.name(), lasted.lasted()));
    }
    let (code, what) = match ready["status"].str() {
        "False" => (Code::NODE_NOT_READY, "not ready"),
        "" => (Code::NODE_SILENT, "its kubelet has never said that it is ready"),
        _ => (Code::NODE_SILENT, "silent"),
    };
    let why = condition::said(ready);
    let why = if why.is_empty() { why } else { format!(": {why}") };
    let finding = context
        .finding(code, node, format!("{what} {}{why}", lasted.lasted()))
        .evidence(condition::evidence(node, "Ready", "status", "True"));
    context.report(finding);
}

fn renewed(lease: &Value) -> Option<Time> {
    lease["spec"]["renewTime"].as_time()
}

/// Reports a Ready node whose Lease is much older than the others, which means that the node controller is
/// not running.
fn lease(context: &mut CheckContext<'_>, node: &Value, heard: Option<Time>) {
    let Some(lease) = context.view().get(LEASES, "kube-node-lease", node.name()) else { return };
    let (Some(renewed), Some(last)) = (renewed(lease), heard) else { return };
    if renewed + context.duration(&SILENT_GRACE) > last {
        return;
    }
    let title = format!(
        "called ready, but its kubelet renewed its lease {} for the last time",
        context.since(renewed).ago()
    );
    let evidence = Evidence::new("/spec/renewTime", renewed.rfc3339()).expected(format!("about {last}"));
    let finding = context.finding(Code::NODE_SILENT, node, title).evidence(evidence.on(ObjectRef::of(lease)));
    context.report(finding.remedy("see that the controller manager runs: it should have noticed"));
}

fn troubles(context: &mut CheckContext<'_>, node: &Value) {
    for (kind, code, what) in TROUBLES {
        let condition = node.condition(kind);
        if condition["status"] != "True" {
            continue;
        }
        let lasted = context.since(condition::since(node, kind));
        if lasted.is_within(context.duration(&READY_GRACE)) {
            context.note(format!("Node {}: {what} only {}", node.name(), lasted.lasted()));
            continue;
        }
        let said = condition::said(condition);
        let title = format!("{what} {}{}{said}", lasted.lasted(), if said.is_empty() { "" } else { ": " });
        let finding = context
            .finding(*code, node, title)
            .about(["Node", node.name(), kind])
            .evidence(condition::evidence(node, kind, "status", "False"));
        context.report(finding);
    }
}

fn cordoned(context: &mut CheckContext<'_>, node: &Value) {
    if !node["spec"]["unschedulable"].bool() {
        return;
    }
    let taint = taint_of(node, "node.kubernetes.io/unschedulable");
    let lasted = context.since(taint.and_then(|taint| taint["timeAdded"].as_time()));
    if !lasted.has_reached(context.duration(&CORDON_WARN)) {
        return context.note(format!("Node {}: cordoned {}", node.name(), lasted.lasted()));
    }
    let finding = context
        .finding(Code::NODE_CORDONED, node, format!("has been cordoned {}", lasted.lasted()))
        .evidence(Evidence::new("/spec/unschedulable", "true").expected("absent"));
    context.report(finding);
}

fn uninitialized(context: &mut CheckContext<'_>, node: &Value) {
    const TAINT: &str = "node.cloudprovider.kubernetes.io/uninitialized";
    let age = context.age(node);
    if taint_of(node, TAINT).is_none() || age.is_within(context.duration(&READY_GRACE)) {
        return;
    }
    let title = format!("joined {} and no cloud controller has set it up", age.ago());
    let finding = context
        .finding(Code::NODE_UNINITIALIZED, node, title)
        .evidence(Evidence::new("/spec/taints", TAINT).expected("absent"));
    context.report(finding);
}

fn full(context: &mut CheckContext<'_>, node: &Value) {
    let room = &node["status"]["allocatable"]["pods"];
    let room = room.as_i64().or_else(|| room.str().parse().ok()).unwrap_or_default();
    let pods = context.indexes().load(node.name()).pods;
    // A virtual node has capacity for one pod.
    if room < 10 || pods.saturating_mul(20) < room.saturating_mul(19) {
        return;
    }
    let finding = context
        .finding(Code::NODE_FULL, node, format!("runs {pods} pods, and {room} are the most"))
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
    let (Some(own), Some(newest)) = (minor(kubelet(node)), newest) else { return };
    let runs = kubelet(node).trim_start_matches('v');
    let (code, title, expected) = if server.is_some_and(|server| own > server) {
        let title =
            format!("its kubelet {runs} is newer than the API server, 1.{}", server.unwrap_or_default());
        (Code::NODE_KUBELET_TOO_NEW, title, format!("1.{newest} or older"))
    } else if newest.saturating_sub(own) > BEHIND_MAX {
        let behind = newest - own;
        let title = format!(
            "its kubelet {runs} is {behind} minor versions behind the API server, which is at least 1.{newest}; \
             {BEHIND_MAX} are supported"
        );
        (Code::NODE_KUBELET_TOO_OLD, title, format!("1.{} or later", newest - BEHIND_MAX))
    } else {
        return;
    };
    let evidence = Evidence::new("/status/nodeInfo/kubeletVersion", kubelet(node)).expected(expected);
    let finding = context.finding(code, node, title).evidence(evidence);
    context.report(finding);
}
