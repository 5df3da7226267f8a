//! Kubelets that have nothing to do when a copy starts, with fast paths.
//!
//! Most simulations of a copy touch few nodes. The kubelet of any other node only holds its Lease, and starts its loops
//! when something first concerns the node.

use super::steady::{is_running, is_started};
use crate::hashed::Set;
use crate::idle::{ImplicitRenewal, KubeletLoop, LoopIteration, NodeIdleState, PodFeed};
use crate::indexes::text;
use crate::scheduler::claim_names;
use crate::world::World;
use object::{ObjectExt, Text, Value};
use sim::Ctx;
use std::rc::Rc;
use store::Snapshot;

/// The pods when the kubelets start.
pub(crate) struct InitialPods {
    revision: u64,
    /// The nodes with a pod that needs a worker or has PVCs.
    busy_nodes: Set<Text>,
}

impl InitialPods {
    fn of(state: &Snapshot) -> Self {
        let needs_nothing = |pod: &&Value| {
            is_started(pod) && (pod.is_finished() || is_running(pod) && claim_names(pod).is_empty())
        };
        let busy = state.list("pods", None).filter(|pod| !needs_nothing(pod));
        Self {
            revision: state.revision(),
            busy_nodes: busy.map(|pod| text(&pod["spec"]["nodeName"])).collect(),
        }
    }
}

/// What a kubelet's loops would have been waiting for while it was dormant.
pub(super) struct Dormancy {
    /// The state when it began, which has the pods that the feed continues from.
    pub(super) state: Snapshot,
    pub(super) lease: (LoopIteration, ImplicitRenewal),
    pub(super) status: LoopIteration,
    pub(super) eviction: LoopIteration,
}

/// Waits until something concerns a registered node. Returns `None` at once if its kubelet has work to do.
pub(super) async fn wait_for_work(
    ctx: &Ctx,
    world: &World,
    node: &Value,
    idle: &Rc<NodeIdleState>,
    feed: &PodFeed,
) -> Option<Dormancy> {
    let state = world.snapshot();
    let name = text(&node["metadata"]["name"]);
    let pods = world.initial_pods.get_or_init(|| InitialPods::of(&state));
    if pods.revision != state.revision()
        || pods.busy_nodes.contains(&name)
        || !node["status"]["volumesInUse"].is_empty()
        || world.behaviours.borrow().are_measured()
    {
        return None;
    }
    state.get("leases.coordination.k8s.io", "kube-node-lease", &name)?;
    let renewal = ImplicitRenewal::begin(ctx, &world.idle, idle)?;
    let [lease, status, eviction] = [KubeletLoop::Lease, KubeletLoop::Status, KubeletLoop::Eviction]
        .map(|of| idle.begin_iteration(of).ended_at(ctx.now()));
    world.data_plane.borrow_mut().sockets.defer(name, state.clone(), ctx.now());
    feed.wait_for_change_or_wakeup().await;
    Some(Dormancy { state, lease: (lease, renewal), status, eviction })
}
