//! The built-in objects that run pods, and how many pods they have.

use crate::PodTemplate;
use object::{ObjectExt, Value};

/// A built-in kind that runs pods. A pod counts as a workload of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkloadKind {
    CronJob,
    DaemonSet,
    Deployment,
    Job,
    Pod,
    ReplicaSet,
    ReplicationController,
    StatefulSet,
}

impl WorkloadKind {
    /// Returns `None` for any other kind, including one of the same name in another group, such as OpenKruise's StatefulSet.
    pub fn of(api_version: &str, kind: &str) -> Option<Self> {
        let group = schema::split_api_version(api_version).0;
        Self::named(kind).filter(|_| matches!(group, "" | "apps" | "batch" | "extensions"))
    }

    /// Like [`WorkloadKind::of`], where the API group is not known.
    pub fn named(kind: &str) -> Option<Self> {
        match kind {
            "CronJob" => Some(Self::CronJob),
            "DaemonSet" => Some(Self::DaemonSet),
            "Deployment" => Some(Self::Deployment),
            "Job" => Some(Self::Job),
            "Pod" => Some(Self::Pod),
            "ReplicaSet" => Some(Self::ReplicaSet),
            "ReplicationController" => Some(Self::ReplicationController),
            "StatefulSet" => Some(Self::StatefulSet),
            _ => None,
        }
    }

    pub fn resource(self) -> &'static str {
        match self {
            Self::CronJob => "cronjobs.batch",
            Self::DaemonSet => "daemonsets.apps",
            Self::Deployment => "deployments.apps",
            Self::Job => "jobs.batch",
            Self::Pod => "pods",
            Self::ReplicaSet => "replicasets.apps",
            Self::ReplicationController => "replicationcontrollers",
            Self::StatefulSet => "statefulsets.apps",
        }
    }

    /// Returns whether its pods are meant to finish.
    pub fn is_batch(self) -> bool {
        matches!(self, Self::CronJob | Self::Job)
    }
}

/// The numbers of a workload's pods, as its controller reports them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Replicas {
    pub desired: i64,
    /// The pods that exist, with any template.
    pub current: i64,
    /// The pods that have the current template.
    pub updated: i64,
    pub ready: i64,
    /// The pods that have been Ready for `minReadySeconds`.
    pub available: i64,
}

impl Replicas {
    /// Reads the counts of a workload, or of a custom resource that names its fields as the built-in kinds do.
    ///
    /// A Job or CronJob keeps no pods running, so all its counts are zero.
    pub fn of(object: &Value) -> Self {
        let status = &object["status"];

        match WorkloadKind::named(object.kind()) {
            Some(WorkloadKind::CronJob | WorkloadKind::Job) => Self::default(),
            Some(WorkloadKind::Pod) => {
                let desired = i64::from(object.phase() != "Succeeded");
                let ready = i64::from(object.is_ready());
                Self { desired, current: 1, updated: 1, ready, available: ready }
            }
            Some(WorkloadKind::DaemonSet) => Self {
                desired: status["desiredNumberScheduled"].int(),
                current: status["currentNumberScheduled"].int(),
                updated: status["updatedNumberScheduled"].int(),
                ready: status["numberReady"].int(),
                available: status["numberAvailable"].int(),
            },
            kind => {
                // These never replace a pod because of its template.
                let has_one_revision =
                    matches!(kind, Some(WorkloadKind::ReplicaSet | WorkloadKind::ReplicationController));
                let current = status["replicas"].int();

                Self {
                    desired: object["spec"]["replicas"].as_i64().unwrap_or(1),
                    current,
                    updated: if has_one_revision { current } else { status["updatedReplicas"].int() },
                    ready: status["readyReplicas"].int(),
                    available: status["availableReplicas"].int(),
                }
            }
        }
    }
}

/// The object of a built-in workload. [`WorkloadRef`](crate::WorkloadRef) also names custom resources that own pods.
#[derive(Clone, Copy, Debug)]
pub struct Workload<'a> {
    pub object: &'a Value,
    pub kind: WorkloadKind,
}

impl<'a> Workload<'a> {
    pub fn of(object: &'a Value) -> Option<Self> {
        WorkloadKind::of(object.api_version(), object.kind()).map(|kind| Self { object, kind })
    }

    /// Returns its pod template. A pod is its own.
    pub fn template(self) -> PodTemplate<'a> {
        match self.kind {
            WorkloadKind::Pod => PodTemplate { value: self.object, pointer: "" },
            _ => PodTemplate::in_spec(&self.object["spec"]),
        }
    }

    pub fn replicas(self) -> Replicas {
        Replicas::of(self.object)
    }

    /// Returns whether as many pods are Ready as it desires, with any template. [`Workload::is_rolled_out`] asks for more.
    pub fn is_ready(self) -> bool {
        let replicas = self.replicas();

        match self.kind {
            WorkloadKind::Pod => self.object.is_ready(),
            // A DaemonSet desires no pods until its controller has counted the nodes.
            WorkloadKind::DaemonSet if replicas.desired == 0 => {
                self.object["status"]["observedGeneration"].int() > 0
            }
            _ => replicas.ready >= replicas.desired,
        }
    }

    /// Returns whether it is a Deployment's ReplicaSet or a CronJob's Job, for which the owner's template stands.
    pub fn is_part_of_another(self) -> bool {
        match self.kind {
            WorkloadKind::ReplicaSet => crate::is_controlled_by(self.object, "Deployment"),
            WorkloadKind::Job => crate::is_controlled_by(self.object, "CronJob"),
            _ => false,
        }
    }
}
