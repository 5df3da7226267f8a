//! The objects that the provider of a managed cluster runs.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value};
use report::ObjectRef;
use view::provider::Provider;
use view::{PodTemplate, View};

use crate::calls::CallGraph;
use crate::{NodePlatforms, Parameters, guards_pods, is_cluster_dns, workload_of};

const RESOURCES: [&str; 8] = [
    "clusterrolebindings.rbac.authorization.k8s.io",
    "cronjobs.batch",
    "daemonsets.apps",
    "deployments.apps",
    "networkpolicies.networking.k8s.io",
    "rolebindings.rbac.authorization.k8s.io",
    "services",
    "statefulsets.apps",
];

const WEBHOOKS: [&str; 2] = [
    "mutatingwebhookconfigurations.admissionregistration.k8s.io",
    "validatingwebhookconfigurations.admissionregistration.k8s.io",
];

/// The objects that the input shows to be the provider's. A self-managed cluster has none.
#[derive(Debug, Default)]
pub struct ProviderObjects {
    pub provider: Option<Provider>,
    all: BTreeSet<ObjectRef>,
    /// Those whose outage counts.
    essential: BTreeSet<ObjectRef>,
}

impl ProviderObjects {
    /// Sets the identity of a finding about several of these objects apart from that of the same finding about the user's.
    pub const SUBJECT: &str = "of the provider";

    pub fn of(view: &View) -> Self {
        // What was not read counts as the user's, so it is no gap.
        let view = &view.recording();

        // Most clusters have no such object, and need not load the data on platforms.
        let marked = marked(view);
        if marked.is_empty() {
            return Self::default();
        }
        let Some(provider) = provider(view) else { return Self::default() };

        let mut found = Self { provider: Some(provider), ..Self::default() };
        for (name, object) in marked.into_iter().filter(|(_, object)| provider.owns(object)) {
            // On EKS, users choose the replicas of an add-on (EKS User Guide, kubernetes-field-management.adoc).
            if provider == Provider::Eks || is_essential(view, object) {
                found.essential.insert(name.clone());
            }
            found.all.insert(name);
        }

        let graph = LazyCell::new(|| CallGraph::of(view));
        for name in &found.all {
            if found.may_be_down(name) && found.serves_users(&graph, name) {
                found.essential.insert(name.clone());
            }
        }
        found
    }

    /// Returns whether a route or a workload of the user depends on a Service or workload, even indirectly.
    fn serves_users(&self, graph: &CallGraph<'_>, object: &ObjectRef) -> bool {
        let affected = if object.kind == "Service" {
            graph.affected_by_services(std::slice::from_ref(object))
        } else {
            graph.affected_by_workload(object)
        };

        !affected.routes.is_empty() || affected.workloads.iter().any(|caller| !self.contains(caller))
    }

    pub fn contains(&self, object: &ObjectRef) -> bool {
        self.all.contains(object)
    }

    /// Returns whether a temporary outage of a workload or Service concerns only the provider.
    pub fn may_be_down(&self, object: &ObjectRef) -> bool {
        self.contains(object) && !self.essential.contains(object)
    }
}

fn marked(view: &View) -> BTreeMap<ObjectRef, &Value> {
    let is_marked = |object: &&Value| Provider::ALL.iter().any(|provider| provider.owns(object));

    let mut marked = BTreeMap::new();
    for object in RESOURCES.into_iter().flat_map(|resource| view.list(resource)).filter(is_marked) {
        marked.insert(ObjectRef::of(object), object);
    }

    // The labels of a pod do not show who deploys its workload.
    for pod in view.list_in("pods", "kube-system").filter(is_marked) {
        let name = workload_of(view, pod);
        if name.kind == "Pod" {
            marked.insert(name, pod);
        }
    }
    marked
}

fn provider(view: &View) -> Option<Provider> {
    // EKS Distro and AKS Engine have the providers' signs, but their users run the control plane.
    if view.list("nodes").any(NodePlatforms::is_control_plane) {
        return None;
    }

    let parameters = Parameters::default();
    let platforms = NodePlatforms::of_cluster(view, &parameters).ok()?;
    Provider::named(&platforms.control_plane().name)
}

/// Returns whether a Service or workload resolves names, takes traffic from outside, or must admit new pods.
fn is_essential(view: &View, object: &Value) -> bool {
    if object.kind() != "Service" {
        let labels = PodTemplate::of(object).map_or(object.labels(), PodTemplate::labels);
        let services = view.services_selecting(object.namespace(), labels);
        return labels["k8s-app"] == "kube-dns"
            || services.into_iter().any(|service| is_essential(view, service));
    }

    let configurations = WEBHOOKS.into_iter().flat_map(|resource| view.list(resource));
    let admits_pods = configurations.flat_map(|it| it["webhooks"].items()).any(|webhook| {
        let service = &webhook["clientConfig"]["service"];
        service["namespace"] == object.namespace() && service["name"] == object.name() && guards_pods(webhook)
    });
    admits_pods || is_cluster_dns(&ObjectRef::of(object)) || object["spec"]["type"] == "LoadBalancer"
}
