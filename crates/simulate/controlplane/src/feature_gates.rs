//! Feature gates: which are known, what they default to per Kubernetes version, and what a scenario sets.

use schema::KubernetesVersion;
use std::collections::BTreeMap;

/// One gate: its name, and the minor versions since which it exists and is on by default.
struct Gate {
    name: &'static str,
    since: u32,
    default_since: Option<u32>,
}

/// The gates that the models look at (`pkg/features/kube_features.go` and client-go's `features/known_features.go`).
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
    // 1.34.0 and 1.34.1 lack it, and restart what an older release made; before, there was nothing to tell apart.
    Gate { name: "StatefulSetSemanticRevisionComparison", since: 34, default_since: Some(0) },
    Gate { name: "ConcurrentWatchObjectDecode", since: 31, default_since: Some(37) },
    Gate { name: "WatchCacheStallResume", since: 38, default_since: None },
    Gate { name: "WatchListClient", since: 30, default_since: Some(35) },
];

/// Tells whether a release has a gate: a component that is told of another one does not start. Models take every gate in
/// every release, so that a mitigation can be tried where it never was.
pub fn is_known_gate(name: &str, version: KubernetesVersion) -> bool {
    GATES.iter().any(|gate| gate.name == name && u32::from(version.minor()) >= gate.since)
}

/// A gate that does not exist was set.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no feature gate {name:?}; known are {}", known.join(", "))]
pub struct UnknownGate {
    /// The name that was given.
    pub name: String,
    /// The names that exist.
    pub known: Vec<&'static str>,
}

/// The settings of all gates of one component.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gates(BTreeMap<&'static str, bool>);

impl Gates {
    /// Gives the defaults of a Kubernetes version.
    pub fn of(version: KubernetesVersion) -> Self {
        let on = |gate: &Gate| gate.default_since.is_some_and(|since| u32::from(version.minor()) >= since);
        Self(GATES.iter().map(|gate| (gate.name, on(gate))).collect())
    }

    /// Sets one gate.
    ///
    /// # Errors
    /// [`UnknownGate`] when there is none of that name.
    pub fn set(&mut self, name: &str, on: bool) -> Result<(), UnknownGate> {
        match self.0.iter_mut().find(|(known, _)| **known == name) {
            Some((_, value)) => {
                *value = on;
                Ok(())
            }
            None => Err(UnknownGate {
                name: name.to_owned(),
                known: GATES.iter().map(|gate| gate.name).collect(),
            }),
        }
    }

    /// Tells whether a gate is on.
    ///
    /// # Panics
    /// When the gate is not in the table: a model asked for something that nobody can set.
    pub fn enabled(&self, name: &str) -> bool {
        *self.0.get(name).unwrap_or_else(|| panic!("the models know no gate {name}"))
    }
}
