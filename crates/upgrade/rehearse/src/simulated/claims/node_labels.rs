//! The node labels that a pod requires, and that the replacement of its node is not known to get.

use crate::next_pods::{NextPod, node_demands};
use crate::simulated::runner::Runner;
use object::{ObjectExt, Value, value};
use report::ObjectRef;
use report::claims::{Assumption, ClaimResult, Claims};
use rules::harm::by_workload;
use rules::{NodeUpgrade, Pool};
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::managers::writers;
use view::node_autoscalers::NODE_POOLS;
use view::placement::{accepts, matches_node};

const STABLE_LABELS: &str = include_str!("stable-node-labels.txt");

const HOSTNAME: &str = "kubernetes.io/hostname";

const INSTANCE_TYPES: [&str; 2] = ["node.kubernetes.io/instance-type", "beta.kubernetes.io/instance-type"];

/// GKE's record of the labels of a node's pool, as `key=value,key=value`.
const GKE_POOL_LABELS: &str = "node.gke.io/last-applied-node-labels";

/// A label with one of these words in its key may be computed from the machine image.
const IMAGE_WORDS: [&str; 5] = ["ami", "image", "kernel", "release", "version"];

impl Runner<'_> {
    /// Adds an assumption for each label in doubt that the pods or the pod template of a workload require.
    pub(super) fn assume_node_labels(&self, claims: &mut Claims, before: &View, drained: &BTreeSet<&str>) {
        let of_provider = rules::ProviderObjects::of(self.input);
        let templates: Vec<NextPod> =
            claims.iter().filter_map(|it| NextPod::of(self.input, &it.object)).collect();

        let mut assume = |workload: &ObjectRef, conditions: BTreeSet<String>| {
            if conditions.is_empty() {
                return;
            }

            let Some(claim) = claims.get_mut(workload) else { return };
            if claim.result().is_none_or(ClaimResult::is_lasting) || of_provider.contains(workload) {
                return;
            }

            for condition in conditions {
                claim.assumptions.insert(Assumption::new(condition, workload.to_string()));
            }
        };

        // Admission may add selectors to a pod, and an operator's pods may have no template.
        let pods = before.list("pods").filter(|pod| drained.contains(pod.node_name()));
        for (workload, pods) in by_workload(before, pods) {
            for pod in pods {
                let Some(node) = self.input.get("nodes", "", pod.node_name()) else { continue };
                assume(&workload, self.label_conditions(pod, node));
            }
        }

        let mut known = BTreeMap::new();
        for next in &templates {
            let key = (node_demands(&next.pod), next.pod.node_name(), &next.workload.kind, next.is_idle);
            let conditions = known.entry(key).or_insert_with(|| self.template_conditions(next, drained));
            assume(&next.workload, conditions.clone());
        }
    }

    fn template_conditions(&self, next: &NextPod, drained: &BTreeSet<&str>) -> BTreeSet<String> {
        let pod = &next.pod;
        let is_selected = |node: &&Value| {
            (pod.node_name().is_empty() || pod.node_name() == node.name()) && matches_node(pod, node)
        };

        let mut all = BTreeSet::new();
        for node in self.input.list("nodes").filter(is_selected) {
            let mut conditions = BTreeSet::new();
            if drained.contains(node.name()) {
                conditions = self.label_conditions(pod, node);

                // The preflight checks report a pinned workload only if it wants pods.
                if next.is_idle && self.may_rename(node) && needs_name(pod, node) {
                    conditions.insert(format!("a node keeps the name {} for", node.name()));
                }
            }

            // One node is enough, except for a DaemonSet.
            if conditions.is_empty() && next.workload.kind != "DaemonSet" && accepts(node, pod) {
                return conditions;
            }
            all.extend(conditions);
        }
        all
    }

    fn may_rename(&self, node: &Value) -> bool {
        matches!(self.platforms.upgrade_of(node.name()), Some(NodeUpgrade::Replaced | NodeUpgrade::Unknown))
    }

    /// Returns the conditions on which a pod still fits a node after its upgrade.
    fn label_conditions(&self, pod: &Value, node: &Value) -> BTreeSet<String> {
        let pool = self.platforms.of_simulated(node.name());
        let start = match pool.upgrade() {
            NodeUpgrade::Replaced | NodeUpgrade::Reimaged => "the new nodes get",
            NodeUpgrade::Unknown => "the upgraded nodes still have",
            NodeUpgrade::InPlace | NodeUpgrade::PerPod => return BTreeSet::new(),
        };

        let labels = unproven(self.input, pool, pod, node);
        labels.iter().map(|label| format!("{start} the label {label} for")).collect()
    }
}

