//! Groups the upgraded nodes into pools. A start in one pool says nothing about another.

use super::{Canary, Nodes};
use crate::Plan;
use crate::live::LiveClient;
use object::{ObjectExt, Value};
use report::{Gap, GapKind, ObjectRef};
use rules::NodePlatforms;
use std::collections::{BTreeMap, BTreeSet};
use view::placement::accepts;
use view::{PodTemplate, View, Workload, is_controlled_by};

/// The nodes on which a workload can be expected to behave alike.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pool<'v> {
    name: &'v str,
    is_control_plane: bool,
    os_image: &'v str,
    architecture: &'v str,
}

/// Returns the pool of each upgraded node.
pub(super) fn pools<'v>(view: &'v View, plan: &Plan, nodes: &Nodes) -> BTreeMap<&'v str, Pool<'v>> {
    let platforms = NodePlatforms::of_cluster(view, &plan.parameters).ok();

    let mut pools = BTreeMap::new();
    for node in view.list("nodes").filter(|node| nodes.upgraded.contains(node.name())) {
        let platform = platforms.as_ref().and_then(|platforms| platforms.of(node.name()));
        let pool = Pool {
            name: platform.and_then(|pool| node.label(pool.label?)).unwrap_or_default(),
            is_control_plane: NodePlatforms::is_control_plane(node),
            os_image: node["status"]["nodeInfo"]["osImage"].str(),
            architecture: node["status"]["nodeInfo"]["architecture"].str(),
        };
        pools.insert(node.name(), pool);
    }
    pools
}

impl<C: LiveClient> Canary<'_, C> {
    /// Returns a gap for each upgraded pool in which a workload can run, if it has only started in others.
    pub(super) fn pool_gaps(&self, view: &View) -> Vec<Gap> {
        let mut members: BTreeMap<Pool<'_>, Vec<&Value>> = BTreeMap::new();
        for (name, pool) in pools(view, self.plan, &Nodes::of(view, self.release)) {
            members.entry(pool).or_default().extend(view.get("nodes", "", name));
        }

        let pods = rules::harm::by_workload(view, view.list("pods"));
        let anywhere = self.state.started.on(self.release);

        let mut gaps = Vec::new();
        for nodes in members.values().filter(|_| members.len() > 1) {
            let records = nodes.iter().filter_map(|node| self.state.started_by_node.get(node.name()));
            let here: BTreeSet<&ObjectRef> = records.flat_map(|started| started.on(self.release)).collect();

            for &workload in anywhere.difference(&here) {
                let pods = pods.get(workload).map_or(&[][..], Vec::as_slice);
                let Some(node) = nodes.iter().find(|node| can_run(view, workload, pods, node)) else {
                    continue;
                };

                let reason =
                    format!("not started in the node pool of {}, where it can also run", node.name());
                gaps.push(
                    Gap::new(GapKind::NotVerified, workload.to_string(), reason).about(workload.clone()),
                );
            }
        }
        gaps
    }
}

fn can_run(view: &View, workload: &ObjectRef, pods: &[&Value], node: &Value) -> bool {
    let template = rules::harm::object_of(view, workload)
        .and_then(|object| Workload::of(object).map(Workload::template).or_else(|| PodTemplate::of(object)));

    let is_accepted = match template {
        // A Job counts as started when it has finished.
        _ if workload.kind == "Job" => false,
        Some(template) => template.value.node_name().is_empty() && accepts(node, template.value),
        None => pods.iter().any(|pod| !is_controlled_by(pod, "Node") && accepts(node, pod)),
    };
    is_accepted || pods.iter().any(|pod| pod.node_name() == node.name() && !pod.is_finished())
}
