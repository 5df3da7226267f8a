//! The signs by which managed services mark their own objects and nodes.

use object::{ObjectExt, Value};

use crate::managed_by::{deployer, is_stored};
use crate::managers::writers;

/// A managed Kubernetes service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provider {
    Eks,
    Gke,
    Aks,
}

impl Provider {
    pub const ALL: [Self; 3] = [Self::Eks, Self::Gke, Self::Aks];

    /// Returns the provider of a control plane in the upgrade data.
    pub fn named(control_plane: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|provider| provider.title().eq_ignore_ascii_case(control_plane))
    }

    pub fn title(self) -> &'static str {
        match self {
            Self::Eks => "EKS",
            Self::Gke => "GKE",
            Self::Aks => "AKS",
        }
    }

    /// Returns whether an object in a cluster of this provider is the provider's own.
    ///
    /// Users install into the same namespaces and copy the same labels, so neither is enough.
    pub fn owns(self, object: &Value) -> bool {
        let namespace = object.namespace();
        let is_reserved = matches!(namespace, "" | "kube-system")
            || self.namespaces().iter().any(|pattern| object::name_fits(pattern, namespace));
        if !is_reserved || !is_stored(object) || !self.has_marked(object) {
            return false;
        }

        // AKS's documentation, "Core concepts".
        let release = object.annotation("meta.helm.sh/release-name").unwrap_or_default();
        deployer(object).is_none() || self == Self::Aks && release.starts_with("aks-managed")
    }

    fn namespaces(self) -> &'static [&'static str] {
        match self {
            Self::Eks => &[],
            Self::Gke => &["gke-managed-*", "gke-gmp-system", "gmp-system"],
            Self::Aks => &["aks-istio-system", "app-routing-system", "gatekeeper-system", "tigera-operator"],
        }
    }

    pub(crate) fn has_marked(self, object: &Value) -> bool {
        // Users may edit an object with the other mode, EnsureExists (kubernetes/kubernetes, cluster/addons/addon-manager).
        let is_reconciled = object.label("addonmanager.kubernetes.io/mode") == Some("Reconcile");

        match self {
            Self::Eks => {
                object.label("eks.amazonaws.com/component").is_some()
                    || writers(object).any(|writer| writer.name() == "eks")
            }
            Self::Gke => is_reconciled || is_balloon_pod(object),
            Self::Aks => is_reconciled || object.label("kubernetes.azure.com/managedby") == Some("aks"),
        }
    }
}

/// Returns whether a pod is GKE's placeholder for the capacity that its resizable node does not have yet
/// (GoogleCloudPlatform/cluster-autoscaler, `balloon_pod.go`).
pub fn is_balloon_pod(pod: &Value) -> bool {
    pod.namespace() == "kube-system"
        && pod.label("component") == Some("gke-system-balloon-pod")
        && pod.annotation("cluster-autoscaler.kubernetes.io/daemonset-pod") == Some("true")
        && ["gk3-", "gke-"].iter().any(|start| pod.node_name().starts_with(start))
}

/// Returns whether a node shows that GKE creates pools for Pending pods, with Autopilot or node auto-provisioning.
pub fn is_of_on_demand_pool(node: &Value) -> bool {
    node.label("cloud.google.com/gke-nodepool")
        .is_some_and(|pool| pool.starts_with("nap-") || node.name().starts_with("gk3-"))
}

/// Returns whether a node answers DNS queries without a pod, as those of EKS Auto Mode do.
pub fn has_own_dns(node: &Value) -> bool {
    node.label("eks.amazonaws.com/compute-type") == Some("auto")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_needs_the_namespace_and_the_mark_of_the_provider_and_no_sign_of_the_user() {
        let check = |provider: Provider, metadata: &[&str]| {
            provider
                .owns(&object::yaml::parse(&format!("metadata: {{{}}}", metadata.join(", "))).expect("YAML"))
        };
        let system = "uid: a, namespace: kube-system";
        let mark = "labels: {addonmanager.kubernetes.io/mode: Reconcile}";

        assert!(check(Provider::Gke, &[system, mark]));
        assert!(check(Provider::Eks, &[system, "managedFields: [{manager: eks}]"]));
        assert!(check(
            Provider::Aks,
            &[system, mark, "annotations: {meta.helm.sh/release-name: aks-managed-keda}"]
        ));

        assert!(!check(Provider::Gke, &[system]));
        assert!(!check(Provider::Gke, &[system, "labels: {addonmanager.kubernetes.io/mode: EnsureExists}"]));
        assert!(!check(Provider::Gke, &["uid: a, namespace: shop", mark]));
        assert!(!check(Provider::Gke, &["namespace: kube-system", mark]));
        assert!(!check(Provider::Eks, &[system, mark]));
        assert!(!check(Provider::Aks, &[system, mark, "annotations: {meta.helm.sh/release-name: keda}"]));
    }
}
