//! The canary: starts each workload on the upgraded nodes, while the others still serve.
//!
//! A drained node is empty after its upgrade, so it proves nothing until pods run on it. The canary works after every step that
//! upgrades nodes, so that a workload of another node pool is tried as soon as a node of that pool is upgraded.
//!
//! Every pod template is a gap until its containers have started on an upgraded node. If the plan has no canary, this module
//! changes nothing, and only records the starts that the drains cause.

mod choice;
mod cron_jobs;
mod daemon_sets;
mod health;
mod isolation;
mod job;
mod moving;
mod pools;
mod results;
mod starts;

pub(super) use choice::healthy_workloads;
pub(super) use daemon_sets::restore_daemon_sets;
pub use isolation::Enforcement;

use super::{LiveClient, Prober, UpgradeError, UpgradeState, retry};
use crate::{LossyEviction, Plan, PlanStep, Release};
use choice::Chooser;
use moving::Move;
use object::{ObjectExt, Time, Value};
use report::{Finding, ObjectRef};
use results::{CanaryResults, Trial};
use rules::comparison::Observations;
use serde::{Deserialize, Serialize};
use starts::{StartTracker, Started, kubelet_version};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steps::Client;
use view::View;

const POLL: Duration = Duration::from_secs(2);
/// How long a container may keep failing to start. One crash, while a dependency restarts, is no failure.
const STUCK_MAX: Duration = Duration::from_secs(60);

/// The nodes whose kubelet has the target version.
struct Nodes {
    upgraded: BTreeSet<String>,
}

impl Nodes {
    fn of(view: &View, release: Release) -> Self {
        let is_upgraded = |node: &&Value| release.is(kubelet_version(node));
        Self { upgraded: view.list("nodes").filter(is_upgraded).map(|node| node.name().to_owned()).collect() }
    }

    fn hosts(&self, pod: &Value) -> bool {
        self.upgraded.contains(pod.node_name())
    }
}

/// Returns the version that the nodes have after a plan, if it upgrades any.
fn node_release(plan: &Plan) -> Option<Release> {
    plan.steps.iter().rfind(|step| !step.nodes().is_empty()).map(|step| step.to)
}

async fn snapshot(cluster: &impl Client) -> Result<View, UpgradeError> {
    retry(cluster, async || Ok(cluster.snapshot().await?)).await
}

/// Removes the cordons and the Jobs of a canary, from this run or from one that was killed.
pub async fn clean_up(cluster: &impl Client) -> Result<(), UpgradeError> {
    let restored = moving::restore_cordons(cluster).await;

    // Most plans need no permission for Jobs, and a Job that remains has a deadline and a TTL.
    drop(job::delete_leftovers(cluster).await);
    restored
}

/// What the canary remembers between runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct CanaryState {
    started: Started,
    started_by_node: BTreeMap<String, Started>,
    /// The runs that have completed on old nodes, by the namespace and name of the CronJob.
    cron_jobs: BTreeMap<String, Observations>,
    /// Why the plan's other CronJobs have none. Each run tries them again.
    #[serde(skip)]
    without_baseline: BTreeMap<ObjectRef, String>,
}

impl CanaryState {
    /// After a rollback, the nodes may be upgraded in another way.
    pub(super) fn forget_starts(&mut self) {
        self.started = Started::default();
        self.started_by_node.clear();
    }

    fn add_start(&mut self, node: &str, version: &str, workload: ObjectRef) {
        self.started_by_node.entry(node.to_owned()).or_default().add(version, workload.clone());
        self.started.add(version, workload);
    }

    fn remove_starts(&mut self, workload: &ObjectRef) {
        for started in self.started_by_node.values_mut().chain([&mut self.started]) {
            started.remove(workload);
        }
    }
}

/// Returns whether findings stop the upgrade, after the user's waivers.
type Stops<'a> = &'a dyn Fn(&[Finding]) -> bool;

