//! Nodes at rest: what a healthy node does every few seconds, and nobody learns anything by, is not done.
//!
//! A kubelet renews its lease and looks at its Node every ten seconds. While nothing disturbs it, that is a function of
//! time: it sends nothing, and who asks when it last did is told when it would have ([`Rest::last_renewal`]). A fault that
//! its requests could meet ends the rest of all nodes, and so does whoever else writes a node's Node or lease for that one;
//! they go on at the moments at which they would have.
//!
//! A cluster in which nothing was written for longer than its loops remember is at rest as a whole: what found nothing to do in
//! all that time finds nothing in the next turn. Its loops stand still ([`Rest::sleep`]) until the next write.

use crate::constants::NODE_LEASE_RENEW;
use object::Text;
use sim::sync::Notify;
use sim::{Ctx, Instant};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use store::Event;

/// So long must nothing have been written for a whole cluster to be at rest: longer than any loop that then stands still
/// takes for several turns.
const QUIET_AFTER: Duration = Duration::from_secs(20 * 60);

/// Which nodes may rest, and since when they do; and the rest of the whole cluster.
#[derive(Default)]
pub struct Rest {
    is_allowed: Cell<bool>,
    /// When something was last written, or a fault last began or ended.
    last_stir: Cell<Option<Instant>>,
    /// Notified at the end of the whole cluster's rest.
    stirred: Notify,
    /// The faults in force, and those of them that a node's requests could meet.
    faults: Cell<usize>,
    disturbances: Cell<usize>,
    nodes: RefCell<BTreeMap<Text, Rc<NodeRest>>>,
}

/// The rest of one node.
#[derive(Default)]
pub(crate) struct NodeRest {
    /// Since when, and until when, its lease is renewed without a request.
    renewals: Cell<Option<(Instant, Option<Instant>)>>,
    /// How often something happened that its kubelet has to look at.
    stirs: Cell<u64>,
    stirred: Notify,
}

impl Rest {
    /// Lets nodes rest: nobody from outside looks at their leases.
    pub(crate) fn allow(&self) {
        self.is_allowed.set(true);
    }

    /// Waits for a while before the next turn of a loop; while the whole cluster is at rest, for as many turns as pass.
    pub(crate) async fn sleep(&self, ctx: &Ctx, period: Duration) {
        let began = ctx.now();
        self.over(ctx.now()).await;
        ctx.sleep_until(next_turn(began, ctx.now(), period)).await;
    }

    /// Waits until the whole cluster is not at rest; gives whether it was.
    pub(crate) async fn over(&self, now: Instant) -> bool {
        let is_quiet = self.last_stir.get().is_some_and(|last| now.since(last) >= QUIET_AFTER);
        let rests = self.allows() && self.faults.get() == 0 && is_quiet;
        if rests {
            self.stirred.notified().await;
        }
        rests
    }

    /// Notes that something happened, which ends the rest of the whole cluster.
    pub(crate) fn stir_cluster(&self, now: Instant) {
        self.last_stir.set(Some(now));
        self.stirred.notify_all();
    }

    /// Begins a fault; nodes go on if their requests could meet it.
    pub fn begin_fault(&self, now: Instant, meets_nodes: bool) {
        self.faults.set(self.faults.get() + 1);
        self.stir_cluster(now);
        if meets_nodes {
            self.disturbances.set(self.disturbances.get() + 1);
            self.stir_nodes();
        }
    }

    /// Ends such a fault.
    pub fn end_fault(&self, now: Instant, meets_nodes: bool) {
        self.faults.set(self.faults.get() - 1);
        self.stir_cluster(now);
        self.disturbances.set(self.disturbances.get() - usize::from(meets_nodes));
    }

    /// Gives a node's rest.
    pub(crate) fn of(&self, node: &str) -> Rc<NodeRest> {
        self.nodes.borrow_mut().entry(node.into()).or_default().clone()
    }

    /// Has all kubelets look at everything once.
    pub(crate) fn stir_nodes(&self) {
        self.nodes.borrow().values().for_each(|node| node.stir());
    }

    /// Ends a node's rest if somebody else has written its Node or its lease.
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
            node.stir();
        }
    }

    /// Gives when a node that rests, or rested last, would have renewed its lease last.
    pub(crate) fn last_renewal(&self, node: &str, now: Instant) -> Option<Instant> {
        let (since, until) = self.nodes.borrow().get(node)?.renewals.get()?;
        // At the moment at which it goes on, a request is sent.
        let passed = until.unwrap_or(now).since(since).saturating_sub(Duration::from_nanos(1));
        Some(since + NODE_LEASE_RENEW * whole(passed, NODE_LEASE_RENEW))
    }

    fn allows(&self) -> bool {
        self.is_allowed.get() && self.disturbances.get() == 0
    }
}

/// Gives the first moment after now at which a loop turns that last turned at a moment.
pub(crate) fn next_turn(last: Instant, now: Instant, period: Duration) -> Instant {
    last + period * (whole(now.since(last), period) + 1)
}

/// Gives how many whole periods a time has.
pub(crate) fn whole(time: Duration, period: Duration) -> u32 {
    u32::try_from(time.as_nanos() / period.as_nanos()).expect("a run does not last for centuries")
}

impl NodeRest {
    /// Has the node's kubelet look at everything once.
    pub(crate) fn stir(&self) {
        self.stirs.set(self.stirs.get() + 1);
        self.stirred.notify_all();
    }

    /// Begins a turn of what is done every so often.
    pub(crate) fn turn(self: &Rc<Self>) -> Turn {
        Turn { node: self.clone(), stirs: self.stirs.get() }
    }
}

/// One turn of what a kubelet does every so often.
pub(crate) struct Turn {
    node: Rc<NodeRest>,
    stirs: u64,
}

impl Turn {
    /// Waits until the next turn is due. If this one found nothing to do, that is the first after something happened that the
    /// node's kubelet has to look at.
    pub(crate) async fn end(self, ctx: &Ctx, rest: &Rest, found_nothing: bool, period: Duration) {
        let ended = ctx.now();
        while found_nothing && rest.allows() && self.node.stirs.get() == self.stirs {
            self.node.stirred.notified().await;
        }
        ctx.sleep_until(next_turn(ended, ctx.now(), period)).await;
    }
}

/// While it is there, the node's lease counts as renewed every ten seconds, from now on.
pub(crate) struct Renewing {
    node: Rc<NodeRest>,
    ctx: Ctx,
    tracker: Rc<Rest>,
}

impl Renewing {
    pub(crate) fn begin(ctx: &Ctx, tracker: &Rc<Rest>, node: &Rc<NodeRest>) -> Option<Self> {
        tracker.allows().then(|| {
            node.renewals.set(Some((ctx.now(), None)));
            Self { node: node.clone(), ctx: ctx.clone(), tracker: tracker.clone() }
        })
    }
}

impl Drop for Renewing {
    fn drop(&mut self) {
        let since = self.node.renewals.get().map(|(since, _)| since);
        self.node.renewals.set(since.map(|since| (since, Some(self.ctx.now()))));
        // A machine that dies tells nobody, and is missed all the same.
        self.tracker.stir_cluster(self.ctx.now());
    }
}
