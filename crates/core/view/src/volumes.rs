//! The relations between PVCs, PVs and StorageClasses (`k8s.io/component-helpers/storage/volume`).

use object::{ObjectExt, Quantity, Value};

/// On a PVC: it and its volume are bound to each other.
pub const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";
/// On a PVC: the node for which its PV is provisioned.
pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// On a StorageClass: marks it as the default.
pub const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
const CLASS_BETA: &str = "volume.beta.kubernetes.io/storage-class";

/// Returns the class of a PVC or a volume, `""` for none.
pub fn class_of(object: &Value) -> &str {
    object.annotation(CLASS_BETA).unwrap_or_else(|| object["spec"]["storageClassName"].str())
}

/// Returns whether a PVC's class is unset, which differs from an explicit empty class.
pub fn names_no_class(claim: &Value) -> bool {
    claim.annotation(CLASS_BETA).is_none() && claim["spec"]["storageClassName"].is_null()
}

/// Returns the size of a volume.
pub fn capacity_of(volume: &Value) -> Quantity {
    Quantity::of(&volume["spec"]["capacity"]["storage"]).unwrap_or_default()
}

/// Returns the size that a PVC requests.
pub fn request_of(claim: &Value) -> Quantity {
    Quantity::of(&claim["spec"]["resources"]["requests"]["storage"]).unwrap_or_default()
}

/// Returns whether a PV's `claimRef` names a PVC. A PV that a user pre-bound may lack the UID.
pub fn is_bound_to(volume: &Value, claim: &Value) -> bool {
    let holder = &volume["spec"]["claimRef"];
    !holder.is_null()
        && holder["name"] == claim.name()
        && holder["namespace"] == claim.namespace()
        && (holder["uid"].str().is_empty() || holder["uid"] == claim.uid())
}

/// Returns the `volumeMode` of a PVC or PV.
pub fn mode_of(object: &Value) -> &str {
    object["spec"]["volumeMode"].as_str().unwrap_or("Filesystem")
}
