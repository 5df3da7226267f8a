//! Restarts pods of DaemonSets, which a drain leaves running.

use super::moving::{self, Move};
use super::pools::{Pool, pools};
use super::results::Trial;
use super::{Canary, Nodes, POLL, STUCK_MAX, choice};
use crate::live::{LiveClient, UpgradeError, UpgradeState, node, pods};
use crate::{LossyEviction, Plan, PlanStep};
use object::{ObjectExt, Time, Value};
use report::Finding;
use std::collections::BTreeSet;
use std::time::Duration;
use view::{PodSpec, Replicas, View, is_controlled_by};

impl<C: LiveClient> Canary<'_, C> {
    /// Restarts a pod of each DaemonSet on the nodes that a step has drained, once for each pool.
    pub(super) async fn restart_daemon_sets(
        &mut self,
        step: &PlanStep,
    ) -> Result<Vec<Finding>, UpgradeError> {
        let view = self.observe().await?;
        let chosen = self.choose_daemon_pods(&view, step);
        let moves = restart(self.cluster, self.plan, &chosen).await?;

        let mut findings = Vec::new();
        let mut arrived = Vec::new();
        for (pod, result) in chosen.into_iter().zip(moves) {
            findings.extend(self.record_move(rules::workload_of(&view, pod), pod, result, &mut arrived));
        }

        if !arrived.is_empty() {
            findings.extend(self.wait_until_ready(&view, &arrived).await?);
        }
        Ok(findings)
    }

    /// Returns the pods to restart, and records why other DaemonSets are left alone.
    fn choose_daemon_pods<'v>(&mut self, view: &'v View, step: &PlanStep) -> Vec<&'v Value> {
        let pools = pools(view, self.plan, &Nodes::of(view, self.release));
        let mut chosen = Vec::new();

        for (workload, pods) in choice::workloads(view) {
            if !is_controlled_by(pods[0], "DaemonSet") || self.results.has_failed(&workload) {
                continue;
            }

            let started = pods.iter().filter(|pod| self.tracker.started_by(pod).is_some());
            let mut tried: BTreeSet<&Pool<'_>> =
                started.filter_map(|pod| pools.get(pod.node_name())).collect();
            if !tried.is_empty() {
                self.results.set(workload.clone(), Trial::Ready);
            } else if !self.results.has(&workload) {
                self.results.skip(workload.clone(), "it has no pod on the upgraded nodes");
            }

            for pod in pods.into_iter().filter(|pod| is_in_step(pod, step)) {
                let Some(pool) = pools.get(pod.node_name()).filter(|pool| !tried.contains(pool)) else {
                    continue;
                };

                if let Some(reason) = obstacle(view, self.plan, pod) {
                    self.results.skip(workload.clone(), reason);
                } else if pod.is_ready() {
                    tried.insert(pool);
                    chosen.push(pod);
                } else {
                    self.results.skip(workload.clone(), choice::UNHEALTHY);
                }
            }
        }
        chosen
    }
}

fn is_in_step(pod: &Value, step: &PlanStep) -> bool {
    step.nodes().iter().any(|node| node == pod.node_name())
}

/// Returns why a pod must not be restarted.
fn obstacle(view: &View, plan: &Plan, pod: &Value) -> Option<&'static str> {
    if !plan.has_canary || !plan.restarts_daemon_sets {
        return Some("its pod kept running, and the plan lacks `restartDaemonSets: true`");
    }

    // The user has confirmed only what the drains lose.
    let has_empty_dir = PodSpec::of_pod(pod).volumes().iter().any(|volume| !volume["emptyDir"].is_null());
    if has_empty_dir && (plan.stops_for_empty_dir_data || LossyEviction::would_lose_data(pod)) {
        return Some(choice::LOSES_DATA);
    }

    let daemon_set = rules::harm::object_of(view, &rules::workload_of(view, pod))?;
    let replicas = Replicas::of(daemon_set);
    let is_held_back =
        daemon_set["spec"]["updateStrategy"]["type"] == "OnDelete" && replicas.updated < replicas.current;
    is_held_back.then_some("a restart could apply a template that is not rolled out")
}

fn replacement<'p>(old: &Value, pods: &'p [Value]) -> Option<&'p Value> {
    let owner = old.controller_of()?;

    pods.iter().find(|pod| {
        pod.node_name() == old.node_name()
            && pod.uid() != old.uid()
            && pod.controller_of().is_some_and(|its| its.uid == owner.uid)
    })
}

/// Evicts pods, and waits until each has a replacement on its node.
async fn restart(cluster: &impl LiveClient, plan: &Plan, old: &[&Value]) -> Result<Vec<Move>, UpgradeError> {
    let mut moves = Vec::new();
    for pod in old {
        moves.push(moving::evict(cluster, pod).await);
    }

    // A DaemonSet replaces a pod only when it is gone.
    let grace = old.iter().map(|pod| pod["spec"]["terminationGracePeriodSeconds"].int().unsigned_abs()).max();
    let deadline = cluster.elapsed() + plan.drain_timeout + Duration::from_secs(grace.unwrap_or(0));

    while moves.iter().any(|it| matches!(it, Move::NotReplaced)) && cluster.elapsed() < deadline {
        cluster.sleep(POLL).await;

        let pods = pods::list(cluster, "").await?;
        for (pod, result) in old.iter().zip(&mut moves) {
            if let Some(new) = replacement(pod, &pods) {
                *result = Move::Arrived(new.clone());
            }
        }
    }
    Ok(moves)
}

/// Replaces the DaemonSet pods that the upgrade has created on the nodes of a step that was just rolled back.
///
/// The old kubelet would adopt them with whatever the new one has broken. The checks after the step judge the result.
pub(in crate::live) async fn restore_daemon_sets(
    cluster: &impl LiveClient,
    plan: &Plan,
    step: &PlanStep,
    before: &View,
    state: &UpgradeState,
) -> Result<(), UpgradeError> {
    let began = Time::parse(&state.taken).unwrap_or_default();
    let unchanged = Nodes::of(before, step.to);
    let is_affected = |pod: &&Value| {
        is_in_step(pod, step)
            && is_controlled_by(pod, "DaemonSet")
            && Time::parse(pod["metadata"]["creationTimestamp"].str()).is_ok_and(|created| created >= began)
            && !(unchanged.hosts(pod) && pod.is_ready())
            && obstacle(before, plan, pod).is_none()
    };

    let old: Vec<&Value> = before.list("pods").filter(is_affected).collect();
    if old.is_empty() {
        return Ok(());
    }

    // A node that was replaced has taken its pods with it.
    let nodes = node::list(cluster).await?;
    let old: Vec<&Value> =
        old.into_iter().filter(|pod| nodes.iter().any(|node| node.name() == pod.node_name())).collect();
    restart(cluster, plan, &old).await?;

    let restarted = cluster.elapsed();
    loop {
        let pods = pods::list(cluster, "").await?;
        let waited = cluster.elapsed().saturating_sub(restarted);
        let is_starting = |pod: &Value| !pod.is_ready() && (waited < STUCK_MAX || !pods::is_stuck(pod));

        if waited >= plan.drain_timeout
            || !old.iter().filter_map(|pod| replacement(pod, &pods)).any(is_starting)
        {
            return Ok(());
        }
        cluster.sleep(POLL).await;
    }
}
