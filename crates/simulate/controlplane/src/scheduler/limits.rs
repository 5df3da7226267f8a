//! What the simulated scheduler cannot judge.

use super::claim_names;
use super::storage::view_of;
use crate::volumes::class_of;
use object::{ObjectExt, Value};
use store::Snapshot;
use view::placement::ObjectLookup;

/// Every DeviceClass can be requested as an extended resource with this prefix (KEP-5004).
const DEVICE_CLASS_PREFIX: &str = "deviceclass.resource.kubernetes.io/";

/// Returns why a real scheduler may decide differently about a pod.
pub fn cannot_judge(pod: &Value) -> Option<String> {
    let spec = &pod["spec"];
    let claims_devices = !spec["resourceClaims"].is_empty()
        || !pod["status"]["extendedResourceClaimStatus"].is_null()
        || requested_names(pod).any(|name| name.starts_with(DEVICE_CLASS_PREFIX));
    if claims_devices {
        let reason = "its pods claim devices through DRA, which the simulated scheduler does not allocate";
        return Some(reason.to_owned());
    }

    // The field was renamed in 1.36 (KEP-4671).
    let is_in_group = !spec["workloadRef"].is_null() || !spec["schedulingGroup"].is_null();
    is_in_group
        .then(|| "its pods are scheduled as a group, which the simulated scheduler does not do".to_owned())
}

/// Like [`cannot_judge`], with the reasons that depend on other objects of the pod's cluster.
pub fn cannot_judge_in(stored: &Snapshot, pod: &Value) -> Option<String> {
    cannot_judge(pod)
        .or_else(|| resource_of_device_class(stored, pod))
        .or_else(|| unknown_capacity(ObjectLookup::new(&view_of(stored.clone()), None), pod))
}

/// Returns the names of the resources in the requests and limits of a pod's containers.
fn requested_names(pod: &Value) -> impl Iterator<Item = &str> {
    let containers = pod["spec"]["containers"].items().iter().chain(pod["spec"]["initContainers"].items());
    let lists = containers.flat_map(|container| {
        let resources = &container["resources"];
        [&resources["requests"], &resources["limits"]]
    });
    lists.flat_map(|list| list.entries().map(|(name, _)| name.as_str()))
}

fn resource_of_device_class(stored: &Snapshot, pod: &Value) -> Option<String> {
    stored.list("deviceclasses.resource.k8s.io", None).find_map(|class| {
        let resource = class["spec"]["extendedResourceName"].as_str()?;
        requested_names(pod).any(|name| name == resource).then(|| {
            format!("its pods get {resource} through DRA, which the simulated scheduler does not allocate")
        })
    })
}

/// No simulated driver publishes its capacity, so a PVC waits forever if the input shows none for its class.
fn unknown_capacity(lookup: ObjectLookup<'_>, pod: &Value) -> Option<String> {
    claim_names(pod).iter().find_map(|name| {
        let claim = lookup.claim(pod.namespace(), name)?;
        let class = lookup.class(class_of(&claim))?;
        let waits = claim["spec"]["volumeName"].str().is_empty()
            && class["volumeBindingMode"] == "WaitForFirstConsumer";
        (waits && lookup.capacities(&class)?.is_empty())
            .then(|| format!("the input has no CSIStorageCapacity for StorageClass {}", class.name()))
    })
}
