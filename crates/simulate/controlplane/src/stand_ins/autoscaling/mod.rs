//! The stand-in for Karpenter and Cluster Autoscaler, which adds nodes for unschedulable pods and never removes one.
//!
//! Where the input does not show whether the real autoscaler could add a node, the stand-in adds it anyway and records
//! its *doubt* on the Node. The simulation can then go on, and whatever runs on that node is not verified.

mod controller;
mod instance_sizes;
mod model;
mod node_groups;
mod node_pools;
mod plan;
mod process;
mod replacement;
mod status;
mod template;

pub(super) use process::start;

use super::{Purpose, StandIn, StandIns};
use crate::kinds::group_resource;
use controller::Controller;
use model::{Model, Zones};
use object::{CollectMap, ObjectExt, Text, Time, Value};
use plan::Planner;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use store::{Indexes, Snapshot};
use template::Template;
use view::View;
use view::node_autoscalers::{NODE_POOLS, NodeAutoscaler, karpenter_pool};
use view::placement::Resources;
use view::provider::is_of_on_demand_pool;

/// The annotations of an added Node: the name of its pool, and why the real autoscaler might not add it.
const ADDED_BY: &str = "seaworthy.dev/added-by";
const DOUBT: &str = "seaworthy.dev/not-verified";
/// The most nodes that are added to one copy.
const ADDED_MAX: usize = 2_000;
/// How much longer than its autoscaler's delay a pod may wait, before it is clear that it gets no node.
const PATIENCE: Duration = Duration::from_secs(90);
/// The most workloads with Pending pods in the input that are compared with the pools.
const STUCK_WORKLOADS_MAX: usize = 50;

/// What the input shows about the node autoscalers.
#[derive(Clone, Debug, Default)]
pub(super) struct Autoscaling {
    /// In the order in which they are tried.
    pools: Vec<Pool>,
    zones: Zones,
    zones_down: BTreeSet<String>,
    /// The UIDs of the pods for which the real autoscaler had time to add a node, and added none.
    stuck: BTreeSet<Text>,
}

/// A NodePool or a node group.
#[derive(Clone, Debug)]
struct Pool {
    /// As in `NodePool general`.
    subject: String,
    /// As in `Karpenter NodePool general`.
    name: String,
    controller: Arc<Controller>,
    /// The name in the label of its nodes, if it is Karpenter's.
    node_pool: Option<String>,
    /// The names of its nodes in the input.
    members: BTreeSet<Text>,
    /// The most capacity that it may have. The resource `nodes` counts its nodes.
    limits: Resources,
    /// Its capacity that has no Node in the input.
    unlisted: Resources,
    /// Why it might not add any node, as a clause.
    doubt: Option<String>,
    /// The kinds of nodes that it is known to get, smallest first.
    models: Vec<Model>,
    /// `None` if a new node is a plain copy of a model.
    template: Option<Template>,
}

impl Pool {
    fn new(controller: &Arc<Controller>, subject: String) -> Self {
        Self {
            name: format!("{} {subject}", controller.title()),
            subject,
            controller: controller.clone(),
            node_pool: None,
            members: BTreeSet::new(),
            limits: Resources::default(),
            unlisted: Resources::default(),
            doubt: None,
            models: Vec::new(),
            template: None,
        }
    }

    /// Returns a pool of which nothing is known, so that it may have any node that a pod asks for.
    fn unknown(controller: &Arc<Controller>, subject: String, doubt: String) -> Self {
        Self { doubt: Some(doubt), template: Some(Template::open()), ..Self::new(controller, subject) }
    }

    fn has(&self, node: &Value) -> bool {
        self.members.contains(node.name())
            || node.annotation(ADDED_BY) == Some(&self.name)
            || self.node_pool.is_some() && self.node_pool.as_deref() == karpenter_pool(node)
    }

    /// Returns the pods that have waited long enough at `now` for a node of this pool.
    fn due<'p>(&self, state: &Snapshot, pods: &[&'p Value], now: Time) -> Vec<&'p Value> {
        let delay = self.controller.delay();
        if pods.is_empty() || !self.controller.has_run_for(state, delay, now) {
            return Vec::new();
        }

        let is_due = |pod: &&Value| self.controller.serves(pod) && waited(pod, now) >= delay;
        pods.iter().copied().filter(is_due).collect()
    }
}

