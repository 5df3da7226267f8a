//! Capacity health: the cluster has spare capacity for the loss of a node or a zone, and no limit is nearly
//! reached.

use std::collections::BTreeMap;
use std::net::IpAddr;

use object::{ObjectExt, OrderBy, Quantity, Value};
use report::{Evidence, ObjectRef, count_of};
use view::node_autoscalers::NodeAutoscaler;
use view::placement::{Amounts, NodeInfo, SchedulerCache, accepts, matches_node, requests};
use view::{Replicas, View};

use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::parameters::Parameter;
use crate::workload::is_live;

pub(crate) const CHECK: Check = Check {
    name: "capacity-health",
    source: "concepts/configuration/manage-resources-containers",
    layer: Layer::Compute,
    stages: &[Stage::Provisioning, Stage::PostUpgrade],
    description: "the cluster has spare capacity for the loss of a node or a zone, and no quota or \
     limit is almost reached",
    parameters: &[NEARLY],
    reads: &[
        "nodes",
        "pods",
        "deployments.apps",
        "resourcequotas",
        "configmaps",
        "csinodes.storage.k8s.io",
        "volumeattachments.storage.k8s.io",
        "ipaddresses.networking.k8s.io",
        "servicecidrs.networking.k8s.io",
    ],
    explains: &[],
    rules: codes::capacity::RULES,
    evaluate,
};

const NEARLY: Parameter = Parameter {
    name: "nearly",
    of: crate::ParameterType::Int { min: 1, max: 100 },
    default: "90",
    meaning: "the percentage of a quota, IP range or volume limit at which the check warns",
};

const ZONE: &str = "topology.kubernetes.io/zone";
/// The resources that are compared for a node loss. Pods that request others may not fit on an arbitrary
/// node.
const WEIGHED: [&str; 2] = ["cpu", "memory"];

/// A node that accepts any pod.
struct NodeCapacity<'a> {
    info: &'a NodeInfo,
    /// The requests of the pods that would be rescheduled.
    movable: Amounts,
}

fn evaluate(context: &mut CheckContext<'_>) {
    let nodes = context.list_related("nodes");
    let quotas = context.subjects("resourcequotas");
    for quota in &quotas {
        self::quota(context, quota);
    }

    let consequence = || "could not compute the free capacity of the nodes".to_owned();
    if context.knows("pods", "", consequence) && context.view().readable("pods").is_ok() {
        if let Some(who) = grows(context.view()) {
            context.note(format!("spare capacity was not checked, because {who} adds nodes on demand"));
        } else {
            let indexes = context.indexes();
            let scheduler = indexes.scheduler();
            let ordinary = nodes.iter().filter(|node| node.is_ready() && accepts(node, &Value::Null));
            let capacities: Vec<NodeCapacity<'_>> =
                ordinary.filter_map(|node| scheduler.node(node.name())).map(NodeCapacity::of).collect();

            // If not even a rollout fits, a finding about node loss adds nothing.
            if !rollouts(context, scheduler, &capacities) {
                losses(context, &capacities);
            }
        }
        for node in &nodes {
            addresses(context, node);
        }
        volumes(context);
        service_addresses(context);
    }
    if nodes.is_empty() && quotas.is_empty() {
        context.skip_without("nodes", "nodes");
    }
}

impl<'a> NodeCapacity<'a> {
    fn of(info: &'a NodeInfo) -> Self {
        let mut movable = Amounts::default();
        for counted in &info.pods {
            let pod = counted.pod();
            if pod.controller_of().is_some() && !view::stays_on_node(&pod) {
                movable.add(&counted.requests.stated, 1);
            }
        }

        Self { info, movable }
    }
}

/// Returns the name of the node autoscaler, if there is one.
fn grows(view: &View) -> Option<&'static str> {
    let installed = NodeAutoscaler::ALL.into_iter().find(|autoscaler| autoscaler.is_installed(view))?;
    Some(match installed {
        NodeAutoscaler::Karpenter => "Karpenter",
        NodeAutoscaler::ClusterAutoscaler => "the cluster autoscaler",
    })
}

