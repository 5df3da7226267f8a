//! `cargo xtask stages`: installs the chart on real clusters, and scores its notifications with and without faults.
//!
//! This is not part of `cargo xtask test`, because it takes 75 minutes and needs root.

use crate::{Failure, tier};

/// Runs the tests, or those whose names contain an argument.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    tier::run_on_clusters("stages", &["1.34.3"], "test(/^external::stages::/)", arguments)
}
