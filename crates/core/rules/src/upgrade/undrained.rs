//! The PDBs that an upgrade breaks in a pool that it does not drain.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value};
use report::ObjectRef;

use super::platforms::NodePlatforms;
use crate::codes;
use crate::context::CheckContext;
use crate::harm::is_serving;

/// Reports each PDB that has more pods on one such node than it allows to be disrupted.
pub(super) fn judge(context: &mut CheckContext<'_>, platforms: &NodePlatforms<'_>) {
    let view = context.view();
    let mut reported = BTreeSet::new();

    for pool in platforms.pools().iter().filter(|pool| pool.gets_new_disks() && !pool.platform.facts.drains) {
        for node in &pool.nodes {
            let mut counts: BTreeMap<ObjectRef, i64> = BTreeMap::new();
            let pods = view.pods_on_node(node).filter(|pod| is_serving(view, pod));

            for budget in pods.flat_map(|pod| view.budgets_selecting(pod.namespace(), pod.labels())) {
                let count = counts.entry(ObjectRef::of(budget)).or_default();
                *count += 1;

                if is_exceeded(budget, *count) && reported.insert(ObjectRef::of(budget)) {
                    let title = format!(
                        "has more pods on node {node} than it allows to be disrupted, and pool {} is not drained",
                        pool.id()
                    );
                    let finding = context.finding(codes::UPGRADE_BUDGET_IGNORED, budget, title);
                    context.report(finding);
                }
            }
        }
    }
}

fn is_exceeded(budget: &Value, pods: i64) -> bool {
    budget["status"]["disruptionsAllowed"].as_i64().is_some_and(|allowed| pods > allowed)
}
