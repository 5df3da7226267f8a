//! Parses `topology`, the processes of the cluster.

use super::costs::{read_costs, read_traffic};
use super::{Loader, Topology, components};
use controlplane::NodeConfig;
use document::{Node, Read};
use schema::KubernetesVersion;
use std::collections::BTreeMap;

/// The maximum number of processes of one kind.
const PROCESSES_MAX: u32 = 100;
const NODES_MAX: u32 = 10_000;
/// The defaults of the `priority` strategy: a few starved tasks in a run of some hundred thousand events.
const PRIORITY: sim::Strategy = sim::Strategy::Priority { change_points: 10, horizon_events: 200_000 };
/// The maximum number of priority changes.
const CHANGE_POINTS_MAX: i64 = 10_000;
/// The maximum number of events among which change points are drawn.
const HORIZON_MAX: i64 = 1_000_000_000;

pub(super) fn default_topology() -> Topology {
    let etcd = controlplane::etcd::EtcdTimes::default();
    Topology {
        apiservers: 1,
        controller_managers: 1,
        leader_elect: false,
        components: BTreeMap::new(),
        places: BTreeMap::new(),
        pod_programs: BTreeMap::new(),
        controllers: None,
        without_controllers: Vec::new(),
        nodes_rest: false,
        fast_paths: false,
        stand_ins: false,
        bugs: Vec::new(),
        costs: None,
        capacity: None,
        clients: Vec::new(),
        apiserver_of: Vec::new(),
        load: None,
        schedulers: 1,
        nodes: Vec::new(),
        kubelets: true,
        provisioner: true,
        attacher: true,
        volume_expansion: false,
        merge_behaviours: false,
        force_detach: true,
        etcd_write: (etcd.write_min, etcd.write_max),
        strategy: sim::Strategy::default(),
        stale_retry: None,
        mutants: controlplane::Mutants::default(),
    }
}

pub(super) fn read_topology(node: &Node<'_>, version: KubernetesVersion, load: Loader<'_>) -> Read<Topology> {
    let mut fields = node.fields()?;
    let default = default_topology();
    let known: Vec<&str> = controlplane::controllers::all().iter().map(|c| c.name).collect();
    let controllers = fields.maybe("controllers", |node| read_names(node, "controller", &known))?;
    let bugs: Vec<&str> = controlplane::BUGS.iter().map(|bug| bug.0).collect();

    let etcd_write = fields.or("etcd", default.etcd_write, |node| {
        let mut fields = node.fields()?;
        let (min, max) = default.etcd_write;
        let write =
            (fields.or("writeMin", min, Node::duration)?, fields.or("writeMax", max, Node::duration)?);
        fields.finish()?;
        if write.1 < write.0 { Err(node.error("writeMax must not be less than writeMin")) } else { Ok(write) }
    })?;

    let provisioner = fields.or("provisioner", default.provisioner, Node::bool)?;
    let components =
        fields.or("components", components::Components::default(), |node| components::read(node, load))?;
    let (costs, capacity) = fields.maybe("costs", |node| read_costs(node, load))?.unzip();
    // They are read once the custom resources are known.
    fields.get("clients");
    // It has been expanded already, and is named here for the suggestion after a typo.
    fields.get("observed");
    let apiservers = fields.or("apiservers", default.apiservers, |node| {
        node.int(1, PROCESSES_MAX.into()).map(|n| usize::try_from(n).unwrap_or(1))
    })?;

    let topology = Topology {
        apiservers,
        apiserver_of: fields.or("apiserverOf", Vec::new(), |node| {
            let pin = |(process, server): (&str, Node<'_>)| {
                Ok((process.to_owned(), format!("kube-apiserver-{}", server.count(apiservers as u32 - 1)?)))
            };
            node.entries()?.into_iter().map(pin).collect()
        })?,
        controller_managers: fields.or("controllerManagers", 1, |node| node.count(PROCESSES_MAX))?,
        leader_elect: fields.or("leaderElect", false, Node::bool)?,
        components: components.values,
        places: components.places,
        pod_programs: components.pods,
        controllers,
        schedulers: fields.or("schedulers", default.schedulers, |node| node.count(PROCESSES_MAX))?,
        nodes: fields.or("nodes", Vec::new(), |node| read_nodes(node, version))?,
        kubelets: fields.or("kubelets", default.kubelets, Node::bool)?,
        provisioner,
        // By default, the attacher runs only if the provisioner does.
        attacher: fields.or("attacher", provisioner, Node::bool)?,
        volume_expansion: fields.or("volumeExpansion", false, Node::bool)?,
        merge_behaviours: fields.or("mergeBehaviours", false, Node::bool)?,
        force_detach: fields.or("forceDetach", default.force_detach, Node::bool)?,
        etcd_write,
        strategy: fields.or("strategy", default.strategy, read_strategy)?,
        stale_retry: fields.maybe("staleRetry", Node::duration)?.filter(|wait| !wait.is_zero()),
        mutants: default.mutants,
        without_controllers: fields
            .or("withoutControllers", Vec::new(), |node| read_names(node, "controller", &known))?,
        nodes_rest: fields.or("nodesRest", false, Node::bool)?,
        fast_paths: fields.or("fastPaths", false, Node::bool)?,
        stand_ins: fields.or("standIns", false, Node::bool)?,
        bugs: fields.or("bugs", Vec::new(), |node| read_names(node, "bug", &bugs))?,
        costs,
        capacity: capacity.flatten(),
        clients: Vec::new(),
        load: fields.maybe("load", |node| {
            let mut fields = node.fields()?;
            let traffic = read_traffic(&mut fields)?;
            fields.finish().map(|()| traffic)
        })?,
    };

    fields.finish()?;
    Ok(topology)
}

