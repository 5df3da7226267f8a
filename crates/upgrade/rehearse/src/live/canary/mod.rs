//! The canary: tries one replica of each workload on the upgraded nodes, while the others still serve.
//!
//! A drained node is empty after its upgrade, so it proves nothing until pods run on it. The canary works after every step that
//! upgrades nodes, so that a workload of another node pool is tried as soon as a node of that pool is upgraded.

mod choice;
mod moving;
mod results;

pub(super) use choice::healthy_workloads;
pub use moving::restore_cordons;

use super::{LiveClient, UpgradeError, pods, retry};
use crate::codes;
use crate::{LossyEviction, Plan, Release};
use choice::Chooser;
use moving::Move;
use object::{ObjectExt, Time, Value};
use report::{Evidence, Finding, ObjectRef, Outcome};
use results::{CanaryResults, Trial};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use view::View;

const POLL: Duration = Duration::from_secs(2);
/// How long a container may keep failing to start. One crash, while a dependency restarts, is no failure.
const STUCK_MAX: Duration = Duration::from_secs(60);
/// How many events a finding quotes.
const EVENTS_MAX: usize = 3;

/// The nodes whose kubelet has the target version.
struct Nodes {
    upgraded: BTreeSet<String>,
}

impl Nodes {
    fn of(view: &View, release: Release) -> Self {
        let is_upgraded = |node: &&Value| release.is(node["status"]["nodeInfo"]["kubeletVersion"].str());
        Self { upgraded: view.list("nodes").filter(is_upgraded).map(|node| node.name().to_owned()).collect() }
    }

    fn hosts(&self, pod: &Value) -> bool {
        self.upgraded.contains(pod.node_name())
    }
}

pub(super) struct Canary<'a, C> {
    cluster: &'a C,
    plan: &'a Plan,
    /// When the upgrade began.
    began: Time,
    /// The workloads that were healthy before the upgrade.
    watched: BTreeSet<ObjectRef>,
    pub(super) results: CanaryResults,
    /// The restart counts of the watched pods when they were last seen ready, by UID.
    restarts: BTreeMap<String, i64>,
    /// The pods that the latest step has evicted.
    pub(super) evicted: BTreeSet<ObjectRef>,
}

impl<'a, C: LiveClient> Canary<'a, C> {
    pub(super) fn new(cluster: &'a C, plan: &'a Plan, began: Time, healthy: BTreeSet<ObjectRef>) -> Self {
        Self {
            cluster,
            plan,
            began,
            watched: healthy,
            results: CanaryResults::default(),
            restarts: BTreeMap::new(),
            evicted: BTreeSet::new(),
        }
    }

    async fn snapshot(&self) -> Result<View, UpgradeError> {
        retry(self.cluster, async || Ok(self.cluster.snapshot().await?)).await
    }

    /// Moves a replica of each workload that has none on the upgraded nodes yet, and waits until they are ready.
    pub(super) async fn try_workloads(&mut self, release: Release) -> Result<Vec<Finding>, UpgradeError> {
        self.restarts.clear();
        let mut findings = self.wait_until_ready(&self.snapshot().await?, release, &[]).await?;
        let mut evicted_workloads = BTreeSet::new();

        // Workloads that share a PDB can only move one after another.
        while !findings.iter().any(|finding| finding.outcome == Outcome::Fail) {
            let view = self.snapshot().await?;
            let nodes = Nodes::of(&view, release);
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
                    self.evicted.insert(ObjectRef::of(pod));
                    findings.extend(LossyEviction::of(pod).map(|lossy| lossy.lost()));
                }

                match result {
                    Move::Arrived(pod) => arrived.push(pod),
                    Move::Refused(reason) | Move::Missed(reason) => {
                        self.results.set(workload, Trial::NotTried(reason))
                    }
                    Move::NotReplaced => {
                        let title =
                            format!("no pod has replaced {}, which was evicted for the canary", pod.name());
                        findings.push(self.fail(workload, title));
                    }
                }
            }