impl Autoscaling {
    /// `changed` names the NodePools that the real autoscaler has not seen in this form.
    fn learn(dump: &View, changed: &[&str], creates_groups: bool) -> Self {
        let mut pools = Vec::new();
        for kind in NodeAutoscaler::ALL {
            let is_on_demand = creates_groups && kind == NodeAutoscaler::ClusterAutoscaler;
            if !is_on_demand && !kind.is_installed(dump) {
                continue;
            }

            let Some(controller) = Controller::learn(dump, kind).map(Arc::new) else { continue };
            pools.extend(match kind {
                NodeAutoscaler::Karpenter => node_pools::learn(dump, &controller),
                NodeAutoscaler::ClusterAutoscaler => node_groups::learn(dump, &controller),
            });
            pools.extend(is_on_demand.then(|| node_groups::on_demand(&controller)));
        }
        let Some(delay) = pools.iter().map(|pool| pool.controller.delay()).max() else {
            return Self::default();
        };

        let is_stuck = |pod: &&Value| needs_node(pod) && waited(pod, dump.now()) > delay + PATIENCE;
        let stuck: Vec<&Value> = dump.list("pods").filter(is_stuck).collect();
        let uids = stuck.iter().map(|pod| pod.uid().into()).collect();

        let mut autoscaling = Self { pools, zones: Zones::learn(dump), stuck: uids, ..Self::default() };
        autoscaling.doubt_idle_pools(dump, &stuck, changed);
        autoscaling
    }

    /// A pool that should have added a node for a stuck pod has a problem that the input does not show, such as a quota.
    fn doubt_idle_pools(&mut self, dump: &View, stuck: &[&Value], changed: &[&str]) {
        let by_workload: BTreeMap<String, &Value> =
            stuck.iter().map(|pod| (super::workload_name(pod), *pod)).collect_map();

        let is_changed = |pool: &Pool| pool.node_pool.as_deref().is_some_and(|name| changed.contains(&name));

        let mut planner = Planner::new(self, dump.snapshot(), &[]);
        let mut doubts = BTreeMap::new();
        for pod in by_workload.into_values().take(STUCK_WORKLOADS_MAX) {
            for (at, pool) in self.pools.iter().enumerate().filter(|(_, pool)| !is_changed(pool)) {
                if pool.controller.serves(pod)
                    && planner.node_for(pod, &[at]).is_some_and(|new| new.doubt.is_none())
                {
                    let doubt =
                        format!("{} has added none for the Pending pod {}", pool.name, pod.full_name());
                    doubts.entry(at).or_insert(doubt);
                }
            }
        }

        for (at, doubt) in doubts {
            self.pools[at].doubt = Some(doubt);
        }
    }

    fn is_waiting(&self, pod: &Value) -> bool {
        needs_node(pod) && !self.stuck.contains(pod.uid())
    }

    fn longest_delay(&self) -> Duration {
        self.pools.iter().map(|pool| pool.controller.delay()).max().unwrap_or_default()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pools.is_empty()
    }
}

/// Returns whether the scheduler has found no node for a pod, not even by preemption.
fn needs_node(pod: &Value) -> bool {
    pod.node_name().is_empty()
        && pod.condition("PodScheduled")["reason"] == "Unschedulable"
        && pod["status"]["nominatedNodeName"].str().is_empty()
        && !pod.is_deleting()
        && !pod.is_finished()
        && pod.controller_of().is_none_or(|owner| owner.kind != "DaemonSet")
}

/// Returns how long a pod has been unschedulable.
fn waited(pod: &Value, now: Time) -> Duration {
    let since = pod.condition("PodScheduled")["lastTransitionTime"].as_time();
    since.or_else(|| pod["metadata"]["creationTimestamp"].as_time()).map_or(Duration::MAX, |at| now.since(at))
}

fn needs_new_node(doubt: &str) -> String {
    format!("it needs a new node, and {doubt}")
}

