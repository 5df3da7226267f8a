//! Predicts a loss without a simulation, by offering each lost pod to the scheduler's filters.

use super::Cluster;
use super::effect::{Effect, Obstacle};
use super::loss::{Kind, Loss, NODE_DELETED, is_in_cloud, taint_delay};
use super::roles;
use super::without_room::WithoutRoom;
use super::workloads::WorkloadId;
use controlplane::constants::{FORCE_DETACH, NODE_MONITOR_GRACE, POD_GC_QUARANTINE};
use controlplane::scheduler::{DryRun, cannot_judge, tolerates};
use object::{CollectMap, ObjectExt, OrderBy, Value, value};
use rules::harm::belongs_to_node;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;
use view::placement::{Rejection, matches_selector};
use view::{PodSpec, View};

/// A pod that waits longer than this on an unreachable node counts as never evicted.
const TOLERATION_MAX: Duration = Duration::from_hours(2);

/// What screening expects of one loss.
pub(super) struct Prediction {
    pub(super) effects: Vec<Effect>,
    /// Why the control plane stops, if it does.
    pub(super) control_plane: Option<String>,
    /// Whether the other nodes are so full that the result may depend on the order in which pods are scheduled.
    pub(super) is_tight: bool,
    /// Whether a pod that did get a node took the last room for one like it.
    pub(super) is_contended: bool,
}

pub(super) struct Screening<'a> {
    cluster: &'a Cluster<'a>,
    scheduler: DryRun,
    /// Whether the current loss leaves a node that satisfies the node affinity of a PV, by that affinity as JSON.
    reachable: BTreeMap<String, bool>,
    without_room: WithoutRoom<'a>,
}

impl<'a> Screening<'a> {
    pub(super) fn new(cluster: &'a Cluster<'a>) -> Self {
        let mut scheduler = DryRun::of_version(cluster.state.stored(), cluster.state.version());

        // These are gone long before a lost pod is evicted.
        for pod in cluster.view.list("pods").filter(|pod| pod.is_deleting()) {
            scheduler.remove_pod(pod);
        }
        Self { cluster, scheduler, reachable: BTreeMap::new(), without_room: WithoutRoom::new(cluster.view) }
    }

    pub(super) fn predict(&mut self, loss: &Loss<'_>) -> Prediction {
        if let Some(reason) = self.cluster.control_plane.stops_without(&loss.nodes) {
            let effects =
                loss.pods.keys().map(|id| self.effect(loss, *id, &[], Some(Obstacle::ControlPlane)));
            return Prediction {
                effects: effects.collect(),
                control_plane: Some(reason),
                is_tight: false,
                is_contended: false,
            };
        }
        if loss.kind == Kind::Webhook {
            let effects = loss.pods.keys().map(|id| self.restart(loss, *id));
            return Prediction {
                effects: effects.collect(),
                control_plane: None,
                is_tight: false,
                is_contended: false,
            };
        }

        // Removing a Node is costly, and matters only if it would hold back a spread constraint as an empty domain.
        let prediction = self.reschedule(loss, false);
        let is_spread = |effect: &Effect| effect.obstacle == Some(Obstacle::Spread);
        if prediction.effects.iter().any(is_spread) && loss.nodes.iter().any(|node| is_in_cloud(node)) {
            return self.reschedule(loss, true);
        }
        prediction
    }

    /// Predicts whether the pods of a webhook return after they were all deleted.
    fn restart(&self, loss: &Loss<'_>, id: WorkloadId) -> Effect {
        let pods = &loss.pods[&id];
        let blocks = |webhook: &&Value| roles::intercepts(self.cluster.view, webhook, pods[0]);

        if pods[0].owners().next().is_none() {
            self.effect(loss, id, &[], Some(Obstacle::NoController))
        } else if loss.webhooks.iter().any(blocks) {
            self.effect(loss, id, &[], Some(Obstacle::Webhook))
        } else {
            self.effect(loss, id, &vec![Duration::ZERO; pods.len()], None)
        }
    }

