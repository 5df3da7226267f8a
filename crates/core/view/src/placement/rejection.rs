//! Why a node cannot take a pod, and how kube-scheduler words that.

use std::borrow::Cow;
use std::collections::BTreeMap;

/// Why a node is not feasible, in the order of the filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rejection {
    Cordoned,
    NodeName,
    /// Has the position of the first taint that is not tolerated.
    Taint(usize),
    /// The node does not match `nodeSelector` or the required node affinity.
    NodeAffinity,
    HostPort,
    /// The node has too little of a resource, or is at its limit of pods.
    Resources,
    /// Another pod on the node has the same inline disk.
    DiskInUse,
    /// Another pod has the same ReadWriteOncePod PVC.
    ClaimInUse,
    /// Has the position of the first required CSI driver that the node lacks.
    Driver(usize),
    VolumeCount,
    /// The node cannot reach a bound PV. The same filter also reports a failure for the unbound PVCs.
    VolumeAffinity(Option<BindFailure>),
    Binding(BindFailure),
    VolumeZone,
    /// The node lacks the topology key of the DoNotSchedule constraint at this position.
    SpreadLabel(usize),
    /// The pod would exceed `maxSkew` of the DoNotSchedule constraint at this position.
    Spread(usize),
    /// Has the position of the first required term that is not met.
    PodAffinity(usize),
    PodAntiAffinity,
    /// The anti-affinity of another pod excludes this one.
    ExistingAntiAffinity,
    Features,
}

/// Why an unbound PVC gets no PV on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BindFailure {
    NoVolume,
    NoSpace,
}

impl Rejection {
    /// Returns kube-scheduler's message, without the name of a taint, resource or driver.
    pub const fn message(self) -> &'static str {
        match self {
            Self::Cordoned => "node(s) were unschedulable",
            Self::NodeName => "node(s) didn't match the requested node name",
            Self::Taint(_) => "node(s) had untolerated taint(s)",
            Self::NodeAffinity => "node(s) didn't match Pod's node affinity/selector",
            Self::HostPort => "node(s) didn't have free ports for the requested pod ports",
            Self::Resources => "Insufficient",
            Self::DiskInUse => "node(s) had no available disk",
            Self::ClaimInUse => {
                "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod"
            }
            Self::Driver(_) => "CSI driver is not installed on the node",
            Self::VolumeCount => "node(s) exceed max volume count",
            Self::VolumeAffinity(_) => "node(s) didn't match PersistentVolume's node affinity",
            Self::Binding(BindFailure::NoVolume) => {
                "node(s) didn't find available persistent volumes to bind"
            }
            Self::Binding(BindFailure::NoSpace) => "node(s) did not have enough free storage",
            Self::VolumeZone => "node(s) had no available volume zone",
            Self::SpreadLabel(_) => {
                "node(s) didn't match pod topology spread constraints (missing required label)"
            }
            Self::Spread(_) => "node(s) didn't match pod topology spread constraints",
            Self::PodAffinity(_) => "node(s) didn't match pod affinity rules",
            Self::PodAntiAffinity => "node(s) didn't match pod anti-affinity rules",
            Self::ExistingAntiAffinity => "node(s) didn't satisfy existing pods anti-affinity rules",
            Self::Features => "node(s) didn't match Pod's required features",
        }
    }

    /// Returns whether the scheduler tries preemption on the node (`Unschedulable` rather than `UnschedulableAndUnresolvable`).
    pub(super) fn is_resolvable(self) -> bool {
        matches!(
            self,
            Self::HostPort
                | Self::Resources
                | Self::DiskInUse
                | Self::ClaimInUse
                | Self::Driver(_)
                | Self::VolumeCount
                | Self::Spread(_)
                | Self::PodAntiAffinity
                | Self::ExistingAntiAffinity
        )
    }
}

/// The number of nodes that were rejected, by message.
#[derive(Default)]
pub struct Reasons(BTreeMap<Cow<'static, str>, usize>);

impl Reasons {
    pub fn add(&mut self, reason: impl Into<Cow<'static, str>>, nodes: usize) {
        *self.0.entry(reason.into()).or_default() += nodes;
    }
}

/// Formats the reasons with their counts, sorted (`FitError.Error`).
impl std::fmt::Display for Reasons {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut lines: Vec<String> =
            self.0.iter().map(|(reason, count)| format!("{count} {reason}")).collect();
        lines.sort();
        f.write_str(&lines.join(", "))
    }
}
