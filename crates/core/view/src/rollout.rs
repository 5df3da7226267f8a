//! Whether a workload is rolled out, as `kubectl rollout status` decides it.
//!
//! Upstream: `pkg/polymorphichelpers/rollout_status.go` in `k8s.io/kubectl`. Where kubectl gives no answer:
//!
//! - With the strategy `OnDelete`, a rollout is complete once someone has replaced all pods and they are up.
//! - A kind without revisions, such as a ReplicaSet or a pod, is rolled out when its desired pods are Ready.

use crate::{Replicas, Workload, WorkloadKind};
use object::ObjectExt;
use std::fmt;

/// The state of a rollout: complete, or the first thing that it waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RolloutStatus {
    Complete,
    /// The status describes an earlier spec.
    NotObserved,
    /// `desired` leaves out the pods below a StatefulSet's partition.
    Updating {
        updated: i64,
        desired: i64,
    },
    OldReplicas {
        count: i64,
    },
    Unavailable {
        available: i64,
        desired: i64,
    },
    /// The counts are right, but the controller still reports the old revision or an exceeded deadline.
    Unconfirmed,
}

impl fmt::Display for RolloutStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Complete => write!(f, "the rollout is complete"),
            Self::NotObserved => write!(f, "the controller has not observed the change"),
            Self::Updating { updated, desired } => write!(f, "{updated} of {desired} replicas are updated"),
            Self::OldReplicas { count } => write!(f, "{count} of the old replicas still run"),
            Self::Unavailable { available, desired } => {
                write!(f, "{available} of {desired} updated replicas are available")
            }
            Self::Unconfirmed => write!(f, "the controller has not reported the rollout as complete"),
        }
    }
}

impl<'a> Workload<'a> {
    pub fn is_rolled_out(self) -> bool {
        self.rollout_status() == RolloutStatus::Complete
    }

    pub fn rollout_status(self) -> RolloutStatus {
        if !self.is_observed() {
            return RolloutStatus::NotObserved;
        }

        let Replicas { desired, current, updated, ready, available } = self.replicas();
        let to_update = desired.saturating_sub(self.partition());
        if updated < to_update {
            return RolloutStatus::Updating { updated, desired: to_update };
        }
        if self.kind == WorkloadKind::Deployment && current > updated {
            return RolloutStatus::OldReplicas { count: current.saturating_sub(updated) };
        }

        // kubectl does not wait for the `minReadySeconds` of a StatefulSet.
        let (available, desired) = match self.kind {
            WorkloadKind::Deployment => (available, updated),
            WorkloadKind::DaemonSet => (available, desired),
            _ => (ready, desired),
        };
        if available < desired {
            return RolloutStatus::Unavailable { available, desired };
        }

        // kubectl compares the revisions only if the strategy has no parameters.
        let compares_revisions =
            !self.is_updated_manually() && self.object["spec"]["updateStrategy"]["rollingUpdate"].is_null();
        if self.has_exceeded_deadline() || compares_revisions && self.has_two_revisions() {
            return RolloutStatus::Unconfirmed;
        }
        RolloutStatus::Complete
    }

    /// Returns whether the status describes the current spec.
    pub fn is_observed(self) -> bool {
        let observed = self.object["status"]["observedGeneration"].int();

        match self.kind {
            WorkloadKind::CronJob | WorkloadKind::Job | WorkloadKind::Pod => true,
            WorkloadKind::StatefulSet if observed == 0 => false,
            _ => observed >= self.object.generation(),
        }
    }

    /// Returns whether a Deployment has exceeded its `progressDeadlineSeconds`, at which kubectl stops waiting.
    pub fn has_exceeded_deadline(self) -> bool {
        self.is_observed() && self.object.condition("Progressing")["reason"] == "ProgressDeadlineExceeded"
    }

    /// Returns whether old pods stay until someone acts: the strategy is `OnDelete`, or the Deployment is paused.
    pub fn is_updated_manually(self) -> bool {
        let spec = &self.object["spec"];
        spec["updateStrategy"]["type"] == "OnDelete" || spec["paused"].bool()
    }

    /// Returns how many pods of a StatefulSet a rollout leaves on the old template.
    pub fn partition(self) -> i64 {
        self.object["spec"]["updateStrategy"]["rollingUpdate"]["partition"].int()
    }

    /// Returns the latest revision of the pod template. It survives an upgrade that serializes the template differently.
    pub fn revision(self) -> Option<&'a str> {
        match self.kind {
            WorkloadKind::Deployment => self.object.annotation("deployment.kubernetes.io/revision"),
            WorkloadKind::StatefulSet => self.object["status"]["updateRevision"].as_str(),
            WorkloadKind::DaemonSet => self.object.annotation("deprecated.daemonset.template.generation"),
            _ => None,
        }
    }

    /// Returns whether a StatefulSet's latest revision has not yet replaced the previous one.
    pub fn has_two_revisions(self) -> bool {
        let status = &self.object["status"];
        status["currentRevision"].str() != status["updateRevision"].str()
    }
}
