//! The nodes that a plan drains at the same time.

use crate::Plan;
use crate::waves::canary_step;
use object::{ObjectExt, Value};
use std::collections::BTreeMap;
use std::time::Duration;
use view::View;

/// How long the controller manager needs to replace one pod, at its limit of 20 requests per second.
pub(super) const PER_POD: Duration = Duration::from_millis(100);

/// The waves of a plan. A wave is known by its position.
pub(super) struct Waves<'p> {
    by_node: BTreeMap<&'p str, usize>,
    count: usize,
    /// How long the controllers need for all pods of the fullest wave.
    pub(super) longest_backlog: Duration,
    pub(super) canary: Option<usize>,
}

impl<'p> Waves<'p> {
    /// Returns `None` if the plan drains a node together with different other nodes at different times.
    pub(super) fn of(plan: &'p Plan, whole: &View, input: &View) -> Option<Self> {
        let mut by_node = BTreeMap::new();
        let mut waves: Vec<&[String]> = Vec::new();

        // An upgrade over several versions repeats its waves.
        for nodes in plan.steps.iter().map(|step| step.nodes()).filter(|nodes| !nodes.is_empty()) {
            if waves.contains(&nodes) {
                continue;
            }
            for node in nodes {
                if by_node.insert(node.as_str(), waves.len()).is_some() {
                    return None;
                }
            }
            waves.push(nodes);
        }

        let backlog = |nodes: &&[String]| {
            let pods = nodes.iter().flat_map(|node| whole.pods_on_node(node));
            let evicted = pods.filter(|pod| steps::is_evicted_by_drain(pod)).count();
            PER_POD * u32::try_from(evicted).unwrap_or(u32::MAX)
        };
        let canary = canary_step(input, &plan.steps).map(|at| by_node[plan.steps[at].nodes()[0].as_str()]);

        let longest_backlog = waves.iter().map(backlog).max().unwrap_or_default();
        Some(Self { by_node, count: waves.len(), longest_backlog, canary })
    }

    /// Returns the wave of a node, unless the plan does not drain it.
    pub(super) fn of_node(&self, name: &str) -> Option<usize> {
        self.by_node.get(name).copied()
    }

    /// Counts pods by the wave that evicts them.
    pub(super) fn count(&self, pods: &[&Value]) -> BTreeMap<Option<usize>, u32> {
        let mut counts = BTreeMap::new();
        for pod in pods {
            *counts.entry(self.of_node(pod.node_name())).or_default() += 1;
        }
        counts
    }

    /// Counts the waves from this one on.
    pub(super) fn left_from(&self, wave: usize) -> usize {
        self.count - wave
    }
}