/// Compares the pods of each node, or else each zone, with the free capacity elsewhere.
fn losses(context: &mut CheckContext<'_>, capacities: &[NodeCapacity<'_>]) {
    let by_node: Vec<Vec<&NodeCapacity<'_>>> = capacities.iter().map(|room| vec![room]).collect();
    let mut zones: BTreeMap<&str, Vec<&NodeCapacity<'_>>> = BTreeMap::new();
    for room in capacities {
        zones.entry(room.info.node.label(ZONE).unwrap_or_default()).or_default().push(room);
    }
    if let Some((worst, what)) = worst_loss(capacities, &by_node) {
        let title = format!("not enough spare capacity if this node fails: {what}");
        let evidence = Evidence::new("/status/allocatable", "not enough on the other nodes");
        let finding = context.finding(codes::NODE_LOSS_NO_ROOM, &worst[0].info.node, title).about(["nodes"]);
        return context.report(finding.evidence(evidence));
    }
    let by_zone: Vec<Vec<&NodeCapacity<'_>>> = zones.into_values().collect();
    if let Some((worst, what)) = worst_loss(capacities, &by_zone) {
        let zone = worst[0].info.node.label(ZONE).unwrap_or_default();
        let title = format!(
            "not enough spare capacity if zone {zone} ({}) fails: {what}",
            count_of(worst.len() as u64, "node")
        );
        let finding = context
            .finding(codes::ZONE_LOSS_NO_ROOM, &worst[0].info.node, title)
            .about(["zones"])
            .shown_as(format!("Zone {zone}"))
            .affecting(worst.iter().map(|room| ObjectRef::of(&room.info.node)))
            .evidence(Evidence::new(format!("/metadata/labels/{}", ZONE.replace('/', "~1")), zone));
        context.report(finding);
    }
}

