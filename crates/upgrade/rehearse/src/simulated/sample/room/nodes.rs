//! The nodes of a copy, and the sets of them that pass the filters of a pod.

use super::reservation::occupied;
use super::{REQUIRED, Waves, placement};
use object::{ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::externally_managed::is_virtual_node;
use view::placement::{Resources, accepts, matches_selector, repels};

/// The position of a set in [`Nodes::sets`].
pub(super) type SetId = usize;

pub(super) struct Node<'a> {
    pub(super) object: &'a Value,
    pub(super) wave: Option<usize>,
    /// What is allocatable beside the pods that no drain evicts.
    pub(super) capacity: Resources,
}

pub(super) struct NodeSet {
    /// Positions in [`Nodes::all`], in ascending order.
    pub(super) members: Vec<usize>,
    pub(super) by_wave: BTreeMap<usize, Vec<usize>>,
    /// The fewest that remain during a wave.
    pub(super) remaining: usize,
    /// One member with each capacity.
    sizes: Vec<usize>,
}

#[derive(Default)]
pub(super) struct Nodes<'a> {
    pub(super) all: Vec<Node<'a>>,
    pub(super) sets: Vec<NodeSet>,
    by_name: BTreeMap<&'a str, usize>,
    /// By key and value.
    by_label: BTreeMap<&'a str, BTreeMap<&'a str, Vec<usize>>>,
    /// Each taint once.
    taints: Vec<&'a Value>,
    sets_by_members: BTreeMap<Vec<usize>, SetId>,
    sets_by_demands: BTreeMap<String, SetId>,
    /// By a set and those of its `sizes` that remain.
    sets_by_sizes: BTreeMap<(SetId, Vec<usize>), SetId>,
    domains: BTreeMap<(SetId, String), Vec<SetId>>,
}

impl<'a> Nodes<'a> {
    pub(super) fn of(whole: &'a View, waves: &Waves<'_>) -> Self {
        let mut nodes = Self::default();

        for (at, object) in whole.list("nodes").enumerate() {
            let mut capacity = Resources::of(&object["status"]["allocatable"]);
            for pod in whole.pods_on_node(object.name()) {
                if !steps::is_evicted_by_drain(pod) && !pod.is_finished() {
                    capacity.subtract(&occupied(pod));
                }
            }
            nodes.all.push(Node { object, wave: waves.of_node(object.name()), capacity });

            nodes.by_name.insert(object.name(), at);
            for (key, value) in object.labels().entries() {
                nodes.by_label.entry(key.as_str()).or_default().entry(value.str()).or_default().push(at);
            }
            for taint in object["spec"]["taints"].items() {
                if !nodes.taints.contains(&taint) {
                    nodes.taints.push(taint);
                }
            }
        }
        nodes
    }

    pub(super) fn position(&self, name: &str) -> Option<usize> {
        self.by_name.get(name).copied()
    }

    /// Returns the nodes that accept a pod, have the kinds of resources that it requests, and match the selectors of its volumes.
    pub(super) fn usable(&mut self, pod: &Value, request: &Resources, volumes: &[Value]) -> SetId {
        // A toleration only matters if a node has its taint.
        let repelling = self.taints.iter().map(|taint| repels(taint, &pod["spec"]["tolerations"]));
        let mut demands = placement(pod);
        demands.extend(repelling.map(|repels| if repels { '-' } else { '+' }));
        demands.extend(request.0.keys().map(|name| name.as_str()));
        demands.extend(volumes.iter().map(Value::to_string));
        if let Some(set) = self.sets_by_demands.get(&demands) {
            return *set;
        }

        let mut members = self.candidates(pod, volumes);
        members.retain(|at| {
            let Node { object, capacity, .. } = &self.all[*at];
            let is_open =
                object.is_ready() && !object["spec"]["unschedulable"].bool() && !is_virtual_node(object);

            is_open
                && accepts(object, pod)
                && volumes.iter().all(|selector| matches_selector(selector, object))
                && request.0.keys().all(|name| capacity.get(name.as_str()) > 0)
        });

        let set = self.set_of(members);
        self.sets_by_demands.insert(demands, set);
        set
    }

