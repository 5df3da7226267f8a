//! Stand-ins for what works in a real cluster and does not run in the simulator: operators, other schedulers, autoscalers, metrics.
//!
//! They are learned once, from the dump, and repeat what it shows in every run on the copy. What is broken in the dump gets
//! no stand-in. A cluster without stand-ins, such as that of a scenario file, is not affected by this module.

mod admission;
mod autoscaling;
mod controller;
mod csi;
mod duties;
mod images;
mod learn;
mod leases;
mod node_images;
mod owners;
mod policies;
mod preview;
mod readiness;
mod roles;
mod start;

pub use duties::Duty;
pub(crate) use images::ObservedImages;
pub use node_images::NodeImages;
pub use policies::{LimitedPolicy, PolicyNeed};
pub use preview::Preview;
pub(crate) use readiness::{OPERATOR_POLL, can_act};
pub use view::operators::{Operator, Presence, WEBHOOK_CONFIGURATIONS};

use crate::behaviour::ContainerSelector;
use crate::machinery::ObjectKey;
use autoscaling::Autoscaling;
use object::{ObjectExt, Text, Time, Value};
use roles::Roles;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The name of the process that acts for all stand-ins.
const PROCESS: &str = "stand-ins";

/// What a stand-in replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StandIn {
    /// The holder of a Lease.
    LeaseHolder,
    /// The metrics of an HPA.
    Metrics,
    /// The backend of an APIService.
    ApiService,
    /// An admission webhook or policy that cannot be evaluated in the simulator.
    Admission,
    /// A controller that owns pods.
    PodOwner,
    /// A program that labels its own pod.
    PodLabels,
    /// The controller of a readiness gate.
    ReadinessGate,
    /// The controller of a pod's finalizer.
    Finalizer,
    /// Another scheduler.
    Scheduler,
    /// A Fargate or virtual-kubelet node.
    VirtualNode,
    /// An operator that manages a PodDisruptionBudget.
    Budget,
    /// A storage driver.
    StorageDriver,
    /// A NodePool of Karpenter.
    Karpenter,
    /// A node group of Cluster Autoscaler.
    ClusterAutoscaler,
}

impl StandIn {
    /// Returns what the stand-in does, for reports.
    pub const fn description(self) -> &'static str {
        match self {
            Self::LeaseHolder => "the Lease is renewed",
            Self::Metrics => "the HPA keeps its metrics and replicas",
            Self::ApiService => "the APIService stays Available",
            Self::Admission => "admission allows every request",
            Self::PodOwner => "evicted pods are recreated",
            Self::PodLabels => "new pods get the role labels",
            Self::ReadinessGate => "the readiness gate is set",
            Self::Finalizer => "the finalizer is removed from terminating pods",
            Self::Scheduler => "the default scheduler binds its pods",
            Self::VirtualNode => "the node is not drained or lost",
            Self::Budget => "the operator unblocks its PDB during a drain",
            Self::StorageDriver => "volumes are provisioned and attached",
            Self::Karpenter => "Karpenter adds a node for a Pending pod after 2 minutes",
            Self::ClusterAutoscaler => "Cluster Autoscaler adds a node for a Pending pod after 4 minutes",
        }
    }
}

/// What a copy is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Purpose {
    /// A scenario file. Its run keys must replay, so its stand-ins never change.
    #[default]
    Scenario,
    /// Predictions about the real cluster. No run key replays these runs.
    Trial,
    /// Real clients use the copy. They see its Leases, and may run its webhooks and operators themselves.
    Served,
}

/// The stand-ins of one copy of a cluster.
#[derive(Clone, Debug, Default)]
pub struct StandIns {
    /// What each kind of stand-in replaces, by name.
    used: BTreeMap<StandIn, BTreeSet<String>>,
    purpose: Purpose,
    /// The real operators. Only a trial has them, and a stand-in without one always acts.
    operators: BTreeMap<Duty, Operator>,
    operator_workloads: BTreeSet<String>,
    /// The UIDs of the pods that are terminating in the input, and so keep their finalizers.
    terminating: BTreeSet<Text>,
    limited_policies: Vec<LimitedPolicy>,
    node_images: Arc<NodeImages>,
    /// The Leases that are renewed, each with its holder.
    leases: BTreeMap<ObjectKey, Text>,
    /// The nodes whose Leases are not renewed, because they are unreachable in the input.
    silent_nodes: BTreeSet<Text>,
    /// The custom resources that own pods in a served copy, by UID, with their keys and `metadata.generation`.
    owners: BTreeMap<Text, (ObjectKey, i64)>,
    /// Whether ServiceAccounts are missing from the input.
    assumes_service_accounts: bool,
    /// The specs of the HPAs whose status stays as the dump shows it.
    autoscalers: BTreeMap<ObjectKey, Value>,
    /// Whether other HPAs get CPU and memory metrics.
    has_resource_metrics: bool,
    schedulers: BTreeSet<Text>,
    readiness_gates: BTreeSet<Text>,
    drivers: BTreeSet<String>,
    /// The nodes that pods run on, and that a partial input lacks. They are not deleted nodes.
    unlisted_nodes: BTreeSet<Text>,
    /// `None` in a scenario file, where images are judged by their names.
    images: Option<Arc<ObservedImages>>,
    /// Containers that run, although their command or image name suggests to the simulated kubelet that they would not.
    running: BTreeSet<ContainerSelector>,
    /// How long the containers of new pods take to become ready, by workload.
    start_times: BTreeMap<String, Duration>,
    namespaces: BTreeMap<Text, NamespaceStandIns>,
    autoscaling: Arc<Autoscaling>,
}

