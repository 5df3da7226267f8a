//! The order in which a generated plan upgrades the nodes.

use object::{ObjectExt, Value};
use view::View;
use view::externally_managed::is_virtual_node;

/// The number of waves of nodes after the canary node, unless a wave would evict more than [`WAVE_PODS_MAX`] pods.
const WAVES: usize = 10;
/// The controller manager replaces about ten pods per second. In a larger wave, a pod with a PDB could wait for its replacement
/// until the drain times out.
const WAVE_PODS_MAX: usize = 1_000;
const ZONE: &str = "topology.kubernetes.io/zone";

/// Counts the pods that a drain of the node moves.
fn movable(view: &View, node: &Value) -> usize {
    let is_daemon = |pod: &&Value| pod.controller_of().is_some_and(|owner| owner.kind == "DaemonSet");
    view.pods_on_node(node.name()).filter(|pod| !is_daemon(pod)).count()
}

/// Groups nodes into waves: first the node with the most movable pods as a canary, then the others by zone.
/// NotReady nodes cannot be upgraded and are skipped. A single node gets no wave, because its pods could not
/// move.
pub(crate) fn waves(view: &View) -> Vec<Vec<String>> {
    let is_lost = |node: &&Value| matches!(node.condition("Ready")["status"].str(), "False" | "Unknown");
    let mut nodes: Vec<&Value> =
        view.list("nodes").filter(|node| !is_lost(node) && !is_virtual_node(node)).collect();
    nodes.sort_by_key(|node| (node.label(ZONE), node.name()));
    let most =
        nodes.iter().enumerate().max_by_key(|(at, node)| (movable(view, node), std::cmp::Reverse(*at)));
    let Some((canary, _)) = most.filter(|_| nodes.len() > 1) else { return Vec::new() };
    let canary = nodes.remove(canary);
    let pods: usize = nodes.iter().map(|node| movable(view, node)).sum();
    let size = nodes.len().div_ceil(WAVES.max(pods.div_ceil(WAVE_PODS_MAX)));
    let names = |nodes: &[&Value]| nodes.iter().map(|node| node.name().to_owned()).collect::<Vec<String>>();
    [names(&[canary])].into_iter().chain(nodes.chunks(size).map(names)).collect()
}
