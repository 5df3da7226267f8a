//! The shapes of large clusters, which the benchmark measures and `tests/it/sampling` compares with their full simulation.

#[path = "../cluster/mod.rs"]
mod cluster;
mod realistic;
mod small;

use object::Value;

/// A rule file about namespaces, which those of [`Shape::Roomy`] satisfy.
pub(crate) const NAMESPACE_RULE: &str = include_str!("namespace-rule.yaml");

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Shape {
    /// Identical Deployments with short specs.
    Plain,
    Realistic,
    /// Plain Deployments of one pod in one namespace, each with a Service and a PDB.
    Small,
    SmallRealistic,
    /// Like `Small`, but each Deployment calls two others, and has a NetworkPolicy that admits its callers.
    Calling,
    /// Deployments of ten pods on neighboring nodes, with Services and without PDBs, in many namespaces and three zones.
    Roomy,
    /// Like `Roomy`, on a third of the nodes, with 83% of their CPU requested.
    Full,
    /// Like `Roomy`, but no two Deployments have the same set of fields.
    Varied,
    /// Like `Roomy`, with a PDB that blocks drains and three pods in CrashLoopBackOff. All other shapes are healthy.
    Broken,
}

impl Shape {
    /// Returns the usual number of nodes for so many pods.
    pub(crate) fn nodes(self, pods: usize) -> usize {
        pods.div_ceil(if self == Self::Full { 30 } else { 10 })
    }

    /// Passes each object of a cluster to `output`.
    pub(crate) fn generate(self, pods: usize, nodes: usize, output: &mut dyn FnMut(&Value)) {
        match self {
            Self::Plain => cluster::cluster(pods, nodes).for_each(|object| output(&object)),
            Self::Realistic => realistic::generate(pods, nodes, output),
            Self::SmallRealistic => realistic::generate_small(pods, nodes, output),
            Self::Small => small::cluster(pods, nodes).for_each(|object| output(&object)),
            Self::Calling => small::calling_cluster(pods, nodes).for_each(|object| output(&object)),
            Self::Roomy | Self::Full | Self::Varied | Self::Broken => {
                realistic::neighbors::generate(self, pods, nodes, output);
            }
        }
    }
}
