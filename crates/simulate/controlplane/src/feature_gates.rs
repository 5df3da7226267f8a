//! The known feature gates, their defaults per Kubernetes version, and overrides.

use schema::KubernetesVersion;
use std::collections::BTreeMap;

/// One gate: its name, and the minor versions since which it exists and is on by default.
struct Gate {
    name: &'static str,
    since: u32,
    default_since: Option<u32>,
}

/// The gates that the simulated components honour (`pkg/features/kube_features.go` and client-go's
/// `features/known_features.go`).
const GATES: &[Gate] = &[
    Gate { name: "StaleControllerConsistencyDaemonSet", since: 36, default_since: Some(36) },
    Gate { name: "StaleControllerConsistencyJob", since: 36, default_since: Some(36) },
    Gate { name: "StaleControllerConsistencyReplicaSet", since: 36, default_since: Some(36) },
    Gate { name: "StaleControllerConsistencyStatefulSet", since: 36, default_since: Some(36) },
    Gate { name: "DeploymentReplicaSetTerminatingReplicas", since: 33, default_since: Some(35) },
    Gate { name: "MaxUnavailableStatefulSet", since: 24, default_since: Some(37) },
    Gate { name: "MutableSchedulingDirectivesForSuspendedJobs", since: 35, default_since: Some(36) },
    Gate { name: "OrderedNamespaceDeletion", since: 30, default_since: Some(33) },
    Gate { name: "NodeControllerLeaseCircuitBreaker", since: 37, default_since: Some(37) },
    Gate { name: "AtomicFIFO", since: 36, default_since: Some(36) },
    // 1.34.0 and 1.34.1 lack it, and restart pods that an older version created; earlier versions had no
    // difference to handle.
    Gate { name: "StatefulSetSemanticRevisionComparison", since: 34, default_since: Some(0) },
    Gate { name: "ConcurrentWatchObjectDecode", since: 31, default_since: Some(37) },
    Gate { name: "WatchCacheStallResume", since: 38, default_since: None },
    Gate { name: "WatchListClient", since: 30, default_since: Some(35) },
];

/// The gates of the API server's capacity model (`k8s.io/apiserver/pkg/features`). The API server is always simulated,
/// so real components never get them.
const CAPACITY_GATES: &[Gate] = &[
    Gate { name: "ConsistentListFromCache", since: 28, default_since: Some(31) },
    Gate { name: "ConsistentListFromCacheSkipTimeoutFallback", since: 37, default_since: None },
    Gate { name: "ListFromCacheSnapshot", since: 33, default_since: Some(34) },
    Gate { name: "ResilientWatchCacheInitialization", since: 31, default_since: Some(31) },
    Gate { name: "SizeBasedListCostEstimate", since: 34, default_since: Some(34) },
    Gate { name: "StreamingCollectionEncodingToJSON", since: 33, default_since: Some(33) },
];

/// Returns whether a version has a gate. A real component does not start with an unknown gate. Simulated
/// components accept every gate in every version, so that a mitigation can be tried where it never shipped.
pub fn is_known_gate(name: &str, version: KubernetesVersion) -> bool {
    GATES.iter().any(|gate| gate.name == name && u32::from(version.minor()) >= gate.since)
}

/// Returns whether a gate has an effect only in the capacity model.
pub fn is_capacity_gate(name: &str) -> bool {
    CAPACITY_GATES.iter().any(|gate| gate.name == name)
}

/// A gate that does not exist was set.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown feature gate {name:?}; expected one of: {}", known.join(", "))]
pub struct UnknownGate {
    pub name: String,
    pub known: Vec<&'static str>,
}

/// The settings of all gates of one component.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureGates(BTreeMap<&'static str, bool>);

impl FeatureGates {
    /// Returns the defaults of a Kubernetes version.
    pub fn of(version: KubernetesVersion) -> Self {
        let on = |gate: &Gate| gate.default_since.is_some_and(|since| u32::from(version.minor()) >= since);
        Self(GATES.iter().chain(CAPACITY_GATES).map(|gate| (gate.name, on(gate))).collect())
    }

    /// Sets one gate.
    pub fn set(&mut self, name: &str, on: bool) -> Result<(), UnknownGate> {
        match self.0.iter_mut().find(|(known, _)| **known == name) {
            Some((_, value)) => {
                *value = on;
                Ok(())
            }
            None => Err(UnknownGate {
                name: name.to_owned(),
                known: GATES.iter().chain(CAPACITY_GATES).map(|gate| gate.name).collect(),
            }),
        }
    }

    /// Returns whether a gate is on.
    ///
    /// # Panics
    /// If the gate is not in the table, which is a bug in the caller.
    pub fn enabled(&self, name: &str) -> bool {
        *self.0.get(name).unwrap_or_else(|| panic!("the models know no gate {name}"))
    }
}
