//! Simulates one loss, and reads its effects from the state of the copy at the end.

use super::Cluster;
use super::effect::{Effect, Obstacle};
use super::groups::Screened;
use super::loss::{Kind, Loss, NODE_DELETED, is_in_cloud};
use super::sample::Sample;
use super::screening::{Prediction, evicted_after};
use super::workloads::WorkloadId;
use object::{CollectMap, GroupVersionResource, ObjectExt, Time, Value};
use report::ObjectRef;
use rules::harm::is_serving;
use scenario::simulation::{self, SimulationError};
use scenario::{InitialState, RecordOptions, ScenarioBuilder, Settings};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steps::{Action, Step, Target};
use view::View;

/// When the machines lose power; the copy's controllers have started by then.
const BEGIN: Duration = Duration::from_secs(60);
/// How long the copy runs after the last pod is due, for a volume to be detached by force or an autoscaler's own pod to move.
const MARGIN: Duration = Duration::from_mins(10);
/// The longest pause of a controller whose pods were rejected (client-go, `DefaultTypedControllerRateLimiter`).
const RETRY_MAX: Duration = Duration::from_secs(1_000);
/// What each lost pod adds, because controllers send at most 20 requests per second.
const PER_POD: Duration = Duration::from_millis(250);

/// Returns how long a loss must be simulated for everything that can recover to do so.
pub(super) fn length(cluster: &Cluster<'_>, screened: &Screened<'_>) -> Duration {
    let Screened { loss, prediction, is_unique, .. } = screened;
    let last_turn = loss.nodes.len().saturating_sub(1);
    let is_deleted = loss.deletes_nodes();

    let due = prediction.effects.iter().map(|effect| {
        let evicted = evicted_after(loss.pods[&effect.workload][0], last_turn).filter(|_| !is_deleted);
        let created = evicted.unwrap_or(NODE_DELETED);
        effect.settled_after.max(created + cluster.workloads.all[effect.workload].start)
    });

    let has_quota = loss.pods.keys().any(|id| cluster.workloads.all[*id].has_quota(cluster.view));
    let retries = if *is_unique || has_quota { RETRY_MAX } else { Duration::ZERO };

    let backlog = PER_POD * u32::try_from(loss.pod_count()).unwrap_or(u32::MAX);
    BEGIN
        + due.max().unwrap_or_default()
        + retries
        + backlog
        + cluster.state.stand_ins().node_delay()
        + MARGIN
}

/// Simulates a loss, and returns the copy at the end.
pub(super) fn run(
    cluster: &Cluster<'_>,
    loss: &Loss<'_>,
    sample: &Sample,
    length: Duration,
    seed: u64,
) -> Result<InitialState, SimulationError> {
    let stays =
        |name: &ObjectRef| cluster.workloads.find(name).is_none_or(|id| !sample.left_out.contains(&id));
    let state = cluster.bystanders.leave_out(cluster.state, stays);
    let state = match loss.kind {
        Kind::Node => state,
        Kind::Zone => state.without_zone(loss.name),
        // Deleting the pods one by one would let the last of them approve the replacement of the first.
        Kind::Webhook => state.only(|object| {
            let is_lost =
                || workload_id(cluster, cluster.view, object).is_some_and(|id| loss.pods.contains_key(&id));
            object.kind() != "Pod" || !is_lost()
        }),
    };

    let deletions = loss.nodes.iter().filter(|node| is_in_cloud(node)).map(|node| {
        let resource = GroupVersionResource::new("", "v1", "nodes");
        let target = Target { resource, namespace: String::new(), name: node.name().to_owned() };
        Step::new(node.name(), Action::Delete { target, propagation: None, grace_s: None })
            .at(BEGIN + NODE_DELETED)
    });

    let mut scenario =
        ScenarioBuilder::new("loss", "A part of the cluster is lost").run_length(length).steps(deletions);
    for node in &loss.nodes {
        scenario = scenario.machine_down(node.name(), BEGIN, length.saturating_sub(BEGIN));
    }

    let run =
        simulation::run_scenario(&state, scenario, &Settings::default(), seed, &RecordOptions::default())?;
    Ok(state.after(&run))
}

/// Returns the effects that a simulated loss had, also on the workloads that lost no pod to it directly.
pub(super) fn observe(
    cluster: &Cluster<'_>,
    loss: &Loss<'_>,
    prediction: &Prediction,
    sample: &Sample,
    end: &InitialState,
) -> Vec<Effect> {
    let view = end.view();
    let mut pods: BTreeMap<WorkloadId, Vec<&Value>> = BTreeMap::new();
    for pod in view.list("pods").filter(|pod| !pod.is_finished()) {
        if let Some(id) = workload_id(cluster, &view, pod) {
            pods.entry(id).or_default().push(pod);
        }
    }

    let observer = Observer {
        cluster,
        end,
        view: &view,
        lost_nodes: loss.nodes.iter().map(|node| node.name()).collect(),
        lost_at: cluster.state.now() + if loss.kind == Kind::Webhook { Duration::ZERO } else { BEGIN },
    };
    let predicted: BTreeMap<WorkloadId, &Effect> =
        prediction.effects.iter().map(|it| (it.workload, it)).collect_map();

    let effects = (0..cluster.workloads.all.len()).filter_map(|id| {
        if sample.left_out.contains(&id) {
            return predicted.get(&id).copied().cloned();
        }

        let pods = pods.get(&id).map_or(&[][..], Vec::as_slice);
        observer.effect(id, pods, predicted.get(&id).copied())
    });
    effects.collect()
}

