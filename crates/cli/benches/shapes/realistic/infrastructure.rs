//! Nodes, namespaces, storage and custom resources.

use super::{
    App, CREATED, Cluster, DRIVER, HOST_LABEL, TIME, ZONE_LABEL, digits, integer, node_address, node_name,
    pod_network, zone_of,
};
use object::sha256::sha256_hex;
use object::{ObjectExt, Value, value};

const VERSION: &str = "v1.36.3";
const IMAGES_PER_NODE: usize = 12;

impl Cluster<'_> {
    pub(super) fn infrastructure(&mut self) {
        for name in ["default", "kube-system", "kube-node-lease"] {
            self.namespace(name);
        }
        self.add(value!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "standard"},
            "provisioner": DRIVER, "reclaimPolicy": "Delete", "volumeBindingMode": "WaitForFirstConsumer",
        }));
        self.add(value!({
            "apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": DRIVER},
            "spec": {"attachRequired": true, "podInfoOnMount": false, "volumeLifecycleModes": ["Persistent"]},
        }));
        self.add(definition("cert-manager.io", "Certificate"));
        self.add(definition("monitoring.coreos.com", "ServiceMonitor"));
    }

    pub(super) fn nodes(&mut self) {
        for (number, volumes) in std::mem::take(&mut self.volumes_on).into_iter().enumerate() {
            let mut node = node(number);
            if !volumes.is_empty() {
                let attached = volumes.iter().map(|name| value!({"name": name.as_str(), "devicePath": ""}));
                node.set(&["status", "volumesAttached"], attached.collect::<Value>());
                node.set(
                    &["status", "volumesInUse"],
                    volumes.into_iter().map(Value::from).collect::<Value>(),
                );
            }
            let node = self.add(node);
            let owner = value!({
                "apiVersion": "v1", "kind": "Node", "name": node.name(), "uid": node["metadata"]["uid"].clone(),
            });
            let metadata = value!({"name": node.name(), "ownerReferences": [owner]});
            self.add(value!({
                "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
                "metadata": metadata.clone().with(&["namespace"], "kube-node-lease"),
                "spec": {"holderIdentity": node.name(), "leaseDurationSeconds": 40, "renewTime": TIME.replace('Z', ".000000Z")},
            }));
            self.add(value!({
                "apiVersion": "storage.k8s.io/v1", "kind": "CSINode", "metadata": metadata,
                "spec": {"drivers": [{
                    "name": DRIVER, "nodeID": digits(number), "topologyKeys": [ZONE_LABEL], "allocatable": {"count": 25},
                }]},
            }));
        }
    }

    pub(super) fn namespace(&mut self, name: &str) {
        self.add(namespace(name));
        self.namespace_defaults(name);
    }

    /// Adds what the controllers create in every namespace.
    pub(super) fn namespace_defaults(&mut self, name: &str) {
        self.add(value!({
            "apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default", "namespace": name},
        }));
        self.add(value!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-root-ca.crt", "namespace": name},
            "data": {"ca.crt": digits(0).repeat(70)},
        }));
    }

    /// Adds a bound PVC, its PV in the zone of the node, and their attachment to the node.
    pub(super) fn volume(&mut self, app: &App<'_>, claim: &str, node: usize) {
        let handle = digits(self.objects);
        let name = format!("pvc-{handle}");

        let claim = self.add(
            app.object("v1", "PersistentVolumeClaim", claim)
                .with(&["metadata", "finalizers"], value!(["kubernetes.io/pvc-protection"]))
                .with(
                    &["metadata", "annotations"],
                    value!({
                        "pv.kubernetes.io/bind-completed": "yes", "pv.kubernetes.io/bound-by-controller": "yes",
                        "volume.kubernetes.io/selected-node": node_name(node),
                        "volume.kubernetes.io/storage-provisioner": DRIVER,
                    }),
                )
                .with(&["spec"], claim_spec().with(&["volumeName"], name.as_str()))
                .with(
                    &["status"],
                    value!({"phase": "Bound", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "20Gi"}}),
                ),
        );

        let zone = value!({"key": ZONE_LABEL, "operator": "In", "values": [zone_of(node)]});
        self.add(value!({
            "apiVersion": "v1", "kind": "PersistentVolume",
            "metadata": {
                "name": name.as_str(), "finalizers": ["kubernetes.io/pv-protection"],
                "annotations": {"pv.kubernetes.io/provisioned-by": DRIVER},
            },
            "spec": {
                "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "20Gi"}, "storageClassName": "standard",
                "volumeMode": "Filesystem", "persistentVolumeReclaimPolicy": "Delete",
                "csi": {"driver": DRIVER, "fsType": "ext4", "volumeHandle": handle.as_str()},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [zone]}]}},
                "claimRef": {
                    "apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": app.namespace,
                    "name": claim.name(), "uid": claim["metadata"]["uid"].clone(),
                },
            },
            "status": {"phase": "Bound", "lastPhaseTransitionTime": CREATED},
        }));

        self.volumes_on[node].push(format!("kubernetes.io/csi/{DRIVER}^{handle}"));
        let hash = sha256_hex(format!("{handle}{DRIVER}{}", node_name(node)).as_bytes());
        self.add(value!({
            "apiVersion": "storage.k8s.io/v1", "kind": "VolumeAttachment", "metadata": {"name": format!("csi-{hash}")},
            "spec": {"attacher": DRIVER, "nodeName": node_name(node), "source": {"persistentVolumeName": name}},
            "status": {"attached": true},
        }));
    }

    pub(super) fn custom_resources(&mut self, app: &App<'_>) {
        let endpoint = value!({"port": "metrics", "path": "/metrics", "interval": "30s"});
        self.add(
            app.object("monitoring.coreos.com/v1", "ServiceMonitor", app.name).with(
                &["spec"],
                value!({"selector": {"matchLabels": app.selector()}, "endpoints": [endpoint]}),
            ),
        );
        let spec = value!({
            "secretName": format!("{}-tls", app.name), "dnsNames": [format!("{}.example.com", app.name)],
            "issuerRef": {"kind": "ClusterIssuer", "name": "company"},
        });
        let status = value!({
            "conditions": [{"type": "Ready", "status": "True", "reason": "Ready", "lastTransitionTime": CREATED}],
            "notBefore": CREATED, "notAfter": "2026-05-21T09:30:00Z", "renewalTime": "2026-04-21T09:30:00Z",
        });
        self.add(
            app.object("cert-manager.io/v1", "Certificate", app.name)
                .with(&["spec"], spec)
                .with(&["status"], status),
        );
    }
}

