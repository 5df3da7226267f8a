//! The node lifecycle controller: detects nodes that stopped sending heartbeats, marks them and their pods,
//! and taints them (`pkg/controller/nodelifecycle/node_lifecycle_controller.go`).
//!
//! A node's health depends on when this process last *observed* a change of its Lease or status, on its own
//! clock.

use super::roster::Roster;
use super::zones::{ZoneState, rate, states, zone_of};
use crate::constants::{
    NODE_MONITOR_GRACE, NODE_MONITOR_GRACE_BEFORE_1_32, NODE_MONITOR_PERIOD, NODE_STARTUP_GRACE,
};
use crate::controllers::ControllerContext;
use crate::controllers::start::ControllerRunner;
use crate::idle::whole_periods;
use crate::kinds::{LEASES, NODES, PODS};
use crate::machinery::{
    ApiError, Client, ConsistencyError, ConsistencyStore, Lister, Notification, ObjectKey, WorkQueue,
    with_condition,
};
use object::{ObjectExt, Time, Value, value};
use sim::Instant;
use sim::sync::Notify;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// The feature gate that confirms an expired Lease with a live read before the node is marked unreachable
/// (kubernetes#138698).
const BREAKER: &str = "NodeControllerLeaseCircuitBreaker";
const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
const NOT_READY: &str = "node.kubernetes.io/not-ready";
/// How often the queue of nodes to be tainted is served (`nodeEvictionPeriod`).
const TAINT_PERIOD: Duration = Duration::from_millis(100);
/// The conditions that a kubelet reports.
const CONDITIONS: [&str; 4] = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"];
/// Condition, status, and the NoSchedule taint that follows from it.
const TAINTS: [(&str, &str, &str); 6] = [
    ("Ready", "False", NOT_READY),
    ("Ready", "Unknown", UNREACHABLE),
    ("MemoryPressure", "True", "node.kubernetes.io/memory-pressure"),
    ("DiskPressure", "True", "node.kubernetes.io/disk-pressure"),
    ("NetworkUnavailable", "True", "node.kubernetes.io/network-unavailable"),
    ("PIDPressure", "True", "node.kubernetes.io/pid-pressure"),
];
const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";
/// Pairs of primary and secondary labels that are kept equal.
const LABELS: [(&str, &str); 2] =
    [("kubernetes.io/os", "beta.kubernetes.io/os"), ("kubernetes.io/arch", "beta.kubernetes.io/arch")];

/// What this process has seen of one node.
struct NodeHealth {
    /// The Node and its zone at the last check, if it needed no action.
    well: Option<(Value, Rc<str>)>,
    probed: Instant,
    heartbeat: Value,
    ready: String,
    renewed: Value,
    /// The last Lease renewal that the idle node skipped.
    unsent: Option<Instant>,
    /// The revision of the lease that was seen when the node was last found alive; 0 for none.
    lease_revision: u64,
}

impl NodeHealth {
    /// Records the last renewal that an idle node skipped, as observed at the first monitor period after it,
    /// even if that period was skipped too.
    fn record_skipped_renewal(&mut self, unsent: Option<Instant>, now: Instant) {
        if let Some(renewed) = unsent.filter(|_| self.unsent < unsent) {
            let looks = whole_periods(now.since(renewed), NODE_MONITOR_PERIOD);
            self.probed = self.probed.max(now - NODE_MONITOR_PERIOD * looks);
            self.unsent = unsent;
        }
    }
}

