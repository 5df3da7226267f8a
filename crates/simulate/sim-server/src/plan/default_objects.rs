//! The objects that a new cluster has without any manifests.

use object::{GroupVersionKind, ObjectExt, Time, Value, value};
use schema::{KubernetesVersion, Schema};
use std::collections::BTreeSet;

/// The driver of the default StorageClass.
pub(super) const DRIVER: &str = "storage.seaworthy.dev";

/// Returns the default StorageClass, named as in kind and minikube.
pub(super) fn default_class(now: Time) -> Value {
    value!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {
            "name": "standard", "uid": "00000000-0000-4000-8000-5707a9ec1a55", "creationTimestamp": now,
            "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
        },
        "provisioner": DRIVER, "reclaimPolicy": "Delete", "volumeBindingMode": "Immediate",
    })
}

/// Returns the CSIDriver, without which clients cannot tell that the driver is installed. Its fields have their defaults.
pub(super) fn csi_driver(now: Time) -> Value {
    value!({
        "apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver",
        "metadata": {"name": DRIVER, "uid": "00000000-0000-4000-8000-5707a9ec51d0", "creationTimestamp": now},
        "spec": {
            "attachRequired": true, "fsGroupPolicy": "ReadWriteOnceWithFSType", "podInfoOnMount": false,
            "requiresRepublish": false, "seLinuxMount": false, "storageCapacity": false, "volumeLifecycleModes": ["Persistent"],
        },
    })
}

/// Derives the UID of `kube-system`, which identifies a cluster, from the real time at which the cluster starts.
pub(super) fn set_cluster_id(initial: &mut [Value], started: Time) {
    // The highest bit keeps it apart from the other initial objects, which are numbered from 1.
    let number = ((started.as_nanos() / 1000) & 0x7fff_ffff) | 0x8000_0000;

    for object in initial {
        if object.kind() == "Namespace" && object.name() == "kube-system" {
            object.set(&["metadata", "uid"], format!("{number:08x}-0000-4000-8000-000000000000"));
        }
    }
}

/// Returns the Endpoints and EndpointSlice of the `kubernetes` Service, which a real API server maintains
/// itself. The address is in the network of the simulated nodes.
pub(super) fn server_endpoints(now: Time) -> [Value; 2] {
    const ADDRESS: &str = "10.0.255.1";
    let ports = value!([{"name": "https", "port": 6443, "protocol": "TCP"}]);
    let metadata = |label: &str, value: &str, uid: &str| {
        value!({
            "name": "kubernetes", "namespace": "default", "creationTimestamp": now, "uid": uid, "labels": {label: value},
        })
    };
    let skips = "endpointslice.kubernetes.io/skip-mirror";
    let of = "kubernetes.io/service-name";
    [
        value!({
            "apiVersion": "v1", "kind": "Endpoints",
            "metadata": metadata(skips, "true", "00000000-0000-4000-8000-00000000e001"),
            "subsets": [{"addresses": [{"ip": ADDRESS}], "ports": &ports}],
        }),
        value!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": metadata(of, "kubernetes", "00000000-0000-4000-8000-00000000e002"),
            "addressType": "IPv4", "endpoints": [{"addresses": [ADDRESS], "conditions": {"ready": true}}], "ports": &ports,
        }),
    ]
}

/// Returns the objects that an API server of this version creates at startup, except those already given.
pub(super) fn initial_objects(version: KubernetesVersion, now: Time, given: &[Value]) -> Vec<Value> {
    let schema = Schema::for_version(version);
    let identity = |object: &Value| {
        let kind = GroupVersionKind::of(object).ok()?;
        schema.resource_for_kind(&kind.group, &kind.version, &kind.kind)?;
        Some((kind.group, kind.kind, object.full_name()))
    };
    let given: BTreeSet<_> = given.iter().filter_map(identity).collect();
    let is_missing = |object: &Value| identity(object).is_some_and(|identity| !given.contains(&identity));
    apiserver::initial_objects_of(version, now).into_iter().filter(is_missing).collect()
}
