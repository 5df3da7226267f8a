//! The pods that an upgrade moves although the simulated scheduler cannot judge where they fit.

use crate::{ClusterPart, Plan};
use controlplane::scheduler::cannot_judge_in;
use object::ObjectExt;
use report::{Gap, GapKind, ObjectRef};
use scenario::InitialState;
use std::collections::BTreeMap;
use view::externally_managed::is_per_node_pod;

/// Returns one gap for each workload. A drain that finishes does not show that such pods get another node.
pub(super) fn gaps(copy: &InitialState, plan: &Plan) -> Vec<Gap> {
    let stored = copy.stored();
    let drained = plan.steps.iter().flat_map(|step| match &step.part {
        ClusterPart::Nodes(nodes) => nodes.as_slice(),
        _ => &[],
    });

    let view = copy.view();
    let mut reasons: BTreeMap<ObjectRef, String> = BTreeMap::new();
    for pod in drained.flat_map(|node| stored.on_node(node)) {
        let is_replaced = pod.controller_of().is_some()
            && !view::stays_on_node(pod)
            && !is_per_node_pod(pod)
            && !pod.is_finished();
        if let Some(reason) = cannot_judge_in(stored, pod).filter(|_| is_replaced) {
            reasons.insert(rules::workload_of(&view, pod), reason);
        }
    }

    let gap = |(workload, reason): (ObjectRef, String)| {
        Gap::new(GapKind::NotVerified, format!("a new node for {workload}"), reason)
            .remedy("drain one of its nodes on a staging cluster")
            .about(workload)
    };
    reasons.into_iter().map(gap).collect()
}