    /// Takes the nodes away, places their pods on the others, and then restores the scheduler's cache.
    fn reschedule(&mut self, loss: &Loss<'_>, removes_nodes: bool) -> Prediction {
        let Cluster { view, workloads, .. } = self.cluster;
        self.cut_power(loss, removes_nodes);
        self.reachable.clear();
        self.without_room.clear();

        // The node controller taints the nodes of a zone one after the other.
        let turns: BTreeMap<&str, usize> =
            loss.nodes.iter().enumerate().map(|(at, node)| (node.name(), at)).collect_map();
        let mut order: Vec<WorkloadId> = loss.pods.keys().copied().collect();
        order.order_by_key(|id| Reverse(workloads.all[*id].pods[0]["spec"]["priority"].int()));

        let mut placed = Vec::new();
        let mut effects = Vec::new();
        for id in order {
            let mut delays = Vec::new();
            let mut obstacle = None;

            for pod in &loss.pods[&id] {
                let turn = turns[pod.node_name()];
                match self.replace(pod, loss.nodes[turn], &turns) {
                    Ok((replacement, delay)) => {
                        placed.push(replacement);
                        delays.push(delay);
                    }
                    Err(found) => obstacle = Some(found),
                }

                // Its other pods would meet the same nodes, unless each has its own volume.
                if obstacle.is_some() && PodSpec::of_pod(pod).claims().next().is_none() {
                    break;
                }
            }
            effects.push(self.effect(loss, id, &delays, obstacle));
        }

        let lacks_room = effects.iter().any(|effect| effect.obstacle == Some(Obstacle::Capacity));
        let is_tight = lacks_room || !self.has_margin(&placed);
        let is_contended = is_tight && placed.iter().any(|pod| self.scheduler.lacks_room(pod));

        for pod in &placed {
            self.scheduler.remove_pod(pod);
        }
        for node in &loss.nodes {
            self.scheduler.put_node(node);
            for pod in staying_pods(view, node) {
                self.scheduler.put_pod(pod);
            }
        }

        effects.order_by_key(|effect| effect.workload);
        Prediction { effects, control_plane: None, is_tight, is_contended }
    }

    fn cut_power(&mut self, loss: &Loss<'_>, removes_nodes: bool) {
        let view = self.cluster.view;

        for node in &loss.nodes {
            let is_deleted = is_in_cloud(node);
            for pod in staying_pods(view, node) {
                if is_deleted {
                    self.scheduler.remove_pod(pod);
                } else {
                    self.scheduler.put_pod(&pod.clone().with(&["metadata", "deletionTimestamp"], view.now()));
                }
            }

            if is_deleted && removes_nodes {
                self.scheduler.remove_node(node.name());
            } else {
                // Without allocatable resources, the node also rejects the pods that tolerate every taint.
                let mut dead = (*node).clone().with(&["status", "allocatable"], Value::map());
                dead.push(&["spec", "taints"], unreachable("NoSchedule"));
                self.scheduler.put_node(&dead);
            }
        }
    }

    /// Schedules the replacement of a lost pod, and returns it with the time at which its containers can start.
    fn replace(
        &mut self,
        pod: &Value,
        node: &Value,
        turns: &BTreeMap<&str, usize>,
    ) -> Result<(Value, Duration), Obstacle> {
        let view = self.cluster.view;
        if let Some(obstacle) = pinned_by_owner(view, pod) {
            return Err(obstacle);
        }

        let mut replacement = pod.clone().with(&["metadata", "uid"], format!("{}-replacement", pod.uid()));
        replacement.remove(&["spec", "nodeName"]);
        let delay = delay(view, pod, node, turns[node.name()]);

        // Offering such a pod to every node, several times, would take most of the time for a lost zone.
        if self.has_stranded_volume(pod, turns) {
            remove_from_containers(&mut replacement, "resources");
            replacement.remove(&["spec", "resources"]);
            remove_spread(&mut replacement);
            return Err(self.without_volumes(replacement));
        }

        let Some(target) = self.find_node(&replacement) else {
            // Releasing the old pod would not help if its replacement could run nowhere else.
            return Err(match (self.diagnose(&replacement), delay) {
                (Obstacle::Capacity | Obstacle::Spread, Err(held)) => held,
                (obstacle, _) => obstacle,
            });
        };

        let delay = delay?;
        replacement.set(&["spec", "nodeName"], target);
        self.scheduler.put_pod(&replacement);
        Ok((replacement, delay))
    }

    fn find_node(&mut self, pod: &Value) -> Option<String> {
        if self.without_room.covers(pod) {
            return None;
        }

        let node = self.scheduler.find_node(pod);
        if node.is_none() && self.scheduler.lacks_room(pod) {
            self.without_room.add(pod);
        }
        node
    }

