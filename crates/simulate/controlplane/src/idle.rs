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
//!
//! With fast paths, a fault wakes only the nodes that it meets, and a kubelet has no watch until a fault meets that
//! watch: it takes the changes of its pods from their commits, see [`PodFeed`].

use crate::constants::NODE_LEASE_RENEW;
use crate::machinery::Notification;
use crate::world::World;
use object::{ObjectExt, Text};
use sim::sync::Notify;
use sim::{Ctx, Instant};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;
use store::{Event, EventKind};

/// How long nothing must be written before the cluster is idle: more than several periods of any loop that is
/// then suspended.
const QUIET_AFTER: Duration = Duration::from_secs(20 * 60);

/// Some of the nodes of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum NodeScope {
    None,
    One(Text),
    All,
}

impl NodeScope {
    /// Returns the nodes whose requests and watches pass through a process, or through those of a pattern.
    fn served_by(process: &str) -> Self {
        if process.contains('*') || process == crate::etcd::NAME || process.contains("apiserver") {
            return Self::All;
        }
        process.strip_prefix("kubelet-").map_or(Self::None, |node| Self::One(node.into()))
    }

    /// Returns the nodes whose heartbeats a process sends, passes on or judges.
    fn heartbeats_handled_by(process: &str) -> Self {
        if process.starts_with("kube-controller-manager") { Self::All } else { Self::served_by(process) }
    }

    /// Returns the nodes that a fault at or between processes meets. One that names no process meets all.
    fn of_fault(processes: &[&str], of: fn(&str) -> Self) -> Self {
        processes.iter().map(|process| of(process)).min().unwrap_or(Self::All)
    }
}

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
    /// How often a node has ended its implicit renewals.
    interruptions: Cell<u64>,
    /// Whether any kubelet has opened a [`PodFeed`].
    feeds_pods: Cell<bool>,
    /// Whether a fault meets the watches of all kubelets.
    all_must_watch: Cell<bool>,
}

/// The idle state of one node.
#[derive(Default)]
pub(crate) struct NodeIdleState {
    /// The period during which its Lease counts as renewed without requests.
    renewals: Cell<Option<(Instant, Option<Instant>)>>,
    /// The number of wakeups so far, and of those that concern the Lease.
    wakeups: Cell<u64>,
    lease_wakeups: Cell<u64>,
    woken: Notify,
    /// The number of active faults that could affect the requests of this kubelet alone.
    disturbances: Cell<usize>,
    /// Whether a fault meets the watch of this kubelet alone.
    must_watch: Cell<bool>,
    /// The changes that the kubelet has not taken yet, while it has a [`PodFeed`].
    pod_changes: RefCell<Option<Vec<PodChange>>>,
    fed: Notify,
}

impl World {
    /// Records the start of a fault at or between processes. If it is of a kind that `meets_nodes`, this wakes the
    /// nodes whose heartbeats it could affect.
    pub fn begin_fault(&self, now: Instant, meets_nodes: bool, processes: &[&str]) {
        self.idle.wake_cluster(now);
        self.idle.faults.update(|faults| faults + 1);
        match self.disturbed(meets_nodes, processes) {
            NodeScope::None => {}
            NodeScope::One(node) => {
                let node = self.idle.of(&node);
                node.disturbances.update(|faults| faults + 1);
                node.wake_with_lease();
            }
            NodeScope::All => {
                self.idle.disturbances.update(|faults| faults + 1);
                self.idle.nodes.borrow().values().for_each(|node| node.wake_with_lease());
            }
        }
    }

    /// Records the end of a fault.
    pub fn end_fault(&self, now: Instant, meets_nodes: bool, processes: &[&str]) {
        self.idle.wake_cluster(now);
        self.idle.faults.update(|faults| faults - 1);
        match self.disturbed(meets_nodes, processes) {
            NodeScope::None => {}
            NodeScope::One(node) => self.idle.of(&node).disturbances.update(|faults| faults - 1),
            NodeScope::All => self.idle.disturbances.update(|faults| faults - 1),
        }
    }

    fn disturbed(&self, meets_nodes: bool, processes: &[&str]) -> NodeScope {
        match (meets_nodes, self.has_fast_paths()) {
            (false, _) => NodeScope::None,
            (true, false) => NodeScope::All,
            (true, true) => NodeScope::of_fault(processes, NodeScope::heartbeats_handled_by),
        }
    }
}

