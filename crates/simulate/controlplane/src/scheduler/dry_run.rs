//! The scheduler's filters and scores without a simulation.

use super::order;
use super::storage::view_of;
use crate::kinds::CSINODES;
use crate::machinery::is_pod_terminal;
use object::{ObjectExt, Value};
use schema::KubernetesVersion;
use store::{Indexes, Snapshot};
use view::placement::{
    ObjectLookup, PreFilter, Profile, Reasons, Rejection, SchedulerCache, VolumeView, accepts, scores,
};

/// How many feasible nodes are scored for one pod.
const SCORED_MAX: usize = 8;

/// Answers where pods would be scheduled in a cluster that the caller changes step by step.
///
/// It does not preempt, and does not reserve the PVs that it finds for unbound PVCs. A pod's generic ephemeral
/// volumes count as new PVCs, because that is what a new pod gets.
pub struct DryRun {
    stored: Snapshot,
    cache: SchedulerCache,
    /// The index at which the next search for nodes starts.
    next_start: usize,
}

impl DryRun {
    /// Starts from the Nodes, bound pods and volumes of a snapshot, with the newest version's scheduler.
    pub fn new(stored: &Snapshot) -> Self {
        Self::of_version(stored, KubernetesVersion::LATEST)
    }

    /// Like [`Self::new`], with the default feature gates of a version.
    pub fn of_version(stored: &Snapshot, version: KubernetesVersion) -> Self {
        let mut cache = SchedulerCache::new(Profile { version, gate: None });
        cache.count_pods();

        let mut dry_run = Self { stored: stored.clone(), cache, next_start: 0 };
        stored.list("nodes", None).for_each(|node| dry_run.put_node(node));
        stored.list("pods", None).for_each(|pod| dry_run.put_pod(pod));
        dry_run
    }

    /// Adds or updates a node. An update that keeps the labels, such as a new taint, is much cheaper than a removal.
    pub fn put_node(&mut self, node: &Value) {
        self.cache.put_node(node);
    }

    /// Adds or updates the CSINode with a node's volume limits. One without a valid name belongs to no node, and is ignored.
    pub fn put_csi_node(&mut self, csi_node: &Value) {
        self.stored.insert(&CSINODES.group_resource(), csi_node.clone(), &Indexes::kubernetes()).ok();
    }

    /// Removes a node. Its pods stay counted until they are removed.
    pub fn remove_node(&mut self, name: &str) {
        self.cache.remove_node(name);
    }

    /// Counts a pod on its `spec.nodeName`, in place of the pod with its UID. A pod that is not bound or has
    /// finished counts nowhere.
    pub fn put_pod(&mut self, pod: &Value) {
        if pod.node_name().is_empty() || is_pod_terminal(pod) {
            self.remove_pod(pod);
        } else {
            self.cache.put_pod(pod);
        }
    }

    /// Removes the pod with the same UID.
    pub fn remove_pod(&mut self, pod: &Value) {
        self.cache.remove_pod(pod.uid());
    }

    /// Returns the best of a few feasible nodes for a pod without `nodeName`, or else the scheduler's reasons, such as
    /// `2 Insufficient cpu`. The pod is not added.
    pub fn place(&mut self, pod: &Value) -> Result<String, String> {
        self.find_node(pod).ok_or_else(|| self.rejections(pod))
    }

    /// Like [`Self::place`], without the cost of the reasons.
    pub fn find_node(&mut self, pod: &Value) -> Option<String> {
        let mut start = self.next_start;
        let best = self.with_filter(pod, |filter| {
            let feasible = order::search(&self.cache, &mut start, SCORED_MAX, |node| {
                filter.matches(node) && filter.check(node).is_ok()
            });
            if feasible.is_empty() {
                return None;
            }

            let scores = scores(filter, &feasible, || None);
            Some(feasible[order::top(&scores)].name().to_owned())
        });

        self.next_start = start;
        best.ok()?
    }

    /// Returns whether every node whose labels and taints suit a pod lacks the resources for it.
    pub fn lacks_room(&self, pod: &Value) -> bool {
        let requests = self.cache.requests(pod);
        !self.cache.entries().iter().any(|info| info.has_room_for(&requests) && accepts(&info.node, pod))
    }

    /// Returns whether a pod passes all filters on a node.
    pub fn fits(&mut self, pod: &Value, node: &str) -> bool {
        let node = self.cache.node(node);
        node.is_some_and(|node| self.with_filter(pod, |filter| filter.check(node).is_ok()) == Ok(true))
    }

    /// Returns the reasons of all nodes that reject a pod; empty if it fits everywhere.
    pub fn rejections(&self, pod: &Value) -> String {
        self.with_filter(pod, |filter| self.explain(filter)).unwrap_or_else(|problem| problem)
    }

    /// Returns whether the first rejection of some node is one of these.
    pub fn is_rejected_for(&self, pod: &Value, rejections: &[Rejection]) -> bool {
        let nodes = self.cache.in_order();
        let found = self.with_filter(pod, |filter| {
            let mut all = nodes.iter().filter_map(|id| filter.check(&self.cache.entries()[*id]).err());
            all.any(|rejection| rejections.contains(&rejection))
        });
        found == Ok(true)
    }

    /// Prepares the filters for a pod, or returns the problem that keeps it from every node.
    fn with_filter<T>(&self, pod: &Value, apply: impl FnOnce(&PreFilter<'_>) -> T) -> Result<T, String> {
        let view = view_of(self.stored.clone());
        let lookup = ObjectLookup::for_new_pod(&view);
        let volumes = VolumeView::new(pod, lookup, &self.cache)?;
        let matching = self.cache.matching(pod);
        Ok(apply(&PreFilter::new(pod, &self.cache, &matching, &volumes, lookup)))
    }

    fn explain(&self, filter: &PreFilter<'_>) -> String {
        let nodes = self.cache.in_order();
        if nodes.is_empty() {
            return super::failure::NO_NODES.to_owned();
        }

        let mut reasons = Reasons::default();
        for node in nodes.iter().map(|id| &self.cache.entries()[*id]) {
            if let Err(rejection) = filter.check(node) {
                filter.explain(node, rejection, &mut reasons);
            }
        }
        reasons.to_string()
    }
}
