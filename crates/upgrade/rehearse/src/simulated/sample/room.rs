//! Decides where evicted pods have so much room that it does not matter which other pods are in the copy.

use super::waves::Waves;
use object::{ObjectExt, Value, json, value};
use scenario::InitialState;
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::externally_managed::is_virtual_node;
use view::placement::{Resources, accepts, requests};

/// The share of the remaining nodes that may be requested, in percent, if each of them got one more pod.
const LOAD_PERCENT_MAX: i128 = 90;
pub(super) const HOSTNAME: &str = "kubernetes.io/hostname";
const ZONE: &str = "topology.kubernetes.io/zone";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

/// The pods that may use the same nodes, by their [`placement`].
pub(super) struct Room(BTreeMap<String, Group>);

struct Group {
    /// The positions of those nodes.
    nodes: Vec<usize>,
    /// The fewest of them that remain during a wave, in any zone or other domain that matters to the pods.
    remaining: usize,
    is_ample: bool,
}

struct Node<'a> {
    object: &'a Value,
    wave: Option<usize>,
    allocatable: Resources,
    requested: Resources,
}

impl Room {
    pub(super) fn of(copy: &InitialState, whole: &View, waves: &Waves<'_>) -> Self {
        let mut requested: BTreeMap<&str, Resources> = BTreeMap::new();
        let mut largest: BTreeMap<String, (&Value, Resources)> = BTreeMap::new();

        for pod in whole.list("pods").filter(|pod| !pod.is_finished()) {
            let mut own = requests(pod);
            own.0.insert("pods".into(), 1);
            requested.entry(pod.node_name()).or_default().add(&own);

            if steps::is_evicted_by_drain(pod) {
                largest.entry(placement(pod)).or_insert((pod, Resources::default())).1.raise_to(&own);
            }
        }

        // Surge nodes are left out, which errs on the side of too little room.
        let real = whole.list("nodes").filter(|node| !copy.is_assumed("Node", "", node.name()));
        let nodes: Vec<Node<'_>> = real
            .map(|object| Node {
                object,
                wave: waves.of_node(object.name()),
                allocatable: Resources::of(&object["status"]["allocatable"]),
                requested: requested.remove(object.name()).unwrap_or_default(),
            })
            .collect();

        let groups = largest.into_iter().map(|(key, (pod, request))| (key, Group::of(pod, &request, &nodes)));
        let mut room = Self(groups.collect());
        room.spread_shortage();
        room
    }

    /// Returns how many nodes a pod can always choose from, or `None` if it has little room.
    pub(super) fn nodes_for(&self, pod: &Value) -> Option<usize> {
        self.0.get(&placement(pod)).filter(|group| group.is_ample).map(|group| group.remaining)
    }

    pub(super) fn has_shortage(&self) -> bool {
        self.0.values().any(|group| !group.is_ample)
    }

    /// Marks the groups that share a node with one that has little room, because they compete for that room.
    fn spread_shortage(&mut self) {
        loop {
            let short = self.0.values().filter(|group| !group.is_ample);
            let contested: BTreeSet<usize> = short.flat_map(|group| &group.nodes).copied().collect();

            let mut has_changed = false;
            for group in self.0.values_mut().filter(|group| group.is_ample) {
                group.is_ample = !group.nodes.iter().any(|node| contested.contains(node));
                has_changed |= !group.is_ample;
            }
            if !has_changed {
                return;
            }
        }
    }
}

