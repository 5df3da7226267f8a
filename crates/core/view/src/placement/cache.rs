//! The scheduler's cache of nodes with their bound and assumed pods (`pkg/scheduler/backend/cache`).

use super::affinity::PlacedTerms;
use super::node::{NodeId, NodeInfo, PodInfo};
use super::node_tree::NodeTree;
use super::profile::{Behavior, Profile};
use super::resources::Requests;
use super::topology::Topology;
use super::{during_resize, matches_node};
use crate::View;
use crate::by_labels::{ByLabels, LabelSet};
use crate::hashed::{Map, text};
use object::{ObjectExt, Selector, Text, Value};
use schema::{ClusterVersion, KubernetesVersion};
use std::cell::{OnceCell, RefCell};
use std::rc::Rc;

/// How many topologies, node affinities and lists of taints are remembered.
pub(super) const TABLES_MAX: usize = 128;

/// The number of equally labelled pods on one node.
#[derive(Clone, Copy, Default)]
pub(super) struct PodCount {
    pub(super) all: i64,
    /// Those that are not terminating.
    pub(super) staying: i64,
}

/// What follows from the labels of all nodes. It is computed on demand, and dropped when they change.
#[derive(Default)]
struct NodeTables {
    order: Option<Rc<[NodeId]>>,
    topologies: Map<Text, Rc<Topology>>,
    /// Which nodes match, by `nodeSelector` and required node affinity.
    matching: Vec<([Value; 2], Rc<[bool]>)>,
}

/// The nodes of a cluster, and the pods that count on each.
pub struct SchedulerCache {
    pub profile: Profile,
    nodes: Vec<NodeInfo>,
    ids: Map<Text, NodeId>,
    unused_ids: Vec<NodeId>,
    tree: NodeTree,
    /// The lists of taints that nodes share.
    taints: Vec<Value>,
    tables: RefCell<NodeTables>,
    /// The pods by UID until [`Self::count_pods`] is called, which a cluster at rest never needs.
    uncounted: Map<Text, Value>,
    is_counting: bool,
    /// The counted pods by UID.
    pods: Map<Text, (NodeId, Rc<PodInfo>)>,
    /// It is built on first use, because only affinity and spreading need it.
    by_labels: OnceCell<ByLabels<Map<NodeId, PodCount>>>,
    pub(super) terms: PlacedTerms,
    /// The node of each pod that uses a PVC, by the PVC's namespace and name.
    claim_uses: Map<(Text, Text), Vec<NodeId>>,
    /// The pod that was seen last. The next one is often of the same workload.
    last_requests: RefCell<(Value, Rc<Requests>)>,
}

impl SchedulerCache {
    pub fn new(profile: Profile) -> Self {
        Self {
            profile,
            nodes: Vec::new(),
            ids: Map::default(),
            unused_ids: Vec::new(),
            tree: NodeTree::default(),
            taints: Vec::new(),
            tables: RefCell::default(),
            uncounted: Map::default(),
            is_counting: false,
            pods: Map::default(),
            by_labels: OnceCell::new(),
            terms: PlacedTerms::default(),
            claim_uses: Map::default(),
            last_requests: RefCell::default(),
        }
    }

    /// Accounts for the nodes and pods of a view, with the filters of its version.
    ///
    /// These pods cannot be updated or removed, because those in a file may have no UID.
    pub fn of_view(view: &View) -> Self {
        let version = ClusterVersion::of(view.kubernetes_version(), view.list("nodes"));
        let version = version.map_or(KubernetesVersion::LATEST, ClusterVersion::nearest_supported);
        let mut cache = Self::new(Profile { version, gate: None });
        cache.count_pods();

        for node in view.list("nodes") {
            cache.put_node(node);
        }

        // Every kubelet reports a limit, so a Node without one was shortened, and is not full.
        for info in &mut cache.nodes {
            if info.node["status"]["allocatable"]["pods"].is_null() {
                info.pods_max = i64::MAX;
            }
        }

        for pod in view.list("pods").filter(|pod| !pod.node_name().is_empty() && !pod.is_finished()) {
            cache.add_pod(pod, cache.resizing(pod).as_ref());
        }
        cache
    }

    fn id_for(&mut self, name: &Value) -> NodeId {
        if let Some(id) = self.ids.get(name.str()) {
            return *id;
        }
        let id = self.unused_ids.pop().unwrap_or(self.nodes.len());
        if id == self.nodes.len() {
            self.nodes.push(NodeInfo { id, ..NodeInfo::default() });
        }
        self.ids.insert(text(name), id);
        id
    }

