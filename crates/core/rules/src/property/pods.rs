//! Predicates about pods.

use object::{ObjectExt, Text, Value};

pub(crate) fn is_terminal(pod: &Value) -> bool {
    pod.is_finished()
}

/// Returns the pod's node, or the target node of an unscheduled DaemonSet pod.
pub(crate) fn target_node(pod: &Value) -> Option<Text> {
    if let Some(node) = pod["spec"]["nodeName"].as_text() {
        return Some(node.clone());
    }
    let affinity = &pod["spec"]["affinity"]["nodeAffinity"];
    let terms = affinity["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"].items();
    let fields = terms.iter().flat_map(|term| term["matchFields"].items());
    let mut named = fields.filter(|field| field["key"] == "metadata.name" && field["operator"] == "In");
    named.find_map(|field| field["values"][0].as_text().cloned())
}
