//! The signs by which managed services mark their own objects and nodes.

mod images;

use object::{ObjectExt, Value};

use crate::managed_by::{deployer, is_stored};
use crate::managers::writers;
use crate::references::is_token_volume;
use crate::{PodSpec, View};
pub use images::repository_words;

const COMPUTE_TYPE: &str = "eks.amazonaws.com/compute-type";
const ADD_ON_MODE: &str = "addonmanager.kubernetes.io/mode";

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
        let is_eks_add_on = self == Self::Eks && is_written_by(object, "eks");
        let is_marked = is_eks_add_on
            || self.reserves(object.namespace()) && self.has_marked(object) && self.has_own_content(object);

        // EKS may install its default add-ons with kubectl.
        if !is_marked || !is_stored(object) || self != Self::Eks && is_from_users_kubectl(object) {
            return false;
        }

        // AKS's documentation, "Core concepts".
        let release = object.annotation("meta.helm.sh/release-name").unwrap_or_default();
        deployer(object).is_none() || self == Self::Aks && release.starts_with("aks-managed")
    }

    /// Returns whether a workload runs only the provider's images, or a binding has only subjects in its namespaces.
    fn has_own_content(self, object: &Value) -> bool {
        match PodSpec::of(object) {
            Some(spec) => {
                is_balloon_pod(object)
                    || spec.all_containers().all(|container| self.publishes(container["image"].str()))
            }
            None => {
                object["subjects"].items().iter().all(|subject| self.reserves(subject["namespace"].str()))
            }
        }
    }

    fn reserves(self, namespace: &str) -> bool {
        matches!(namespace, "" | "kube-system")
            || self.namespaces().iter().any(|pattern| object::name_fits(pattern, namespace))
    }

    fn namespaces(self) -> &'static [&'static str] {
        match self {
            Self::Eks => &[],
            Self::Gke => &["gke-managed-*", "gke-gmp-system", "gmp-system"],
            Self::Aks => &["aks-istio-system", "app-routing-system", "gatekeeper-system", "tigera-operator"],
        }
    }

    fn has_marked(self, object: &Value) -> bool {
        // Users may edit an object with the other mode, EnsureExists (kubernetes/kubernetes, cluster/addons/addon-manager).
        let is_reconciled = object.label(ADD_ON_MODE) == Some("Reconcile");

        match self {
            // The EKS User Guide has used it to select the pods of CoreDNS.
            Self::Eks => object.label("eks.amazonaws.com/component").is_some(),
            Self::Gke => is_reconciled || is_balloon_pod(object),
            Self::Aks => is_reconciled || object.label("kubernetes.azure.com/managedby") == Some("aks"),
        }
    }
}

fn is_written_by(object: &Value, manager: &str) -> bool {
    writers(object).any(|writer| writer.name() == manager)
}

/// Returns whether kubectl has made an object in a way that the add-on manager does not.
///
/// That applies the objects with the mode Reconcile, creates those with EnsureExists, and ignores the rest.
fn is_from_users_kubectl(object: &Value) -> bool {
    let is_created = is_written_by(object, "kubectl-create");
    let is_applied = object.annotation("kubectl.kubernetes.io/last-applied-configuration").is_some()
        || is_written_by(object, "kubectl-client-side-apply")
        || is_written_by(object, "kubectl");

    match object.label(ADD_ON_MODE) {
        Some("Reconcile") => is_created && !is_applied,
        Some("EnsureExists") => is_applied && !is_created,
        _ => is_created || is_applied,
    }
}

/// Returns whether a pod is GKE's placeholder for the capacity that its resizable node does not have yet
/// (GoogleCloudPlatform/cluster-autoscaler, `balloon_pod.go`).
pub fn is_balloon_pod(pod: &Value) -> bool {
    pod.namespace() == "kube-system"
        && pod.label("component") == Some("gke-system-balloon-pod")
        && pod.annotation("cluster-autoscaler.kubernetes.io/daemonset-pod") == Some("true")
        && ["gk3-", "gke-"].iter().any(|start| pod.node_name().starts_with(start))
        && pod.controller_of().is_none()
        && deployer(pod).is_none()
        && !is_from_users_kubectl(pod)
        && only_pauses(PodSpec::of_pod(pod))
}

/// Returns whether a pod runs nothing but `pause`, so that it serves no clients and has no data.
fn only_pauses(spec: PodSpec<'_>) -> bool {
    let [container] = spec.containers() else { return false };
    let image = container["image"].str().rsplit('/').next().unwrap_or_default();

    image.split([':', '@']).next() == Some("pause")
        && container["command"].items().iter().all(|word| word.str() == "/pause")
        && container["args"].items().is_empty()
        && container["ports"].items().is_empty()
        && spec.init_containers().is_empty()
        && spec.volumes().iter().all(is_token_volume)
}

