//! `cargo xtask workflows`: runs workflows and the chart on real clusters with DNS and a volume provisioner.
//!
//! This is not part of `cargo xtask test`, because it needs root, and compiles Kubernetes the first time.

use crate::cluster::{build, release};
use crate::{Failure, tier};

/// Runs the tests, or those whose names contain an argument.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    // The tests of `check.probe` and of fleets run on a downloaded version, so they need not wait for the build.
    let is_downloaded =
        arguments.iter().all(|name| name.starts_with("dependencies") || name.starts_with("fleet"))
            && !arguments.is_empty();
    let versions: &[&str] =
        if is_downloaded { &[release::DEFAULT] } else { &[release::DEFAULT, build::VERSION] };

    tier::run_on_clusters("workflows", versions, "test(/^external::cluster_workflows::/)", arguments)
}