    /// Returns the members of a set that could hold a request once they are drained.
    pub(super) fn large_enough(&mut self, set: SetId, request: &Resources) -> SetId {
        let suiting = |nodes: &[usize]| -> Vec<usize> {
            nodes.iter().copied().filter(|at| self.all[*at].could_hold(request)).collect()
        };

        let key = (set, suiting(&self.sets[set].sizes));
        if let Some(known) = self.sets_by_sizes.get(&key) {
            return *known;
        }

        let members = suiting(&self.sets[set].members);
        let narrower = self.set_of(members);
        self.sets_by_sizes.insert(key, narrower);
        narrower
    }

    /// Narrows the nodes by one label, so that a cluster with a local volume on each node takes linear time.
    fn candidates(&self, pod: &Value, volumes: &[Value]) -> Vec<usize> {
        let selected = pod["spec"]["nodeSelector"].entries();
        let mut required: Vec<(&str, &str)> =
            selected.map(|(key, value)| (key.as_str(), value.str())).collect();

        for selector in volumes.iter().chain([&pod["spec"]["affinity"]["nodeAffinity"][REQUIRED]]) {
            let [term] = selector["nodeSelectorTerms"].items() else { continue };

            for rule in term["matchExpressions"].items().iter().filter(|rule| rule["operator"] == "In") {
                if let [value] = rule["values"].items() {
                    required.push((rule["key"].str(), value.str()));
                }
            }
        }

        let labelled = required.into_iter().filter_map(|(key, value)| self.by_label.get(key)?.get(value));
        labelled.min_by_key(|nodes| nodes.len()).cloned().unwrap_or_else(|| (0..self.all.len()).collect())
    }

    /// Divides a set by the values of a label. A domain without a member is listed too, because it can keep a pod Pending.
    pub(super) fn domains(&mut self, set: SetId, key: &str) -> Vec<SetId> {
        let entry = (set, key.to_owned());
        if let Some(domains) = self.domains.get(&entry) {
            return domains.clone();
        }

        let mut domains = BTreeSet::new();
        for mut members in self.by_label.get(key).cloned().unwrap_or_default().into_values() {
            members.retain(|node| self.sets[set].contains(*node));
            domains.insert(self.set_of(members));
        }
        if domains.is_empty() {
            domains.insert(self.set_of(Vec::new()));
        }

        self.domains.entry(entry).or_insert(domains.into_iter().collect()).clone()
    }

    fn set_of(&mut self, members: Vec<usize>) -> SetId {
        if let Some(set) = self.sets_by_members.get(&members) {
            return *set;
        }

        let mut by_wave: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for at in &members {
            if let Some(wave) = self.all[*at].wave {
                by_wave.entry(wave).or_default().push(*at);
            }
        }
        let remaining = members.len() - by_wave.values().map(Vec::len).max().unwrap_or_default();

        let mut capacities = BTreeSet::new();
        let sizes =
            members.iter().copied().filter(|at| capacities.insert(&self.all[*at].capacity.0)).collect();

        self.sets_by_members.insert(members.clone(), self.sets.len());
        self.sets.push(NodeSet { members, by_wave, remaining, sizes });
        self.sets.len() - 1
    }
}

impl Node<'_> {
    /// Returns whether a request fits once the node is drained.
    pub(super) fn could_hold(&self, request: &Resources) -> bool {
        request.0.iter().all(|(name, amount)| *amount <= self.capacity.get(name.as_str()))
    }
}

impl NodeSet {
    pub(super) fn contains(&self, node: usize) -> bool {
        self.members.binary_search(&node).is_ok()
    }
}
