//! The scheduler's cache of nodes with their bound and assumed pods (`pkg/scheduler/backend/cache`).

use super::order::NodeTree;
use super::resources::non_zero_requests;
use object::{ObjectExt, Selector, Text, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use view::placement::{Resources, requests};

/// A pod as the scheduler accounts for it.
#[derive(Clone, Debug)]
pub(super) struct PodInfo {
    pub(super) pod: Value,
    weight: Rc<PodFootprint>,
}

/// The properties of a pod that affect other pods. Most pod updates do not change them.
#[derive(Debug)]
struct PodFootprint {
    requests: Resources,
    non_zero: Resources,
    /// Whether it has pod affinity or anti-affinity.
    has_affinity: bool,
    /// The key under which it is counted with equally labelled pods; `None` once it is terminating.
    labels: Option<LabelKey>,
}

/// A namespace, and labels as JSON.
type LabelKey = (Text, Text);

/// The pods of a namespace that have the same labels.
struct LabelGroup {
    labels: Value,
    /// How many there are on each node.
    on_nodes: BTreeMap<Text, i64>,
}

impl PodInfo {
    pub(super) fn new(pod: &Value) -> Rc<Self> {
        let affinity = &pod["spec"]["affinity"];
        let labels = || json::to_string(pod.labels()).into();
        let weight = PodFootprint {
            requests: requests(pod),
            non_zero: non_zero_requests(pod),
            has_affinity: !affinity["podAffinity"].is_null() || !affinity["podAntiAffinity"].is_null(),
            labels: (!pod.is_deleting()).then(|| (pod.namespace().into(), labels())),
        };
        Rc::new(Self { pod: pod.clone(), weight: Rc::new(weight) })
    }

    /// Returns the updated pod if its footprint is unchanged.
    fn renewed(&self, pod: &Value) -> Option<Rc<Self>> {
        let is_same = self.pod.is_deleting() == pod.is_deleting()
            && self.pod.labels() == pod.labels()
            && self.pod["spec"] == pod["spec"];
        is_same.then(|| Rc::new(Self { pod: pod.clone(), weight: self.weight.clone() }))
    }

    pub(super) fn priority(&self) -> i64 {
        self.pod["spec"]["priority"].int()
    }
}

/// One node and what runs there.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeInfo {
    /// The Node; null while only its pods are known.
    pub(super) node: Value,
    pub(super) allocatable: Resources,
    pub(super) pods: BTreeMap<Text, Rc<PodInfo>>,
    /// The UIDs of the pods with pod affinity or anti-affinity.
    with_affinity: BTreeSet<Text>,
    pub(super) requested: Resources,
    pub(super) non_zero: Resources,
}

impl NodeInfo {
    pub(super) fn add(&mut self, info: Rc<PodInfo>) {
        self.requested.add(&info.weight.requests);
        self.non_zero.add(&info.weight.non_zero);
        if info.weight.has_affinity {
            self.with_affinity.insert(info.pod.uid().into());
        }
        let before = self.pods.insert(info.pod.uid().into(), info);
        assert!(before.is_none(), "a pod is counted once on its node");
    }

    /// Returns the node with additional pods.
    pub(super) fn with(&self, others: &[Value]) -> Self {
        let mut fuller = self.clone();
        for other in others {
            fuller.add(PodInfo::new(other));
        }
        fuller
    }

    pub(super) fn remove(&mut self, uid: &str) {
        if let Some(info) = self.pods.remove(uid) {
            self.requested.subtract(&info.weight.requests);
            self.non_zero.subtract(&info.weight.non_zero);
            self.with_affinity.remove(uid);
        }
    }

    /// Returns the pods that matter to the affinity of another one: all if it has terms of its own, else
    /// those that have some.
    pub(super) fn pods_for(&self, has_terms: bool) -> impl Iterator<Item = &Value> {
        let all = has_terms.then(|| self.pods.values()).into_iter().flatten();
        let some = (!has_terms).then(|| self.with_affinity.iter().map(|uid| &self.pods[uid]));
        all.chain(some.into_iter().flatten()).map(|info| &info.pod)
    }

    pub(super) fn name(&self) -> &str {
        self.node.name()
    }