/// Parses how simultaneous events are ordered: a strategy name, or `priority` with its parameters.
fn read_strategy(node: &Node<'_>) -> Read<sim::Strategy> {
    let words = [("random", sim::Strategy::Random), ("fifo", sim::Strategy::Fifo), ("priority", PRIORITY)];
    if node.value.as_map().is_none() {
        return node.word_for("strategy", &words);
    }
    let mut fields = node.fields()?;
    let priority = fields.require("priority")?;
    fields.finish()?;
    let mut fields = priority.fields()?;
    let sim::Strategy::Priority { change_points, horizon_events } = PRIORITY else {
        unreachable!("it is that")
    };
    let change_points = fields.or("changePoints", change_points, |node| {
        node.int(0, CHANGE_POINTS_MAX).map(|n| u32::try_from(n).expect("checked"))
    })?;
    let horizon_events =
        fields.or("horizonEvents", horizon_events, |node| node.int(1, HORIZON_MAX).map(i64::unsigned_abs))?;
    fields.finish()?;
    Ok(sim::Strategy::Priority { change_points, horizon_events })
}

/// Parses the nodes that kubelets register: a count, optionally with capacity and labels.
fn read_nodes(node: &Node<'_>, version: KubernetesVersion) -> Read<Vec<NodeConfig>> {
    let kubelet = format!("v{version}.0");
    let named = |number: usize| NodeConfig::new(&format!("node-{number}"), &kubelet);
    if node.value.as_map().is_none() {
        return Ok((1..=node.count(NODES_MAX)?).map(named).collect());
    }
    let mut fields = node.fields()?;
    let count = fields.require("count")?.count(NODES_MAX)?;
    let capacity = fields.get("capacity").map_or(Ok(Vec::new()), |node| node.entries())?;
    let labels = fields.get("labels").map_or(Ok(Vec::new()), |node| node.entries())?;
    fields.finish()?;
    let mut nodes: Vec<NodeConfig> = (1..=count).map(named).collect();
    for (resource, quantity) in capacity {
        let text = quantity.value.as_i64().map_or_else(|| quantity.value.str().to_owned(), |n| n.to_string());
        object::Quantity::parse(&text).map_err(|error| quantity.error(error.to_string()))?;
        for node in &mut nodes {
            node.capacity.set(&[resource], text.as_str());
        }
    }
    for (key, value) in labels {
        let text = value.text()?;
        for node in &mut nodes {
            node.labels.set(&[key], text);
        }
    }
    Ok(nodes)
}

/// Reads a list of names, each of which must be known.
fn read_names(node: &Node<'_>, what: &str, known: &[&str]) -> Read<Vec<String>> {
    let name = |item: &Node<'_>| match item.text()? {
        name if known.contains(&name) => Ok(name.to_owned()),
        other => Err(item.error(document::unknown(what, other, known))),
    };
    node.items()?.iter().map(name).collect()
}