/// Why a node's health could not be evaluated.
#[derive(Debug, thiserror::Error)]
enum NodeHealthError {
    #[error(transparent)]
    Stale(#[from] ConsistencyError),
    #[error(transparent)]
    Api(#[from] ApiError),
}

/// The nodes of one zone that are waiting to be tainted.
#[derive(Default)]
struct ZoneQueue {
    nodes: Vec<String>,
    /// When the next node may be tainted.
    next: Option<Instant>,
    rate: f64,
    /// The number of Node changes and the queue length at the last full pass.
    seen: (u64, usize),
}

struct Lifecycle {
    context: ControllerContext,
    client: Rc<Client>,
    nodes: Lister,
    pods: Lister,
    leases: Lister,
    /// Tracks whether the cache has caught up with live Lease reads; one record for all nodes.
    consistency: Rc<ConsistencyStore>,
    health: RefCell<BTreeMap<String, NodeHealth>>,
    /// The number of Lease changes at the last check.
    leases_seen: Cell<u64>,
    roster: RefCell<Roster>,
    zones: RefCell<BTreeMap<String, ZoneQueue>>,
    /// Notified when a node joins the queue of its zone.
    taint_planned: Notify,
    queue: Rc<WorkQueue<String>>,
}

pub(in crate::controllers) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let leases = context.lister(&LEASES);
    let lifecycle = Rc::new(Lifecycle {
        client: context.client("node-lifecycle-controller"),
        nodes: context.lister(&NODES),
        pods: context.lister(&PODS),
        consistency: context.consistency(BREAKER, &[&leases]),
        leases,
        health: RefCell::default(),
        leases_seen: Cell::default(),
        roster: RefCell::default(),
        zones: RefCell::default(),
        taint_planned: Notify::named("taint-planned"),
        queue: WorkQueue::new(&ctx, "node-lifecycle"),
        context,
    });
    ControllerRunner::of(&ctx, &lifecycle)
        .on_event(&lifecycle.nodes, |lifecycle, notification| {
            if lifecycle.context.world.has_fast_paths() {
                lifecycle.roster.borrow_mut().watch(notification.object().name());
            }
            if !matches!(notification, Notification::Delete(_)) {
                lifecycle.queue.add(notification.object().name().to_owned());
            }
        })
        .wait_for_caches([&lifecycle.nodes, &lifecycle.pods, &lifecycle.leases])
        .await
        .workers(&lifecycle.queue, 1, async |lifecycle, name| lifecycle.process(&name).await);
    ctx.spawn("taint", lifecycle.clone().taint_regularly());
    loop {
        lifecycle.monitor().await;
        lifecycle.context.pause(NODE_MONITOR_PERIOD).await;
    }
}

fn ready_status(node: &Value) -> &str {
    match node.condition("Ready")["status"].str() {
        "" => "Unknown",
        status => status,
    }
}

fn has_taint(node: &Value, key: &str, effect: &str) -> bool {
    node["spec"]["taints"].items().iter().any(|taint| taint["key"] == key && taint["effect"] == effect)
}

impl Lifecycle {
    // ----- every node's own state: labels and NoSchedule taints -----

    async fn process(&self, name: &str) -> Result<(), ApiError> {
        let Some(node) = self.nodes.get("", name) else { return Ok(()) };
        self.sync_no_schedule(&node).await?;
        let mut labels = Value::map();
        for (followed, follower) in LABELS {
            if let Some(value) = node.label(followed)
                && node.label(follower) != Some(value)
            {
                labels.set(&[follower], value);
            }
        }
        if labels.is_empty() {
            return Ok(());
        }
        let patch = value!({"metadata": {"labels": labels}});
        self.client.merge_patch(&NODES, "", name, "", patch).await.map(|_| ())
    }

    async fn sync_no_schedule(&self, node: &Value) -> Result<(), ApiError> {
        let by_condition =
            TAINTS.iter().filter(|(kind, status, _)| node.condition(kind)["status"] == *status);
        let mut wanted: Vec<&str> = by_condition.map(|(_, _, key)| *key).collect();
        if node["spec"]["unschedulable"].bool() {
            wanted.push(UNSCHEDULABLE);
        }
        let is_ours = |taint: &Value| {
            let key = taint["key"].str();
            taint["effect"] == "NoSchedule"
                && (TAINTS.iter().any(|(_, _, k)| *k == key) || key == UNSCHEDULABLE)
        };
        let present = node["spec"]["taints"].items();
        let missing: Vec<&str> =
            wanted.iter().copied().filter(|key| !has_taint(node, key, "NoSchedule")).collect();
        let is_surplus = |taint: &Value| is_ours(taint) && !wanted.contains(&taint["key"].str());
        if missing.is_empty() && !present.iter().any(is_surplus) {
            return Ok(());
        }
        let now: Value = self.context.now().into();
        let kept = present.iter().filter(|taint| !is_surplus(taint)).cloned();
        let added =
            missing.iter().map(|key| value!({"key": *key, "effect": "NoSchedule", "timeAdded": &now}));
        self.write_taints(node, kept.chain(added).collect()).await
    }

