//! Helpers for the relations between PVCs, PVs and StorageClasses
//! (`k8s.io/component-helpers/storage/volume`).

use object::{ObjectExt, Text, Value, sha256};
pub(crate) use view::volumes::{
    BIND_COMPLETED, DEFAULT_CLASS, SELECTED_NODE, capacity_of, class_of, is_bound_to, mode_of,
    names_no_class, request_of,
};

/// On a PVC or a volume: a controller chose the other side, not a user.
pub(crate) const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";
/// On a PV: its provisioner.
pub(crate) const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
/// On a PVC: the provisioner that should create its PV.
pub(crate) const PROVISIONER: &str = "volume.kubernetes.io/storage-provisioner";
/// The same in its older form, which is still written beside it.
pub(crate) const PROVISIONER_BETA: &str = "volume.beta.kubernetes.io/storage-provisioner";

/// Returns whether a PV never leaves this phase by itself.
pub(crate) fn is_released_or_failed(volume: &Value) -> bool {
    matches!(volume.phase(), "Released" | "Failed")
}

/// What the unique names of CSI volumes begin with (`pkg/volume/csi/csi_plugin.go`, `CSIPluginName`).
const CSI_PREFIX: &str = "kubernetes.io/csi/";

/// Returns the unique name of a volume in node statuses; `None` unless it is a CSI volume.
pub(crate) fn unique_name(volume: &Value) -> Option<Text> {
    let source = &volume["spec"]["csi"];
    let driver = source["driver"].str();
    let handle = source["volumeHandle"].str();
    (!driver.is_empty() && !handle.is_empty()).then(|| format!("{CSI_PREFIX}{driver}^{handle}").into())
}

/// Splits a unique name into driver and handle.
pub(crate) fn split_unique_name(name: &str) -> Option<(&str, &str)> {
    let (driver, handle) = name.strip_prefix(CSI_PREFIX)?.split_once('^')?;
    (!handle.contains('^')).then_some((driver, handle))
}

/// Returns the name of the VolumeAttachment of a volume and a node (`csi_attacher.go`, `getAttachmentName`).
pub(crate) fn attachment_name(driver: &str, handle: &str, node: &str) -> String {
    format!("csi-{}", sha256::sha256_hex(format!("{handle}{driver}{node}").as_bytes()))
}

/// Returns whether a driver's volumes must be attached, which is the default without a CSIDriver object
/// (`csi_plugin.go`, `skipAttach`).
pub(crate) fn needs_attach(driver: Option<&Value>) -> bool {
    driver.is_none_or(|driver| driver["spec"]["attachRequired"].as_bool().unwrap_or(true))
}

/// Returns whether a volume may be attached to several nodes at the same time. An unknown volume may
/// (`pkg/volume/util`, `IsMultiAttachAllowed`).
pub(crate) fn may_be_attached_twice(volume: &Value) -> bool {
    let modes = volume["spec"]["accessModes"].items();
    modes.is_empty() || modes.iter().any(|mode| matches!(mode.str(), "ReadWriteMany" | "ReadOnlyMany"))
}
