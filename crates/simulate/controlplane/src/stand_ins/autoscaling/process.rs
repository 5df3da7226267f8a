//! The process that adds the nodes.
//!
//! A real autoscaler orders a machine at once and then waits for it. This process waits first, and adds the node only if
//! a pod still needs it, so that no empty node is left for the scale-down that is not simulated. It follows the commits
//! instead of watching all pods, which would cost as much as another scheduler in every simulation.

use super::plan::{NewNode, Planner, added_count, daemon_pods};
use super::{ADDED_BY, ADDED_MAX, Autoscaling, DOUBT, PATIENCE};
use crate::cluster::{Cluster, NodeStarter};
use crate::constants::{NODE_BURST, NODE_QPS};
use crate::kinds::{CSINODES, NODES};
use crate::machinery::{ApiError, Client, ObjectKey, Transport};
use crate::stand_ins::StandIns;
use crate::world::{Commit, World};
use object::{ObjectExt, OrderBy, Time, Value, value};
use sim::sync::Notify;
use sim::{Ctx, Instant};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use store::{EventKind, Snapshot};
use view::placement::requests;

const PROCESS: &str = "node-autoscaler";
/// How often it looks at the waiting pods, and at a node that is starting.
const SCAN_PERIOD: Duration = Duration::from_secs(5);
const START_POLL: Duration = Duration::from_secs(1);
/// How long a new node waits for its DaemonSet pods at most.
const START_MAX: Duration = Duration::from_secs(30);
/// The addresses of added nodes; the range 198.18.0.0/15 is reserved for tests (RFC 2544).
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 19, 0, 0);

/// What the commits have shown.
#[derive(Default)]
struct Observed {
    waiting: RefCell<BTreeSet<ObjectKey>>,
    /// Recently deleted Nodes. The capacity that they free is only ordered then, so it arrives after the delay.
    deleted: RefCell<Vec<(Instant, Value)>>,
    /// The number of changes that can alter a plan.
    changes: Cell<u64>,
    last_write: Cell<Option<Instant>>,
    woken: Notify,
}

impl Observed {
    fn observe(&self, autoscaling: &Autoscaling, commit: &Commit) {
        let mut waiting = self.waiting.borrow_mut();
        for event in commit.events.iter().filter(|event| event.resource.group.is_empty()) {
            let object = &event.object;
            let is_deleted = event.kind == EventKind::Deleted;
            let matters = match &*event.resource.resource {
                "pods" if !is_deleted && autoscaling.is_waiting(object) => {
                    waiting.insert(ObjectKey::of(object))
                }
                "pods" => !waiting.is_empty() && (waiting.remove(&ObjectKey::of(object)) || is_deleted),
                "nodes" if is_deleted => {
                    self.deleted.borrow_mut().push((commit.at, object.clone()));
                    true
                }
                "nodes" => event.previous.as_ref().is_none_or(|old| old["spec"] != object["spec"]),
                "persistentvolumeclaims" => true,
                _ => continue,
            };

            self.changes.update(|changes| changes + u64::from(matters));
            // A pod that becomes Ready may be the autoscaler's own.
            if !waiting.is_empty() && (matters || object.kind() == "Pod") {
                self.last_write.set(Some(commit.at));
                self.woken.notify_all();
            }
        }
    }
}

pub(in crate::stand_ins) fn start(cluster: &Cluster, stand_ins: &StandIns) {
    let autoscaling = stand_ins.autoscaling.clone();
    let is_served = stand_ins.is_served();

    let observed = Rc::new(Observed::default());
    let state = cluster.world.snapshot();
    observed.waiting.replace(
        state.list("pods", None).filter(|pod| autoscaling.is_waiting(pod)).map(ObjectKey::of).collect(),
    );

    let observer = observed.clone();
    let of_observer = autoscaling.clone();
    cluster.world.observe(Box::new(move |commit| observer.observe(&of_observer, commit)));

    let starter = cluster.node_starter();
    let servers = cluster.servers.clone();
    let kubelets = cluster.nodes.len();
    cluster.sim.spawn_process(PROCESS, move |ctx| {
        let client = Client::new(&ctx, &Transport::new(&ctx, &servers), PROCESS, NODE_QPS, NODE_BURST);
        let autoscaling = autoscaling.clone();
        let observed = observed.clone();
        Autoscaler { ctx, client, autoscaling, observed, starter: starter.clone(), kubelets, is_served }.run()
    });
}

struct Autoscaler {
    ctx: Ctx,
    client: Rc<Client>,
    autoscaling: Arc<Autoscaling>,
    observed: Rc<Observed>,
    starter: NodeStarter,
    /// The number of kubelets that the cluster began with.
    kubelets: usize,
    is_served: bool,
}

impl Autoscaler {
    fn state(&self) -> Snapshot {
        self.ctx.world::<World>().snapshot()
    }

