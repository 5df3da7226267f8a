//! Skips the periodic work of idle nodes and idle clusters, so that a day without writes costs nothing to
//! simulate.
//!
//! A kubelet renews its Lease and checks its Node every ten seconds. While nothing disturbs it, that is a
//! pure function of time: it sends nothing, and [`IdleTracker::last_renewal`] computes when it would have. A fault
//! that could affect kubelet requests wakes all nodes, and a write to a Node or its Lease by another client
//! wakes that node. They resume on their original schedule.
//!
//! The whole cluster is idle once nothing has been written for several periods of its slowest loop, because
//! those loops will find nothing to do in the next period either. They are suspended in [`IdleTracker::sleep`] until
//! the next write.

use crate::constants::NODE_LEASE_RENEW;
use object::Text;
use sim::sync::Notify;
use sim::{Ctx, Instant};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use store::Event;

/// How long nothing must be written before the cluster is idle: more than several periods of any loop that is
/// then suspended.
const QUIET_AFTER: Duration = Duration::from_secs(20 * 60);

/// Tracks which nodes are idle and whether the whole cluster is.
#[derive(Default)]
pub struct IdleTracker {
    is_allowed: Cell<bool>,
    /// When something was last written, or a fault last began or ended.
    last_activity: Cell<Option<Instant>>,
    /// Notified when the cluster stops being idle.
    woken: Notify,
    /// The number of active faults, and of those that could affect kubelet requests.
    faults: Cell<usize>,
    disturbances: Cell<usize>,
    nodes: RefCell<BTreeMap<Text, Rc<NodeIdleState>>>,
}

/// The idle state of one node.
#[derive(Default)]
pub(crate) struct NodeIdleState {
    /// The period during which its Lease counts as renewed without requests.
    renewals: Cell<Option<(Instant, Option<Instant>)>>,
    /// The number of wakeups so far.
    wakeups: Cell<u64>,
    woken: Notify,
}

impl IdleTracker {
    /// Enables idling. Only safe if no external client reads the Leases.
    pub(crate) fn allow(&self) {
        self.is_allowed.set(true);
    }

    /// Waits for the next tick of a periodic loop, skipping ticks while the cluster is idle.
    pub(crate) async fn sleep(&self, ctx: &Ctx, period: Duration) {
        let began = ctx.now();
        self.wait_until_active(ctx.now()).await;
        ctx.sleep_until(next_tick(began, ctx.now(), period)).await;
    }

    /// Waits until the cluster is not idle. Returns whether it was.
    pub(crate) async fn wait_until_active(&self, now: Instant) -> bool {
        let is_quiet = self.last_activity.get().is_some_and(|last| now.since(last) >= QUIET_AFTER);
        let rests = self.allows() && self.faults.get() == 0 && is_quiet;
        if rests {
            self.woken.notified().await;
        }
        rests
    }

    /// Records activity, which wakes an idle cluster.
    pub(crate) fn wake_cluster(&self, now: Instant) {
        self.last_activity.set(Some(now));
        self.woken.notify_all();
    }

    /// Records the start of a fault, and wakes the nodes if it could affect their requests.
    pub fn begin_fault(&self, now: Instant, meets_nodes: bool) {
        self.faults.set(self.faults.get() + 1);
        self.wake_cluster(now);
        if meets_nodes {
            self.disturbances.set(self.disturbances.get() + 1);
            self.wake_nodes();
        }
    }

    /// Records the end of a fault.
    pub fn end_fault(&self, now: Instant, meets_nodes: bool) {
        self.faults.set(self.faults.get() - 1);
        self.wake_cluster(now);
        self.disturbances.set(self.disturbances.get() - usize::from(meets_nodes));
    }

    /// Returns a node's idle state.
    pub(crate) fn of(&self, node: &str) -> Rc<NodeIdleState> {
        self.nodes.borrow_mut().entry(node.into()).or_default().clone()
    }