/// The stand-ins that act on the pods of one namespace.
#[derive(Clone, Debug, Default)]
struct NamespaceStandIns {
    /// The pods to recreate, by name, as they are created.
    pods: BTreeMap<String, Value>,
    roles: Vec<Roles>,
    /// The PDBs that are deleted while a pod of theirs is on a cordoned node, as they are created.
    budgets: Vec<Value>,
    /// A Fargate node that pods of this namespace run on.
    fargate_node: Option<Text>,
    /// The workloads that run on ordinary nodes.
    on_ordinary_nodes: BTreeSet<String>,
}

impl StandIns {
    /// Returns the kinds of stand-ins in use, each with the names of what it replaces.
    pub fn used(&self) -> &BTreeMap<StandIn, BTreeSet<String>> {
        &self.used
    }

    pub fn node_images(&self) -> &NodeImages {
        &self.node_images
    }

    fn is_served(&self) -> bool {
        self.purpose == Purpose::Served
    }

    /// Returns an object as it is at `now`. Renewals of Leases are a function of time, so that an idle copy writes nothing.
    pub fn at(&self, object: &Value, now: Time) -> Value {
        let is_renewed = || match object.namespace() {
            "kube-node-lease" => !self.silent_nodes.contains(object.name()),
            _ => self.leases.contains_key(&ObjectKey::of(object)),
        };
        if object.kind() == "Lease" && is_renewed() {
            return object.clone().with(&["spec", "renewTime"], now.rfc3339_micros());
        }
        object.clone()
    }

    /// Makes new pods of the same workload as `pod` take at least this long to become Ready.
    pub fn set_start_time(&mut self, pod: &Value, time: Duration) {
        self.start_times.insert(workload_name(pod), time);
    }

    pub(crate) fn start_time(&self, pod: &Value) -> Option<Duration> {
        if self.start_times.is_empty() { None } else { self.start_times.get(&workload_name(pod)).copied() }
    }

    /// Returns whether stand-ins answer admission requests. In a served copy, the user's own webhooks do.
    pub(crate) fn answers_for_webhooks(&self) -> bool {
        !self.is_served()
    }

    /// Returns whether a node is absent only because the input is partial.
    pub(crate) fn is_unlisted_node(&self, name: &str) -> bool {
        self.unlisted_nodes.contains(name)
    }

    /// Returns whether a container has started from an image in the real cluster.
    pub(crate) fn has_started_image(&self, image: &str) -> bool {
        self.images.as_ref().is_some_and(|images| images.has_started(image))
    }

    /// Returns the images that a scenario file would take for missing, although no pod fails to pull them.
    pub fn images_with_misleading_names(&self) -> BTreeSet<&str> {
        self.images.iter().flat_map(|images| images.with_misleading_names()).collect()
    }

    /// Returns whether an HPA keeps the status that the dump shows.
    pub(crate) fn repeats(&self, autoscaler: &Value) -> bool {
        self.autoscalers.get(&ObjectKey::of(autoscaler)) == Some(&autoscaler["spec"])
    }

    /// Returns what idle pods use of a resource, by name, if the cluster has a metrics API for it.
    pub(crate) fn idle_usage(&self, pods: &[Value], metric: &str) -> Option<BTreeMap<Text, i64>> {
        let is_served = self.has_resource_metrics && matches!(metric, "cpu" | "memory");
        is_served.then(|| pods.iter().map(|pod| (pod.name().into(), 0)).collect())
    }

    /// Returns whether the default scheduler also binds the pods of this scheduler.
    pub(crate) fn schedules_for(&self, scheduler: &str) -> bool {
        self.schedulers.contains(scheduler)
    }

    fn note(&mut self, stand_in: StandIn, subject: impl Into<String>) {
        self.used.entry(stand_in).or_default().insert(subject.into());
    }
}

/// Names the workload of a pod in its namespace; the pods of all ReplicaSets of a Deployment share the name.
fn workload_name(pod: &Value) -> String {
    let Some(owner) = pod.controller_of().or_else(|| pod.owners().next()) else {
        return format!("Pod {}", pod.full_name());
    };
    let hash = pod.label("pod-template-hash").filter(|_| owner.kind == "ReplicaSet");
    match hash.and_then(|hash| owner.name.strip_suffix(hash)?.strip_suffix('-')) {
        Some(deployment) => format!("Deployment {}/{deployment}", pod.namespace()),
        None => format!("{} {}/{}", owner.kind, pod.namespace(), owner.name),
    }
}
