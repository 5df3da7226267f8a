//! The feature gates and metrics of each release.
//!
//! `xtask/src/codegen/components.rs` documents the format of `components.txt`.

use crate::table::{TableError, lines};
use crate::version::{KubernetesVersion, ReleaseSet};
use std::collections::BTreeMap;
use std::sync::LazyLock;

static TABLE: LazyLock<ComponentTable> = LazyLock::new(|| {
    // A test checks that the committed table parses.
    read(include_str!("../tables/components.txt")).unwrap_or_default()
});

/// The state of a feature gate in one release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GateState {
    /// Whether the gate is enabled by default.
    pub on: bool,
    /// Whether the gate is locked to its default. A component that overrides it fails to start.
    pub locked: bool,
}

#[derive(Default)]
struct ComponentTable {
    gates: BTreeMap<&'static str, Vec<(GateState, ReleaseSet)>>,
    metrics: BTreeMap<&'static str, ReleaseSet>,
}

/// Returns the state of a feature gate, or `None` if the release has no such gate. A component fails to start
/// with an unknown gate.
pub fn feature_gate(name: &str, version: KubernetesVersion) -> Option<GateState> {
    let states = TABLE.gates.get(name)?;
    states.iter().find(|(_, releases)| releases.contains(version)).map(|(state, _)| *state)
}

/// Returns whether any release has this feature gate. An unknown gate may be vendor-specific.
pub fn is_feature_gate(name: &str) -> bool {
    TABLE.gates.contains_key(name)
}

/// Returns the metrics that `from` exports and `to` does not.
pub fn metrics_gone(from: KubernetesVersion, to: KubernetesVersion) -> impl Iterator<Item = &'static str> {
    let is_gone = move |releases: &ReleaseSet| releases.contains(from) && !releases.contains(to);
    TABLE.metrics.iter().filter(move |(_, releases)| is_gone(releases)).map(|(name, _)| *name)
}

fn read(text: &'static str) -> Result<ComponentTable, TableError> {
    let mut table = ComponentTable::default();
    for (number, line) in lines(text) {
        let invalid = || TableError::new("components.txt", number, line);
        let words: Vec<&str> = line.split(' ').collect();
        let releases = words.last().and_then(|releases| ReleaseSet::parse(releases)).ok_or_else(invalid)?;
        match words[..] {
            ["gate", name, state, _] => {
                let state = GateState { on: state.starts_with("on"), locked: state.ends_with('!') };
                table.gates.entry(name).or_default().push((state, releases));
            }
            ["metric", name, _] => _ = table.metrics.insert(name, releases),
            _ => return Err(invalid()),
        }
    }
    Ok(table)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn feature_gates_are_locked_and_then_removed() {
        assert!(read(include_str!("../tables/components.txt")).is_ok());
        let of = |version| feature_gate("APIServerTracing", version).map(|gate| (gate.on, gate.locked));
        assert_eq!(of(KubernetesVersion::V1_33), Some((true, false)));
        assert_eq!(of(KubernetesVersion::V1_34), Some((true, true)));
        assert_eq!(of(KubernetesVersion::V1_37), None);
        assert!(is_feature_gate("APIServerTracing") && !is_feature_gate("VendorsOwn"));
    }

    #[test]
    fn a_renamed_metric_is_gone() {
        let gone =
            |from, to| metrics_gone(from, to).any(|name| name == "scheduler_pod_scheduling_duration_seconds");
        assert!(gone(KubernetesVersion::V1_33, KubernetesVersion::V1_36));
        assert!(!gone(KubernetesVersion::V1_33, KubernetesVersion::V1_34));
    }
}