    async fn write_taints(&self, node: &Value, taints: Vec<Value>) -> Result<(), ApiError> {
        let taints = if taints.is_empty() { Value::Null } else { taints.into() };
        let version = &node["metadata"]["resourceVersion"];
        let patch = value!({"metadata": {"resourceVersion": version}, "spec": {"taints": taints}});
        self.client.merge_patch(&NODES, "", node.name(), "", patch).await.map(|_| ())
    }

    // ----- node health -----

    /// Returns the nodes to evaluate, and forgets deleted ones.
    fn nodes_to_monitor(&self) -> Vec<Value> {
        let mut health = self.health.borrow_mut();
        if !self.context.world.has_fast_paths() {
            let nodes = self.nodes.list();
            let names: BTreeSet<&str> = nodes.iter().map(ObjectExt::name).collect();
            health.retain(|name, _| names.contains(name.as_str()));
            return nodes;
        }
        let mut roster = self.roster.borrow_mut();
        let mut nodes = Vec::new();
        for name in roster.due(&self.context.world.idle) {
            if let Some(node) = self.nodes.get("", &name) {
                nodes.push(node);
            } else {
                roster.forget(&name);
                health.remove(&*name);
            }
        }
        nodes
    }

    /// Stops looking at a healthy node while its Lease is renewed implicitly.
    fn let_rest(&self, node: &Value, zone: &Rc<str>) {
        let world = &self.context.world;
        if world.has_fast_paths()
            && world.idle.is_renewing(node.name())
            && self.nodes.get("", node.name()).is_some_and(|cached| cached.same(node))
        {
            self.roster.borrow_mut().rest(node.name(), zone);
        }
    }

    async fn monitor(&self) {
        let leases = self.leases.changes();
        let are_renewed = self.leases_seen.replace(leases) != leases;
        let nodes = self.nodes_to_monitor();
        let resting = |(zone, nodes): (&str, usize)| (zone.into(), true, nodes);
        let mut observed: Vec<(Rc<str>, bool, usize)> = self.roster.borrow().resting().map(resting).collect();

        for node in &nodes {
            if !are_renewed && let Some(zone) = self.zone_if_healthy(node) {
                self.let_rest(node, &zone);
                observed.push((zone, true, 1));
                continue;
            }

            match self.evaluate(node).await {
                Ok((before, after)) => {
                    if after != "True" && before == "True" {
                        self.mark_pods_not_ready(node.name()).await;
                    }

                    let zone: Rc<str> = zone_of(node).into();
                    let needs_taint = self.plan_taint(node, &after);
                    let is_healthy = before == "True" && after == "True" && !needs_taint;
                    if let Some(health) = self.health.borrow_mut().get_mut(node.name()) {
                        health.well = is_healthy.then(|| (node.clone(), zone.clone()));
                    }
                    if is_healthy {
                        self.let_rest(node, &zone);
                    }
                    observed.push((zone, after == "True", 1));
                }
                // The next check is in five seconds.
                Err(error) => {
                    self.context.sim().trace("node-judgement-failed", node.name(), || error.to_string());
                }
            }
        }

        let states = states(observed.iter().map(|(zone, ready, nodes)| (&**zone, *ready, *nodes)));
        let all_full =
            states.values().all(|(state, _)| *state == ZoneState::Full) && !self.context.has_bug("k8s-24200");
        let mut zones = self.zones.borrow_mut();
        for (zone, (state, size)) in states {
            zones.entry(zone).or_default().rate = rate(state, size, all_full);
        }
    }

    /// Returns the zone of a node that is unchanged, healthy and has a recent heartbeat.
    fn zone_if_healthy(&self, node: &Value) -> Option<Rc<str>> {
        self.consistency.ensure_ready(&ObjectKey::new("", "")).ok()?;
        let now = self.context.sim().now();
        let unsent = self.context.world.idle.last_renewal(node.name(), now);
        let mut health = self.health.borrow_mut();
        let seen = health.get_mut(node.name())?;
        let (known, zone) = seen.well.as_ref()?;
        if known != node {
            return None;
        }
        let zone = zone.clone();
        seen.record_skipped_renewal(unsent, now);
        (now <= seen.probed + self.monitor_grace()).then_some(zone)
    }

    fn monitor_grace(&self) -> std::time::Duration {
        if self.context.schema.version().minor() < 32 {
            NODE_MONITOR_GRACE_BEFORE_1_32
        } else {
            NODE_MONITOR_GRACE
        }
    }

