//! The order in which a generated plan upgrades the nodes.

use crate::PlanStep;
use object::{ObjectExt, OrderBy, Value};
use rules::NodePlatforms;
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
    let is_daemon = |pod: &&Value| view::is_controlled_by(pod, "DaemonSet");
    view.pods_on_node(node.name()).filter(|pod| !is_daemon(pod)).count()
}

/// Returns the nodes that an upgrade drains. NotReady nodes cannot be upgraded.
pub(crate) fn drainable(view: &View) -> Vec<&Value> {
    let is_lost = |node: &&Value| matches!(node.condition("Ready")["status"].str(), "False" | "Unknown");
    view.list("nodes").filter(|node| !is_lost(node) && !is_virtual_node(node)).collect()
}

/// Groups nodes into waves. The control plane nodes come first, one at a time, so that etcd keeps its quorum. Then follow the
/// worker with the most movable pods as a canary, and the others by zone. A single node gets no wave, because its pods could
/// not move.
pub(crate) fn waves(view: &View) -> Vec<Vec<String>> {
    let mut nodes = drainable(view);
    if nodes.len() < 2 {
        return Vec::new();
    }

    nodes.order_by_key(|node| (node.label(ZONE), node.name()));
    let (mut alone, mut workers): (Vec<&Value>, Vec<&Value>) =
        nodes.into_iter().partition(|node| NodePlatforms::is_control_plane(node));

    let canary = (0..workers.len()).max_by_key(|at| (movable(view, workers[*at]), std::cmp::Reverse(*at)));
    alone.extend(canary.map(|at| workers.remove(at)));

    let pods: usize = workers.iter().map(|node| movable(view, node)).sum();
    let size = workers.len().div_ceil(WAVES.max(pods.div_ceil(WAVE_PODS_MAX))).max(1);

    let names = |nodes: &[&Value]| nodes.iter().map(|node| node.name().to_owned()).collect::<Vec<String>>();
    alone.chunks(1).chain(workers.chunks(size)).map(names).collect()
}

/// Returns the index of the first step that upgrades a worker, or else of the first that upgrades any node.
pub(crate) fn canary_step(view: &View, steps: &[PlanStep]) -> Option<usize> {
    let is_worker = |name: &String| !view.get("nodes", "", name).is_some_and(NodePlatforms::is_control_plane);

    let of_worker = steps.iter().position(|step| step.nodes().iter().any(is_worker));
    of_worker.or_else(|| steps.iter().position(|step| !step.nodes().is_empty()))
}
