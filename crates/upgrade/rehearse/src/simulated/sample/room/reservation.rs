//! Keeps the room of the pods that a simulation leaves out, by taking it from the allocatable resources of their nodes.

use object::{ObjectExt, Value};
use scenario::InitialState;
use std::collections::BTreeMap;
use view::placement::{Resources, during_resize, requests};

/// Returns what a pod takes of its node, including one of its `pods`.
pub(crate) fn occupied(pod: &Value) -> Resources {
    let mut occupied = requests(during_resize(pod).as_ref().unwrap_or(pod));
    occupied.0.insert("pods".into(), 1);
    occupied
}

/// Reserves the room of the pods among `objects`, which the copy no longer has.
pub(crate) fn reserve<'a>(copy: InitialState, objects: impl Iterator<Item = &'a Value>) -> InitialState {
    let mut by_node: BTreeMap<&str, Resources> = BTreeMap::new();
    for pod in objects.filter(|object| object.kind() == "Pod") {
        by_node.entry(pod.node_name()).or_default().add(&occupied(pod));
    }

    let mut smaller = Vec::new();
    for (name, reserved) in by_node {
        let Some(mut node) = copy.stored().get("nodes", "", name).cloned() else { continue };

        for (resource, amount) in Resources::of(&node["status"]["allocatable"]).0 {
            let resource = resource.as_str();
            let left = (amount - reserved.get(resource)).max(0);
            let unit = if resource == "cpu" { "m" } else { "" };

            if left < amount {
                node.set(&["status", "allocatable", resource], format!("{left}{unit}"));
            }
        }
        smaller.push(node);
    }
    copy.with_changed(&smaller)
}
