//! `cargo xtask workflows`: runs workflows and the chart on real clusters.
//!
//! This is not part of `cargo xtask test`, because it needs root.

use crate::cluster::release;
use crate::{Failure, tier};

const TESTS: &str = "test(/^external::cluster_workflows::/)";

/// Runs the tests, or those whose names contain an argument.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    tier::run_on_clusters("workflows", &[release::DEFAULT], TESTS, arguments)
}