/// Returns whether a node shows that GKE creates pools for Pending pods, with Autopilot or node auto-provisioning.
///
/// `nap` is `nodeAutoprovisioningPrefix` in the cluster autoscaler's provider for GKE.
pub fn is_of_on_demand_pool(node: &Value) -> bool {
    node.label("cloud.google.com/gke-nodepool")
        .is_some_and(|pool| pool.starts_with("nap-") || node.name().starts_with("gk3-"))
}

/// Returns whether a node answers DNS queries without a pod, as those of EKS Auto Mode do.
pub fn has_own_dns(node: &Value) -> bool {
    node.label(COMPUTE_TYPE) == Some("auto")
}

/// Returns whether anything other than the nodes suggests EKS, where any node may be one of Auto Mode.
pub fn suggests_eks(view: &View) -> bool {
    // Auto Mode names a node after its EC2 instance.
    let is_of_auto_mode = |pod: &Value| {
        pod.node_name().starts_with("i-0") || pod["spec"]["nodeSelector"][COMPUTE_TYPE] == "auto"
    };

    view.kubernetes_version().is_some_and(|version| version.contains("-eks-"))
        || view.count("nodeclasses.eks.amazonaws.com") > 0
        || view.list("pods").any(|pod| is_of_auto_mode(pod) || Provider::Eks.has_marked(pod))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_users_pod_with_the_marks_of_a_balloon_pod_is_not_one() {
        let check = |pod: &str| is_balloon_pod(&object::yaml::parse(pod).expect("YAML"));
        let balloon = "{metadata: {uid: a, namespace: kube-system, labels: {component: gke-system-balloon-pod}, \
            annotations: {cluster-autoscaler.kubernetes.io/daemonset-pod: 'true'}}, \
            spec: {nodeName: gk3-a, volumes: [], containers: [{image: 'gke.gcr.io/pause:3.6', command: [/pause]}]}}";
        assert!(check(balloon));

        for (old, new) in [
            ("pause:3.6", "redis:7"),
            ("[/pause]", "[/server]"),
            ("[/pause]", "[], args: [serve]"),
            ("[/pause]", "[], ports: [{containerPort: 80}]"),
            ("[/pause]}", "[]}, {image: redis}"),
            ("volumes: []", "volumes: [{name: data, emptyDir: {}}]"),
            ("volumes: []", "initContainers: [{image: redis}]"),
            ("uid: a", "managedFields: [{manager: kubectl-create}]"),
            (
                "uid: a",
                "ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: a, uid: b, controller: true}]",
            ),
        ] {
            assert!(!check(&balloon.replace(old, new)), "{new}");
        }
    }

    #[test]
    fn a_mark_does_not_count_with_an_image_or_a_subject_of_the_user() {
        let check = |content: &str| {
            let metadata =
                "{uid: a, namespace: kube-system, labels: {addonmanager.kubernetes.io/mode: Reconcile}}";
            Provider::Gke
                .owns(&object::yaml::parse(&format!("{{metadata: {metadata}, {content}}}")).expect("YAML"))
        };
        let workload = "kind: Deployment, spec: {template: {spec: {containers: [{image: gke.gcr.io/a}], initContainers: []}}}";

        assert!(check(workload));
        assert!(!check(&workload.replace("[]", "[{image: busybox}]")));
        assert!(check("subjects: [{namespace: gmp-system}]"));
        assert!(!check("subjects: [{namespace: shop}]"));
    }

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

        let of_aks = "labels: {kubernetes.azure.com/managedby: aks}";
        let applied = "managedFields: [{manager: kubectl-client-side-apply}]";
        assert!(check(Provider::Gke, &[system, mark, applied]));
        assert!(check(Provider::Aks, &[system, of_aks, "managedFields: [{manager: kubectl-rollout}]"]));
        assert!(!check(Provider::Aks, &[system, of_aks, applied]));
        assert!(!check(Provider::Gke, &[system, mark, "managedFields: [{manager: kubectl-create}]"]));

        assert!(!check(Provider::Gke, &[system]));
        assert!(!check(Provider::Gke, &[system, "labels: {addonmanager.kubernetes.io/mode: EnsureExists}"]));
        assert!(!check(Provider::Gke, &["uid: a, namespace: shop", mark]));
        assert!(!check(Provider::Gke, &["namespace: kube-system", mark]));
        assert!(!check(Provider::Eks, &[system, mark]));
        assert!(!check(Provider::Aks, &[system, mark, "annotations: {meta.helm.sh/release-name: keda}"]));
    }
}