pub(super) fn namespace(name: &str) -> Value {
    value!({
        "apiVersion": "v1", "kind": "Namespace",
        "metadata": {"name": name, "labels": {"kubernetes.io/metadata.name": name}},
        "spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"},
    })
}

pub(super) fn claim_spec() -> Value {
    value!({
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "20Gi"}},
        "storageClassName": "standard", "volumeMode": "Filesystem",
    })
}

fn definition(group: &str, kind: &str) -> Value {
    let singular = kind.to_lowercase();
    let plural = format!("{singular}s");
    let names = value!({"kind": kind, "listKind": format!("{kind}List"), "plural": plural.as_str(), "singular": singular});
    let open = value!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let condition = |kind: &str| value!({"type": kind, "status": "True", "lastTransitionTime": CREATED});
    value!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}")},
        "spec": {
            "group": group, "names": names.clone(), "scope": "Namespaced", "conversion": {"strategy": "None"},
            "versions": [{
                "name": "v1", "served": true, "storage": true, "subresources": {"status": {}},
                "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": open.clone(), "status": open}}},
            }],
        },
        "status": {
            "acceptedNames": names, "storedVersions": ["v1"],
            "conditions": [condition("NamesAccepted"), condition("Established")],
        },
    })
}

pub(super) fn node(number: usize) -> Value {
    let name = node_name(number);
    let labels = value!({
        "kubernetes.io/arch": "amd64", "kubernetes.io/os": "linux", "node.kubernetes.io/instance-type": "standard-32",
        "topology.kubernetes.io/region": "north", "example.com/node-pool": "general",
    });
    let condition = |kind: &str, status: &str, reason: &str| {
        value!({
            "type": kind, "status": status, "reason": reason, "lastHeartbeatTime": TIME, "lastTransitionTime": CREATED,
        })
    };
    let images = (0..IMAGES_PER_NODE).map(|image| {
        let repository = format!("registry.example/base/image-{image}");
        value!({
            "names": [format!("{repository}@sha256:{}", digits(image).repeat(4)), format!("{repository}:1.8.2")],
            "sizeBytes": integer(40_000_000 + image * 9_000_000),
        })
    });
    let range = format!("{}.0/24", pod_network(number));

    value!({
        "apiVersion": "v1", "kind": "Node",
        "metadata": {
            "name": name.as_str(), "labels": labels.with(&[HOST_LABEL], name.as_str()).with(&[ZONE_LABEL], zone_of(number)),
            "annotations": {"node.alpha.kubernetes.io/ttl": "0", "volumes.kubernetes.io/controller-managed-attach-detach": "true"},
        },
        "spec": {"podCIDR": range.as_str(), "podCIDRs": [range], "providerID": format!("example://{}", digits(number))},
        "status": {
            "addresses": [{"type": "InternalIP", "address": node_address(number)}, {"type": "Hostname", "address": name}],
            "capacity": {"cpu": "32", "memory": "128Gi", "ephemeral-storage": "200Gi", "pods": "110"},
            "allocatable": {"cpu": "31850m", "memory": "124Gi", "ephemeral-storage": "180Gi", "pods": "110"},
            "conditions": [
                condition("MemoryPressure", "False", "KubeletHasSufficientMemory"),
                condition("DiskPressure", "False", "KubeletHasNoDiskPressure"),
                condition("PIDPressure", "False", "KubeletHasSufficientPID"),
                condition("Ready", "True", "KubeletReady"),
            ],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
            "images": images.collect::<Value>(),
            "nodeInfo": {
                "architecture": "amd64", "operatingSystem": "linux", "osImage": "Debian GNU/Linux 13 (trixie)",
                "kernelVersion": "6.12.48", "containerRuntimeVersion": "containerd://2.2.1", "kubeletVersion": VERSION,
                "kubeProxyVersion": "", "bootID": digits(number), "machineID": digits(number), "systemUUID": digits(number),
            },
        },
    })
}