    async fn run(self) {
        // An earlier run may have ended while a node was starting. In a served copy, a user may have cordoned it.
        let is_starting =
            |node: &&Value| node.annotation(ADDED_BY).is_some() && node["spec"]["unschedulable"].bool();
        let starting: Vec<Value> = self.state().list("nodes", None).filter(is_starting).cloned().collect();
        if !self.is_served {
            self.uncordon_when_started(starting).await;
        }

        // After the last write, only the passing of a delay can make a pod due.
        let watchful = self.autoscaling.longest_delay() + PATIENCE;
        let mut planned_for = None;
        loop {
            let last_write = self.observed.last_write.get().unwrap_or(Instant::START);
            if self.observed.waiting.borrow().is_empty() || self.ctx.now().since(last_write) > watchful {
                self.observed.woken.notified().await;
            }
            self.ctx.sleep(SCAN_PERIOD).await;

            let mut added = Vec::new();
            for new in self.plan(&mut planned_for) {
                match self.add(new).await {
                    Ok(node) => added.push(node),
                    Err(error) => {
                        self.ctx.trace("add-node-failed", PROCESS, || error.to_string());
                        planned_for = None;
                    }
                }
            }
            self.uncordon_when_started(added).await;
        }
    }

    /// Returns the nodes for the pods that are due. `planned_for` remembers the last situation, which needs no second plan.
    fn plan(&self, planned_for: &mut Option<(u64, usize, usize)>) -> Vec<NewNode> {
        let state = self.state();
        let now = Time::from_nanos(self.ctx.wall());
        let pools = &self.autoscaling.pools;

        let waiting = self.observed.waiting.borrow();
        let mut pods: Vec<&Value> =
            waiting.iter().filter_map(|key| state.get("pods", &key.namespace, &key.name)).collect();
        let due: Vec<BTreeSet<&str>> = pools
            .iter()
            .map(|pool| pool.due(&state, &pods, now).into_iter().map(ObjectExt::uid).collect())
            .collect();
        let due_count: usize = due.iter().map(BTreeSet::len).sum();

        let mut deleted = self.observed.deleted.borrow_mut();
        deleted.retain(|(at, node)| {
            let pool = pools.iter().find(|pool| pool.has(node));
            pool.is_some_and(|pool| self.ctx.now().since(*at) < pool.controller.delay())
        });
        let deleted: Vec<Value> = deleted.iter().map(|(_, node)| node.clone()).collect();

        let situation = (self.observed.changes.get(), due_count, deleted.len());
        if due_count == 0 || planned_for.replace(situation) == Some(situation) {
            return Vec::new();
        }

        // Both autoscalers pack the largest pods first.
        pods.order_by_key(|pod| {
            let requested = requests(pod);
            std::cmp::Reverse((requested.get("cpu"), requested.get("memory")))
        });
        let mut planner = Planner::new(&self.autoscaling, &state, &deleted);
        let nodes = pods.into_iter().filter_map(|pod| {
            let open: Vec<usize> = (0..pools.len()).filter(|at| due[*at].contains(pod.uid())).collect();
            if open.is_empty() { None } else { planner.plan(pod, &open) }
        });
        let nodes = nodes.filter(|new| !self.is_served || new.doubt.is_none());
        nodes.take(ADDED_MAX.saturating_sub(added_count(&state))).collect()
    }

    /// Creates a Node and starts its kubelet. It is cordoned, so that only DaemonSet pods are scheduled there at first.
    async fn add(&self, new: NewNode) -> Result<Value, ApiError> {
        let state = self.state();
        let control = self.ctx.control();
        let name_of = |number: u32| format!("autoscaled-{number}");
        let is_free = |number: &u32| {
            let name = name_of(*number);
            state.get("nodes", "", &name).is_none() && control.find(&format!("kubelet-{name}")).is_none()
        };
        let number = (1..u32::MAX).find(is_free).expect("there are fewer nodes than numbers");
        let name = name_of(number);

        let mut node = new.model.node(&name).with(&["spec", "unschedulable"], true);
        node.set(&["metadata", "annotations", ADDED_BY], &self.autoscaling.pools[new.pool].name);
        node.set_or_omit(&["metadata", "annotations", DOUBT], new.doubt);
        let address = Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + number).to_string();
        node.set(&["status", "addresses"], value!([{"type": "InternalIP", "address": address}]));

        if !new.model.csi_drivers.is_empty()
            && let Err(error) = self.client.create(&CSINODES, &new.model.csi_node(&name)).await
            && !error.is_already_exists()
        {
            return Err(error);
        }
        let node = self.client.create(&NODES, &node).await?;
        self.starter.adopt(&control, &node, self.kubelets + number as usize);
        Ok(node)
    }

    /// On a real node, DaemonSet pods come first because it is not Ready before they run.
    async fn uncordon_when_started(&self, mut nodes: Vec<Value>) {
        let began = self.ctx.now();
        while !nodes.is_empty() {
            self.ctx.sleep(START_POLL).await;

            let state = self.state();
            let is_late = self.ctx.now().since(began) >= START_MAX;
            for node in std::mem::take(&mut nodes) {
                let has_started =
                    is_late || state.on_node(node.name()).count() >= daemon_pods(&state, &node).len();
                if !has_started || !self.uncordon(&node).await {
                    nodes.push(node);
                }
            }
        }
    }

    /// Returns whether the node needs no further attempt.
    async fn uncordon(&self, node: &Value) -> bool {
        let patch = value!({"spec": {"unschedulable": null}});
        let patched = self.client.merge_patch(&NODES, "", node.name(), "", patch).await;
        patched.err().is_none_or(|error| error.is_not_found())
    }
}
