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

/// The label that such a PDB selects, its value (empty for any), and what the operator does.
const BUDGETS: [(&str, &str, OnCordon); 5] = [
    // CloudNativePG: cloudnative-pg/cloudnative-pg#2570.
    ("cnpg.io/cluster", "", OnCordon::Switchover),
    // Zalando's postgres-operator: docs/administrator.md, "Pod Disruption Budget".
    ("spilo-role", "", OnCordon::Switchover),
    // Longhorn, once the node's volumes are detached: longhorn/longhorn-manager#707.
    ("longhorn.io/component", "instance-manager", OnCordon::Release),
    // Rook, for the failure domain that is drained: design/ceph/ceph-managed-disruptionbudgets.md.
    ("app", "rook-ceph-osd", OnCordon::Release),
    // KubeVirt, which migrates the virtual machine: user guide, "Node maintenance".
    ("kubevirt.io/created-by", "", OnCordon::Release),
];

/// Returns what the operator of a PodDisruptionBudget does during a drain, if it is one of the known operators.
pub fn on_cordon(budget: &Value) -> Option<OnCordon> {
    let selected = &budget["spec"]["selector"]["matchLabels"];
    let matches = |label: &str, value: &str| {
        selected[label].as_str().is_some_and(|found| value.is_empty() || found == value)
    };
    BUDGETS.iter().find(|(label, value, _)| matches(label, value)).map(|(.., action)| *action)
}

/// Returns whether a node is one of EKS Fargate's, which exist for one pod each.
pub fn is_fargate_node(node: &Value) -> bool {
    node.label("eks.amazonaws.com/compute-type") == Some("fargate")
}

/// Returns whether a node has no machine that users drain, upgrade or lose: Fargate, or a virtual kubelet.
pub fn is_virtual_node(node: &Value) -> bool {
    is_fargate_node(node) || node.label("type") == Some("virtual-kubelet")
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