impl StandIns {
    /// Learns the node autoscalers again, as they are once the NodePools among some manifests are applied.
    pub fn apply_node_pools(&mut self, dump: &View, manifests: &[Value]) {
        let is_node_pool =
            |of: &&Value| of.kind() == "NodePool" && of.api_version().starts_with("karpenter.sh/");
        let mut state = dump.snapshot().clone();
        let mut changed = Vec::new();
        let mut unproven_classes = BTreeMap::new();

        for manifest in manifests.iter().filter(is_node_pool) {
            let present = dump.get(NODE_POOLS, "", manifest.name());
            let applied = present.unwrap_or(manifest).clone().with(&["spec"], &manifest["spec"]);
            // The API server rejects a manifest with an invalid name.
            if state.insert(&group_resource(NODE_POOLS), applied, &Indexes::kubernetes()).is_ok() {
                changed.push(manifest.name());
                unproven_classes
                    .extend(node_pools::unproven_class(dump, manifest).map(|class| (manifest.name(), class)));
            }
        }

        if changed.is_empty() {
            return;
        }
        self.learn_node_autoscalers(&View::new(state, dump.now()), &changed);

        for pool in &mut Arc::make_mut(&mut self.autoscaling).pools {
            if let Some(class) = pool.node_pool.as_deref().and_then(|name| unproven_classes.get(name)) {
                pool.doubt =
                    Some(format!("the input does not show that {class} of {} is Ready", pool.subject));
            }
        }
    }

    pub(super) fn learn_node_autoscalers(&mut self, dump: &View, changed: &[&str]) {
        // The saved run keys of scenarios must replay.
        let creates_groups =
            matches!(self.purpose, Purpose::Trial) && dump.list("nodes").any(is_of_on_demand_pool);
        let mut autoscaling = Autoscaling::learn(dump, changed, creates_groups);

        // Nothing would tell the clients of a served copy that a node is only a guess.
        autoscaling.pools.retain(|pool| !self.is_served() || pool.doubt.is_none());

        self.used.remove(&StandIn::Karpenter);
        self.used.remove(&StandIn::ClusterAutoscaler);
        for pool in &autoscaling.pools {
            self.note(pool.controller.stand_in(), &pool.subject);
        }
        self.autoscaling = Arc::new(autoscaling);
    }

    /// Keeps the autoscalers from adding nodes in a zone.
    pub fn take_zone_down(&mut self, zone: &str) {
        Arc::make_mut(&mut self.autoscaling).zones_down.insert(zone.to_owned());
    }

    /// Returns the autoscaled pool of a node, such as `Karpenter NodePool general`.
    pub fn pool_of(&self, node: &Value) -> Option<&str> {
        self.autoscaling.pools.iter().find(|pool| pool.has(node)).map(|pool| pool.name.as_str())
    }

    /// Returns how long a pod may wait for a new node; zero without an autoscaler.
    pub fn node_delay(&self) -> Duration {
        self.autoscaling.longest_delay()
    }

    /// Returns the pool that added a node to a simulation.
    pub fn added_by(node: &Value) -> Option<&str> {
        node.annotation(ADDED_BY)
    }

    /// Returns why the input does not show that the real autoscaler would have added a node.
    pub fn doubt_about(node: &Value) -> Option<&str> {
        node.annotation(DOUBT)
    }

    /// Returns why it is unknown whether a pod would get a node: it runs on a doubtful one, or still waits for a new one.
    pub fn unverified_node(&self, state: &Snapshot, pod: &Value, now: Time) -> Option<String> {
        let autoscaling = &*self.autoscaling;
        if autoscaling.is_empty() || !autoscaling.is_waiting(pod) {
            return Self::doubt_about(state.get("nodes", "", pod.node_name())?).map(needs_new_node);
        }

        // Planning is expensive, and a pool that the stand-in has already tried need not be tried again.
        let is_full = plan::added_count(state) >= ADDED_MAX;
        let is_untried = |pool: &Pool| {
            let enough = pool.controller.delay() + PATIENCE;
            is_full || waited(pod, now) < enough || !pool.controller.has_run_for(state, enough, now)
        };
        let pools = autoscaling.pools.iter().enumerate().filter(|(_, pool)| {
            pool.controller.serves(pod)
                && pool.controller.has_run_for(state, Duration::ZERO, now)
                && is_untried(pool)
        });
        let pools: Vec<usize> = pools.map(|(at, _)| at).collect();
        if pools.is_empty() {
            return None;
        }

        let new = Planner::new(autoscaling, state, &[]).node_for(pod, &pools)?;
        let pool = &autoscaling.pools[new.pool].name;
        let doubt = new.doubt.unwrap_or_else(|| format!("the simulation ended before {pool} added one"));
        Some(needs_new_node(&doubt))
    }
}
