//! The pods that an upgrade moves although the simulated scheduler cannot judge where they fit.

use crate::{ClusterPart, Plan};
use controlplane::scheduler::cannot_judge_in;
use object::ObjectExt;
use report::{Gap, GapKind};
use scenario::{InitialState, simulation};
use std::collections::BTreeMap;
use view::externally_managed::is_per_node_pod;

/// Returns one gap for each reason. A drain that finishes does not show that such pods get another node.
pub(super) fn gaps(copy: &InitialState, plan: &Plan) -> Vec<Gap> {
    let stored = copy.stored();
    let drained = plan.steps.iter().flat_map(|step| match &step.part {
        ClusterPart::Nodes(nodes) => nodes.as_slice(),
        _ => &[],
    });

    let mut by_reason: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for pod in drained.flat_map(|node| stored.on_node(node)) {
        let is_replaced = pod.controller_of().is_some()
            && !view::stays_on_node(pod)
            && !is_per_node_pod(pod)
            && !pod.is_finished();
        if let Some(reason) = cannot_judge_in(stored, pod).filter(|_| is_replaced) {
            by_reason.entry(reason).or_default().push(pod.full_name());
        }
    }

    let gap = |(reason, mut pods): (String, Vec<String>)| {
        pods.sort();
        pods.dedup();
        let subject = format!("a new node for the workload of {}", simulation::abbreviate(pods.iter()));
        Gap::new(GapKind::NotVerified, subject, reason)
    };
    by_reason.into_iter().map(gap).collect()
}