fn needs_name(pod: &Value, node: &Value) -> bool {
    let mut renamed = value!({"metadata": {"name": "<new>", "labels": node.labels()}});
    renamed.set(&["metadata", "labels", HOSTNAME], "<new>");

    !pod.node_name().is_empty() || !matches_node(pod, &renamed)
}

/// Returns the labels as `key=value`, or none if the pod also fits the new node without them.
fn unproven(view: &View, pool: &Pool<'_>, pod: &Value, old: &Value) -> Vec<String> {
    // A node without the key of a hard spread constraint takes no pod.
    let constraints = pod["spec"]["topologySpreadConstraints"].items().iter();
    let hard = constraints.filter(|it| it["whenUnsatisfiable"] == "DoNotSchedule");
    let spread: BTreeSet<&str> = hard.map(|it| it["topologyKey"].str()).collect();

    let mut new = value!({"metadata": {"name": old.name()}});
    let mut unproven = Vec::new();
    for key in &selected_keys(pod) | &spread {
        let Some(label) = old.label(key) else { continue };

        // The pods that select a node's name are reported as pinned.
        if key == HOSTNAME || is_kept(view, pool, old, key) {
            new.set(&["metadata", "labels", key], label);
        } else {
            unproven.push(format!("{key}={label}"));
        }
    }

    let can_spread = spread.iter().all(|key| new.label(key) == old.label(key));
    if can_spread && matches_node(pod, &new) { Vec::new() } else { unproven }
}

fn selected_keys(pod: &Value) -> BTreeSet<&str> {
    let spec = &pod["spec"];
    let mut keys: BTreeSet<&str> = spec["nodeSelector"].entries().map(|(key, _)| key.as_str()).collect();

    let required = &spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    for term in required["nodeSelectorTerms"].items() {
        keys.extend(term["matchExpressions"].items().iter().map(|expression| expression["key"].str()));
    }
    keys
}

fn is_kept(view: &View, pool: &Pool<'_>, node: &Value, key: &str) -> bool {
    if pool.label == Some(key) || STABLE_LABELS.lines().any(|stable| stable == key) {
        return true;
    }

    // An EKS node group can have several types, and only Karpenter chooses one for the pods.
    if INSTANCE_TYPES.contains(&key) {
        let mut others = pool.nodes.iter().filter_map(|name| view.get("nodes", "", name));
        return pool.is_of_karpenter() || others.all(|other| other.label(key) == node.label(key));
    }

    // A NodePool may have changed since it created the node, so the node's records prove nothing.
    if pool.is_of_karpenter() {
        return view.get(NODE_POOLS, "", pool.name).is_some_and(|node_pool| is_in_template(node_pool, key));
    }

    // The records also have the labels that a provider computes for each image or machine.
    let names_image = key.to_lowercase().split(['/', '.', '-', '_']).any(|word| IMAGE_WORDS.contains(&word));
    !names_image && !rules::is_automatic_label(key) && is_set_at_registration(node, key)
}

/// The runbook has a gap if the template's value does not fit the pods.
fn is_in_template(node_pool: &Value, key: &str) -> bool {
    let template = &node_pool["spec"]["template"];
    let requirements = template["spec"]["requirements"].items();

    template.label(key).is_some() || requirements.iter().any(|requirement| requirement["key"] == key)
}

fn is_set_at_registration(node: &Value, key: &str) -> bool {
    if let Some(labels) = node.annotation(GKE_POOL_LABELS) {
        let mut entries = labels.split(',').filter_map(|entry| entry.split_once('='));
        return entries.any(|(name, label)| name == key && node.label(key) == Some(label));
    }

    let field = format!("f:{key}");
    writers(node).any(|writer| {
        writer.name() == "kubelet" && writer.fields()["f:metadata"]["f:labels"].get(&field).is_some()
    })
}
