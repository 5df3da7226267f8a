//! The pod that stands in for a caller. The network treats it as one of the caller's pods, but Services and controllers do not.

mod identity;
mod source;

pub(super) use source::Source;

use super::quota;
use crate::pod::{CanaryPod, NEVER_READY};
use identity::{Identity, may_be_in_mesh};
use object::{GroupResource, ObjectExt, Quantity, Selector, Value, value};
use rules::calls::Caller;
use std::time::Duration;
use steps::temporary_pod::{Mesh, RunAs, TemporaryPod};
use view::View;

/// The labels with which controllers tell their own pods.
const CONTROLLER_LABELS: [&str; 10] = [
    "apps.kubernetes.io/pod-index",
    "batch.kubernetes.io/controller-uid",
    "batch.kubernetes.io/job-name",
    "controller-revision-hash",
    "controller-uid",
    "job-name",
    "pod-template-generation",
    "pod-template-hash",
    "rollouts-pod-template-hash",
    "statefulset.kubernetes.io/pod-name",
];

/// These kinds adopt no pod that lacks [`CONTROLLER_LABELS`] and has another name than their own pods.
const NEVER_ADOPTING: [&str; 5] = ["CronJob", "Deployment", "Job", "Pod", "StatefulSet"];

/// The domains of the labels and annotations that configure a service mesh.
const MESHES: [&str; 3] = ["istio.io", "kuma.io", "linkerd.io"];
/// With these annotations, a mesh records that it has injected its sidecar, so it would skip a pod that has them.
const INJECTED: [&str; 3] =
    ["kuma.io/sidecar-injected", "linkerd.io/proxy-version", "sidecar.istio.io/status"];

const COPIED_FIELDS: [&str; 6] =
    ["dnsConfig", "dnsPolicy", "hostAliases", "imagePullSecrets", "serviceAccountName", "tolerations"];

/// Why no pod can stand in for a caller.
#[derive(Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("it uses the host's network, which a probe pod may not")]
    HostNetwork,
    #[error(
        "Service {service} has publishNotReadyAddresses, so a pod with the same labels would receive traffic"
    )]
    Traffic { service: String },
    #[error("its controller would adopt a pod with the same labels")]
    Adoption,
    #[error("PodDisruptionBudget {budget} would count a pod with the same labels")]
    Budget { budget: String },
    #[error("a probe pod would take the last place in ResourceQuota {quota}")]
    Quota { quota: String },
}

/// A probe pod without its name, image, arguments and variables.
#[derive(Clone)]
pub(super) struct Template {
    pod: Value,
    run_as: RunAs,
    identity: Option<Identity>,
    /// The node of one of the caller's pods.
    pub node: Option<String>,
    pub may_be_in_mesh: bool,
}

