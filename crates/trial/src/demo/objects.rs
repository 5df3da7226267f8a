//! The manifests of the demo cluster.

use controlplane::behaviour::ContainerSelector;
use object::{Value, value};

/// The CSI driver of node-local volumes.
pub(crate) const DISK_DRIVER: &str = "disk.csi.example";
/// The CSI driver of archive volumes.
pub(crate) const ARCHIVE_DRIVER: &str = "archive.csi.example";
/// The StorageClass of node-local volumes.
pub(crate) const DISK_CLASS: &str = "node-disk";
/// The StorageClass of archive volumes.
pub(crate) const ARCHIVE_CLASS: &str = "archive";
/// The label that holds a node's pool.
const POOL: &str = "pool";

/// A node pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pool {
    /// For stateless workloads.
    General,
    /// For the database, one replica per node.
    Data,
    /// For all other stateful workloads.
    Files,
}

impl Pool {
    /// Returns the value of the pool label.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::General => "general",
            Self::Data => "data",
            Self::Files => "files",
        }
    }

    pub(crate) fn labels(self) -> Value {
        value!({POOL: self.name()})
    }
}

pub(crate) fn namespace(name: &str) -> Value {
    value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

pub(crate) fn image(name: &str, version: &str) -> String {
    format!("registry.example/{name}:{version}")
}

/// Returns a workload's complete container with another image version, because a merge patch replaces whole
/// lists.
pub(crate) fn container(name: &str, version: &str) -> Value {
    let template = template(name, Pool::General);
    template["spec"]["containers"].items()[0].clone().with(&["image"], image(name, version))
}

/// Selects the containers of an app, in any version.
pub(crate) fn of_app(name: &str) -> ContainerSelector {
    ContainerSelector { label: Some(("app".into(), name.into())), ..ContainerSelector::default() }
}

/// Returns a pod template with one probed container.
pub(crate) fn template(name: &str, pool: Pool) -> Value {
    value!({
        "metadata": {"labels": {"app": name}},
        "spec": {
            "terminationGracePeriodSeconds": 10,
            "nodeSelector": pool.labels(),
            "tolerations": default_tolerations(),
            "containers": [{
                "name": "app", "image": image(name, "1.0.0"),
                "ports": [{"name": "http", "containerPort": 8080}],
                "readinessProbe": {"httpGet": {"path": "/healthz", "port": "http"}, "periodSeconds": 5},
                "resources": {
                    "requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"memory": "256Mi"},
                },
            }],
        },
    })
}

/// Returns the tolerations that the `DefaultTolerationSeconds` admission plugin adds to every pod.
fn default_tolerations() -> Value {
    ["not-ready", "unreachable"]
        .iter()
        .map(|what| {
            value!({"key": format!("node.kubernetes.io/{what}"), "operator": "Exists", "effect": "NoExecute",
                "tolerationSeconds": 300})
        })
        .collect()
}

pub(crate) fn deployment(namespace: &str, name: &str, replicas: i64, template: Value) -> Value {
    value!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": namespace},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template},
    })
}

/// Returns a StatefulSet with one PVC per replica and at most one replica per node.
pub(crate) fn stateful_set(namespace: &str, name: &str, replicas: i64, pool: Pool) -> Value {
    let apart = value!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
        {"labelSelector": {"matchLabels": {"app": name}}, "topologyKey": "kubernetes.io/hostname"},
    ]}});
    let template = template(name, pool).with(&["spec", "affinity"], apart);
    let wanted = claim(namespace, "data", DISK_CLASS);
    value!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "replicas": replicas, "serviceName": name, "selector": {"matchLabels": {"app": name}},
            "template": template,
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": &wanted["spec"]}],
        },
    })
}

pub(crate) fn claim(namespace: &str, name: &str, class: &str) -> Value {
    value!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "accessModes": ["ReadWriteOnce"], "storageClassName": class,
            "resources": {"requests": {"storage": "10Gi"}},
        },
    })
}

/// Adds a volume for a PVC to a pod template.
pub(crate) fn mounting(template: Value, claim: &str) -> Value {
    template
        .with(&["spec", "volumes"], value!([{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]))
}

/// Returns a Service for a workload, which targets the container port `http`.
pub(crate) fn service(namespace: &str, name: &str) -> Value {
    value!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": namespace},
        "spec": {"selector": {"app": name}, "ports": [{"name": "http", "port": 80, "targetPort": "http"}]},
    })
}

pub(crate) fn external_name_service(namespace: &str, name: &str, host: &str) -> Value {
    value!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": namespace},
        "spec": {"type": "ExternalName", "externalName": host, "ports": [{"name": "http", "port": 80}]},
    })
}

/// Returns an Ingress with one path per Service.
pub(crate) fn ingress(namespace: &str, host: &str, paths: &[(String, String)]) -> Value {
    let paths: Value = paths
        .iter()
        .map(|(path, service)| {
            value!({"path": path.as_str(), "pathType": "Prefix",
                "backend": {"service": {"name": service.as_str(), "port": {"name": "http"}}}})
        })
        .collect();
    value!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": {"name": "front", "namespace": namespace},
        "spec": {"ingressClassName": "public", "rules": [{"host": host, "http": {"paths": paths}}]},
    })
}

/// Returns a Job with one pod.
pub(crate) fn job(namespace: &str, name: &str, retries: i64, mut template: Value) -> Value {
    template.set(&["spec", "restartPolicy"], "Never");
    value!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "namespace": namespace},
        "spec": {"backoffLimit": retries, "template": template},
    })
}

/// Returns a DaemonSet.
pub(crate) fn agent(namespace: &str, name: &str) -> Value {
    let mut template = template(name, Pool::General);
    template.remove(&["spec", "nodeSelector"]);
    value!({
        "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": name, "namespace": namespace},
        "spec": {"selector": {"matchLabels": {"app": name}}, "template": template},
    })
}

/// Returns a PDB for a workload.
pub(crate) fn budget(namespace: &str, name: &str, available_min: i64) -> Value {
    value!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name, "namespace": namespace},
        "spec": {"minAvailable": available_min, "selector": {"matchLabels": {"app": name}}},
    })
}

/// Returns the cluster-scoped objects that PVCs and Ingresses need.
pub(crate) fn classes() -> Vec<Value> {
    let class = |name: &str, driver: &str| {
        value!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": name},
            "provisioner": driver, "reclaimPolicy": "Delete", "volumeBindingMode": "WaitForFirstConsumer",
        })
    };
    let driver = |name: &str| {
        value!({
            "apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": name},
            "spec": {"attachRequired": false},
        })
    };
    vec![
        driver(DISK_DRIVER),
        driver(ARCHIVE_DRIVER),
        class(DISK_CLASS, DISK_DRIVER),
        class(ARCHIVE_CLASS, ARCHIVE_DRIVER),
        value!({
            "apiVersion": "networking.k8s.io/v1", "kind": "IngressClass", "metadata": {"name": "public"},
            "spec": {"controller": "example.com/ingress"},
        }),
    ]
}
