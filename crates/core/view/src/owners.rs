//! The workload to which a pod belongs.

use crate::{View, WorkloadKind};
use object::{ObjectExt, Value};

/// The name of a workload of any kind: a built-in one, a custom resource that owns pods, or a pod without a controller.
///
/// The view need not contain the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WorkloadRef<'a> {
    pub api_version: &'a str,
    pub kind: &'a str,
    pub namespace: &'a str,
    pub name: &'a str,
}

impl<'a> WorkloadRef<'a> {
    /// Returns the workload of a pod: its controller, or that of its ReplicaSet or Job, or else the pod itself.
    ///
    /// The names of static and generated pods lack the part that changes when they are recreated.
    pub fn of_pod(view: &'a View, pod: &'a Value) -> Self {
        let itself = Self { api_version: "v1", kind: "Pod", namespace: pod.namespace(), name: pod.name() };
        let Some(owner) = Self::controller_of(pod) else {
            let prefix = pod["metadata"]["generateName"].str().trim_end_matches('-');
            return if prefix.is_empty() { itself } else { Self { name: prefix, ..itself } };
        };

        let kind = match owner.kind {
            "Node" => {
                return Self { name: without_suffix(pod.name(), owner.name).unwrap_or(pod.name()), ..itself };
            }
            "ReplicaSet" => WorkloadKind::ReplicaSet,
            "Job" => WorkloadKind::Job,
            _ => return owner,
        };

        // The pod has a workload whether or not its owner was read, so this is no access to an unread resource.
        if let Some(object) = view.snapshot.get(kind.resource(), owner.namespace, owner.name) {
            return Self::controller_of(object).unwrap_or(owner);
        }

        // A Deployment names its ReplicaSets after itself and the hash of the template.
        let hash = pod.label("pod-template-hash").filter(|_| kind == WorkloadKind::ReplicaSet);
        match hash.and_then(|hash| without_suffix(owner.name, hash)) {
            Some(name) => Self { api_version: "apps/v1", kind: "Deployment", name, ..owner },
            None => owner,
        }
    }

    /// Returns the direct controller of an object.
    pub fn controller_of(object: &'a Value) -> Option<Self> {
        let owner = object.controller_of()?;
        Some(Self {
            api_version: owner.api_version,
            kind: owner.kind,
            namespace: object.namespace(),
            name: owner.name,
        })
    }
}

fn without_suffix<'a>(name: &'a str, suffix: &str) -> Option<&'a str> {
    name.strip_suffix(suffix)?.strip_suffix('-')
}

/// Returns whether an object's direct controller is of this kind, in any API group.
pub fn is_controlled_by(object: &Value, kind: &str) -> bool {
    object.controller_of().is_some_and(|owner| owner.kind == kind)
}

/// Returns whether a pod is the mirror of one that a kubelet runs from a file.
pub fn is_static_pod(pod: &Value) -> bool {
    pod.annotation("kubernetes.io/config.mirror").is_some() || is_controlled_by(pod, "Node")
}

/// Returns whether a pod is static or belongs to a DaemonSet, so that it is never replaced on another node.
pub fn stays_on_node(pod: &Value) -> bool {
    is_controlled_by(pod, "DaemonSet") || is_static_pod(pod)
}
