//! The workloads that can be harmed, and how many pods each needs.

use super::Subject;
use object::{ObjectExt, Value};
use report::ObjectRef;
use std::collections::BTreeMap;
use view::externally_managed::is_per_node_pod;
use view::provider::is_balloon_pod;
use view::{PodSpec, View, is_controlled_by, stays_on_node};

/// The smallest group that can lose a member and keep its majority.
const VOTERS_MIN: usize = 3;

/// A workload of any kind that runs continuously and has Ready pods.
pub struct RunningWorkload<'a> {
    pub name: ObjectRef,
    /// Its Ready pods; never empty.
    pub pods: Vec<&'a Value>,
    /// How many Ready pods it needs to be up: one, or a majority if it has state and at least three members.
    pub needed: usize,
    /// Whether it has further pods that may yet become Ready, as during a rollout.
    pub has_unready_pods: bool,
}

impl<'a> RunningWorkload<'a> {
    /// Returns the workloads of a cluster, in the order of their names.
    pub fn all(view: &'a View) -> Vec<Self> {
        let workloads = by_workload(view, view.list("pods")).into_iter();
        workloads.filter_map(|(name, pods)| Self::of(view, name, &pods)).collect()
    }

    pub(super) fn of(view: &View, name: ObjectRef, pods: &[&'a Value]) -> Option<Self> {
        let mut pods: Vec<&Value> = pods.iter().copied().filter(|pod| runs_continuously(pod)).collect();
        let members = pods.len();
        pods.retain(|pod| is_serving(view, pod));

        let has_quorum = has_identity(pods.first()?) && pods.len() >= majority(members);
        let needed = if has_quorum { majority(members) } else { 1 };
        Some(Self { name, needed, has_unready_pods: members > pods.len(), pods })
    }

    /// Returns `None` for pods that nothing is meant to replace: those without a controller, and those of one node.
    pub fn subject(&self, view: &View) -> Option<Subject> {
        if self.name.kind == "Pod" || is_per_node_pod(self.pods[0]) {
            return None;
        }

        Some(Subject {
            object: self.name.clone(),
            needed: self.needed,
            is_single: self.pods.len() == 1,
            is_in_view: object_of(view, &self.name).is_some(),
        })
    }

    /// Returns whether clients wait for it: a Service selects its pods for more than their metrics.
    pub fn has_clients(&self, view: &View) -> bool {
        let services = view.services_selecting(&self.name.namespace, self.pods[0].labels());
        !services.into_iter().all(|service| self.is_for_metrics(service))
    }

    fn is_for_metrics(&self, service: &Value) -> bool {
        let says_metrics = |name: &str| name.contains("metrics") || name.contains("prometheus");

        // Charts name Services and ports after the workload, so only what they add to its name says what they are for.
        let suffix = service.name().strip_prefix(&self.name.name).unwrap_or_default();
        let is_metrics_port = |port: &Value| {
            let names = [port["name"].str(), port["targetPort"].str()];
            names.into_iter().any(|name| name != self.name.name && says_metrics(name))
        };

        let ports = service["spec"]["ports"].items();
        says_metrics(suffix) || !ports.is_empty() && ports.iter().all(is_metrics_port)
    }
}

/// Groups the unfinished pods by workload.
pub fn by_workload<'a>(
    view: &View,
    pods: impl Iterator<Item = &'a Value>,
) -> BTreeMap<ObjectRef, Vec<&'a Value>> {
    let pods: Vec<&Value> = pods.filter(|pod| !pod.is_finished()).collect();

    // The pods of a ReplicaSet are listed together, so its owner is looked up only once.
    let are_siblings = |one: &&Value, next: &&Value| {
        one.namespace() == next.namespace()
            && is_controlled_by(one, "ReplicaSet")
            && one["metadata"]["ownerReferences"] == next["metadata"]["ownerReferences"]
    };

    let mut workloads: BTreeMap<ObjectRef, Vec<&Value>> = BTreeMap::new();
    for siblings in pods.chunk_by(are_siblings) {
        workloads.entry(crate::workload_of(view, siblings[0])).or_default().extend(siblings);
    }
    workloads
}

/// Returns the object of a workload. Harm is judged by the pods, so it does not matter if that object was not read.
pub fn object_of<'a>(view: &'a View, workload: &ObjectRef) -> Option<&'a Value> {
    let (group, _) = schema::split_api_version(&workload.api_version);
    view.snapshot().get(&view.resource_of(group, &workload.kind), &workload.namespace, &workload.name)
}

/// Returns how many pods a workload still needs if it has been scaled down, or `None` if it is stopped on purpose.
pub(super) fn still_needed(workload: &Value, needed: usize) -> Option<usize> {
    match workload["spec"]["replicas"].as_i64() {
        _ if workload.is_deleting() => None,
        Some(..=0) => None,
        Some(replicas) => Some(needed.min(majority(replicas as usize))),
        None => Some(needed),
    }
}

/// Half of an even number of members is no majority.
fn majority(members: usize) -> usize {
    if members < VOTERS_MIN { 1 } else { members / 2 + 1 }
}

/// Returns whether a pod is meant to keep running, unlike that of a Job.
pub fn runs_continuously(pod: &Value) -> bool {
    // Some operators restart containers themselves, but a pod with a readiness probe is still a server.
    let is_server = || {
        let has_probe = |container: &Value| !container["readinessProbe"].is_null();
        pod.controller_of().is_some_and(|owner| owner.kind != "Job")
            && PodSpec::of_pod(pod).containers().iter().any(has_probe)
    };

    !pod.is_finished() && !pod.is_deleting() && (pod["spec"]["restartPolicy"] == "Always" || is_server())
}

/// Returns whether a pod is Ready, on a node that is not known to be down.
pub fn is_serving(view: &View, pod: &Value) -> bool {
    pod.is_ready()
        && !pod.is_deleting()
        && view.get("nodes", "", pod.node_name()).is_none_or(ObjectExt::is_ready)
}

/// Returns whether a pod is never replaced on another node: that of a DaemonSet, a static pod, or the like.
pub fn belongs_to_node(pod: &Value) -> bool {
    stays_on_node(pod) || is_per_node_pod(pod) || is_balloon_pod(pod)
}

/// Returns whether a pod is a member of a group with state: of a StatefulSet, or of an operator's set of pods with PVCs.
fn has_identity(pod: &Value) -> bool {
    pod.controller_of().is_some_and(|owner| match owner.kind {
        "StatefulSet" => true,
        "ReplicaSet" | "ReplicationController" | "DaemonSet" => false,
        _ => PodSpec::of_pod(pod).claims().next().is_some(),
    })
}
