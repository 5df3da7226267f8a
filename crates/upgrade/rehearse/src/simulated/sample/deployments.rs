//! Finds the Deployments whose pods are not tied to their nodes, and on which nothing else in the copy depends.

use super::room::hard_constraints;
use crate::smoke_tests::choice;
use object::{CollectMap, ObjectExt, Selector, Value};
use scenario::InitialState;
use std::collections::{BTreeMap, BTreeSet};
use view::externally_managed::is_virtual_node;
use view::node_autoscalers::NodeAutoscaler;
use view::placement::Resources;
use view::{PodSpec, View};

/// The fields of a pod's spec that tie it to a node, or to something that is not simulated for every pod alike.
const TYING_FIELDS: [&str; 5] =
    ["ephemeralContainers", "hostNetwork", "resourceClaims", "schedulingGates", "schedulingGroup"];

/// A Deployment that is complete and Ready, with what belongs to it alone.
pub(super) struct Deployment<'a> {
    pub(super) object: &'a Value,
    pub(super) pods: Vec<&'a Value>,
    pub(super) services: Vec<&'a Value>,
    pub(super) budgets: Vec<&'a Value>,
    pub(super) autoscaler: Option<&'a Value>,
}

/// Returns the Deployments whose absence from the copy changes nothing for the others, apart from the room that they take.
pub(super) fn unconstrained<'a>(copy: &InitialState, whole: &'a View) -> Vec<Deployment<'a>> {
    let shared = shared_owners(whole);
    let extensions = choice::api_extensions(whole);

    let node_autoscalers: Vec<&Value> =
        NodeAutoscaler::ALL.into_iter().flat_map(|kind| kind.controllers(whole)).collect();

    let autoscalers = whole.list("horizontalpodautoscalers.autoscaling");
    let autoscalers: BTreeMap<(&str, &str), &Value> = autoscalers
        .map(|hpa| ((hpa.namespace(), hpa["spec"]["scaleTargetRef"]["name"].str()), hpa))
        .collect_map();

    let mut with_tight_quota: BTreeSet<&str> =
        whole.list("resourcequotas").map(ObjectExt::namespace).collect();
    with_tight_quota.retain(|namespace| !has_ample_quota(whole, namespace));

    let examine = |object: &'a Value| {
        let namespace = object.namespace();
        let is_needed = choice::is_add_on(object, &extensions) || node_autoscalers.contains(&object);
        if is_needed || with_tight_quota.contains(namespace) {
            return None;
        }

        let (set, pods) = settled_pods(whole, object)?;
        let autoscaler = autoscalers.get(&(namespace, object.name())).copied();
        let keeps_size = |hpa: &Value| {
            (hpa["spec"]["minReplicas"].int()..=hpa["spec"]["maxReplicas"].int())
                .contains(&(pods.len() as i64))
        };
        if shared.contains(set.uid())
            || is_tied_to_stand_ins(copy, pods[0])
            || !can_move(whole, set, &pods)
            || !autoscaler.is_none_or(keeps_size)
        {
            return None;
        }

        // Admission adds labels to pods, such as their zone. Only if something selects those can a replacement differ.
        let selecting = |labels| {
            (whole.services_selecting(namespace, labels), whole.budgets_selecting(namespace, labels))
        };
        let template_labels = set["spec"]["template"].labels();
        let of_template = selecting(template_labels);
        if pods.iter().any(|pod| pod.labels() != template_labels && selecting(pod.labels()) != of_template) {
            return None;
        }

        let (services, budgets) = of_template;
        Some(Deployment { object, pods, services, budgets, autoscaler })
    };
    whole.list("deployments.apps").filter_map(examine).collect()
}

/// Returns whether a stand-in needs a pod, or treats it by the name of its image, which is not part of a class.
fn is_tied_to_stand_ins(copy: &InitialState, pod: &Value) -> bool {
    let mut containers = view::PodSpec::of_pod(pod).all_containers();
    copy.stand_ins().is_operator(pod) || containers.any(|container| container["imagePullPolicy"] == "Never")
}

/// Returns a copy without some objects.
pub(super) fn without<'a>(copy: &InitialState, objects: impl Iterator<Item = &'a Value>) -> InitialState {
    fn identity(object: &Value) -> (&str, &str, &str) {
        (object.name(), object.namespace(), object.kind())
    }

    let identities: BTreeSet<_> = objects.map(identity).collect();
    copy.only(|object| !identities.contains(&identity(object)))
}

impl<'a> Deployment<'a> {
    /// Returns the Deployment and all objects that would be left without a purpose if it were gone.
    pub(super) fn objects(&self, whole: &'a View) -> Vec<&'a Value> {
        let mut objects = vec![self.object];
        objects.extend(replica_sets(whole, self.object));
        objects.extend(self.pods.iter().chain(&self.services).chain(&self.budgets).chain(&self.autoscaler));

        for service in &self.services {
            objects.extend(whole.owned_by(service.uid()).map(|(_, slice)| slice));
            objects.extend(whole.get("endpoints", service.namespace(), service.name()));
        }
        objects
    }
}

fn replica_sets<'a>(whole: &'a View, deployment: &'a Value) -> impl Iterator<Item = &'a Value> {
    whole.owned_by(deployment.uid()).map(|(_, owned)| owned).filter(|owned| owned.kind() == "ReplicaSet")
}

/// Returns the current ReplicaSet and its pods, if the controllers have nothing to do for a Deployment.
fn settled_pods<'a>(whole: &'a View, deployment: &'a Value) -> Option<(&'a Value, Vec<&'a Value>)> {
    let pods_of = |set: &'a Value| {
        whole.owned_by(set.uid()).map(|(_, owned)| owned).filter(|owned| owned.kind() == "Pod")
    };
    let in_use = |set: &&'a Value| set["spec"]["replicas"].int() > 0 || pods_of(set).next().is_some();
    let [set] = replica_sets(whole, deployment).filter(in_use).collect::<Vec<_>>()[..] else { return None };

    let template = &set["spec"]["template"];
    let without_hash = |template: &Value| {
        let mut template = template.clone();
        template.remove(&["metadata", "labels", "pod-template-hash"]);
        template
    };
    let is_settled = |pod: &&Value| pod.is_ready() && pod.phase() == "Running" && !pod.is_deleting();

    let pods: Vec<&Value> = pods_of(set).collect();
    let is_complete =
        |owner: &Value| !owner.is_deleting() && owner["spec"]["replicas"].int() == pods.len() as i64;
    let is_current = without_hash(template) == without_hash(&deployment["spec"]["template"]);

    (is_current && is_complete(deployment) && is_complete(set) && pods.iter().all(is_settled))
        .then_some((set, pods))
}