            findings.extend(self.wait_until_ready(&view, release, &arrived).await?);
            if evicted_workloads.len() == count_before {
                break;
            }
        }
        Ok(findings)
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

        for (workload, pods) in choice::workloads(view) {
            // If its last old pod is gone, it is too late for a canary, and an earlier result stands.
            let is_late = pods.iter().all(|pod| nodes.hosts(pod)) && self.results.has(&workload);
            if is_late || self.results.has_failed(&workload) {
                continue;
            }

            let trial = match pods.iter().find(|pod| nodes.hosts(pod)) {
                Some(pod) if !pod.is_ready() => {
                    Trial::NotTried("it was not healthy before the upgrade".to_owned())
                }
                Some(pod) if !self.has_started_anew(pod) => {
                    Trial::NotTried("its pod kept running during the upgrade".to_owned())
                }
                Some(_) => Trial::Ready,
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

    /// A drain leaves the pods of DaemonSets, and a new kubelet does not restart their containers.
    fn has_started_anew(&self, pod: &Value) -> bool {
        let is_new = |status: &Value| {
            Time::parse(status["state"]["running"]["startedAt"].str()).is_ok_and(|at| at >= self.began)
        };
        steps::is_evicted_by_drain(pod) || pod["status"]["containerStatuses"].items().iter().all(is_new)
    }

    /// Waits until the pods of healthy workloads are ready, and returns a failure for each other one on an upgraded node.
    ///
    /// The pods elsewhere matter too, because a workload cannot spare a replica while one that a drain has evicted still starts.
    /// The pods in `arrived` are judged even if a kubelet has rejected them. Other failed pods may be old.
    pub(super) async fn wait_until_ready(
        &mut self,
        view: &View,
        release: Release,
        arrived: &[Value],
    ) -> Result<Vec<Finding>, UpgradeError> {
        let nodes = Nodes::of(view, release);
        let deadline = self.cluster.elapsed() + self.plan.drain_timeout;
        let has_arrived = |pod: &Value| arrived.iter().any(|other| other.uid() == pod.uid());

        let mut failures: Vec<(Finding, Value)> = Vec::new();
        let mut stuck_since = BTreeMap::new();
        loop {
            let pods = pods::list(self.cluster, "").await?;
            let now = self.cluster.elapsed();
            let mut is_waiting = false;

            for pod in pods.iter().filter(|pod| !pod.is_finished() || has_arrived(pod)) {
                let workload = rules::workload_of(view, pod);
                if !self.watched.contains(&workload) && !has_arrived(pod)
                    || self.results.has_failed(&workload)
                {
                    continue;
                }

                if pod.is_ready() {
                    if nodes.hosts(pod) {
                        self.restarts.entry(pod.uid().to_owned()).or_insert(pods::restarts(pod));
                    }
                    if has_arrived(pod) {
                        self.results.set(workload, Trial::Ready);
                    }
                    continue;
                }

                let is_stuck = (pods::is_stuck(pod) || pods::unschedulable(pod).is_some())
                    && now
                        >= *stuck_since.entry((pod.uid().to_owned(), nodes.hosts(pod))).or_insert(now)
                            + STUCK_MAX;
                if !is_stuck && !pod.is_finished() && now < deadline {
                    is_waiting = true;
                } else if nodes.hosts(pod) {
                    failures.push((self.fail_for_pod(workload, pod, "does not become ready"), pod.clone()));
                }
            }

            if !is_waiting {
                return self.with_events(failures).await;
            }
            self.cluster.sleep(POLL).await;
        }
    }

    /// Judges the pods on the upgraded nodes again after the soak time, in which they must not have crashed.
    pub(super) async fn check_after_soak(&mut self, release: Release) -> Result<Vec<Finding>, UpgradeError> {
        let view = self.snapshot().await?;
        let restarts = std::mem::take(&mut self.restarts);

        let mut failures = Vec::new();
        for pod in view.list("pods").filter(|pod| !pod.is_deleting()) {
            let workload = rules::workload_of(&view, pod);
            let has_crashed = restarts.get(pod.uid()).is_some_and(|before| pods::restarts(pod) > *before);
            if has_crashed && !self.results.has_failed(&workload) {
                failures.push((self.fail_for_pod(workload, pod, "has restarted"), pod.clone()));
            }
        }

        let mut findings = self.with_events(failures).await?;
        findings.extend(self.wait_until_ready(&view, release, &[]).await?);
        Ok(findings)
    }

    fn fail_for_pod(&mut self, workload: ObjectRef, pod: &Value, what: &str) -> Finding {
        let title =
            format!("pod {} {what} on upgraded node {}: {}", pod.name(), pod.node_name(), pods::problem(pod));
        self.fail(workload, title).affecting([ObjectRef::new("v1", "Pod", pod.namespace(), pod.name())])
    }

    fn fail(&mut self, workload: ObjectRef, title: String) -> Finding {
        self.results.set(workload.clone(), Trial::Failed);

        Finding::new(codes::UPGRADE_CANARY_FAILED, Outcome::Fail, workload, title)
            .because("draining the other nodes would take this workload down")
            .remedy("fix the workload or choose another release, then resume; or roll back")
    }

    /// Adds the warnings about each pod to its finding.
    async fn with_events(&self, failures: Vec<(Finding, Value)>) -> Result<Vec<Finding>, UpgradeError> {
        if failures.is_empty() {
            return Ok(Vec::new());
        }

        let view = self.snapshot().await?;
        let add_events = |(finding, pod): (Finding, Value)| {
            let warnings = view.events_about(pod.uid()).filter(|event| event["type"] == "Warning");
            warnings.take(EVENTS_MAX).fold(finding, |finding, event| {
                let message = event["message"].as_str().unwrap_or(event["note"].str());
                finding.evidence(Evidence::new(format!("event {}", event["reason"].str()), message))
            })
        };
        Ok(failures.into_iter().map(add_events).collect())
    }
}