    /// Evaluates one node. Returns its reported and its current Ready status.
    async fn evaluate(&self, node: &Value) -> Result<(String, String), NodeHealthError> {
        // While the cache is behind a live Lease read, no cached Lease can be trusted.
        self.consistency.ensure_ready(&ObjectKey::new("", ""))?;
        let before = ready_status(node).to_owned();
        let is_known = !node.condition("Ready").is_null();
        let grace = if is_known { self.monitor_grace() } else { NODE_STARTUP_GRACE };
        let last = self.probe(node);
        if self.context.sim().now() <= last + grace {
            return Ok((before.clone(), before));
        }
        self.check_lease(node.name()).await?;
        let now = self.context.now();
        let mut conditions = node["status"]["conditions"].clone();
        for kind in CONDITIONS {
            conditions = set_unknown(&conditions, kind, node, now);
        }
        if conditions == node["status"]["conditions"] {
            return Ok((before.clone(), before));
        }
        let next = node.clone().with(&["status", "conditions"], conditions);
        let updated = self.client.update_status(&NODES, &next).await?;
        let after = ready_status(&updated).to_owned();
        if let Some(health) = self.health.borrow_mut().get_mut(node.name()) {
            health.ready.clone_from(&after);
            health.heartbeat = updated.condition("Ready")["lastHeartbeatTime"].clone();
        }
        Ok((before, after))
    }

