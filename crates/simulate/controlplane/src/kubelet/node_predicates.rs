//! Whether a pod may run on its node, by the labels and taints of the Node (`pkg/kubelet/lifecycle/predicate.go`).
//!
//! A real kubelet watches its Node. The simulated one opens that watch only in a run in which a fault meets it, and
//! otherwise reads the stored Node, which is what an undisturbed watch shows.

use super::Kubelet;
use super::worker::PodWorker;
use crate::edition::Correction;
use crate::kinds::NODES;
use crate::machinery::{Client, Informer, ListScope, Lister, is_pod_terminal};
use crate::world::World;
use object::{ObjectExt, Value};
use schema::KubernetesVersion;
use sim::Ctx;
use std::rc::Rc;
use view::placement::{Rejection, matches_node, tolerated};

/// The first version that gets the Node again before it rejects a pod for its affinity (kubernetes#134445).
const GETS_NODE_SINCE: KubernetesVersion = KubernetesVersion::V1_35;

/// An admission predicate that a pod fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Misplacement {
    Affinity,
    Taint,
}

impl Misplacement {
    fn of(pod: &Value, node: &Value) -> Option<Self> {
        // A mirror pod only stands for a static one, which was admitted on its own.
        if pod.annotation("kubernetes.io/config.mirror").is_some() {
            return None;
        }
        if !matches_node(pod, node) {
            return Some(Self::Affinity);
        }

        let mut taints = node["spec"]["taints"].items().iter();
        taints
            .any(|taint| taint["effect"] == "NoExecute" && !tolerated(&pod["spec"]["tolerations"], taint))
            .then_some(Self::Taint)
    }

    /// Returns the `reason` and the `message` of the pod's status.
    pub(super) fn describe(self) -> (&'static str, String) {
        let (predicate, detail) = match self {
            Self::Affinity => ("NodeAffinity", Rejection::NodeAffinity.message()),
            Self::Taint => ("TaintToleration", "node(s) had taints that the pod didn't tolerate"),
        };
        (predicate, format!("Pod was rejected: Predicate {predicate} failed: {detail}"))
    }
}

/// Opens the watch of a kubelet on its Node, if a fault meets it.
pub(super) fn watch_node(ctx: &Ctx, world: &World, client: &Rc<Client>, name: &str) -> Option<Lister> {
    let is_met = world.faults.borrow().will_meet_node_watch(&ctx.process_name());
    if !is_met || !world.edition.applies(Correction::KubeletAdmission) {
        return None;
    }

    let scope = ListScope { field_selector: format!("metadata.name={name}").into(), ..ListScope::default() };
    Some(Informer::start(ctx, client, &NODES, scope).lister())
}

impl Kubelet {
    /// Returns why the Node, as the kubelet knows it, excludes a new pod.
    pub(super) async fn misplacement(&self, pod: &Value) -> Option<Misplacement> {
        // The Node of the last status check may be seconds older than a watch would be.
        if self.node_watch.is_none() && !matches_node(pod, &self.node.borrow()) {
            let node = self.client.get(&NODES, "", &self.config.name).await.ok()?;
            let fits = matches_node(pod, &node);
            self.node.replace(node);
            if !fits {
                return Some(Misplacement::Affinity);
            }
        }
        self.misplacement_on_watched_node(pod).await
    }

    async fn misplacement_on_watched_node(&self, pod: &Value) -> Option<Misplacement> {
        let name = &self.config.name;
        let Some(nodes) = &self.node_watch else {
            let found = Misplacement::of(pod, self.world.disk.borrow().current().get("nodes", "", name)?);
            return found.filter(|_| self.world.edition.applies(Correction::KubeletAdmission));
        };

        nodes.informer().wait_for_sync().await;
        let watched = nodes.get("", name).unwrap_or_else(|| self.node.borrow().clone());
        let found = Misplacement::of(pod, &watched)?;

        if found == Misplacement::Affinity
            && self.profile().version >= GETS_NODE_SINCE
            && let Ok(node) = self.client.get(&NODES, "", name).await
        {
            return Misplacement::of(pod, &node);
        }
        Some(found)
    }
}

impl PodWorker {
    /// Admits a running pod again after a restart of the kubelet, which then ends it if its Node has changed too much
    /// (`HandlePodAdditions` in `pkg/kubelet/kubelet.go`, kubernetes#99708).
    pub(super) async fn admit_again(&self) {
        let pod = self.pod();
        if pod.is_deleting() || is_pod_terminal(&pod) {
            return;
        }
        if let Some(misplacement) = self.kubelet.misplacement_on_watched_node(&pod).await {
            self.evicted.replace(Some(misplacement.describe()));
        }
    }
}
