//! `cargo xtask incidents`: injects faults into a real cluster, scores `seaworthy check --logs`, and applies its remedies.
//!
//! This is not part of `cargo xtask test`, because it takes 45 minutes and needs root.

use crate::{Failure, tier};

pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    if let Some(argument) = arguments.first() {
        let help = "to run only some cases, set SEAWORTHY_INCIDENTS_ONLY, for example to r01,u";
        return Err(Failure::new(format!("unexpected argument {argument:?}"), help));
    }

    tier::run_on_clusters("incidents", &["1.34.3"], "test(/^external::(incidents::check_|usage::)/)", &[])
}