    /// Pods may outlive their Node's object for a while; they are counted until they go.
    fn release_if_unused(&mut self, id: NodeId, name: &str) {
        if self.nodes[id].node.is_null() && self.nodes[id].pods.is_empty() {
            self.ids.swap_remove(name);
            self.unused_ids.push(id);
        }
    }

    pub fn put_node(&mut self, node: &Value) {
        let id = self.id_for(&node["metadata"]["name"]);
        let info = &mut self.nodes[id];
        if info.node.is_null() || info.node.labels() != node.labels() {
            self.tables.take();
            self.tree.put(node);
        }
        if info.node["spec"]["taints"] != node["spec"]["taints"] || info.node.is_null() {
            info.taints = shared_taints(&mut self.taints, node);
        }
        info.set_node(node);
    }

    pub fn remove_node(&mut self, name: &str) {
        self.tree.remove(name);
        self.tables.take();
        if let Some(&id) = self.ids.get(name) {
            self.nodes[id].set_node(&Value::Null);
            self.release_if_unused(id, name);
        }
    }

    /// Accounts for all pods on their nodes. It must be called before nodes are evaluated.
    pub fn count_pods(&mut self) {
        self.is_counting = true;
        for pod in std::mem::take(&mut self.uncounted).into_values() {
            self.put_pod(&pod);
        }
    }

    /// Puts a pod on the node it names, wherever it was before. Returns whether it is new.
    pub fn put_pod(&mut self, pod: &Value) -> bool {
        let uid = &pod["metadata"]["uid"];
        if !self.is_counting {
            return self.uncounted.insert(text(uid), pod.clone()).is_none();
        }
        let resizing = self.resizing(pod);
        let known = self.pods.get(uid.str());
        if resizing.is_none() && known.is_some_and(|(_, info)| info.renew(pod)) {
            return false;
        }
        let is_new = known.is_none() || !self.remove_pod(uid.str());
        let counted = self.add_pod(pod, resizing.as_ref());
        self.pods.insert(text(uid), counted);
        is_new
    }

    /// Returns a pod with the requests that it holds, if a resize makes them differ from its spec.
    fn resizing(&self, pod: &Value) -> Option<Value> {
        during_resize(pod).filter(|_| self.profile.has(Behavior::ResizeStatus))
    }

    fn add_pod(&mut self, pod: &Value, resizing: Option<&Value>) -> (NodeId, Rc<PodInfo>) {
        let id = self.id_for(&pod["spec"]["nodeName"]);
        let info = PodInfo::new(pod, self.requests(resizing.unwrap_or(pod)), resizing.is_some());
        self.nodes[id].add(&info);
        self.count(pod, id, 1);
        (id, info)
    }

    /// Removes a pod, and returns whether it was known.
    pub fn remove_pod(&mut self, uid: &str) -> bool {
        let Some((id, info)) = self.pods.swap_remove(uid) else {
            return self.uncounted.swap_remove(uid).is_some();
        };
        let pod = info.pod();
        self.nodes[id].remove(&info);
        self.count(&pod, id, -1);
        self.release_if_unused(id, pod.node_name());
        true
    }

    fn count(&mut self, pod: &Value, node: NodeId, times: i64) {
        self.terms.count(pod, node, times);
        self.count_claims(pod, node, times);
        if let Some(by_labels) = self.by_labels.get_mut() {
            count_labels(by_labels, pod, node, times);
        }
    }

