//! Reads Karpenter's NodePools (<https://karpenter.sh/docs/concepts/nodepools/>).

use super::Pool;
use super::controller::Controller;
use super::model::{Model, ZONE, capacity};
use super::template::Template;
use object::{ObjectExt, OrderBy, Value, value};
use std::collections::BTreeMap;
use std::sync::Arc;
use view::View;
use view::externally_managed::is_virtual_node;
use view::node_autoscalers::{NODE_POOLS, karpenter_pool};
use view::placement::Resources;

pub(super) fn learn(dump: &View, controller: &Arc<Controller>) -> Vec<Pool> {
    let nodes: Vec<&Value> = dump.list("nodes").filter(|node| !is_virtual_node(node)).collect();
    let mut members: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for (name, node) in nodes.iter().filter_map(|node| Some((karpenter_pool(node)?, *node))) {
        members.entry(name).or_default().push(node);
    }

    // Any node shows that its instance type exists.
    let instance_types = Model::of_nodes(dump, &nodes, false);

    let mut node_pools: Vec<&Value> = dump.list(NODE_POOLS).collect();
    node_pools.order_by_key(|node_pool| std::cmp::Reverse(node_pool["spec"]["weight"].int()));

    let mut pools = Vec::new();
    for node_pool in &node_pools {
        let members = members.remove(node_pool.name()).unwrap_or_default();
        if is_usable(node_pool) {
            pools.push(read(dump, controller, node_pool, &members, &instance_types));
        }
    }

    for (name, members) in members {
        pools.push(Pool {
            doubt: Some(format!("the input does not show the limits of NodePool {name}")),
            models: Model::of_nodes(dump, &members, true),
            ..named(controller, name)
        });
    }
    if node_pools.is_empty() {
        let doubt = "the input does not show Karpenter's NodePools".to_owned();
        pools.push(Pool::unknown(controller, "NodePools that are not in the input".to_owned(), doubt));
    }
    pools
}

fn named(controller: &Arc<Controller>, name: &str) -> Pool {
    Pool { node_pool: Some(name.to_owned()), ..Pool::new(controller, format!("NodePool {name}")) }
}

/// A NodePool of v1beta1, or one that is not applied yet, has no conditions.
fn is_usable(node_pool: &Value) -> bool {
    !node_pool.is_deleting()
        && !matches!(node_pool.condition("Ready")["status"].str(), "False" | "Unknown")
        && node_pool.condition("NodeRegistrationHealthy")["status"] != "False"
}

/// Returns the node class of a NodePool's manifest, unless the cluster shows that it works: by its own status, or by a NodePool
/// that already uses it.
pub(super) fn unproven_class(dump: &View, manifest: &Value) -> Option<String> {
    let reference = &manifest["spec"]["template"]["spec"]["nodeClassRef"];
    let name = reference["name"].as_str()?;
    let kind = reference["kind"].as_str().unwrap_or("node class");

    let uses_it = |node_pool: &Value| node_pool["spec"]["template"]["spec"]["nodeClassRef"]["name"] == name;
    let is_used = dump.list(NODE_POOLS).any(|node_pool| uses_it(node_pool) && is_usable(node_pool));
    let class = dump.get(&dump.resource_of(reference["group"].str(), kind), "", name);

    (!is_used && !class.is_some_and(ObjectExt::is_ready)).then(|| format!("{kind} {name}"))
}

fn read(
    dump: &View,
    controller: &Arc<Controller>,
    node_pool: &Value,
    members: &[&Value],
    instance_types: &[Model],
) -> Pool {
    let spec = &node_pool["spec"];
    let mut limits = Resources::of(&spec["limits"]);
    // A static NodePool only replaces the nodes that it loses.
    limits.0.extend(spec["replicas"].as_i64().map(|replicas| ("nodes".into(), replicas)));

    let mut unlisted = Resources::of(&node_pool["status"]["resources"]);
    for node in members {
        unlisted.subtract(&capacity(node));
    }
    unlisted.0.retain(|_, amount| *amount > 0);

    let mut models = Model::of_nodes(dump, members, false);
    models.extend(instance_types.iter().map(|model| Model { is_member: false, ..model.clone() }));

    // Pods need not tolerate the startupTaints, whose removal is part of the delay.
    let template = &spec["template"];
    let labels = template["metadata"]["labels"].clone().with(&["karpenter.sh/nodepool"], node_pool.name());
    let requirements = template["spec"]["requirements"].items().iter().map(with_upstream_operator);
    let requirements = requirements.chain(subnet_zones(dump, &template["spec"]["nodeClassRef"])).collect();
    let template = Template::new(requirements, &labels, template["spec"]["taints"].clone(), &models);

    Pool { limits, unlisted, models, template: Some(template), ..named(controller, node_pool.name()) }
}

/// Rewrites Karpenter's `Gte` and `Lte`, which node affinity lacks.
fn with_upstream_operator(requirement: &Value) -> Value {
    let (operator, step) = match requirement["operator"].str() {
        "Gte" => ("Gt", -1),
        "Lte" => ("Lt", 1),
        _ => return requirement.clone(),
    };

    let bound = requirement["values"][0].str().parse::<i64>().unwrap_or_default().saturating_add(step);
    value!({"key": &requirement["key"], "operator": operator, "values": [bound.to_string()]})
}

/// Returns the zones in which an EC2NodeClass has subnets, as a requirement.
fn subnet_zones(dump: &View, reference: &Value) -> Option<Value> {
    let class = dump.get("ec2nodeclasses.karpenter.k8s.aws", "", reference["name"].str())?;
    let zones: Value =
        class["status"]["subnets"].items().iter().map(|subnet| subnet["zone"].clone()).collect();
    (!zones.is_empty()).then(|| value!({"key": ZONE, "operator": "In", "values": zones}))
}
