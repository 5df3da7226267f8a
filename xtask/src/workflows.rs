//! `cargo xtask workflows`: runs workflows and the chart on real clusters with DNS and a volume provisioner.
//!
//! This is not part of `cargo xtask test`, because it needs root, and compiles Kubernetes the first time.

use crate::cluster::build;
use crate::{Failure, tier};

/// Runs the tests, or those whose names contain an argument.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    tier::run_on_clusters("workflows", &[build::VERSION], "test(/^cluster_workflows::/)", arguments)
}