    fn count_claims(&mut self, pod: &Value, node: NodeId, times: i64) {
        let volumes = pod["spec"]["volumes"].items().iter();
        for name in volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_text()) {
            let key = (text(&pod["metadata"]["namespace"]), name.clone());
            let nodes = self.claim_uses.entry(key.clone()).or_default();
            if times > 0 {
                nodes.push(node);
            } else if let Some(at) = nodes.iter().rposition(|other| *other == node) {
                nodes.swap_remove(at);
            }

            if nodes.is_empty() {
                self.claim_uses.swap_remove(&key);
            }
        }
    }

    /// Returns how often the pods on existing nodes use a PVC.
    pub(super) fn uses_of_claim(&self, claim: &Value) -> usize {
        let key = (text(&claim["metadata"]["namespace"]), text(&claim["metadata"]["name"]));
        let nodes = self.claim_uses.get(&key).into_iter().flatten();
        nodes.filter(|id| !self.nodes[**id].node.is_null()).count()
    }

    pub fn requests(&self, pod: &Value) -> Rc<Requests> {
        let mut last = self.last_requests.borrow_mut();
        if !Requests::are_equal(&last.0, pod) {
            *last = (pod.clone(), Rc::new(Requests::of(pod, &self.profile)));
        }
        last.1.clone()
    }

    /// Returns whether a pod is on some node.
    pub fn has_pod(&self, uid: &str) -> bool {
        self.pods.contains_key(uid) || self.uncounted.contains_key(uid)
    }

    /// Visits the counts of the pods that a selector matches in a namespace, or in all, by node.
    pub(super) fn each_count(
        &self,
        namespace: Option<&str>,
        selector: &Selector,
        mut visit: impl FnMut(&LabelSet, NodeId, PodCount),
    ) {
        let by_labels = self.by_labels.get_or_init(|| {
            let mut by_labels = ByLabels::default();
            for node in &self.nodes {
                for info in &node.pods {
                    count_labels(&mut by_labels, &info.pod(), node.id, 1);
                }
            }
            by_labels
        });

        by_labels.each(namespace, selector, |set, on_nodes| {
            on_nodes.iter().for_each(|(node, count)| visit(set, *node, *count));
        });
    }

    /// Returns the nodes whose object is known, in evaluation order.
    pub fn in_order(&self) -> Rc<[NodeId]> {
        let order = &mut self.tables.borrow_mut().order;
        order.get_or_insert_with(|| self.tree.names().map(|name| self.ids[name]).collect()).clone()
    }

    pub(super) fn topology(&self, key: &str) -> Rc<Topology> {
        let known = &mut self.tables.borrow_mut().topologies;
        known.get(key).cloned().unwrap_or_else(|| {
            let topology = Rc::new(Topology::new(key, &self.nodes));
            known.truncate(TABLES_MAX - 1);
            known.insert(key.into(), topology.clone());
            topology
        })
    }

    /// Returns, for each node, whether it is known and satisfies a pod's `nodeSelector` and node affinity.
    pub fn matching(&self, pod: &Value) -> Rc<[bool]> {
        let required =
            &pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        let matches = |info: &NodeInfo| !info.node.is_null() && matches_node(pod, &info.node);
        if let Some(name) = only_node(required) {
            let only = self.node(name).filter(|info| matches(info)).map(|info| info.id);
            return (0..self.nodes.len()).map(|id| Some(id) == only).collect();
        }
        let demands = [pod["spec"]["nodeSelector"].clone(), required.clone()];
        let known = &mut self.tables.borrow_mut().matching;
        let at = known.iter().position(|(of, _)| *of == demands).unwrap_or_else(|| {
            known.truncate(TABLES_MAX - 1);
            known.push((demands, self.nodes.iter().map(matches).collect()));
            known.len() - 1
        });
        known[..=at].rotate_right(1);
        known[0].1.clone()
    }

    pub fn node(&self, name: &str) -> Option<&NodeInfo> {
        self.ids.get(name).map(|id| &self.nodes[*id]).filter(|info| !info.node.is_null())
    }

    /// Returns all entries by [`NodeId`], also those without a Node.
    pub fn entries(&self) -> &[NodeInfo] {
        &self.nodes
    }
}

fn count_labels(by_labels: &mut ByLabels<Map<NodeId, PodCount>>, pod: &Value, node: NodeId, times: i64) {
    by_labels.change(&LabelSet::of(pod), |on_nodes| {
        let count = on_nodes.entry(node).or_default();
        count.all += times;
        count.staying += if pod.is_deleting() { 0 } else { times };
        if count.all == 0 {
            on_nodes.swap_remove(&node);
        }
        !on_nodes.is_empty()
    });
}

/// Returns the taints of a node without their times, as the equal list among the `known` if there is one.
fn shared_taints(known: &mut Vec<Value>, node: &Value) -> Value {
    let mut taints = node["spec"]["taints"].clone();
    for taint in taints.items_mut().unwrap_or_default() {
        taint.remove(&["timeAdded"]);
    }
    known.iter().find(|other| **other == taints).cloned().unwrap_or_else(|| {
        if known.len() == TABLES_MAX {
            known.clear();
        }
        known.push(taints.clone());
        taints
    })
}

/// Returns the one node that a node affinity names, as that of a daemon pod does.
fn only_node(required: &Value) -> Option<&str> {
    let [term] = required["nodeSelectorTerms"].items() else { return None };
    let field = &term["matchFields"][0];
    let [name] = field["values"].items() else { return None };
    (field["key"] == "metadata.name" && field["operator"] == "In").then(|| name.str())
}