/// Returns whether the pods of a ReplicaSet and their replacements are free to go to the same nodes.
fn can_move(whole: &View, set: &Value, pods: &[&Value]) -> bool {
    let template = &set["spec"]["template"];
    let is_on_ready_node = |pod: &&Value| {
        whole.get("nodes", "", pod.node_name()).is_some_and(|node| node.is_ready() && !is_virtual_node(node))
    };
    let is_free = |pod: &&Value| !is_tied(&pod["spec"]);
    if !template["spec"]["nodeName"].is_empty() || !pods.iter().chain([&template]).all(is_free) {
        return false;
    }

    // A webhook may have let the running pod go where a pod of the template cannot.
    let has_same = |path: &[&str]| template["spec"].at(path) == pods[0]["spec"].at(path);
    let tolerates_same = pods[0]["spec"]["tolerations"].items().iter().all(|toleration| {
        toleration["key"].str().starts_with("node.kubernetes.io/")
            || template["spec"]["tolerations"].items().contains(toleration)
    });

    has_same(&["nodeSelector"])
        && has_same(&["affinity", "nodeAffinity"])
        && tolerates_same
        && pods.iter().all(is_on_ready_node)
}

fn is_tied(spec: &Value) -> bool {
    let is_set = |field: &str| !spec[field].is_empty() && spec[field] != false;
    let is_attached = |volume: &Value| {
        ["csi", "ephemeral", "persistentVolumeClaim"].iter().any(|kind| !volume[*kind].is_null())
    };
    let containers = PodSpec::new(spec).all_containers();

    TYING_FIELDS.into_iter().any(is_set)
        || !matches!(spec["schedulerName"].str(), "" | "default-scheduler")
        || !spec["affinity"]["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"].is_empty()
        || hard_constraints(spec).any(|constraint| constraint["minDomains"].int() > 1)
        || spec["volumes"].items().iter().any(is_attached)
        || containers.flat_map(|container| container["ports"].items()).any(|port| port["hostPort"].int() > 0)
}

/// Returns whether the pods of a namespace could be doubled within its quotas. A terminating pod counts beside its replacement.
fn has_ample_quota(whole: &View, namespace: &str) -> bool {
    let counts_pods = |name: &str| {
        matches!(name, "count/pods" | "cpu" | "ephemeral-storage" | "memory" | "pods")
            || name.starts_with("limits.")
            || name.starts_with("requests.") && name != "requests.storage"
    };

    whole.list_in("resourcequotas", namespace).all(|quota| {
        let hard = Resources::of(&quota["spec"]["hard"]);
        let used = Resources::of(&quota["status"]["used"]);

        let mut limits = hard.0.iter().filter(|(name, _)| counts_pods(name.as_str()));
        limits.all(|(name, limit)| used.0.get(name).is_some_and(|used| *used <= limit / 2))
    })
}

/// Returns the UIDs of the pods' owners that have something in common with another: a Service, a PDB or a scheduling constraint.
fn shared_owners(whole: &View) -> BTreeSet<&str> {
    let owner_of = |pod| ObjectExt::controller_of(pod).map_or("", |owner| owner.uid);
    let owners_of = |namespace: &str, selector: &Selector| -> BTreeSet<&str> {
        let pods = whole.pods_matching(namespace, selector).filter(|pod| !pod.is_finished());
        pods.map(owner_of).collect()
    };

    let mut groups: Vec<BTreeSet<&str>> = Vec::new();
    for service in whole.list("services").filter(|service| !service["spec"]["selector"].is_empty()) {
        groups.push(owners_of(service.namespace(), &Selector::from_map(&service["spec"]["selector"])));
    }
    for budget in whole.list("poddisruptionbudgets.policy") {
        let selector = Selector::from_label_selector(&budget["spec"]["selector"]);
        groups.extend(selector.map(|selector| owners_of(budget.namespace(), &selector)));
    }

    let mut seen = BTreeSet::new();
    for pod in whole.list("pods").filter(|pod| owner_of(pod).is_empty() || seen.insert(owner_of(pod))) {
        for term in hard_constraints(&pod["spec"]) {
            let Ok(selector) = Selector::from_label_selector(&term["labelSelector"]) else { continue };
            let reaches_further = !term["namespaces"].is_empty() || !term["namespaceSelector"].is_null();

            let others = whole.list("namespaces").take_while(|_| reaches_further).map(ObjectExt::name);
            let namespaces = others.chain([pod.namespace()]);

            let mut group: BTreeSet<&str> =
                namespaces.flat_map(|namespace| owners_of(namespace, &selector)).collect();
            group.insert(owner_of(pod));
            groups.push(group);
        }
    }

    groups.into_iter().filter(|group| group.len() > 1).flatten().collect()
}
