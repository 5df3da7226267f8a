//! Nodes and PersistentVolumes in a comparison with a snapshot. Kubernetes and autoscalers create and change them too.

use object::diff::{Change, Step};
use object::{ObjectExt, Value};
use report::{abbreviate, plural};
use view::View;

/// Prefixes of the taints that Kubernetes and autoscalers set for a while (kubernetes.io, Well-Known Labels, Annotations
/// and Taints). The taint of a cordon only repeats `spec.unschedulable`.
const TRANSIENT_TAINTS: [&str; 11] = [
    "DeletionCandidateOfClusterAutoscaler",
    "ToBeDeletedByClusterAutoscaler",
    "karpenter.sh/",
    "node.cloudprovider.kubernetes.io/",
    "node.kubernetes.io/disk-pressure",
    "node.kubernetes.io/memory-pressure",
    "node.kubernetes.io/network-unavailable",
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/pid-pressure",
    "node.kubernetes.io/unreachable",
    "node.kubernetes.io/unschedulable",
];

/// How many nodes a note names.
const NAMED_MAX: usize = 5;

/// Returns whether an object appears without a manifest: a Node, or a dynamically provisioned PersistentVolume.
pub(crate) fn is_provisioned(object: &Value) -> bool {
    object.api_version() == "v1"
        && (object.kind() == "Node" || object.annotation("pv.kubernetes.io/provisioned-by").is_some())
}

/// Returns whether it is normal that an object of a snapshot is gone. A volume must not go before its claim.
pub(crate) fn may_be_gone(running: &View, object: &Value) -> bool {
    let claim = &object["spec"]["claimRef"];
    let claim = running.get("persistentvolumeclaims", claim["namespace"].str(), claim["name"].str());

    is_provisioned(object) && claim.is_none_or(|claim| claim["spec"]["volumeName"] != object.name())
}

/// Removes what components keep on a Node or a PersistentVolume for themselves.
pub(crate) fn remove_state(object: &mut Value) {
    match (object.api_version(), object.kind()) {
        ("v1", "Node") => {
            let is_lasting = |taint: &&Value| {
                !TRANSIENT_TAINTS.iter().any(|prefix| taint["key"].str().starts_with(prefix))
            };
            let taints: Value = object["spec"]["taints"].items().iter().filter(is_lasting).cloned().collect();
            object.set_or_omit(&["spec", "taints"], taints);

            // Network plugins, CSI drivers and autoscalers store their state there.
            object.remove(&["metadata", "annotations"]);
        }
        ("v1", "PersistentVolume") => _ = object.remove(&["spec", "claimRef"]),
        _ => {}
    }
}

/// Returns whether a change is to a node's taints. They are one field, whose last manager may be the node controller.
pub(crate) fn is_taint(object: &Value, change: &Change<'_>) -> bool {
    object.kind() == "Node" && change.path.starts_with(&[Step::Field("spec"), Step::Field("taints")])
}

/// Returns notes about the nodes that have joined or left, which are not compared.
pub fn replaced_since(earlier: &View, running: &View) -> Vec<String> {
    let only_in = |one: &View, other: &View, verb: &str| {
        let nodes =
            one.list("nodes").map(ObjectExt::name).filter(|name| other.get("nodes", "", name).is_none());
        let names: Vec<&str> = nodes.filter(|_| other.readable("nodes").is_ok()).collect();

        let note = format!(
            "{} {verb} since the snapshot: {}",
            plural(names.len(), "node"),
            abbreviate(&names, NAMED_MAX)
        );
        (!names.is_empty()).then_some(note)
    };

    only_in(running, earlier, "joined").into_iter().chain(only_in(earlier, running, "left")).collect()
}