pub(super) struct Canary<'a, C> {
    cluster: &'a C,
    plan: &'a Plan,
    progress: &'a (dyn Fn(&str) + Sync),
    /// The version to which nodes are being upgraded.
    release: Release,
    /// The workloads that were healthy before the upgrade.
    watched: BTreeSet<ObjectRef>,
    pub(super) state: CanaryState,
    tracker: StartTracker,
    results: CanaryResults,
    /// The restart counts of the watched pods when they were last seen ready, by UID.
    restarts: BTreeMap<String, i64>,
    /// The pods that the latest step has evicted.
    pub(super) evicted: BTreeSet<ObjectRef>,
}

impl<'a, C: LiveClient> Canary<'a, C> {
    /// Returns `None` if the plan upgrades no nodes.
    pub(super) fn new(
        cluster: &'a C,
        plan: &'a Plan,
        state: &UpgradeState,
        progress: &'a (dyn Fn(&str) + Sync),
    ) -> Option<Self> {
        Some(Self {
            cluster,
            plan,
            progress,
            release: node_release(plan)?,
            watched: state.healthy.clone(),
            state: state.canary.clone(),
            tracker: StartTracker::new(Time::parse(&state.taken).unwrap_or_default()),
            results: CanaryResults::new(&state.canary.without_baseline),
            restarts: BTreeMap::new(),
            evicted: BTreeSet::new(),
        })
    }

    /// Records the workloads whose containers have started.
    pub(super) fn note(&mut self, view: &View) {
        self.tracker.note(view);

        for pod in view.list("pods") {
            let Some(version) = self.tracker.started_by(pod) else { continue };
            let workload = rules::workload_of(view, pod);

            if !self.results.has_failed(&workload) {
                self.state.add_start(pod.node_name(), version, workload);
            }
        }
    }

    async fn observe(&mut self) -> Result<View, UpgradeError> {
        let view = snapshot(self.cluster).await?;
        self.note(&view);
        Ok(view)
    }

    /// Returns what still fails on the upgraded nodes, so that a resumed run does not drain more of the others.
    pub(super) async fn before_step(
        &mut self,
        view: &View,
        step: &PlanStep,
        prober: &impl Prober,
    ) -> Result<Vec<Finding>, UpgradeError> {
        // Each minor version has a canary of its own.
        if !step.nodes().is_empty() && step.to != self.release {
            self.release = step.to;
            self.results = CanaryResults::new(&self.state.without_baseline);
        }

        self.note(view);
        self.show_progress();
        if !self.plan.has_canary || step.nodes().is_empty() {
            return Ok(Vec::new());
        }

        let mut findings = self.wait_until_ready(view, &[]).await?;
        findings.extend(self.test_isolation(view, prober).await);
        if !Nodes::of(view, self.release).upgraded.is_empty() {
            let untried = self.plan.cron_jobs.iter().filter(|it| !self.results.has(it)).collect();
            findings.extend(self.run_cron_jobs(untried).await?);
        }
        Ok(findings)
    }

    /// Starts the workloads on the nodes that a step has upgraded. DaemonSets come first, because the others depend on them.
    pub(super) async fn try_workloads(
        &mut self,
        step: &PlanStep,
        prober: &impl Prober,
        stops: Stops<'_>,
    ) -> Result<Vec<Finding>, UpgradeError> {
        if !self.plan.has_canary {
            return Ok(Vec::new());
        }

        self.restarts.clear();
        self.results.enforcement.retain(|node, _| !step.nodes().contains(node));
        let view = self.observe().await?;
        let mut findings = self.wait_until_ready(&view, &[]).await?;

        if !stops(&findings) {
            findings.extend(self.restart_daemon_sets(step).await?);
        }
        // One of those DaemonSets may be the network plugin.
        if !stops(&findings) {
            findings.extend(self.test_isolation(&view, prober).await);
        }
        if !stops(&findings) {
            findings.extend(self.move_replicas(stops).await?);
        }
        if !stops(&findings) {
            let untried = self.plan.cron_jobs.iter().filter(|it| !self.results.was_tried(it)).collect();
            findings.extend(self.run_cron_jobs(untried).await?);
        }

        self.show_progress();
        Ok(findings)
    }

