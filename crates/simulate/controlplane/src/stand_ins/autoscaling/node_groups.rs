//! Matches the node groups of Cluster Autoscaler with nodes. Only the cloud records that, so it is inferred from names.

use super::Pool;
use super::controller::Controller;
use super::model::{Model, ZONE};
use super::status::{NodeGroup, node_groups};
use super::template::Template;
use object::{ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use view::View;
use view::externally_managed::is_virtual_node;
use view::node_autoscalers::karpenter_pool;

/// The endings of the labels that name a node's pool, such as `eks.amazonaws.com/nodegroup`.
const POOL_LABELS: [&str; 5] = ["group", "group-name", "machineset", "pool", "pool-id"];
/// The annotations that name a node's Machine, whose name starts with that of its group.
const MACHINE_ANNOTATIONS: [&str; 2] = ["cluster.x-k8s.io/machine", "machine.openshift.io/machine"];

pub(super) fn learn(dump: &View, controller: &Arc<Controller>) -> Vec<Pool> {
    let (groups, is_complete) = node_groups(dump, controller);
    let nodes: Vec<&Value> = dump.list("nodes").filter(|node| may_be_in_group(node)).collect();
    let (members, others) = assign(&groups, &nodes);

    let mut pools = Vec::new();
    let mut guesses = Vec::new();
    let mut may_have_others = !is_complete;
    for (group, members) in groups.iter().zip(&members) {
        let pool = read(dump, controller, group, members);
        if members.is_empty() {
            may_have_others |= group.size != Some(0)
                && group.size.zip(group.size_max).is_none_or(|(size, most)| size < most);
            guesses.push(pool);
        } else {
            pools.push(pool);
        }
    }

    // A copy of a real node is a better guess than a node that is made up.
    if may_have_others {
        let mut by_label: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
        for node in others {
            by_label.entry(pool_labels(node).next().unwrap_or_default()).or_default().push(node);
        }
        for (label, nodes) in by_label {
            let name =
                if label.is_empty() { format!("of node {}", nodes[0].name()) } else { label.to_owned() };
            let group = NodeGroup { id: name, ..NodeGroup::default() };
            pools.push(read(dump, controller, &group, &nodes));
        }
    }
    pools.extend(guesses);

    if !is_complete {
        let doubt = "the input does not show the node groups of Cluster Autoscaler".to_owned();
        pools.push(Pool::unknown(controller, "node groups that are not in the input".to_owned(), doubt));
    }
    pools
}

/// Returns the groups that GKE creates when a pod fits none of the present ones.
pub(super) fn on_demand(controller: &Arc<Controller>) -> Pool {
    let subject = "node pools that GKE creates on demand".to_owned();
    let doubt = "the input does not show whether GKE can create a node pool for it".to_owned();
    Pool { template: Some(Template::of_gke()), ..Pool::unknown(controller, subject, doubt) }
}

fn may_be_in_group(node: &Value) -> bool {
    let roles = ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];
    !is_virtual_node(node)
        && karpenter_pool(node).is_none()
        && roles.iter().all(|role| node.label(role).is_none())
}

fn read(dump: &View, controller: &Arc<Controller>, group: &NodeGroup, members: &[&Value]) -> Pool {
    let subject = format!("node group {}", group.name());
    let mut pool = if members.is_empty() {
        let doubt = format!("the input does not show what the nodes of {subject} look like");
        Pool::unknown(controller, subject, doubt)
    } else {
        let doubt = match (group.size_max, group.problem) {
            (None, _) => Some(format!("the input does not show the limits of {subject}")),
            (_, problem) => problem.map(|problem| format!("{subject} {problem}")),
        };
        Pool { doubt, models: Model::of_nodes(dump, members, true), ..Pool::new(controller, subject) }
    };

    pool.members = members.iter().map(|node| node.name().into()).collect();
    pool.limits.0.extend(group.size_max.map(|most| ("nodes".into(), most)));
    let unlisted = group.size.unwrap_or(0).saturating_sub(members.len() as i64).max(0);
    pool.unlisted.0.insert("nodes".into(), unlisted);
    pool
}

/// Returns the nodes of each group, and the nodes that match none.
fn assign<'a>(groups: &[NodeGroup], nodes: &[&'a Value]) -> (Vec<Vec<&'a Value>>, Vec<&'a Value>) {
    // The group `eks-web-spot-…` contains both `web` and `web-spot`, and belongs to the longer label.
    let labels: BTreeSet<&str> = nodes.iter().copied().flat_map(pool_labels).collect();
    let label_of = |group: &NodeGroup| {
        labels.iter().copied().filter(|label| has_part(group.name(), label)).max_by_key(|label| label.len())
    };
    let group_labels: Vec<Option<&str>> = groups.iter().map(label_of).collect();

    let mut members = vec![Vec::new(); groups.len()];
    let mut others = Vec::new();
    for node in nodes.iter().copied() {
        let in_use = || (0..groups.len()).filter(|at| groups[*at].size != Some(0));
        let by_name = in_use().filter(|at| is_named_after(node, &groups[*at]));
        let by_label = in_use().filter(|at| pool_labels(node).any(|label| Some(label) == group_labels[*at]));

        let is_in_zone = |at: &usize| node.label(ZONE).is_some_and(|zone| groups[*at].id.contains(zone));
        let group = by_name.max_by_key(|at| groups[*at].name().len());
        match group.or_else(|| by_label.min_by_key(|at| (!is_in_zone(at), groups[*at].name().len()))) {
            Some(at) => members[at].push(node),
            None => others.push(node),
        }
    }

    // If one group is left and has as many machines as there are nodes left, these are its nodes.
    let left: Vec<usize> =
        (0..groups.len()).filter(|at| members[*at].is_empty() && groups[*at].size != Some(0)).collect();
    if let [at] = left[..]
        && groups[at].size == Some(others.len() as i64)
    {
        members[at] = std::mem::take(&mut others);
    }
    (members, others)
}

fn pool_labels(node: &Value) -> impl Iterator<Item = &str> {
    let names_pool = |key: &str| POOL_LABELS.iter().any(|ending| key.ends_with(ending));
    let labels = node.labels().entries().filter(move |(key, _)| names_pool(key.as_str()));
    labels.map(|(_, label)| label.str()).filter(|label| !label.is_empty())
}

/// Returns whether a name contains a part between separators.
fn has_part(name: &str, part: &str) -> bool {
    let delimited = |text: &str| format!("-{}-", text.replace('.', "-"));
    delimited(name).contains(&delimited(part))
}

/// GKE's group `gke-shop-web-1a2b-grp` has the node `gke-shop-web-1a2b-x7k2`, and AKS's `aks-web-123-vmss` has
/// `aks-web-123-vmss000001`.
fn is_named_after(node: &Value, group: &NodeGroup) -> bool {
    let stem = group.name().trim_end_matches("-grp");
    let machines = MACHINE_ANNOTATIONS.iter().filter_map(|key| node.annotation(key)?.rsplit('/').next());

    let mut rests = machines.chain([node.name()]).filter_map(|name| name.strip_prefix(stem));
    rests.any(|rest| rest.starts_with('-') || stem.ends_with("vmss"))
}