impl Group {
    /// `request` is the largest among the pods that have the placement of `pod`.
    fn of(pod: &Value, request: &Resources, nodes: &[Node<'_>]) -> Self {
        let usable: Vec<bool> = nodes.iter().map(|node| is_usable(node.object, pod)).collect();
        let positions: Vec<usize> = (0..nodes.len()).filter(|at| usable[*at]).collect();

        // A domain without a usable node still counts for a spread constraint, and can keep a pod Pending.
        let mut domains: BTreeMap<(&str, &str), Vec<&Node<'_>>> = BTreeMap::new();
        for key in domain_keys(pod) {
            for (node, is_usable) in nodes.iter().zip(&usable) {
                let Some(value) = node.object.label(key) else { continue };
                domains.entry((key, value)).or_default().extend(is_usable.then_some(node));
            }
        }

        let all = positions.iter().map(|at| &nodes[*at]).collect();
        let scopes: Vec<Vec<&Node<'_>>> = domains.into_values().chain([all]).collect();
        Self {
            nodes: positions,
            remaining: scopes.iter().map(|scope| fewest_remaining(scope)).min().unwrap_or_default(),
            is_ample: scopes.iter().all(|scope| has_room(scope, request)),
        }
    }
}

/// Returns what decides which nodes a pod may use, as text.
pub(super) fn placement(pod: &Value) -> String {
    let spec = &pod["spec"];
    let keys: Value = domain_keys(pod).into_iter().map(Value::from).collect();

    json::to_string(&value!([
        &spec["nodeSelector"],
        &spec["affinity"]["nodeAffinity"][REQUIRED],
        &spec["tolerations"],
        keys
    ]))
}

/// Returns the affinity terms and spread constraints that can keep a pod from being scheduled.
pub(super) fn hard_constraints(spec: &Value) -> impl Iterator<Item = &Value> {
    let terms = ["podAffinity", "podAntiAffinity"]
        .into_iter()
        .flat_map(|kind| spec["affinity"][kind][REQUIRED].items());
    let spread = spec["topologySpreadConstraints"].items().iter();

    terms.chain(spread.filter(|constraint| constraint["whenUnsatisfiable"] != "ScheduleAnyway"))
}

/// Returns the labels whose value a replacement of the pod may have to keep, such as the zone of its volume.
fn domain_keys(pod: &Value) -> BTreeSet<&str> {
    let mut keys: BTreeSet<&str> =
        hard_constraints(&pod["spec"]).map(|term| term["topologyKey"].str()).collect();
    keys.remove(HOSTNAME);

    if pod["spec"]["volumes"].items().iter().any(|volume| !volume["persistentVolumeClaim"].is_null()) {
        keys.insert(ZONE);
    }
    keys
}

fn is_usable(node: &Value, pod: &Value) -> bool {
    accepts(node, pod) && node.is_ready() && !is_virtual_node(node)
}

/// Adds up an amount over the nodes of each wave. The first entry is for the times at which no node is drained.
fn by_wave(nodes: &[&Node<'_>], amount: impl Fn(&Node<'_>) -> i64) -> Vec<(usize, i128)> {
    let mut sums: BTreeMap<usize, (usize, i128)> = BTreeMap::new();
    for node in nodes {
        let Some(wave) = node.wave else { continue };
        let (count, sum) = sums.entry(wave).or_default();
        *count += 1;
        *sum += i128::from(amount(node));
    }

    [(0, 0)].into_iter().chain(sums.into_values()).collect()
}

fn fewest_remaining(nodes: &[&Node<'_>]) -> usize {
    nodes.len() - by_wave(nodes, |_| 0).into_iter().map(|(drained, _)| drained).max().unwrap_or_default()
}

/// Returns whether, during every wave, the other nodes could hold all pods and then still have room for the request on each.
fn has_room(nodes: &[&Node<'_>], request: &Resources) -> bool {
    request.0.iter().all(|(name, amount)| {
        let name = name.as_str();
        let allocatable: i128 = nodes.iter().map(|node| i128::from(node.allocatable.get(name))).sum();
        let requested: i128 = nodes.iter().map(|node| i128::from(node.requested.get(name))).sum();

        // Pods whose nodes are all drained at once wait for those same nodes, whatever runs elsewhere.
        by_wave(nodes, |node| node.allocatable.get(name)).into_iter().all(|(drained, lost)| {
            let remaining = (nodes.len() - drained) as i128;
            let needed = requested + remaining * i128::from(*amount);
            remaining == 0 || 100 * needed <= LOAD_PERCENT_MAX * (allocatable - lost)
        })
    })
}