    fn show_progress(&mut self) {
        for line in self.results.new_progress() {
            (self.progress)(&line);
        }
    }

    /// Moves a replica of each workload that has none on the upgraded nodes yet, and waits until they are ready.
    async fn move_replicas(&mut self, stops: Stops<'_>) -> Result<Vec<Finding>, UpgradeError> {
        let mut findings = Vec::new();
        let mut evicted_workloads = BTreeSet::new();

        // Workloads that share a PDB can only move one after another.
        while !stops(&findings) {
            let view = self.observe().await?;
            let nodes = Nodes::of(&view, self.release);
            let chosen = self.choose(&view, &nodes, &evicted_workloads);
            if chosen.is_empty() {
                break;
            }

            let count_before = evicted_workloads.len();
            let mut arrived = Vec::new();
            for (workload, result) in
                moving::move_pods(self.cluster, &view, &nodes, &chosen, self.plan.drain_timeout).await?
            {
                let pod = chosen[&workload];
                if !matches!(result, Move::Refused(_)) {
                    evicted_workloads.insert(workload.clone());
                    findings.extend(LossyEviction::of(pod).map(|lossy| lossy.lost()));
                }
                findings.extend(self.record_move(workload, pod, result, &mut arrived));
            }

            findings.extend(self.wait_until_ready(&view, &arrived).await?);
            if evicted_workloads.len() == count_before {
                break;
            }
        }
        Ok(findings)
    }

    /// Adds the replacement of a pod to `arrived`, or records why there is none.
    fn record_move(
        &mut self,
        workload: ObjectRef,
        pod: &Value,
        result: Move,
        arrived: &mut Vec<Value>,
    ) -> Option<Finding> {
        if !matches!(result, Move::Refused(_)) {
            self.evicted.insert(ObjectRef::of(pod));
        }

        match result {
            Move::Arrived(new) => arrived.push(new),
            Move::Refused(reason) | Move::Missed(reason) => self.results.skip(workload, reason),
            Move::NotReplaced => {
                let title = format!("no pod has replaced {}, which was evicted for the canary", pod.name());
                return Some(self.fail(workload, title));
            }
        }
        None
    }

    /// Returns the pods to evict, and records why the other workloads need no move or cannot have one.
    fn choose<'v>(
        &mut self,
        view: &'v View,
        nodes: &Nodes,
        evicted: &BTreeSet<ObjectRef>,
    ) -> BTreeMap<ObjectRef, &'v Value> {
        let mut chooser = Chooser::new(view, self.plan, nodes);
        let mut chosen = BTreeMap::new();
        let started = self.state.started.on(self.release);

        for (workload, pods) in choice::workloads(view) {
            // If its last old pod is gone, it is too late for a canary, and an earlier result stands.
            let is_late = pods.iter().all(|pod| nodes.hosts(pod)) && self.results.has(&workload);
            if is_late || view::is_controlled_by(pods[0], "DaemonSet") || self.results.has_failed(&workload) {
                continue;
            }

            let trial = match pods.iter().find(|pod| nodes.hosts(pod)) {
                Some(_) if started.contains(&workload) => Trial::Ready,
                Some(pod) if !pod.is_ready() => Trial::NotTried(choice::UNHEALTHY.to_owned()),
                Some(_) => Trial::NotTried(choice::KEPT_RUNNING.to_owned()),
                None if evicted.contains(&workload) => continue,
                None => match chooser.choose(&pods) {
                    Ok(pod) => {
                        chosen.insert(workload, pod);
                        continue;
                    }
                    Err(reason) => Trial::NotTried(reason),
                },
            };
            self.results.set(workload, trial);
        }
        chosen
    }
}
