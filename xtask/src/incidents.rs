//! `cargo xtask incidents`: injects faults from public benchmarks into a real cluster, and scores `seaworthy check --logs`.
//!
//! This is not part of `cargo xtask test`, because it takes half an hour and needs root.

use crate::{Failure, tier};

pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    tier::run_on_clusters("incidents", &["1.34.3"], "test(/^external::incidents::check_/)", arguments)
}