    pub(super) fn label(&self, key: &str) -> Option<&str> {
        self.node.label(key)
    }
}

/// All nodes, by name.
#[derive(Default)]
pub(super) struct SchedulerCache {
    nodes: BTreeMap<Text, NodeInfo>,
    tree: NodeTree,
    /// Where each pod is counted.
    places: BTreeMap<Text, Text>,
    /// All pods by their labels, so that one workload's pods can be counted without scanning all.
    by_labels: BTreeMap<LabelKey, LabelGroup>,
}

impl SchedulerCache {
    pub(super) fn put_node(&mut self, node: &Value) {
        let info = self.nodes.entry(node.name().into()).or_default();
        info.node = node.clone();
        info.allocatable = Resources::of(&node["status"]["allocatable"]);
        self.tree.put(node);
    }

    pub(super) fn remove_node(&mut self, name: &str) {
        self.tree.remove(name);
        let Some(info) = self.nodes.get_mut(name) else { return };
        // Pods may outlive their Node's object for a while; they are counted until they go.
        info.node = Value::Null;
        if info.pods.is_empty() {
            self.nodes.remove(name);
        }
    }

    /// Counts a pod on the node it names, wherever it was counted before.
    pub(super) fn put_pod(&mut self, pod: &Value) {
        let known = self.places.get(pod.uid()).and_then(|node| self.nodes.get_mut(node));
        if let Some(known) = known.and_then(|node| node.pods.get_mut(pod.uid()))
            && let Some(renewed) = known.renewed(pod)
        {
            *known = renewed;
            return;
        }
        self.remove_pod(pod.uid());
        let node: Text = pod.node_name().into();
        let info = PodInfo::new(pod);
        if let Some(key) = &info.weight.labels {
            let new = || LabelGroup { labels: pod.labels().clone(), on_nodes: BTreeMap::new() };
            let labelled = self.by_labels.entry(key.clone()).or_insert_with(new);
            *labelled.on_nodes.entry(node.clone()).or_default() += 1;
        }
        self.nodes.entry(node.clone()).or_default().add(info);
        self.places.insert(pod.uid().into(), node);
    }

    pub(super) fn remove_pod(&mut self, uid: &str) {
        let Some(node) = self.places.remove(uid) else { return };
        if let Some(info) = self.nodes.get_mut(&node) {
            if let Some(key) = info.pods.get(uid).and_then(|info| info.weight.labels.clone())
                && let Some(labelled) = self.by_labels.get_mut(&key)
            {
                let count = labelled.on_nodes.entry(node.clone()).or_default();
                *count -= 1;
                if *count == 0 {
                    labelled.on_nodes.remove(&node);
                }
                if labelled.on_nodes.is_empty() {
                    self.by_labels.remove(&key);
                }
            }
            info.remove(uid);
            if info.node.is_null() && info.pods.is_empty() {
                self.nodes.remove(&node);
            }
        }
    }

    /// Returns whether a pod is counted somewhere.
    pub(super) fn has_pod(&self, uid: &str) -> bool {
        self.places.contains_key(uid)
    }

    /// Returns the nodes whose object is known, by name.
    pub(super) fn nodes(&self) -> impl Iterator<Item = &NodeInfo> + Clone {
        self.nodes.values().filter(|info| !info.node.is_null())
    }

    /// Returns the names of the same nodes in evaluation order.
    pub(super) fn in_order(&self) -> Rc<[Text]> {
        self.tree.names()
    }

    /// Counts the matching, non-terminating pods of a namespace by node.
    pub(super) fn count(&self, namespace: &str, selector: &Selector) -> BTreeMap<&str, i64> {
        let from = (Text::from(namespace), Text::from(""));
        let here = self.by_labels.range(from..).take_while(|((of, _), _)| **of == *namespace);
        let mut counts = BTreeMap::new();
        for (_, labelled) in here.filter(|(_, labelled)| selector.matches(&labelled.labels)) {
            for (node, count) in &labelled.on_nodes {
                *counts.entry(&**node).or_default() += count;
            }
        }
        counts
    }

    pub(super) fn node(&self, name: &str) -> Option<&NodeInfo> {
        self.nodes.get(name).filter(|info| !info.node.is_null())
    }
}