    /// Finds what keeps a pod from every node, by dropping its demands one after the other.
    fn diagnose(&mut self, pod: &Value) -> Obstacle {
        let mut pod = pod.clone();

        remove_from_containers(&mut pod, "resources");
        pod.remove(&["spec", "resources"]);

        // A node can still be at its limit of pods or volumes. The lost nodes are rejected earlier, for their taint.
        let limits = [Rejection::Resources, Rejection::VolumeCount];
        if self.scheduler.find_node(&pod).is_some() || self.scheduler.is_rejected_for(&pod, &limits) {
            return Obstacle::Capacity;
        }

        remove_spread(&mut pod);
        if self.scheduler.find_node(&pod).is_some() { Obstacle::Spread } else { self.without_volumes(pod) }
    }

    /// Tells whether its volumes or its own choice of nodes keep a pod from every node, if nothing else does.
    fn without_volumes(&mut self, mut pod: Value) -> Obstacle {
        pod.remove(&["spec", "volumes"]);
        if self.scheduler.find_node(&pod).is_some() { Obstacle::Volume } else { Obstacle::NoOtherNode }
    }

    /// Returns whether a pod has a PV that only the `lost` nodes can use.
    fn has_stranded_volume(&mut self, pod: &Value, lost: &BTreeMap<&str, usize>) -> bool {
        let view = self.cluster.view;

        volumes(view, pod).any(|volume| {
            // The scheduler ignores `matchFields` in a PV, so those are left to it.
            let required = &volume["spec"]["nodeAffinity"]["required"];
            let terms = required["nodeSelectorTerms"].items();
            if terms.is_empty() || terms.iter().any(|term| !term["matchFields"].is_empty()) {
                return false;
            }

            let can_use = |node: &Value| matches_selector(required, node) && !lost.contains_key(node.name());
            !*self.reachable.entry(required.to_string()).or_insert_with(|| view.list("nodes").any(can_use))
        })
    }

    /// Returns whether the moved pods with the largest requests would fit once more.
    fn has_margin(&mut self, placed: &[Value]) -> bool {
        let requests: Vec<_> = placed.iter().map(view::placement::requests).collect();

        ["cpu", "memory"].into_iter().all(|resource| {
            let largest = placed.iter().zip(&requests).max_by_key(|(_, requests)| requests.get(resource));
            largest.is_none_or(|(pod, _)| {
                let mut another = pod.clone();
                another.remove(&["spec", "nodeName"]);
                self.scheduler.find_node(&another).is_some() || self.diagnose(&another) != Obstacle::Capacity
            })
        })
    }

    /// The copy's placeholder for a volume can be mounted anywhere, but the real one may be tied to its node.
    fn unknown_volume(&self, pod: &Value) -> Option<String> {
        let Cluster { state, view, .. } = self.cluster;
        let mut claims = PodSpec::of_pod(pod)
            .claims()
            .filter_map(|name| view.get("persistentvolumeclaims", pod.namespace(), name));

        let is_assumed =
            claims.any(|claim| state.is_assumed("PersistentVolume", "", claim["spec"]["volumeName"].str()));
        is_assumed.then(|| "the input does not show where its volume can be used".to_owned())
    }

    /// Returns the effect on a workload whose replacements can start after these delays.
    fn effect(
        &self,
        loss: &Loss<'_>,
        id: WorkloadId,
        delays: &[Duration],
        obstacle: Option<Obstacle>,
    ) -> Effect {
        let workload = &self.cluster.workloads.all[id];
        let lost = &loss.pods[&id];
        let remaining = workload.pods.len() - lost.len();

        let node = self.cluster.view.get("nodes", "", lost[0].node_name());
        let pool = node.and_then(|node| self.cluster.state.stand_ins().pool_of(node));

        let mut ready: Vec<Duration> = delays.iter().map(|delay| *delay + workload.start).collect();
        ready.sort_unstable();
        let up_after = ready.get(workload.needed.saturating_sub(remaining + 1));

        Effect {
            workload: id,
            remaining,
            in_the_end: remaining + ready.len(),
            up_after: up_after.copied().unwrap_or_default(),
            settled_after: ready.last().copied().unwrap_or_default(),
            unverified: cannot_judge(lost[0])
                .or_else(|| self.unknown_volume(lost[0]))
                .filter(|_| obstacle.is_none()),
            autoscaler: pool.filter(|_| obstacle == Some(Obstacle::Capacity)).map(str::to_owned),
            obstacle,
            waits_for: None,
        }
    }
}

fn staying_pods<'a>(view: &'a View, node: &'a Value) -> impl Iterator<Item = &'a Value> {
    view.pods_on_node(node.name()).filter(|pod| !pod.is_deleting())
}

