//! Workloads that are down before the upgrade, while a grace period keeps the checks from reporting them.

use object::{ObjectExt, Value};
use report::{Chapter, Gap, GapKind, ObjectRef};
use scenario::simulation::affected_objects;
use std::collections::BTreeSet;
use view::{Replicas, View};

/// Returns a gap for each selected workload that has no Ready pod and no finding. The upgrade cannot show that it survives.
pub fn unreported_outages(view: &View, health: &Chapter, is_selected: &dyn Fn(&Value) -> bool) -> Vec<Gap> {
    let mut down = BTreeSet::new();
    for workload in view.list("deployments.apps").chain(view.list("statefulsets.apps")) {
        // A manifest has no status, and the simulation starts its pods.
        let Replicas { desired, ready, .. } = Replicas::of(workload);
        if desired > 0 && ready == 0 && !workload["status"].is_empty() && is_selected(workload) {
            down.insert(ObjectRef::of(workload));
        }
    }
    if down.is_empty() {
        return Vec::new();
    }

    // The status of a workload can lag behind its pods.
    for pod in view.list("pods").filter(|pod| pod.is_ready()) {
        down.remove(&rules::workload_of(view, pod));
    }
    for object in health.unranked_findings().flat_map(|finding| affected_objects(view, finding)) {
        down.remove(&object);
    }

    let reason = "it has no Ready pod even before the upgrade; `seaworthy check --no-grace` may show why";
    down.iter().map(|name| Gap::new(GapKind::NotVerified, name.to_string(), reason)).collect()
}