    /// Wakes all kubelets for one full check.
    pub(crate) fn wake_nodes(&self) {
        self.nodes.borrow().values().for_each(|node| node.wake());
    }

    /// Wakes a node if another client wrote its Node or its Lease.
    pub(crate) fn written(&self, by: &str, event: &Event) {
        let is_of_node = match &*event.resource.resource {
            "nodes" => event.resource.group.is_empty(),
            "leases" => event.key.namespace() == "kube-node-lease",
            _ => false,
        };
        if is_of_node
            && by.strip_prefix("kubelet/") != Some(event.key.name())
            && let Some(node) = self.nodes.borrow().get(event.key.name())
        {
            node.wake();
        }
    }

    /// Returns the time of the last renewal that a node skipped in its current or latest idle period.
    pub(crate) fn last_renewal(&self, node: &str, now: Instant) -> Option<Instant> {
        let (since, until) = self.nodes.borrow().get(node)?.renewals.get()?;
        // At the moment it resumes, it sends a real request.
        let passed = until.unwrap_or(now).since(since).saturating_sub(Duration::from_nanos(1));
        Some(since + NODE_LEASE_RENEW * whole_periods(passed, NODE_LEASE_RENEW))
    }

    fn allows(&self) -> bool {
        self.is_allowed.get() && self.disturbances.get() == 0
    }
}

/// Returns the first tick after `now` of a loop that last ticked at `last`.
pub(crate) fn next_tick(last: Instant, now: Instant, period: Duration) -> Instant {
    last + period * (whole_periods(now.since(last), period) + 1)
}

/// Returns the number of whole periods in a duration.
pub(crate) fn whole_periods(time: Duration, period: Duration) -> u32 {
    u32::try_from(time.as_nanos() / period.as_nanos()).expect("a run does not last for centuries")
}

impl NodeIdleState {
    /// Wakes the node's kubelet for one full check.
    pub(crate) fn wake(&self) {
        self.wakeups.set(self.wakeups.get() + 1);
        self.woken.notify_all();
    }

    /// Begins an iteration of a periodic kubelet loop.
    pub(crate) fn begin_iteration(self: &Rc<Self>) -> LoopIteration {
        LoopIteration { node: self.clone(), wakeups: self.wakeups.get() }
    }
}

/// One iteration of a periodic kubelet loop.
pub(crate) struct LoopIteration {
    node: Rc<NodeIdleState>,
    wakeups: u64,
}

impl LoopIteration {
    /// Waits for the next tick. If this iteration found nothing to do, that is the first tick after a wakeup.
    pub(crate) async fn end(self, ctx: &Ctx, idle: &IdleTracker, found_nothing: bool, period: Duration) {
        let ended = ctx.now();
        while found_nothing && idle.allows() && self.node.wakeups.get() == self.wakeups {
            self.node.woken.notified().await;
        }
        ctx.sleep_until(next_tick(ended, ctx.now(), period)).await;
    }
}

/// While this guard exists, the node's Lease counts as renewed every ten seconds.
pub(crate) struct ImplicitRenewal {
    node: Rc<NodeIdleState>,
    ctx: Ctx,
    tracker: Rc<IdleTracker>,
}

impl ImplicitRenewal {
    pub(crate) fn begin(ctx: &Ctx, tracker: &Rc<IdleTracker>, node: &Rc<NodeIdleState>) -> Option<Self> {
        tracker.allows().then(|| {
            node.renewals.set(Some((ctx.now(), None)));
            Self { node: node.clone(), ctx: ctx.clone(), tracker: tracker.clone() }
        })
    }
}

impl Drop for ImplicitRenewal {
    fn drop(&mut self) {
        let since = self.node.renewals.get().map(|(since, _)| since);
        self.node.renewals.set(since.map(|since| (since, Some(self.ctx.now()))));
        // A node that dies writes nothing, but the cluster must still wake up to notice it.
        self.tracker.wake_cluster(self.ctx.now());
    }
}
