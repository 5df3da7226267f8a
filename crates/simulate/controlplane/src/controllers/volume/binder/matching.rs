//! Matches PVCs with PVs (`persistentvolume/index.go`, `storage/volume/pv_helpers.go`).

use crate::volumes::{capacity_of, class_of, is_bound_to, mode_of, request_of};
use object::{ObjectExt, OrderBy, Selector, Value};

/// Chooses a PV among those with the fewest sufficient access modes: one pre-bound to the PVC, or else the
/// smallest available one that is large enough. A WaitForFirstConsumer PVC only gets a pre-bound PV.
pub(super) fn best_match(volumes: &[Value], claim: &Value, waits: bool) -> Option<Value> {
    let wanted = claim["spec"]["accessModes"].items();
    let modes = |volume: &Value| volume["spec"]["accessModes"].items().len();
    let mut candidates: Vec<&Value> = volumes
        .iter()
        .filter(|volume| {
            let has = volume["spec"]["accessModes"].items();
            wanted.iter().all(|mode| has.contains(mode)) && could_hold(volume, claim)
        })
        .collect();
    candidates.order_by_key(|volume| (modes(volume), capacity_of(volume)));
    candidates.chunk_by(|a, b| modes(a) == modes(b)).find_map(|group| {
        let held = group.iter().find(|volume| is_bound_to(volume, claim));
        let free = || group.iter().find(|volume| !waits && is_free_for(volume, claim));
        held.or_else(free).map(|volume| (*volume).clone())
    })
}

/// Returns whether a PV is large enough, has the right mode, is not being deleted, and is not bound to
/// another PVC.
fn could_hold(volume: &Value, claim: &Value) -> bool {
    (volume["spec"]["claimRef"].is_null() || is_bound_to(volume, claim))
        && capacity_of(volume) >= request_of(claim)
        && mode_of(volume) == mode_of(claim)
        && !volume.is_deleting()
}

fn is_free_for(volume: &Value, claim: &Value) -> bool {
    let selector = &claim["spec"]["selector"];
    let is_selected = || {
        selector.is_null()
            || Selector::from_label_selector(selector).is_ok_and(|s| s.matches(volume.labels()))
    };
    volume.phase() == "Available" && class_of(volume) == class_of(claim) && is_selected()
}

/// Returns whether a PV that a PVC requests by name satisfies it (`checkVolumeSatisfyClaim`).
pub(super) fn satisfies(volume: &Value, claim: &Value) -> bool {
    let has = volume["spec"]["accessModes"].items();
    capacity_of(volume) >= request_of(claim)
        && class_of(volume) == class_of(claim)
        && mode_of(volume) == mode_of(claim)
        && claim["spec"]["accessModes"].items().iter().all(|mode| has.contains(mode))
}
