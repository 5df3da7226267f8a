//! `cargo xtask claims`: drains real clusters with random workloads, and compares the outcome with the claims of `trial`.
//!
//! This is not part of `cargo xtask test`, because each cluster takes several minutes and needs root.

use crate::{Failure, tier};

const TESTS: &str = "test(/^external::real_upgrade::claims::no_claim_/)";

pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    tier::run_on_clusters("claims", &["1.34.3"], TESTS, arguments)
}
