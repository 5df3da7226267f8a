//! The pod garbage collector: deletes pods that no kubelet will clean up
//! (`pkg/controller/podgc/gc_controller.go`).

use crate::constants::{POD_GC_PERIOD, POD_GC_QUARANTINE, POD_GC_THRESHOLD};
use crate::controllers::ControllerContext;
use crate::hashed::Map;
use crate::kinds::{NODES, PODS};
use crate::machinery::{
    ApiError, Client, DeleteOptions, Lister, StoreIndex, is_pod_terminal, with_condition,
};
use object::{ObjectExt, OrderBy, Text, Value, value};
use sim::Instant;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// Counts of the cached pods, which show without a scan that there is nothing to collect.
#[derive(Default)]
struct PodCounts {
    terminal: usize,
    /// Terminating pods without a node.
    lost: usize,
    by_node: Map<Text, usize>,
}

impl StoreIndex for PodCounts {
    fn update(&mut self, old: Option<&Value>, new: Option<&Value>) {
        let change = |count: &mut usize, counts: fn(&Value) -> bool| {
            *count = *count + usize::from(new.is_some_and(counts)) - usize::from(old.is_some_and(counts));
        };
        change(&mut self.terminal, is_pod_terminal);
        change(&mut self.lost, is_lost);
        let [before, after] = [old, new].map(|pod| pod.map_or("", ObjectExt::node_name));
        if before == after {
            return;
        }
        match self.by_node.get_mut(before) {
            Some(1) => drop(self.by_node.swap_remove(before)),
            Some(pods) => *pods -= 1,
            None => {}
        }
        match self.by_node.get_mut(after) {
            Some(pods) => *pods += 1,
            None if after.is_empty() => {}
            None => drop(self.by_node.insert(after.into(), 1)),
        }
    }
}

fn is_lost(pod: &Value) -> bool {
    pod.node_name().is_empty() && pod.is_deleting()
}

struct Collector {
    context: ControllerContext,
    client: Rc<Client>,
    pods: Lister,
    nodes: Lister,
    /// Nodes that our cache does not have, and since when.
    missing: BTreeMap<String, Instant>,
    /// The numbers of pod and node changes when there was last nothing to collect.
    clean_at: Option<(u64, u64)>,
}

pub(in crate::controllers) async fn run(context: ControllerContext) {
    let mut collector = Collector {
        client: context.client("pod-garbage-collector"),
        pods: context.lister(&PODS),
        nodes: context.lister(&NODES),
        missing: BTreeMap::new(),
        clean_at: None,
        context,
    };
    // The index is cheaper to fill while the informer stores each pod.
    collector.pods.index::<PodCounts>();
    collector.pods.informer().wait_for_sync().await;
    collector.nodes.informer().wait_for_sync().await;
    loop {
        collector.collect().await;
        collector.context.pause(POD_GC_PERIOD).await;
    }
}

impl Collector {
    async fn collect(&mut self) {
        let changes = (self.pods.changes(), self.nodes.changes());
        if self.clean_at == Some(changes) {
            return;
        }
        if self.is_clean() {
            self.missing.clear();
            self.clean_at = Some(changes);
            return;
        }
        let pods = self.pods.list();
        let has_room = self.collect_terminated(&pods).await;
        self.collect_orphaned(&pods).await;
        let lost: Vec<&Value> = pods.iter().filter(|pod| is_lost(pod)).collect();
        let is_clean = lost.is_empty() && self.missing.is_empty() && has_room;
        self.clean_at = is_clean.then_some(changes);
        for pod in lost {
            self.remove(pod, None).await;
        }
    }

    fn is_clean(&self) -> bool {
        let counts = self.pods.index::<PodCounts>();
        let counts = counts.borrow();
        counts.terminal <= POD_GC_THRESHOLD
            && counts.lost == 0
            && counts.by_node.keys().all(|node| self.nodes.get("", node).is_some())
    }

    /// Deletes the oldest terminated pods above the threshold. Returns whether the count was within it.
    async fn collect_terminated(&self, pods: &[Value]) -> bool {
        let mut ended: Vec<&Value> = pods.iter().filter(|pod| is_pod_terminal(pod)).collect();
        if ended.len() <= POD_GC_THRESHOLD {
            return true;
        }
        ended.order_by_key(|pod| (pod["metadata"]["creationTimestamp"].str(), pod.name()));
        for pod in &ended[..ended.len() - POD_GC_THRESHOLD] {
            self.remove(pod, None).await;
        }
        false
    }

    /// Deletes the pods of deleted nodes. The node must be missing from the cache for a while, and a live
    /// read must confirm it (kubernetes#82365).
    async fn collect_orphaned(&mut self, pods: &[Value]) {
        let now = self.context.sim().now();
        let mut used: BTreeSet<&str> =
            pods.iter().map(|pod| pod.node_name()).filter(|n| !n.is_empty()).collect();
        if let Some(copy) = self.context.sim().world::<crate::World>().stand_ins() {
            used.retain(|node| !copy.is_unlisted_node(node));
        }

        self.missing.retain(|name, _| used.contains(name.as_str()) && self.nodes.get("", name).is_none());
        for name in used.iter().filter(|name| self.nodes.get("", name).is_none()) {
            self.missing.entry((*name).to_owned()).or_insert(now);
        }
        let trusts_cache = self.context.has_bug("k8s-37365");
        let due: Vec<String> = self
            .missing
            .iter()
            .filter(|(_, since)| trusts_cache || now.since(**since) >= POD_GC_QUARANTINE)
            .map(|(name, _)| name.clone())
            .collect();
        for name in due {
            if trusts_cache
                || self.client.get(&NODES, "", &name).await.is_err_and(|error| error.is_not_found())
            {
                for pod in pods.iter().filter(|pod| pod["spec"]["nodeName"] == name.as_str()) {
                    self.remove(pod, Some("PodGC: node no longer exists")).await;
                }
            }
        }
    }

    async fn remove(&self, pod: &Value, disruption: Option<&str>) {
        if let Err(error) = self.try_remove(pod, disruption).await {
            self.context.sim().trace("pod-gc-failed", &pod.full_name(), || error.to_string());
        }
    }

    async fn try_remove(&self, pod: &Value, disruption: Option<&str>) -> Result<(), ApiError> {
        if !is_pod_terminal(pod) {
            let mut status = value!({"phase": "Failed"});
            if let Some(message) = disruption {
                let condition = value!({
                    "type": "DisruptionTarget", "observedGeneration": pod.generation(), "status": "True",
                    "lastProbeTime": null, "lastTransitionTime": self.context.now(), "reason": "DeletionByPodGC",
                    "message": message,
                });
                status.set(&["conditions"], with_condition(&pod["status"]["conditions"], &condition));
            }
            let patch = value!({"metadata": {"uid": pod.uid()}, "status": status});
            self.client.merge_patch(&PODS, pod.namespace(), pod.name(), "status", patch).await?;
        }
        let options = DeleteOptions {
            grace_period_s: Some(0),
            uid: Some(pod.uid().into()),
            ..DeleteOptions::default()
        };
        self.client.delete(&PODS, pod.namespace(), pod.name(), &options).await.map(|_| ())
    }
}
