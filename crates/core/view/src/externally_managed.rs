//! Pods, nodes and PodDisruptionBudgets that something other than Kubernetes's own controllers manages.

use object::{ObjectExt, Value};

/// What an operator does about its own PodDisruptionBudget when a node is cordoned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnCordon {
    /// It promotes a replica on another node, so the PDB no longer selects the pod. Without a replica the drain is blocked.
    Switchover,
    /// It deletes the PDB until the pods have left the node.
    Release,
}

/// An operator that unblocks its own PodDisruptionBudgets.
#[derive(Clone, Copy, Debug)]
pub struct KnownOperator {
    pub name: &'static str,
    /// The API group of its custom resources.
    pub group: &'static str,
    pub on_cordon: OnCordon,
    /// The label that its PDBs select, and the value (empty for any).
    label: [&'static str; 2],
}

const OPERATORS: [KnownOperator; 5] = [
    // cloudnative-pg/cloudnative-pg#2570.
    KnownOperator {
        name: "CloudNativePG",
        group: "postgresql.cnpg.io",
        on_cordon: OnCordon::Switchover,
        label: ["cnpg.io/cluster", ""],
    },
    // docs/administrator.md, "Pod Disruption Budget".
    KnownOperator {
        name: "Zalando's postgres-operator",
        group: "acid.zalan.do",
        on_cordon: OnCordon::Switchover,
        label: ["spilo-role", ""],
    },
    // Once the node's volumes are detached: longhorn/longhorn-manager#707.
    KnownOperator {
        name: "Longhorn",
        group: "longhorn.io",
        on_cordon: OnCordon::Release,
        label: ["longhorn.io/component", "instance-manager"],
    },
    // For the failure domain that is drained: design/ceph/ceph-managed-disruptionbudgets.md.
    KnownOperator {
        name: "Rook",
        group: "ceph.rook.io",
        on_cordon: OnCordon::Release,
        label: ["app", "rook-ceph-osd"],
    },
    // It migrates the virtual machine: user guide, "Node maintenance".
    KnownOperator {
        name: "KubeVirt",
        group: "kubevirt.io",
        on_cordon: OnCordon::Release,
        label: ["kubevirt.io/created-by", ""],
    },
];

/// Returns the operator of a PodDisruptionBudget, if it is a known one.
pub fn known_operator(budget: &Value) -> Option<KnownOperator> {
    let selected = &budget["spec"]["selector"]["matchLabels"];

    OPERATORS.into_iter().find(|operator| {
        let [key, value] = operator.label;
        selected[key].as_str().is_some_and(|found| value.is_empty() || found == value)
    })
}

/// Returns what a known operator does about its PodDisruptionBudget during a drain.
pub fn on_cordon(budget: &Value) -> Option<OnCordon> {
    known_operator(budget).map(|operator| operator.on_cordon)
}

/// Returns whether a node is one of EKS Fargate's, which exist for one pod each.
pub fn is_fargate_node(node: &Value) -> bool {
    node.label("eks.amazonaws.com/compute-type") == Some("fargate")
}

/// Returns whether a node has no machine that users drain, upgrade or lose: Fargate, or a virtual kubelet.
pub fn is_virtual_node(node: &Value) -> bool {
    is_fargate_node(node) || is_virtual_kubelet(node)
}

/// Returns whether a node is a virtual kubelet. The version that it reports is a constant, to which no skew policy applies.
pub fn is_virtual_kubelet(node: &Value) -> bool {
    node.label("type") == Some("virtual-kubelet")
}

/// Returns whether a pod exists for its node, although no DaemonSet owns it: its name or a label contains the node's name.
/// Longhorn's instance managers and OpenShift's guard pods are such pods.
pub fn is_per_node_pod(pod: &Value) -> bool {
    let node = pod.node_name();
    let has_suffix = pod.name().strip_suffix(node).is_some_and(|rest| rest.ends_with('-'));
    let is_built_in = pod.controller_of().is_some_and(|owner| owner.api_version == "apps/v1");
    !node.is_empty()
        && !is_built_in
        && (has_suffix || pod.labels().entries().any(|(_, value)| *value == node))
}

/// The label of the pods that `check --probe` creates. They are left out when a cluster is read.
pub const PROBE_POD_LABEL: &str = "canary.seaworthy.dev/probe";

/// How the name of the namespace of `check --active` starts. The ID of the run follows.
pub const TEST_NAMESPACE_PREFIX: &str = "seaworthy-canary-";

/// The annotation on that namespace that a live run keeps updating.
pub const TEST_HEARTBEAT: &str = "canary.seaworthy.dev/alive";
