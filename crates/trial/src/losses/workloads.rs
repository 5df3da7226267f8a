//! The workloads that a loss can take down.

use super::roles::{self, Role};
use object::{CollectMap, ObjectExt, Value};
use report::ObjectRef;
use std::collections::BTreeMap;
use std::time::Duration;
use view::View;
use view::externally_managed::is_per_node_pod;

/// The position of a workload in [`Workloads::all`].
pub(super) type WorkloadId = usize;

/// A workload that runs continuously and has Ready pods.
pub(super) struct Workload<'a> {
    pub(super) name: ObjectRef,
    /// Its Ready pods; never empty.
    pub(super) pods: Vec<&'a Value>,
    /// How many Ready pods it needs to be up: one, or a majority if it has state and at least three members.
    pub(super) needed: usize,
    /// Whether it has further pods that may yet become Ready, as during a rollout.
    pub(super) has_unready_pods: bool,
    pub(super) role: Option<Role>,
    /// How long a new pod takes to become Ready.
    pub(super) start: Duration,
}

pub(super) struct Workloads<'a> {
    pub(super) all: Vec<Workload<'a>>,
    by_name: BTreeMap<ObjectRef, WorkloadId>,
    by_node: BTreeMap<&'a str, Vec<(WorkloadId, &'a Value)>>,
}

impl<'a> Workloads<'a> {
    /// Finds the workloads of a cluster. `start_times` has one pod of each.
    pub(super) fn of(view: &'a View, start_times: &[(&Value, Duration)]) -> Self {
        let roles = roles::find(view);
        let starts: BTreeMap<ObjectRef, Duration> =
            start_times.iter().map(|(pod, start)| (rules::workload_of(view, pod), *start)).collect_map();

        let mut members: BTreeMap<ObjectRef, Vec<&Value>> = BTreeMap::new();
        for pod in view.list("pods").filter(|pod| runs_continuously(pod)) {
            members.entry(rules::workload_of(view, pod)).or_default().push(pod);
        }

        let mut workloads = Self { all: Vec::new(), by_name: BTreeMap::new(), by_node: BTreeMap::new() };
        for (name, members) in members {
            let role = roles.get(&name).cloned();
            let pods: Vec<&Value> = members.iter().copied().filter(|pod| is_serving(view, pod)).collect();

            if pods.is_empty() {
                continue;
            }

            // A group of even size rarely votes, so half of it is enough.
            let majority = members.len().div_ceil(2);
            let has_quorum = members.len() >= 3 && pods.len() >= majority && has_identity(pods[0]);
            let needed = if has_quorum { majority } else { 1 };
            let start = starts.get(&name).copied().unwrap_or_default();
            let has_unready_pods = members.len() > pods.len();
            let workload = Workload { name, pods, needed, has_unready_pods, role, start };

            // A node's own agents are not missed once the node is gone, unless others call them.
            let is_called = || workload.name.kind == "DaemonSet" && workload.has_clients(view);
            if !belongs_to_node(workload.pods[0]) || workload.role.is_some() || is_called() {
                workloads.add(workload);
            }
        }
        workloads
    }

    fn add(&mut self, workload: Workload<'a>) {
        let id = self.all.len();

        for pod in &workload.pods {
            self.by_node.entry(pod.node_name()).or_default().push((id, pod));
        }
        self.by_name.insert(workload.name.clone(), id);
        self.all.push(workload);
    }

    pub(super) fn find(&self, name: &ObjectRef) -> Option<WorkloadId> {
        self.by_name.get(name).copied()
    }

    /// Returns the Ready pods on some nodes, by workload.
    pub(super) fn on_nodes(&self, nodes: &[&Value]) -> BTreeMap<WorkloadId, Vec<&'a Value>> {
        let mut found: BTreeMap<WorkloadId, Vec<&Value>> = BTreeMap::new();

        for (id, pod) in nodes.iter().filter_map(|node| self.by_node.get(node.name())).flatten() {
            found.entry(*id).or_default().push(pod);
        }
        found
    }
}

impl Workload<'_> {
    /// Returns whether a ResourceQuota may count its lost pods against their replacements.
    pub(super) fn has_quota(&self, view: &View) -> bool {
        view.list_in("resourcequotas", &self.name.namespace).next().is_some()
    }

    /// Returns whether clients wait for it: a Service selects its pods for more than their metrics, and it is no controller.
    pub(super) fn has_clients(&self, view: &View) -> bool {
        let services = view.services_selecting(&self.name.namespace, self.pods[0].labels());

        let is_controller = self.name.name.split('-').any(|word| matches!(word, "operator" | "controller"));
        !is_controller && !services.into_iter().all(is_for_metrics)
    }
}

fn is_for_metrics(service: &Value) -> bool {
    let ports = service["spec"]["ports"].items();
    let is_metrics =
        |port: &Value| ["metrics", "prometheus"].iter().any(|word| port["name"].str().contains(word));

    service.name().ends_with("metrics") || !ports.is_empty() && ports.iter().all(is_metrics)
}

fn runs_continuously(pod: &Value) -> bool {
    // Some operators restart containers themselves, but a pod with a readiness probe is still a server.
    let is_server = || {
        let has_probe = |container: &Value| !container["readinessProbe"].is_null();
        pod.controller_of().is_some_and(|owner| owner.kind != "Job")
            && pod["spec"]["containers"].items().iter().any(has_probe)
    };

    !pod.is_finished() && !pod.is_deleting() && (pod["spec"]["restartPolicy"] == "Always" || is_server())
}

/// Returns whether a pod is Ready, on a node that is not known to be down.
pub(super) fn is_serving(view: &View, pod: &Value) -> bool {
    pod.is_ready()
        && !pod.is_deleting()
        && view.get("nodes", "", pod.node_name()).is_none_or(ObjectExt::is_ready)
}

/// Returns whether a pod is never replaced on another node: that of a DaemonSet, a static pod, or the like.
pub(super) fn belongs_to_node(pod: &Value) -> bool {
    pod.controller_of().is_some_and(|owner| matches!(owner.kind, "DaemonSet" | "Node"))
        || pod.annotation("kubernetes.io/config.mirror").is_some()
        || is_per_node_pod(pod)
}

/// Returns whether a pod is a member of a group with state: of a StatefulSet, or of an operator's set of pods with PVCs.
fn has_identity(pod: &Value) -> bool {
    pod.controller_of().is_some_and(|owner| match owner.kind {
        "StatefulSet" => true,
        "ReplicaSet" | "ReplicationController" | "DaemonSet" => false,
        _ => claims(pod).next().is_some(),
    })
}

/// Returns the names of the PVCs that outlive a pod.
pub(super) fn claims(pod: &Value) -> impl Iterator<Item = &str> {
    let volumes = pod["spec"]["volumes"].items().iter();
    volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str())
}
