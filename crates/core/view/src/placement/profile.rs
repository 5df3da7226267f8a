//! Which filters a scheduler has, by Kubernetes version and by the simulator's edition.

use schema::KubernetesVersion;
use std::rc::Rc;

/// A part of the filters that older versions of Kubernetes or older editions of the simulator lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behavior {
    PodLevelRequests,
    ResizeStatus,
    SidecarPorts,
    NamespaceSelector,
    EmptySpreadSelector,
    NodeDeclaredFeatures,
    VolumeRestrictions,
    NodeVolumeLimits,
    VolumeBinding,
    VolumeZone,
}

/// Turns behaviors off, so that a run of an older edition of the simulator still replays.
pub trait BehaviorGate {
    /// Returns whether a behavior is on. It is asked only when the behavior would change a result.
    fn allows(&self, behavior: Behavior) -> bool;
}

/// The default profile of one version. Its gate records the edition that a run needs, so its methods come last in a condition.
#[derive(Clone)]
pub struct Profile {
    pub version: KubernetesVersion,
    /// `None` outside of a simulation.
    pub gate: Option<Rc<dyn BehaviorGate>>,
}

impl Profile {
    /// Returns whether the version has a behavior by default (`pkg/features/kube_features.go`), and the edition simulates it.
    pub fn has(&self, behavior: Behavior) -> bool {
        let since = match behavior {
            Behavior::ResizeStatus => KubernetesVersion::V1_33,
            // The ports of sidecars have no gate (kubernetes#132040).
            Behavior::PodLevelRequests | Behavior::SidecarPorts => KubernetesVersion::V1_34,
            Behavior::NodeDeclaredFeatures => KubernetesVersion::V1_36,
            _ => KubernetesVersion::OLDEST_SUPPORTED,
        };
        self.version >= since && self.gate.as_ref().is_none_or(|gate| gate.allows(behavior))
    }

    /// Returns the `right` result if the profile has a behavior, or else the `former` one.
    pub(super) fn correct<T: PartialEq>(&self, behavior: Behavior, former: T, right: T) -> T {
        if former != right && self.has(behavior) { right } else { former }
    }
}