impl Template {
    /// `running` is one of the caller's pods.
    pub(super) fn new(view: &View, caller: &Caller<'_>, running: Option<&Value>) -> Result<Self, Obstacle> {
        if caller.spec["hostNetwork"].bool() {
            return Err(Obstacle::HostNetwork);
        }

        let namespace = caller.namespace();
        let mut labels = Labels::new(view, caller);

        // A Deployment ignores the pods that it owns directly, and a PDB counts its replicas only once. Other controllers
        // would release the pod, and one of their pods may be deleted at any time.
        let is_deployment = caller.object.kind() == "Deployment" && caller.object.api_version() == "apps/v1";
        let owner = if is_deployment {
            Some(caller.object)
        } else {
            view.get("namespaces", "", namespace).or(running)
        };
        if let Some(budget) = labels.avoid_budgets(namespace).filter(|_| !is_deployment) {
            return Err(Obstacle::Budget { budget: budget.name().to_owned() });
        }
        if owner.is_none() && !NEVER_ADOPTING.contains(&caller.workload.kind.as_str()) {
            return Err(Obstacle::Adoption);
        }

        for service in view.list_in("services", namespace) {
            let spec = &service["spec"];
            let ignores_readiness = spec["publishNotReadyAddresses"].bool() && !spec["selector"].is_empty();
            if ignores_readiness && !labels.avoid(&Selector::from_map(&spec["selector"])) {
                return Err(Obstacle::Traffic { service: service.name().to_owned() });
            }
        }

        let mut pod = CanaryPod::new("", &[]).object("");
        pod.set(&["metadata"], value!({"namespace": namespace, "labels": labels.labels}));
        for (key, text) in caller.metadata["annotations"].entries() {
            if is_of_mesh(key.as_str()) && !INJECTED.contains(&key.as_str()) {
                pod.set(&["metadata", "annotations", key.as_str()], text.clone());
            }
        }

        // No controller adopts a pod that has one, and `kubectl drain` stops at a pod that has none.
        if let Some(owner) = owner {
            let reference = value!({"apiVersion": owner.api_version(), "kind": owner.kind(), "name": owner.name(), "uid": owner.uid(), "controller": true});
            pod.push(&["metadata", "ownerReferences"], reference);
        }

        for field in COPIED_FIELDS {
            pod.set_or_omit(&["spec", field], caller.spec[field].clone());
        }
        pod.set(&["spec", "readinessGates"], value!([{"conditionType": NEVER_READY}]));
        for range in view.list_in("limitranges", namespace) {
            fit(container(&mut pod).slot(&["resources"]), range);
        }

        if let Some(quota) = quota::nearly_full(view, &pod) {
            return Err(Obstacle::Quota { quota: quota.name().to_owned() });
        }

        let run_as = RunAs::in_namespace(view.get("namespaces", "", namespace));
        let node = running.filter(|pod| pod.is_ready()).map(|pod| pod.node_name().to_owned());
        Ok(Self {
            pod,
            run_as,
            identity: Identity::of(view, caller, running),
            node,
            may_be_in_mesh: may_be_in_mesh(view, caller, running),
        })
    }

    /// Returns whether the network treats the pods of both templates alike.
    pub(super) fn stands_for(&self, other: &Self) -> bool {
        self.identity.is_some() && self.identity == other.identity
    }

    /// Returns the pod for a request of the agent.
    pub(super) fn pod(
        &self,
        image: &str,
        request: &str,
        sources: &[Source<'_>],
        lifetime: Duration,
    ) -> Value {
        let settings = TemporaryPod {
            run_as: self.run_as,
            mesh: Mesh::Inside,
            lifetime: Some(lifetime),
            ..TemporaryPod::default()
        };
        let mut pod = settings.build(self.pod.clone());

        let own = container(&mut pod);
        own.set(&["image"], image);
        // The kubelet would expand `$(NAME)`.
        own.set(&["args"], value!(["calls", request.replace('$', "$$")]));

        for source in sources {
            source.add_to(&mut pod);
        }
        pod
    }
}

/// The labels of a probe pod. One is removed only if no NetworkPolicy then treats the pod differently.
struct Labels<'a> {
    view: &'a View,
    /// The selectors with which NetworkPolicies choose among the callers of the namespace.
    selectors: Vec<&'a Value>,
    labels: Value,
}

impl<'a> Labels<'a> {
    fn new(view: &'a View, caller: &Caller<'_>) -> Self {
        let mut labels =
            Self { view, selectors: source_selectors(view, caller.namespace()), labels: Value::map() };
        for (key, text) in
            caller.labels().entries().filter(|(key, _)| !CONTROLLER_LABELS.contains(&key.as_str()))
        {
            labels.labels.set(&[key.as_str()], text.clone());
        }

        // An operator may take any pod with its labels for a member of its database or cluster.
        if caller.object.controller_of().is_some() {
            for (key, _) in caller.labels().entries() {
                labels.try_remove(key.as_str());
            }
        }
        labels
    }

    /// Avoids the PDBs that count the replicas of each pod's controller, and returns one that cannot be avoided. Such a PDB allows
    /// no eviction while it selects a pod whose controller has no replicas (pkg/controller/disruption, `getExpectedScale`).
    fn avoid_budgets(&mut self, namespace: &str) -> Option<&'a Value> {
        let view = self.view;

