//! Checks whether an upgrade has the new nodes that its drains need.
//!
//! If the pods of a drifted node do not fit on the other nodes, Karpenter first launches a replacement, and does not drain
//! the node without one (<https://karpenter.sh/docs/concepts/disruption/>).

use super::model::capacity;
use super::plan::{Planner, place};
use crate::machinery::is_pod_active;
use crate::scheduler::DryRun;
use crate::stand_ins::StandIns;
use object::{ObjectExt, Value};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use store::Snapshot;

impl StandIns {
    /// Returns why Karpenter might not replace some of these nodes, at most once for each NodePool.
    pub fn unverified_replacements(&self, state: &Snapshot, nodes: &BTreeSet<&str>) -> Vec<String> {
        let autoscaling = &*self.autoscaling;
        let planner = LazyCell::new(|| Planner::new(autoscaling, state, &[]));
        let mut dry_run = None;
        let mut reasons = Vec::new();

        for (at, pool) in autoscaling.pools.iter().enumerate().filter(|(_, pool)| pool.node_pool.is_some()) {
            let members = nodes.iter().filter_map(|name| state.get("nodes", "", name));
            for node in members.filter(|node| pool.has(node)) {
                let doubt = match &pool.doubt {
                    Some(doubt) => doubt.clone(),
                    None if planner.has_room(at, &capacity(node)) => continue,
                    None => format!("{} is at its limits", pool.subject),
                };
                if !fits_elsewhere(dry_run.get_or_insert_with(|| DryRun::new(state)), state, node) {
                    reasons.push(format!("the pods of node {} need a new node, and {doubt}", node.name()));
                    break;
                }
            }
        }
        reasons
    }

    /// Returns one of these nodes that is not autoscaled, and whose pods fit elsewhere only with the nodes that `larger` adds.
    pub fn needing_added_nodes<'n>(
        &self,
        state: &Snapshot,
        larger: &Snapshot,
        nodes: &[&'n str],
    ) -> Option<&'n str> {
        let mut without = DryRun::new(state);
        let mut with = None;

        nodes.iter().copied().find(|name| {
            state.get("nodes", "", name).is_some_and(|node| {
                self.pool_of(node).is_none()
                    && !fits_elsewhere(&mut without, state, node)
                    && fits_elsewhere(with.get_or_insert_with(|| DryRun::new(larger)), larger, node)
            })
        })
    }
}

/// Returns whether the other nodes have room for the pods that a drain evicts. The dry run is left as it was.
fn fits_elsewhere(dry_run: &mut DryRun, state: &Snapshot, node: &Value) -> bool {
    let moves = |pod: &&Value| {
        is_pod_active(pod)
            && pod.controller_of().is_some_and(|owner| !matches!(owner.kind, "DaemonSet" | "Node"))
    };
    let evicted: Vec<&Value> = state.on_node(node.name()).filter(moves).collect();

    dry_run.put_node(&node.clone().with(&["spec", "unschedulable"], true));
    for pod in &evicted {
        dry_run.remove_pod(pod);
    }
    let fits = evicted.iter().all(|pod| place(dry_run, &(*pod).clone().with(&["spec", "nodeName"], "")));

    dry_run.put_node(node);
    for pod in &evicted {
        dry_run.remove_pod(pod);
        dry_run.put_pod(pod);
    }
    fits
}