impl IdleTracker {
    /// Enables idling. Only safe if no external client reads the Leases.
    pub(crate) fn allow(&self) {
        self.is_allowed.set(true);
    }

    /// Returns whether idling is enabled, which means that no real program looks at the cluster.
    pub(crate) fn is_allowed(&self) -> bool {
        self.is_allowed.get()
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

    /// Makes the kubelets that a fault or a trigger at or between processes meets watch their pods, for the rest
    /// of the run.
    pub fn require_watches(&self, processes: &[&str]) {
        match NodeScope::of_fault(processes, NodeScope::served_by) {
            NodeScope::None => {}
            NodeScope::One(node) => {
                let node = self.of(&node);
                node.must_watch.set(true);
                node.fed.notify_all();
            }
            NodeScope::All => {
                self.all_must_watch.set(true);
                self.nodes.borrow().values().for_each(|node| node.fed.notify_all());
            }
        }
    }

    /// Announces a fault, so that it finds the watches that it meets already open. Runs of real programs share
    /// their past with runs that have other faults, so there the watches are opened when the fault begins.
    pub fn expect_fault(&self, processes: &[&str]) {
        if self.is_allowed() {
            self.require_watches(processes);
        }
    }

    /// Returns a node's idle state.
    pub(crate) fn of(&self, node: &str) -> Rc<NodeIdleState> {
        self.nodes.borrow_mut().entry(node.into()).or_default().clone()
    }

    /// Wakes all kubelets for one full check.
    pub(crate) fn wake_nodes(&self) {
        self.nodes.borrow().values().for_each(|node| node.wake());
    }

    /// Wakes a node if another client wrote its Node or its Lease, and passes on the changes of its pods.
    pub(crate) fn written(&self, by: &str, event: &Event) {
        let wake: fn(&NodeIdleState) = match &*event.resource.resource {
            "pods" if event.resource.group.is_empty() && self.feeds_pods.get() => {
                return self.feed(by, event);
            }
            "nodes" if event.resource.group.is_empty() => NodeIdleState::wake,
            "leases" if event.key.namespace() == "kube-node-lease" => NodeIdleState::wake_with_lease,
            _ => return,
        };
        if by.strip_prefix("kubelet/") != Some(event.key.name())
            && let Some(node) = self.nodes.borrow().get(event.key.name())
        {
            wake(node);
        }
    }

    fn feed(&self, by: &str, event: &Event) {
        let nodes = self.nodes.borrow();
        let send = |name: &str, notification: Notification| {
            if let Some(node) = nodes.get(name)
                && let Some(changes) = &mut *node.pod_changes.borrow_mut()
            {
                changes.push(PodChange { notification, is_own: by.strip_prefix("kubelet/") == Some(name) });
                node.fed.notify_all();
            }
        };
        let pod = &event.object;
        let node = event.object.node_name();
        match &event.previous {
            _ if event.kind == EventKind::Deleted => send(node, Notification::Delete(pod.clone())),
            Some(old) if old.node_name() == node => {
                send(node, Notification::Update(old.clone(), pod.clone()))
            }
            Some(old) => {
                send(old.node_name(), Notification::Delete(old.clone()));
                send(node, Notification::Add(pod.clone()));
            }
            None => send(node, Notification::Add(pod.clone())),
        }
    }

    /// Returns whether a node's Lease counts as renewed without requests.
    pub(crate) fn is_renewing(&self, node: &str) -> bool {
        self.nodes.borrow().get(node).is_some_and(|node| matches!(node.renewals.get(), Some((_, None))))
    }

    /// Returns a counter that increases whenever [`Self::is_renewing`] becomes false for a node.
    pub(crate) fn interruptions(&self) -> u64 {
        self.interruptions.get()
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

    /// Returns whether no active fault could affect a kubelet's requests.
    pub(crate) fn is_undisturbed(&self, node: &NodeIdleState) -> bool {
        self.disturbances.get() == 0 && node.disturbances.get() == 0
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

    fn wake_with_lease(&self) {
        self.lease_wakeups.update(|wakeups| wakeups + 1);
        self.wake();
    }

    /// Begins an iteration of a periodic kubelet loop.
    pub(crate) fn begin_iteration(self: &Rc<Self>, of: KubeletLoop) -> LoopIteration {
        LoopIteration {
            node: self.clone(),
            of,
            wakeups: self.wakeups.get(),
            lease_wakeups: self.lease_wakeups.get(),
            ended: None,
        }
    }
}

/// The periodic loops of a kubelet.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum KubeletLoop {
    Lease,
    Status,
    Eviction,
}

/// One iteration of a periodic kubelet loop.
pub(crate) struct LoopIteration {
    node: Rc<NodeIdleState>,
    of: KubeletLoop,
    wakeups: u64,
    lease_wakeups: u64,
    ended: Option<Instant>,
}

impl LoopIteration {
    /// Makes the loop's ticks count from an earlier time than the call of [`Self::end`].
    pub(crate) fn ended_at(self, ended: Instant) -> Self {
        Self { ended: Some(ended), ..self }
    }

    /// Waits for the next tick. If this iteration found nothing to do, that is the first tick after a wakeup.
    pub(crate) async fn end(self, ctx: &Ctx, world: &World, found_nothing: bool, period: Duration) {
        let ended = self.ended.unwrap_or(ctx.now());
        while found_nothing && self.rests(world) {
            self.node.woken.notified().await;
        }
        ctx.sleep_until(next_tick(ended, ctx.now(), period)).await;
    }

    fn rests(&self, world: &World) -> bool {
        let is_fast = |of| world.has_fast_paths() && self.of == of;
        let is_woken = if is_fast(KubeletLoop::Lease) {
            self.node.lease_wakeups.get() != self.lease_wakeups
        } else {
            self.node.wakeups.get() != self.wakeups
        };
        // A real controller manager needs the Leases, but not the heartbeats in the status.
        let is_allowed = world.idle.is_allowed() || is_fast(KubeletLoop::Status);
        is_allowed && world.idle.is_undisturbed(&self.node) && !is_woken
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
        (tracker.is_allowed() && tracker.is_undisturbed(node)).then(|| {
            node.renewals.set(Some((ctx.now(), None)));
            Self { node: node.clone(), ctx: ctx.clone(), tracker: tracker.clone() }
        })
    }
}

impl Drop for ImplicitRenewal {
    fn drop(&mut self) {
        let since = self.node.renewals.get().map(|(since, _)| since);
        self.node.renewals.set(since.map(|since| (since, Some(self.ctx.now()))));
        self.tracker.interruptions.update(|count| count + 1);
        // A node that dies writes nothing, but the cluster must still wake up to notice it.
        self.tracker.wake_cluster(self.ctx.now());
    }
}

/// A committed change of a pod.
pub(crate) struct PodChange {
    pub(crate) notification: Notification,
    /// Whether the pod's kubelet made it.
    pub(crate) is_own: bool,
}

/// The changes of one node's pods at the moment they are committed: what a watch shows while nothing delays it.
pub(crate) struct PodFeed {
    node: Rc<NodeIdleState>,
    tracker: Rc<IdleTracker>,
}

impl PodFeed {
    /// Subscribes to all later changes; `None` if the kubelet needs a real watch.
    pub(crate) fn open(world: &World, node: &Rc<NodeIdleState>) -> Option<Self> {
        let feed = Self { node: node.clone(), tracker: world.idle.clone() };
        // With costs, the watches of kubelets are part of the load on the API servers.
        if !world.has_fast_paths() || world.work.costs.get().is_some() || feed.is_over() {
            return None;
        }
        world.idle.feeds_pods.set(true);
        node.pod_changes.replace(Some(Vec::new()));
        Some(feed)
    }

    fn is_over(&self) -> bool {
        self.tracker.all_must_watch.get() || self.node.must_watch.get()
    }

    /// Waits until [`Self::next`] would return, or until the node is woken.
    pub(crate) async fn wait_for_change_or_wakeup(&self) {
        if !self.is_over() && self.node.pod_changes.borrow().as_ref().is_some_and(Vec::is_empty) {
            futures_util::future::select(pin!(self.node.fed.notified()), pin!(self.node.woken.notified()))
                .await;
        }
    }

    /// Waits for changes; `None` once the kubelet needs a real watch.
    pub(crate) async fn next(&self) -> Option<Vec<PodChange>> {
        loop {
            let changes = self.node.pod_changes.borrow_mut().as_mut().map(std::mem::take)?;
            if !changes.is_empty() {
                return Some(changes);
            }
            if self.is_over() {
                return None;
            }
            self.node.fed.notified().await;
        }
    }
}

impl Drop for PodFeed {
    fn drop(&mut self) {
        self.node.pod_changes.take();
    }
}