/// Finds the group of nodes whose loss leaves the largest shortfall. A single group is not checked.
fn worst_loss<'g, 'a>(
    all: &[NodeCapacity<'a>],
    groups: &'g [Vec<&'g NodeCapacity<'a>>],
) -> Option<(&'g Vec<&'g NodeCapacity<'a>>, String)> {
    if groups.len() < 2 {
        return None;
    }
    let mut worst: Option<(f64, &Vec<&NodeCapacity<'_>>, String)> = None;
    for name in WEIGHED {
        let free: i64 = all.iter().map(|room| room.info.free(name).max(0)).sum();
        for group in groups {
            let own: i64 = group.iter().map(|room| room.info.free(name).max(0)).sum();
            let moves: i64 = group.iter().map(|room| room.movable.get(name)).sum();
            let missing = moves - (free - own);
            let share = missing as f64 / moves.max(1) as f64;
            if missing > 0 && worst.as_ref().is_none_or(|(most, _, _)| share > *most) {
                let moves = amount(name, moves);
                let left = amount(name, free - own);
                let what = format!("its pods request {moves}, but the other nodes have only {left} free");
                worst = Some((share, group, what));
            }
        }
    }
    worst.map(|(_, group, what)| (group, what))
}

/// Formats an amount of a resource.
fn amount(name: &str, amount: i64) -> String {
    let rounded = |value: f64| {
        let text = format!("{value:.1}");
        text.strip_suffix(".0").map_or(text.clone(), str::to_owned)
    };
    match name {
        "cpu" if amount == 1_000 => "1 CPU".to_owned(),
        "cpu" => format!("{} CPUs", rounded(amount as f64 / 1_000.0)),
        _ => format!("{} GiB of {name}", rounded(amount as f64 / f64::from(1 << 30))),
    }
}

/// Reports Deployments whose surge pod fits on no node, and returns whether there are any.
fn rollouts(
    context: &mut CheckContext<'_>,
    scheduler: &SchedulerCache,
    capacities: &[NodeCapacity<'_>],
) -> bool {
    // A pod may also tolerate a node that does not accept every pod.
    let mut ready: Vec<&NodeInfo> = scheduler.entries().iter().filter(|info| info.node.is_ready()).collect();
    ready.order_by_key(|info| std::cmp::Reverse(info.free("cpu")));

    let mut stuck: Vec<(i64, &Value)> = Vec::new();
    for deployment in context.view().list("deployments.apps") {
        let spec = &deployment["spec"];
        let Replicas { desired: replicas, current, updated, available, .. } = Replicas::of(deployment);
        // Other rules cover Deployments that are unhealthy, scaling or rolling out.
        let is_healthy = replicas > 0 && [current, updated, available] == [replicas; 3];
        if !is_healthy || !needs_room(spec, replicas) {
            continue;
        }

        let pod = &spec["template"];
        let requested = scheduler.requests(pod);
        // A pod without requests always fits. If no node matches it, capacity is not the problem.
        let is_eligible = |capacity: &NodeCapacity<'_>| matches_node(pod, &capacity.info.node);
        if WEIGHED.iter().all(|name| requested.stated.get(name) == 0) || !capacities.iter().any(is_eligible) {
            continue;
        }

        let cpu = requested.stated.get("cpu");
        // Nodes are sorted by free CPU.
        let mut candidates = ready.iter().take_while(|info| cpu <= 0 || info.free("cpu") >= cpu);
        if !candidates.any(|info| info.has_room_for(&requested) && accepts(&info.node, pod)) {
            stuck.push((cpu, deployment));
        }
    }

    // One finding covers all of them. It is about the Deployment that requests the most CPU.
    stuck.order_by_key(|(cpu, deployment)| (std::cmp::Reverse(*cpu), deployment.full_name()));
    let Some((_, largest)) = stuck.first() else { return false };

    let requested = requests(&largest["spec"]["template"]);
    let requested =
        WEIGHED.iter().filter(|name| requested.get(name) > 0).map(|name| amount(name, requested.get(name)));
    let requested: Vec<String> = requested.collect();
    let more = match stuck.len() {
        1 => String::new(),
        count => format!("; also affects {}", count_of(count as u64 - 1, "other Deployment")),
    };
    let title = format!(
        "the next rollout will stall: no node has capacity for one extra pod, which requests \
         {}{more}",
        listed(&requested)
    );

    let finding = context
        .finding(codes::ROLLOUT_NO_ROOM, largest, title)
        .about(["roll-outs"])
        .affecting(stuck.iter().map(|(_, deployment)| ObjectRef::of(deployment)))
        .evidence(Evidence::new("/spec/strategy/rollingUpdate/maxUnavailable", "rounds down to 0"));
    context.report(finding);
    true
}

/// Returns whether a rollout creates a new pod before it deletes an old one. `maxUnavailable` is rounded
/// down.
fn needs_room(spec: &Value, replicas: i64) -> bool {
    let strategy = &spec["strategy"];
    let unavailable = &strategy["rollingUpdate"]["maxUnavailable"];
    let unavailable = match unavailable.str().strip_suffix('%').map(str::parse::<i64>) {
        Some(Ok(percent)) => replicas.saturating_mul(percent) / 100,
        _ if unavailable.is_null() => replicas / 4,
        _ => unavailable.int(),
    };
    strategy["type"] != "Recreate" && unavailable == 0
}

/// Checks only amounts, because a quota on object counts is often meant to be exactly full.
fn quota(context: &mut CheckContext<'_>, quota: &Value) {
    let nearly = context.count(&NEARLY) as f64;
    let hard = &quota["status"]["hard"];
    let used = &quota["status"]["used"];
    let is_amount =
        |name: &str| name.ends_with("cpu") || name.ends_with("memory") || name.contains("storage");
    let full = hard.entries().filter_map(|(name, hard)| {
        let read = |value: &Value| Quantity::of(value).map_or(0.0, Quantity::approximate);
        let most = read(hard);
        let now = read(&used[name.as_str()]);
        let is_full = is_amount(name.as_str()) && most > 0.0 && now * 100.0 >= most * nearly;
        is_full.then(|| format!("{name} {}/{}", used[name.as_str()].str(), hard.str()))
    });
    let full: Vec<String> = full.collect();
    if full.is_empty() {
        return;
    }
    let finding = context
        .finding(
            codes::QUOTA_NEARLY_FULL,
            quota,
            format!("ResourceQuota is almost used up: {}", listed(&full)),
        )
        .evidence(Evidence::new("/status/used", full[0].clone()).expected("well below status.hard"));
    context.report(finding);
}

/// Returns the size and first address of an IPv4 range. Larger ranges are ignored.
fn range(cidr: &str) -> Option<(u32, u32)> {
    let (address, length) = cidr.split_once('/')?;
    let IpAddr::V4(address) = address.parse().ok()? else { return None };
    let size = 32_u32.checked_sub(length.parse().ok()?).filter(|bits| (1..32).contains(bits))?;
    Some((1 << size, u32::from(address)))
}

/// Checks a node's `podCIDR` if its pods use it. Many CNI plugins have their own ranges.
fn addresses(context: &mut CheckContext<'_>, node: &Value) {
    let cidr = node["spec"]["podCIDR"].str();
    let Some((size, first)) = range(cidr) else { return };
    let is_inside = |pod: &&Value| match pod["status"]["podIP"].str().parse() {
        Ok(IpAddr::V4(address)) => u32::from(address).checked_sub(first).is_some_and(|at| at < size),
        _ => false,
    };
    let pods = context.view().pods_on_node(node.name()).filter(|pod| is_live(pod, true));
    let used = pods.filter(is_inside).count() as u64;
    // The network, broadcast and gateway addresses are reserved.
    let usable = u64::from(size).saturating_sub(3);
    if usable == 0 || used * 100 < usable * context.count(&NEARLY) {
        return;
    }
    let title = format!("node uses {used}/{usable} pod IP addresses in {cidr}");
    let finding = context
        .finding(codes::NODE_ADDRESSES_LOW, node, title)
        .evidence(Evidence::new("/spec/podCIDR", cidr).expected("a larger range"));
    context.report(finding);
}

fn service_addresses(context: &mut CheckContext<'_>) {
    let view = context.view();
    let ranges: Vec<(&Value, u32)> = view
        .list("servicecidrs.networking.k8s.io")
        .flat_map(|object| object["spec"]["cidrs"].items().iter().map(move |cidr| (object, cidr)))
        .filter_map(|(object, cidr)| Some((object, range(cidr.str())?.0)))
        .collect();
    let Some((last, _)) = ranges.last() else { return };
    let size: u64 = ranges.iter().map(|(_, size)| u64::from(*size)).sum();
    let is_short = |address: &&Value| !address.name().contains(':');
    let used = view.list("ipaddresses.networking.k8s.io").filter(is_short).count() as u64;
    if used * 100 < size * context.count(&NEARLY) {
        return;
    }
    let title = format!("Services use {used}/{size} ClusterIP addresses");
    let finding = context
        .finding(codes::SERVICE_ADDRESSES_LOW, last, title)
        .evidence(Evidence::new("/spec/cidrs", size.to_string()).expected("a larger range"));
    context.report(finding);
}

fn volumes(context: &mut CheckContext<'_>) {
    let view = context.view();
    let mut attached: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    for attachment in view.list("volumeattachments.storage.k8s.io") {
        let spec = &attachment["spec"];
        *attached.entry((spec["nodeName"].str(), spec["attacher"].str())).or_default() += 1;
    }
    for node in view.list("csinodes.storage.k8s.io") {
        for (at, driver) in node["spec"]["drivers"].items().iter().enumerate() {
            let name = driver["name"].str();
            let most = u64::try_from(driver["allocatable"]["count"].int()).unwrap_or_default();
            let held = attached.get(&(node.name(), name)).copied().unwrap_or_default();
            if most == 0 || held * 100 < most * context.count(&NEARLY) {
                continue;
            }
            let on = ObjectRef::new("v1", "Node", "", node.name());
            let title = format!("node uses {held}/{most} volume attachments of CSI driver {name}");
            let evidence = Evidence::new(format!("/spec/drivers/{at}/allocatable/count"), most.to_string());
            let finding = context
                .finding_on(codes::NODE_VOLUMES_FULL, on, title)
                .about(["Node", node.name(), name])
                .evidence(evidence.on(ObjectRef::of(node)));
            context.report(finding);
        }
    }
}