/// Counts the Ready pods of each workload.
pub(super) fn count_ready(cluster: &Cluster<'_>, view: &View) -> BTreeMap<WorkloadId, usize> {
    let mut counts = BTreeMap::new();

    let serving = view.list("pods").filter(|pod| is_serving(view, pod));
    for id in serving.filter_map(|pod| workload_id(cluster, view, pod)) {
        *counts.entry(id).or_default() += 1;
    }
    counts
}

fn workload_id(cluster: &Cluster<'_>, view: &View, pod: &Value) -> Option<WorkloadId> {
    cluster.workloads.find(&rules::workload_of(view, pod))
}

struct Observer<'a> {
    cluster: &'a Cluster<'a>,
    end: &'a InitialState,
    view: &'a View,
    lost_nodes: BTreeSet<&'a str>,
    lost_at: Time,
}

impl Observer<'_> {
    /// Returns the effect on a workload with these pods in the end; `None` if it was not touched.
    fn effect(&self, id: WorkloadId, pods: &[&Value], predicted: Option<&Effect>) -> Option<Effect> {
        let workload = &self.cluster.workloads.all[id];
        let survivors = || pods.iter().filter(|pod| !self.lost_nodes.contains(pod.node_name()));
        let serving = || survivors().filter(|pod| is_serving(self.view, pod));

        let in_the_end = serving().count().min(workload.pods.len());
        let is_whole = in_the_end == workload.pods.len();
        if predicted.is_none() && is_whole {
            return None;
        }

        let mut ready: Vec<Duration> = serving().map(|pod| self.ready_after(pod)).collect();
        ready.sort_unstable();
        ready.truncate(in_the_end);

        // These include the pods that were still starting in the input.
        let ready_before = ready.iter().filter(|after| after.is_zero()).count();

        let new: Vec<&Value> = survivors().copied().filter(|pod| self.is_new(pod)).collect();
        let mut nodes = new.iter().filter_map(|pod| self.view.get("nodes", "", pod.node_name()));
        let added_by = nodes.find_map(|node| simulation::added_node(self.end, node));

        // A doubt about the node that a pod did get cannot excuse the pods that are missing.
        let mut doubtful =
            new.iter().filter(|pod| pod.node_name().is_empty() || in_the_end >= workload.needed);
        let unplaced = doubtful.find_map(|pod| simulation::unverified_placement(self.end, pod));
        let expected = predicted.and_then(|effect| effect.obstacle.clone());

        Some(Effect {
            workload: id,
            remaining: predicted.map_or(in_the_end, |effect| effect.remaining.max(ready_before)),
            in_the_end,
            up_after: ready.get(workload.needed - 1).copied().unwrap_or_default(),
            settled_after: ready.last().copied().unwrap_or_default(),
            obstacle: (!is_whole).then(|| expected.unwrap_or_else(|| self.obstacle(workload.pods[0], pods))),
            unverified: unplaced.or_else(|| predicted.filter(|_| is_whole)?.unverified.clone()),
            autoscaler: added_by.or_else(|| predicted.filter(|_| !is_whole)?.autoscaler.clone()),
            waits_for: None,
        })
    }

    fn is_new(&self, pod: &Value) -> bool {
        let old = self.cluster.view.get("pods", pod.namespace(), pod.name());
        old.is_none_or(|old| old.uid() != pod.uid())
    }

    fn ready_after(&self, pod: &Value) -> Duration {
        let since = pod.condition("Ready")["lastTransitionTime"].as_time();
        let since = since.filter(|since| *since > self.lost_at && self.is_new(pod));
        since.map_or(Duration::ZERO, |since| since.since(self.lost_at))
    }

    /// Finds out why a workload lacks pods, where screening saw no obstacle. `old` is one of its original pods.
    fn obstacle(&self, old: &Value, pods: &[&Value]) -> Obstacle {
        let waiting = pods.iter().find(|pod| self.is_new(pod) && !pod.is_ready() && !pod.is_deleting());
        if let Some(pod) = waiting {
            return super::operators::awaited_by(self.end, self.view, pod)
                .unwrap_or_else(|| of_waiting_pod(pod));
        }

        let owner = old
            .controller_of()
            .and_then(|owner| self.view.get("replicasets.apps", old.namespace(), owner.name));
        match owner.and_then(|owner| owner.condition("ReplicaFailure")["message"].as_str()) {
            Some(message) if message.contains("failed calling webhook") => Obstacle::Webhook,
            Some(message) => Obstacle::Other(format!("its new pods are rejected: {message}")),
            None if pods.iter().any(|pod| pod.is_deleting()) => Obstacle::Terminating,
            None => Obstacle::Other("its controller could not create new pods".to_owned()),
        }
    }
}

fn of_waiting_pod(pod: &Value) -> Obstacle {
    if !pod.node_name().is_empty() {
        let statuses = ["initContainerStatuses", "containerStatuses"].map(|list| pod["status"][list].items());
        let waiting =
            statuses.into_iter().flatten().find_map(|status| status["state"]["waiting"]["reason"].as_str());
        return Obstacle::Other(format!(
            "its new pod does not become Ready ({})",
            waiting.unwrap_or(pod.phase())
        ));
    }

    let message = pod.condition("PodScheduled")["message"].str();
    let reasons = message.split(" preemption:").next().unwrap_or_default();
    let has_any = |words: &[&str]| words.iter().any(|word| reasons.contains(word));

    if has_any(&["Insufficient", "Too many pods", "max volume count"]) {
        Obstacle::Capacity
    } else if has_any(&["pod anti-affinity", "pods anti-affinity", "topology spread", "free ports"]) {
        Obstacle::Spread
    } else {
        Obstacle::Other(format!("its new pod stays Pending: {reasons}"))
    }
}