    /// If the gate is on, confirms with a live read that a cached Lease has expired.
    async fn check_lease(&self, node: &str) -> Result<(), NodeHealthError> {
        if !self.context.gates.enabled(BREAKER) {
            return Ok(());
        }
        let seen = self.health.borrow().get(node).map_or(0, |health| health.lease_revision);
        let live = match self.client.get(&LEASES, "kube-node-lease", node).await {
            Ok(live) => live.revision(),
            Err(error) if error.is_not_found() => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        if live == seen {
            return Ok(());
        }
        let leases = LEASES.group_resource();
        self.consistency.wrote_at(&ObjectKey::new("", ""), "", &leases, live);
        Err(ConsistencyError { resource: leases, wrote: live, read: seen }.into())
    }

    /// Records changes since the last check and returns the time of the latest one.
    fn probe(&self, node: &Value) -> Instant {
        let now = self.context.sim().now();
        let ready = node.condition("Ready");
        let lease = self.leases.get("kube-node-lease", node.name());
        let lease_revision = lease.as_ref().map_or(0, ObjectExt::revision);
        let renewed = lease.map_or(Value::Null, |lease| lease["spec"]["renewTime"].clone());
        let unsent = self.context.world.idle.last_renewal(node.name(), now);
        let mut health = self.health.borrow_mut();
        let seen = health.entry(node.name().to_owned()).or_insert_with(|| NodeHealth {
            well: None,
            probed: now,
            heartbeat: ready["lastHeartbeatTime"].clone(),
            ready: ready_status(node).to_owned(),
            renewed: renewed.clone(),
            unsent,
            lease_revision,
        });
        let is_alive = seen.heartbeat != ready["lastHeartbeatTime"]
            || seen.ready != ready_status(node)
            || (seen.renewed != renewed && !renewed.is_null());
        if seen.renewed != renewed && !renewed.is_null() {
            seen.lease_revision = lease_revision;
        }
        if is_alive {
            seen.probed = now;
            seen.heartbeat = ready["lastHeartbeatTime"].clone();
            ready_status(node).clone_into(&mut seen.ready);
            seen.renewed = renewed;
        }
        seen.record_skipped_renewal(unsent, now);
        seen.probed
    }

    async fn mark_pods_not_ready(&self, node: &str) {
        for pod in self.pods.on_node(node) {
            let ready = pod.condition("Ready");
            if ready["status"] != "True" {
                continue;
            }
            let condition =
                ready.clone().with(&["status"], "False").with(&["lastTransitionTime"], self.context.now());
            let conditions = with_condition(&pod["status"]["conditions"], &condition);
            let patch = value!({"metadata": {"uid": pod.uid()}, "status": {"conditions": conditions}});
            let written = self.client.merge_patch(&PODS, pod.namespace(), pod.name(), "status", patch).await;
            if let Err(error) = written {
                self.context.sim().trace("mark-failed", &pod.full_name(), || error.to_string());
            }
        }
    }

    // ----- NoExecute taints, rate-limited by zone -----

    /// Queues a change of a node's taints if its state requires one. Returns whether it does.
    fn plan_taint(&self, node: &Value, ready: &str) -> bool {
        let mut zones = self.zones.borrow_mut();
        let zone = zones.entry(zone_of(node)).or_default();
        let wanted = match ready {
            "True" => None,
            "False" => Some(NOT_READY),
            _ => Some(UNREACHABLE),
        };
        let has_other = [NOT_READY, UNREACHABLE]
            .iter()
            .any(|key| has_taint(node, key, "NoExecute") && wanted != Some(*key));
        let is_missing = wanted.is_some_and(|key| !has_taint(node, key, "NoExecute"));

        let name = node.name();
        if (is_missing || has_other) && !zone.nodes.iter().any(|queued| queued == name) {
            zone.nodes.push(name.to_owned());
            self.taint_planned.notify_all();
        }
        is_missing || has_other
    }

    async fn taint_regularly(self: Rc<Self>) {
        let ctx = self.context.sim().clone();
        loop {
            let is_idle = self.zones.borrow().values().all(|zone| zone.nodes.is_empty());
            if is_idle && self.context.world.has_fast_paths() {
                self.taint_planned.notified().await;
            }
            self.context.pause(TAINT_PERIOD).await;
            for name in self.due() {
                let Some(node) = self.nodes.get("", &name) else { continue };
                if let Err(error) = self.swap_no_execute(&node).await {
                    ctx.trace("taint-failed", &name, || error.to_string());
                }
            }
        }
    }

    /// Dequeues the nodes that are due. A recovered node bypasses its zone's rate limit.
    fn due(&self) -> Vec<String> {
        let now = self.context.sim().now();
        let mut due = Vec::new();
        let changes = self.nodes.changes();
        for zone in self.zones.borrow_mut().values_mut() {
            let may_go_on = zone.rate > 0.0 && zone.next.is_none_or(|next| next <= now);
            if !may_go_on && zone.seen == (changes, zone.nodes.len()) {
                continue;
            }
            let mut waiting = Vec::new();
            for name in zone.nodes.drain(..) {
                let recovered = self.nodes.get("", &name).is_none_or(|node| ready_status(&node) == "True");
                let may = zone.rate > 0.0 && zone.next.is_none_or(|next| next <= now);
                if recovered {
                    due.push(name);
                } else if may {
                    zone.next = Some(now + Duration::from_secs_f64(1.0 / zone.rate));
                    due.push(name);
                } else {
                    waiting.push(name);
                }
            }
            zone.nodes = waiting;
            zone.seen = (changes, zone.nodes.len());
        }
        due
    }

    async fn swap_no_execute(&self, node: &Value) -> Result<(), ApiError> {
        let wanted = match ready_status(node) {
            "True" => None,
            "False" => Some(NOT_READY),
            _ => Some(UNREACHABLE),
        };
        let is_ours = |taint: &&Value| {
            taint["effect"] == "NoExecute" && matches!(taint["key"].str(), NOT_READY | UNREACHABLE)
        };
        let present = node["spec"]["taints"].items();
        let mut taints: Vec<Value> = present
            .iter()
            .filter(|taint| !is_ours(taint) || wanted == taint["key"].as_str())
            .cloned()
            .collect();
        if let Some(key) = wanted
            && !has_taint(node, key, "NoExecute")
        {
            taints.push(value!({"key": key, "effect": "NoExecute", "timeAdded": self.context.now()}));
        }
        if taints.as_slice() == present {
            return Ok(());
        }
        self.write_taints(node, taints).await
    }
}

/// Returns the conditions of an unreachable node with one of them set to Unknown.
fn set_unknown(conditions: &Value, kind: &str, node: &Value, now: Time) -> Value {
    let present = node.condition(kind);
    let condition = if present.is_null() {
        value!({
            "type": kind, "status": "Unknown", "lastHeartbeatTime": &node["metadata"]["creationTimestamp"],
            "lastTransitionTime": now, "reason": "NodeStatusNeverUpdated",
            "message": "Kubelet never posted node status.",
        })
    } else if present["status"] == "Unknown" {
        return conditions.clone();
    } else {
        let mut condition = present.clone();
        condition.set(&["status"], "Unknown");
        condition.set(&["reason"], "NodeStatusUnknown");
        condition.set(&["message"], "Kubelet stopped posting node status.");
        condition.set(&["lastTransitionTime"], now);
        condition
    };
    with_condition(conditions, &condition)
}
