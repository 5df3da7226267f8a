//! Table rows of PVs, PVCs and other storage kinds.

use super::cells::{Cells, cells, joined, or_none, quantity, text_or};
use crate::age::age;
use object::{ObjectExt, Time, Value};

const UNSET: &str = "<unset>";

fn name(object: &Value) -> &str {
    object["metadata"]["name"].str()
}

/// Abbreviates access modes in a fixed order.
fn access_modes(modes: &Value) -> String {
    const MODES: [(&str, &str); 4] = [
        ("ReadWriteOnce", "RWO"),
        ("ReadOnlyMany", "ROX"),
        ("ReadWriteMany", "RWX"),
        ("ReadWriteOncePod", "RWOP"),
    ];
    let has = |long: &str| modes.items().iter().any(|mode| *mode == long);
    MODES.iter().filter(|(long, _)| has(long)).map(|(_, short)| *short).collect::<Vec<_>>().join(",")
}

fn phase(object: &Value) -> &str {
    let deleting = !object["metadata"]["deletionTimestamp"].is_null();
    if deleting { "Terminating" } else { object.phase() }
}

/// Returns the StorageClass. The legacy annotation takes precedence.
fn class(object: &Value) -> &str {
    let of_old = &object["metadata"]["annotations"]["volume.beta.kubernetes.io/storage-class"];
    of_old.as_str().unwrap_or_else(|| object["spec"]["storageClassName"].str())
}

pub(super) fn volume(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let status = &object["status"];
    let claim = &spec["claimRef"];
    let claim = match claim {
        Value::Null => String::new(),
        _ => format!("{}/{}", claim["namespace"].str(), claim["name"].str()),
    };
    cells![
        name(object),
        quantity(&spec["capacity"]["storage"]),
        access_modes(&spec["accessModes"]),
        spec["persistentVolumeReclaimPolicy"].str(),
        phase(object),
        claim,
        class(object),
        text_or(&spec["volumeAttributesClassName"], UNSET),
        status["reason"].str(),
        age(object, now),
        text_or(&spec["volumeMode"], UNSET),
    ]
}

pub(super) fn claim(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let status = &object["status"];
    let volume = spec["volumeName"].str();
    let of_volume = |text: String| if volume.is_empty() { String::new() } else { text };
    cells![
        name(object),
        phase(object),
        volume,
        of_volume(quantity(&status["capacity"]["storage"])),
        of_volume(access_modes(&status["accessModes"])),
        class(object),
        text_or(&spec["volumeAttributesClassName"], UNSET),
        age(object, now),
        text_or(&spec["volumeMode"], UNSET),
    ]
}

pub(super) fn storage_class(object: &Value, now: Time) -> Cells {
    let annotations = &object["metadata"]["annotations"];
    let is_default =
        ["storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"]
            .iter()
            .any(|key| annotations[*key] == "true");
    cells![
        format!("{}{}", name(object), if is_default { " (default)" } else { "" }),
        object["provisioner"].str(),
        text_or(&object["reclaimPolicy"], "Delete"),
        text_or(&object["volumeBindingMode"], "Immediate"),
        object["allowVolumeExpansion"].bool(),
        age(object, now),
    ]
}

pub(super) fn attributes_class(object: &Value, now: Time) -> Cells {
    cells![name(object), object["driverName"].str(), age(object, now)]
}

pub(super) fn attachment(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    cells![
        name(object),
        spec["attacher"].str(),
        spec["source"]["persistentVolumeName"].str(),
        spec["nodeName"].str(),
        object["status"]["attached"].bool(),
        age(object, now),
    ]
}

pub(super) fn csi_node(object: &Value, now: Time) -> Cells {
    cells![name(object), object["spec"]["drivers"].items().len(), age(object, now)]
}

pub(super) fn csi_driver(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let modes: Vec<&str> = spec["volumeLifecycleModes"].items().iter().map(Value::str).collect();
    let tokens = match &spec["tokenRequests"] {
        Value::Null => UNSET.to_owned(),
        requests => joined(requests, "audience"),
    };
    cells![
        name(object),
        spec["attachRequired"].as_bool().unwrap_or(true),
        spec["podInfoOnMount"].bool(),
        spec["storageCapacity"].bool(),
        tokens,
        spec["requiresRepublish"].bool(),
        or_none(&modes.join(",")),
        age(object, now),
    ]
}
