//! Removed API versions and groups. The real server still decodes them, in order to report a version
//! mismatch.

/// Returns the current group of a kind, or `None` if it never existed in this group and version.
///
/// Upstream: the `k8s.io/api` packages that `pkg/apis/*/install` of `k8s.io/kubernetes` 1.36 registers.
pub fn group(group: &str, version: &str, kind: &str) -> Option<&'static str> {
    Some(match (group, version, kind) {
        ("extensions", "v1beta1", "DaemonSet" | "Deployment" | "ReplicaSet")
        | ("apps", "v1beta1" | "v1beta2", "Deployment" | "StatefulSet" | "ControllerRevision")
        | ("apps", "v1beta2", "DaemonSet" | "ReplicaSet") => "apps",
        ("extensions", "v1beta1", "Ingress" | "NetworkPolicy")
        | ("networking.k8s.io", "v1beta1", "Ingress" | "IngressClass" | "IPAddress" | "ServiceCIDR") => {
            "networking.k8s.io"
        }
        ("extensions", "v1beta1", "Scale") | ("apps", "v1beta1" | "v1beta2", "Scale") => "autoscaling",
        ("batch", "v1beta1", "CronJob") => "batch",
        ("policy", "v1beta1", "PodDisruptionBudget") => "policy",
        (
            "rbac.authorization.k8s.io",
            "v1alpha1" | "v1beta1",
            "Role" | "RoleBinding" | "ClusterRole" | "ClusterRoleBinding",
        ) => "rbac.authorization.k8s.io",
        ("scheduling.k8s.io", "v1beta1", "PriorityClass") => "scheduling.k8s.io",
        ("coordination.k8s.io", "v1beta1", "Lease") => "coordination.k8s.io",
        ("discovery.k8s.io", "v1beta1", "EndpointSlice") => "discovery.k8s.io",
        ("node.k8s.io", "v1alpha1" | "v1beta1", "RuntimeClass") => "node.k8s.io",
        ("storage.k8s.io", "v1beta1", "StorageClass" | "CSIDriver" | "CSINode" | "VolumeAttachment") => {
            "storage.k8s.io"
        }
        ("certificates.k8s.io", "v1beta1", "CertificateSigningRequest") => "certificates.k8s.io",
        ("apiextensions.k8s.io", "v1beta1", "CustomResourceDefinition") => "apiextensions.k8s.io",
        ("apiregistration.k8s.io", "v1beta1", "APIService") => "apiregistration.k8s.io",
        ("", "v1", "Event") => "events.k8s.io",
        ("events.k8s.io", "v1" | "v1beta1", "Event") => "",
        _ => return None,
    })
}
