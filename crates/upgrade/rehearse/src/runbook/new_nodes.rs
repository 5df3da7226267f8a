//! How the nodes that a pool creates differ from the simulated ones, which are copies of the old nodes.

use crate::next_pods::{NextPod, node_demands};
use crate::{Plan, PlanStep};
use object::{ObjectExt, Value, value};
use report::{Gap, GapKind, ObjectRef};
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::node_autoscalers::{NODE_POOLS, karpenter_pool};
use view::placement::{accepts, matches_node, matches_term};

/// The labels whose value names the image or the version of a node.
const VERSION_LABELS: [&str; 5] = [
    "doks.digitalocean.com/version",
    "eks.amazonaws.com/nodegroup-image",
    "karpenter.k8s.aws/instance-ami-id",
    "kubernetes.azure.com/node-image-version",
    "worker.gardener.cloud/kubernetes-version",
];

/// Returns a gap for each workload that a node accepts today, but none after the upgrade.
pub(super) fn gaps(view: &View, plan: &Plan) -> BTreeSet<Gap> {
    let upgraded: BTreeSet<&str> = plan.steps.iter().flat_map(PlanStep::nodes).map(String::as_str).collect();

    let mut after = Vec::new();
    for node in view.list("nodes") {
        after.push(if upgraded.contains(node.name()) { replacement(view, node) } else { node.clone() });
    }

    if view.list("nodes").eq(&after) {
        return BTreeSet::new();
    }

    let loses_all = |fits: &dyn Fn(&Value) -> bool| !after.iter().any(fits) && view.list("nodes").any(fits);

    let mut gaps = BTreeSet::new();
    let mut known = BTreeMap::new();
    let pods = upgraded.iter().flat_map(|node| view.pods_on_node(node));
    for pod in pods.filter(|pod| steps::is_evicted_by_drain(pod) && !pod.is_finished()) {
        if *known.entry(node_demands(pod)).or_insert_with(|| loses_all(&|node| accepts(node, pod))) {
            gaps.insert(fits_no_node(&rules::workload_of(view, pod)));
        }
    }

    // A template may lack tolerations that admission adds, so its selectors also count by themselves.
    let mut known = BTreeMap::new();
    for NextPod { workload, pod, .. } in NextPod::all(view) {
        let has_no_node =
            || loses_all(&|node| accepts(node, &pod)) || loses_all(&|node| matches_node(&pod, node));
        if *known.entry(node_demands(&pod)).or_insert_with(has_no_node) {
            gaps.insert(fits_no_node(&workload));
        }
    }
    gaps
}

fn fits_no_node(workload: &ObjectRef) -> Gap {
    let reason = "they get other labels or taints than the old nodes, and its pods then fit no node";

    Gap::new(GapKind::NotSimulated, format!("{workload} on the new nodes"), reason).remedy(
        "select no node image or version, and match the taints, labels and requirements of any NodePool",
    )
}

fn replacement(view: &View, old: &Value) -> Value {
    let mut node = match karpenter_pool(old).and_then(|name| view.get(NODE_POOLS, "", name)) {
        Some(node_pool) => from_template(&node_pool["spec"]["template"], old),
        None => old.clone(),
    };

    for key in VERSION_LABELS.into_iter().filter(|key| old.label(key).is_some()) {
        node.set(&["metadata", "labels", key], "<new>");
    }
    node
}

/// Returns the node that is closest to an old one among those that a NodePool allows.
fn from_template(template: &Value, old: &Value) -> Value {
    let requirements = template["spec"]["requirements"].items();
    let mut node =
        value!({"metadata": {"name": old.name()}, "spec": {"taints": &template["spec"]["taints"]}});

    for (key, label) in old.labels().entries() {
        let key = key.as_str();
        let own: Vec<&Value> = requirements.iter().filter(|it| it["key"] == key).collect();

        // A label with a prefix may come from the kubelet, the provider or an agent.
        let has_source = key.contains('/') || !own.is_empty();
        if has_source && own.iter().all(|requirement| allows(requirement, old)) {
            node.set(&["metadata", "labels", key], label.clone());
        }
    }

    for requirement in requirements {
        if requirement["operator"] == "In" && !allows(requirement, &node) {
            node.set(&["metadata", "labels", requirement["key"].str()], requirement["values"][0].clone());
        }
    }

    for (key, label) in template["metadata"]["labels"].entries() {
        node.set(&["metadata", "labels", key.as_str()], label.clone());
    }
    node
}

fn allows(requirement: &Value, node: &Value) -> bool {
    let holds = |operator: &str| {
        let expression = requirement.clone().with(&["operator"], operator);
        matches_term(&value!({"matchExpressions": [expression]}), node)
    };

    match requirement["operator"].str() {
        "Gte" => holds("Gt") || holds("In"),
        "Lte" => holds("Lt") || holds("In"),
        operator => holds(operator),
    }
}