fn pinned_by_owner(view: &View, pod: &Value) -> Option<Obstacle> {
    if belongs_to_node(pod) {
        return Some(Obstacle::PerNode);
    }
    let Some(owner) = pod.controller_of().or_else(|| pod.owners().next()) else {
        return Some(Obstacle::NoController);
    };

    let resource = if owner.kind == "StatefulSet" { "statefulsets.apps" } else { "replicasets.apps" };
    let owner = view.get(resource, pod.namespace(), owner.name)?;
    (!owner["spec"]["template"]["spec"]["nodeName"].is_empty()).then_some(Obstacle::NodeName)
}

/// Returns when the containers of a replacement can start, or what on the lost node holds it back.
fn delay(view: &View, pod: &Value, node: &Value, turn: usize) -> Result<Duration, Obstacle> {
    // An owner that gives its pods fixed names must wait until the old pod is gone.
    let is_stateful = pod.controller_of().is_some_and(|owner| match owner.kind {
        "StatefulSet" => true,
        "CloneSet" | "ReplicaSet" | "ReplicationController" => false,
        _ => pod["metadata"]["generateName"].is_empty(),
    });
    let is_attached = has_exclusive_attachment(view, pod);
    let evicted = evicted_after(pod, turn);

    if is_in_cloud(node) {
        let collected = NODE_DELETED + POD_GC_QUARANTINE;
        return Ok(match evicted {
            _ if is_attached => collected + FORCE_DETACH,
            Some(evicted) if !is_stateful => evicted.min(collected),
            _ => collected,
        });
    }

    match evicted {
        None => Err(Obstacle::Toleration),
        Some(_) if is_stateful => Err(Obstacle::Terminating),
        Some(_) if is_attached => Err(Obstacle::Attachment),
        Some(evicted) => Ok(evicted),
    }
}

/// Returns when a pod is evicted from the lost node that is tainted in this turn, if ever.
pub(super) fn evicted_after(pod: &Value, turn: usize) -> Option<Duration> {
    let taint = unreachable("NoExecute");
    let tainted = NODE_MONITOR_GRACE + taint_delay(turn);

    let Some(toleration) = pod["spec"]["tolerations"].items().iter().find(|it| tolerates(it, &taint)) else {
        return Some(tainted);
    };
    let tolerated = Duration::from_secs(toleration["tolerationSeconds"].as_i64()?.max(0).unsigned_abs());
    (tolerated <= TOLERATION_MAX).then(|| tainted + tolerated)
}

/// Returns whether a pod has a volume that must be detached before another node can use it.
pub(super) fn has_exclusive_attachment(view: &View, pod: &Value) -> bool {
    volumes(view, pod).any(|volume| {
        let is_shared = volume["spec"]["accessModes"].items().iter().any(|mode| mode.str().ends_with("Many"));
        let is_attached = |name: &str| {
            let driver = view.get("csidrivers.storage.k8s.io", "", name);
            driver.is_none_or(|driver| driver["spec"]["attachRequired"] != false)
        };
        !is_shared && volume["spec"]["csi"]["driver"].as_str().is_some_and(is_attached)
    })
}

/// Returns the PVs of a pod's PVCs.
fn volumes<'a>(view: &'a View, pod: &'a Value) -> impl Iterator<Item = &'a Value> {
    PodSpec::of_pod(pod).claims().filter_map(|name| {
        let claim = view.get("persistentvolumeclaims", pod.namespace(), name)?;
        view.get("persistentvolumes", "", claim["spec"]["volumeName"].str())
    })
}

/// Removes what keeps a pod apart from other pods, or beside them.
fn remove_spread(pod: &mut Value) {
    // The anti-affinity of other pods selects its labels.
    pod.remove(&["metadata", "labels"]);
    remove_from_containers(pod, "ports");
    pod.remove(&["spec", "topologySpreadConstraints"]);
    pod.remove(&["spec", "affinity", "podAffinity"]);
    pod.remove(&["spec", "affinity", "podAntiAffinity"]);
}

fn unreachable(effect: &str) -> Value {
    value!({"key": "node.kubernetes.io/unreachable", "effect": effect})
}

fn remove_from_containers(pod: &mut Value, field: &str) {
    for list in ["containers", "initContainers"] {
        for container in pod.slot(&["spec", list]).items_mut().unwrap_or_default() {
            container.remove(&[field]);
        }
    }
}