        view.list_in("poddisruptionbudgets.policy", namespace).find(|budget| {
            let spec = &budget["spec"];
            let is_counting = !spec["maxUnavailable"].is_null() || spec["minAvailable"].as_str().is_some();

            is_counting
                && Selector::from_label_selector(&spec["selector"])
                    .is_ok_and(|selector| !self.avoid(&selector))
        })
    }

    /// Returns whether a selector does not match the labels, if necessary after one was removed.
    fn avoid(&mut self, selector: &Selector) -> bool {
        let mut keys = selector.requirements().iter().map(object::Requirement::key);

        !selector.matches(&self.labels)
            || keys.any(|key| self.try_remove(key) && !selector.matches(&self.labels))
    }

    fn try_remove(&mut self, key: &str) -> bool {
        let mut fewer = self.labels.clone();
        fewer.remove(&[key]);

        let is_unaffected = |selector: &Value| {
            Selector::from_label_selector(selector)
                .is_ok_and(|own| own.matches(&fewer) == own.matches(&self.labels))
        };
        let mut selectors = self.selectors.iter().copied();
        let is_removable = !is_of_mesh(key) && !has_other_policies(self.view) && selectors.all(is_unaffected);

        if is_removable {
            self.labels = fewer;
        }
        is_removable
    }
}

/// Returns the selectors of NetworkPolicies that can match the source of a connection from a namespace.
fn source_selectors<'a>(view: &'a View, namespace: &str) -> Vec<&'a Value> {
    let mut selectors = Vec::new();

    for policy in view.list("networkpolicies.networking.k8s.io") {
        let spec = &policy["spec"];
        let is_local = policy.namespace() == namespace;

        let limits_egress =
            !spec["egress"].is_empty() || spec["policyTypes"].items().iter().any(|kind| *kind == "Egress");
        selectors.extend(spec.get("podSelector").filter(|_| is_local && limits_egress));

        for peer in spec["ingress"].items().iter().flat_map(|rule| rule["from"].items()) {
            selectors
                .extend(peer.get("podSelector").filter(|_| is_local || !peer["namespaceSelector"].is_null()));
        }
    }
    selectors
}

/// Returns whether there are policies of Cilium, Calico or the like, which may depend on any label.
fn has_other_policies(view: &View) -> bool {
    view.resources().any(|resource| is_other_policy(resource) && view.count(resource) > 0)
}

fn is_other_policy(resource: &GroupResource) -> bool {
    resource.resource.ends_with("networkpolicies") && &*resource.group != "networking.k8s.io"
}

/// Returns whether a mesh has injected its sidecar into a pod of a Service.
pub(super) fn has_sidecars(view: &View, service: &Value) -> bool {
    let labels = &service["spec"]["selector"];
    let selector = Selector::from_map(labels);
    let is_injected = |pod: &Value| INJECTED.into_iter().any(|key| pod.annotation(key).is_some());

    !labels.is_empty() && view.pods_matching(service.namespace(), &selector).any(is_injected)
}

fn is_of_mesh(key: &str) -> bool {
    key.split_once('/').is_some_and(|(domain, _)| MESHES.iter().any(|mesh| domain.ends_with(mesh)))
}

fn container(pod: &mut Value) -> &mut Value {
    &mut pod.slot(&["spec", "containers"]).items_mut().expect("a pod has containers")[0]
}

/// Moves requests and limits into the bounds of a LimitRange.
fn fit(resources: &mut Value, range: &Value) {
    let amount = |quantity: &Value| Quantity::of(quantity).unwrap_or_default().nano_value();

    for bounds in range["spec"]["limits"].items() {
        for resource in ["cpu", "memory"] {
            let [min, max] = ["min", "max"].map(|bound| bounds[bound].get(resource));

            for field in ["requests", "limits"] {
                let own = amount(&resources[field][resource]);
                if let Some(bound) =
                    min.filter(|min| own < amount(min)).or(max.filter(|max| own > amount(max)))
                {
                    resources.set(&[field, resource], bound.clone());
                }
            }

            if bounds["maxLimitRequestRatio"].get(resource).is_some() {
                resources.set(&["requests", resource], resources["limits"][resource].clone());
            }
        }
    }
}

#[cfg(test)]
mod tests;
