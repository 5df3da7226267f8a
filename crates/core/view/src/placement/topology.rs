//! The topology domains of nodes as numbers, and pod counts by domain.

use super::node::{NodeId, NodeInfo};
use crate::hashed::Set;
use object::ObjectExt;
use std::rc::Rc;

/// The values that one label has on the nodes, numbered from zero.
pub(super) struct Topology {
    of_node: Vec<Option<u32>>,
    pub(super) domains: usize,
}

impl Topology {
    pub(super) fn new(key: &str, nodes: &[NodeInfo]) -> Self {
        let mut values = Set::default();
        let of_node = nodes.iter().map(|info| Some(values.insert_full(info.node.label(key)?).0 as u32));
        Self { of_node: of_node.collect(), domains: values.len() }
    }

    /// Returns the domain of a node; `None` if it lacks the label or its object is not known.
    pub(super) fn domain(&self, node: NodeId) -> Option<usize> {
        self.of_node.get(node).copied().flatten().map(|domain| domain as usize)
    }
}

/// A number for each domain of several topologies.
#[derive(Default)]
pub(super) struct DomainCounts {
    counts: Vec<(Rc<Topology>, Vec<i64>)>,
    pub(super) total: i64,
}

impl DomainCounts {
    /// Adds to the domain of a node, if it has one.
    pub(super) fn add(&mut self, topology: &Rc<Topology>, node: NodeId, amount: i64) {
        let Some(domain) = topology.domain(node) else { return };
        let at = self.counts.iter().position(|(known, _)| Rc::ptr_eq(known, topology)).unwrap_or_else(|| {
            self.counts.push((topology.clone(), vec![0; topology.domains]));
            self.counts.len() - 1
        });
        self.counts[at].1[domain] += amount;
        self.total += amount;
    }

    /// Returns the number of a node's domain in one topology.
    pub(super) fn get(&self, topology: &Rc<Topology>, node: NodeId) -> i64 {
        let counts = self.counts.iter().find(|(known, _)| Rc::ptr_eq(known, topology));
        counts.zip(topology.domain(node)).map_or(0, |((_, counts), domain)| counts[domain])
    }

    /// Returns the sum over all domains that a node is in.
    pub(super) fn sum(&self, node: NodeId) -> i64 {
        self.counts.iter().filter_map(|(topology, counts)| Some(counts[topology.domain(node)?])).sum()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }
}
