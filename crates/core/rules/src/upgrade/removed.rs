//! API versions that were removed in 1.29 or earlier, which the tables of `schema` do not have.
//!
//! Source: <https://kubernetes.io/docs/reference/using-api/deprecation-guide/>. The alpha versions and the audit
//! policy are from <https://github.com/FairwindsOps/pluto/blob/master/versions.yaml>.

/// The first minor version that does not serve the kinds, their `apiVersion`, and the kinds.
const REMOVED: [(u32, &str, &[&str]); 29] = [
    (16, "apps/v1beta1", &["Deployment", "ReplicaSet", "StatefulSet"]),
    (16, "apps/v1beta2", &["DaemonSet", "Deployment", "ReplicaSet", "StatefulSet"]),
    (
        16,
        "extensions/v1beta1",
        &["DaemonSet", "Deployment", "NetworkPolicy", "PodSecurityPolicy", "ReplicaSet"],
    ),
    (17, "scheduling.k8s.io/v1alpha1", &["PriorityClass"]),
    (22, "authentication.k8s.io/v1beta1", &["TokenReview"]),
    (
        22,
        "authorization.k8s.io/v1beta1",
        &["LocalSubjectAccessReview", "SelfSubjectAccessReview", "SubjectAccessReview"],
    ),
    (22, "rbac.authorization.k8s.io/v1alpha1", &["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]),
    (24, "audit.k8s.io/v1alpha1", &["Policy"]),
    (24, "audit.k8s.io/v1beta1", &["Policy"]),
    (
        22,
        "admissionregistration.k8s.io/v1beta1",
        &["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"],
    ),
    (22, "apiextensions.k8s.io/v1beta1", &["CustomResourceDefinition"]),
    (22, "apiregistration.k8s.io/v1beta1", &["APIService"]),
    (22, "certificates.k8s.io/v1beta1", &["CertificateSigningRequest"]),
    (22, "coordination.k8s.io/v1beta1", &["Lease"]),
    (22, "extensions/v1beta1", &["Ingress"]),
    (22, "networking.k8s.io/v1beta1", &["Ingress", "IngressClass"]),
    (22, "rbac.authorization.k8s.io/v1beta1", &["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]),
    (22, "scheduling.k8s.io/v1beta1", &["PriorityClass"]),
    (22, "storage.k8s.io/v1beta1", &["CSIDriver", "CSINode", "StorageClass", "VolumeAttachment"]),
    (25, "autoscaling/v2beta1", &["HorizontalPodAutoscaler"]),
    (25, "batch/v1beta1", &["CronJob"]),
    (25, "discovery.k8s.io/v1beta1", &["EndpointSlice"]),
    (25, "events.k8s.io/v1beta1", &["Event"]),
    (25, "node.k8s.io/v1beta1", &["RuntimeClass"]),
    (25, "policy/v1beta1", &["PodDisruptionBudget", "PodSecurityPolicy"]),
    (26, "autoscaling/v2beta2", &["HorizontalPodAutoscaler"]),
    (26, "flowcontrol.apiserver.k8s.io/v1beta1", &["FlowSchema", "PriorityLevelConfiguration"]),
    (27, "storage.k8s.io/v1beta1", &["CSIStorageCapacity"]),
    (29, "flowcontrol.apiserver.k8s.io/v1beta2", &["FlowSchema", "PriorityLevelConfiguration"]),
];

/// Returns the minor version that removed an API version of a kind, if that is 1.29 or older.
pub(super) fn removed_in(api_version: &str, kind: &str) -> Option<u32> {
    let found = REMOVED.iter().find(|(_, removed, kinds)| *removed == api_version && kinds.contains(&kind));
    found.map(|(minor, ..)| *minor)
}
