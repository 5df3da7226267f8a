//! The claims that rest on what a new pod needs from its node: the node itself, and its images.

use super::{Dependencies, Subject};
use crate::InitialState;
use crate::simulation::added_node;
use object::{ObjectExt, Value};
use report::claims::Assumption;
use std::collections::BTreeSet;
use store::Snapshot;
use view::PodSpec;
use view::placement::{accepts, matches_selector};

/// Returns the assumption that an autoscaled pool, such as `Karpenter NodePool general`, can grow.
pub fn new_node_assumption(pool: &str) -> Assumption {
    Assumption::new("the cloud has new nodes for", pool)
}

pub(super) fn mark(subject: &Subject<'_>, after: &InitialState, found: &mut Dependencies) {
    let stored = after.stored();
    let mut seen = BTreeSet::new();

    for pod in subject.pods {
        let pool = stored.get("nodes", "", pod.node_name()).and_then(|node| added_node(after, node));
        found.assumptions.extend(pool.as_deref().map(new_node_assumption));

        for container in PodSpec::of_pod(pod).all_containers() {
            if seen.insert([container["image"].str(), container["imagePullPolicy"].str()]) {
                mark_image(pod, container, after, found);
            }
        }
    }
}

/// The real scheduler may choose another node than the simulated one, so every node that could take the pod counts.
fn mark_image(pod: &Value, container: &Value, after: &InitialState, found: &mut Dependencies) {
    let images = after.stand_ins().node_images();
    let image = container["image"].str();
    let is_never_pulled = container["imagePullPolicy"] == "Never";
    if !is_never_pulled && !images.is_preloaded(image) {
        return;
    }

    let mut nodes = after.stored().list("nodes", None);
    let may_lack = |node: &&Value| images.is_on(image, node.name()) != Some(true);
    let Some(node) = nodes.find(|node| may_lack(node) && could_run(after.stored(), pod, node)) else {
        return;
    };

    if is_never_pulled {
        found.doubt(
            format!("image {image}"),
            format!("its imagePullPolicy is Never, and node {} does not list it", node.name()),
            "load the image on every node, or let the nodes pull it",
        );
    } else {
        found.assume("every node can pull", image);
    }
}

pub(super) fn could_run(stored: &Snapshot, pod: &Value, node: &Value) -> bool {
    if view::stays_on_node(pod) {
        return pod.node_name() == node.name();
    }

    let mut required = volumes(stored, pod).map(|volume| &volume["spec"]["nodeAffinity"]["required"]);
    accepts(node, pod) && required.all(|selector| selector.is_null() || matches_selector(selector, node))
}

/// Returns the PVs of a pod's PVCs.
pub(super) fn volumes<'a>(stored: &'a Snapshot, pod: &'a Value) -> impl Iterator<Item = &'a Value> {
    PodSpec::of_pod(pod).claims().filter_map(|name| {
        let claim = stored.get("persistentvolumeclaims", pod.namespace(), name)?;
        stored.get("persistentvolumes", "", claim["spec"]["volumeName"].str())
    })
}
