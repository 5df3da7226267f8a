//! The rate at which a zone's nodes are tainted, based on how many of them are unready
//! (`node_lifecycle_controller.go`, `handleDisruption`).

use crate::constants::{
    LARGE_CLUSTER_NODES, NODE_EVICTION_QPS, NODE_EVICTION_QPS_SECONDARY, UNHEALTHY_ZONE_THRESHOLD,
};
use object::{CollectMap, ObjectExt, Value};
use std::collections::BTreeMap;

/// The state of one zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ZoneState {
    /// Enough nodes are ready.
    Normal,
    /// More than half of at least three are not.
    Partial,
    /// None is ready.
    Full,
}

/// Returns the name of a node's zone, with its region.
pub(super) fn zone_of(node: &Value) -> String {
    let label = |key: &str| node.label(key).unwrap_or("");
    format!("{}:{}", label("topology.kubernetes.io/region"), label("topology.kubernetes.io/zone"))
}

/// Returns the state and size of each zone, given groups of nodes by zone, readiness and size.
pub(super) fn states<'a>(
    nodes: impl Iterator<Item = (&'a str, bool, usize)>,
) -> BTreeMap<String, (ZoneState, usize)> {
    let mut counts: BTreeMap<String, (usize, usize)> = BTreeMap::new();
    for (zone, is_ready, size) in nodes {
        let entry = counts.entry(zone.to_owned()).or_default();
        if is_ready {
            entry.0 += size;
        } else {
            entry.1 += size;
        }
    }
    let evaluate = |(ready, not_ready): (usize, usize)| {
        let total = ready + not_ready;
        let state = if ready == 0 && not_ready > 0 {
            ZoneState::Full
        } else if not_ready > 2 && not_ready as f64 / total as f64 >= UNHEALTHY_ZONE_THRESHOLD {
            ZoneState::Partial
        } else {
            ZoneState::Normal
        };
        (state, total)
    };
    counts.into_iter().map(|(zone, count)| (zone, evaluate(count))).collect_map()
}

/// Returns how many nodes per second may be tainted in a zone; zero stops it.
pub(super) fn rate(state: ZoneState, size: usize, all_full: bool) -> f64 {
    match state {
        // No node is ready: it is more likely that this controller is partitioned than that every node is
        // down.
        _ if all_full => 0.0,
        ZoneState::Normal | ZoneState::Full => NODE_EVICTION_QPS,
        ZoneState::Partial if size > LARGE_CLUSTER_NODES => NODE_EVICTION_QPS_SECONDARY,
        ZoneState::Partial => 0.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_without_any_ready_node_stops_evictions() {
        let states = states([("a", false, 1), ("a", false, 1), ("b", false, 1)].into_iter());
        let all_full = states.values().all(|(state, _)| *state == ZoneState::Full);
        assert!(all_full);
        assert!(rate(ZoneState::Full, 2, all_full) == 0.0);
        assert!(rate(ZoneState::Full, 2, false) > 0.0);
    }

    #[test]
    fn a_small_zone_with_most_nodes_gone_stops_and_a_large_one_slows_down() {
        let three_of_four = [("a", true, 1), ("a", false, 3)];
        assert_eq!(states(three_of_four.into_iter())["a"], (ZoneState::Partial, 4));
        assert!(rate(ZoneState::Partial, 4, false) == 0.0);
        assert!(rate(ZoneState::Partial, 51, false) < NODE_EVICTION_QPS);
    }
}
