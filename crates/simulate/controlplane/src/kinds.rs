//! The resources that controllers read and write, by name.

use object::{GroupResource, GroupVersionResource};
use std::sync::LazyLock;

/// Parses a resource's name with its group, such as `pods` or `replicasets.apps`.
pub fn group_resource(name: &str) -> GroupResource {
    let (resource, group) = name.split_once('.').unwrap_or((name, ""));
    GroupResource::new(group, resource)
}

macro_rules! resources {
    ($($(#[$doc:meta])* $name:ident = $group:literal, $version:literal, $resource:literal;)*) => {
        $($(#[$doc])* pub static $name: LazyLock<GroupVersionResource> =
            LazyLock::new(|| GroupVersionResource::new($group, $version, $resource));)*
    };
}

resources! {
    DEFINITIONS = "apiextensions.k8s.io", "v1", "customresourcedefinitions";
    PODS = "", "v1", "pods";
    NODES = "", "v1", "nodes";
    NAMESPACES = "", "v1", "namespaces";
    SERVICES = "", "v1", "services";
    ENDPOINTS = "", "v1", "endpoints";
    EVENTS = "", "v1", "events";
    CONFIGMAPS = "", "v1", "configmaps";
    SECRETS = "", "v1", "secrets";
    SERVICEACCOUNTS = "", "v1", "serviceaccounts";
    CLAIMS = "", "v1", "persistentvolumeclaims";
    VOLUMES = "", "v1", "persistentvolumes";
    QUOTAS = "", "v1", "resourcequotas";
    REPLICATIONCONTROLLERS = "", "v1", "replicationcontrollers";
    REPLICASETS = "apps", "v1", "replicasets";
    DEPLOYMENTS = "apps", "v1", "deployments";
    STATEFULSETS = "apps", "v1", "statefulsets";
    DAEMONSETS = "apps", "v1", "daemonsets";
    REVISIONS = "apps", "v1", "controllerrevisions";
    AUTOSCALERS = "autoscaling", "v2", "horizontalpodautoscalers";
    JOBS = "batch", "v1", "jobs";
    CRONJOBS = "batch", "v1", "cronjobs";
    ENDPOINTSLICES = "discovery.k8s.io", "v1", "endpointslices";
    BUDGETS = "policy", "v1", "poddisruptionbudgets";
    LEASES = "coordination.k8s.io", "v1", "leases";
    STORAGECLASSES = "storage.k8s.io", "v1", "storageclasses";
    ATTACHMENTS = "storage.k8s.io", "v1", "volumeattachments";
    CSINODES = "storage.k8s.io", "v1", "csinodes";
    CSIDRIVERS = "storage.k8s.io", "v1", "csidrivers";
    PRIORITYCLASSES = "scheduling.k8s.io", "v1", "priorityclasses";
    CLUSTERROLES = "rbac.authorization.k8s.io", "v1", "clusterroles";
    INGRESSES = "networking.k8s.io", "v1", "ingresses";
    INGRESSCLASSES = "networking.k8s.io", "v1", "ingressclasses";
}
