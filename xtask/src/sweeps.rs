//! `cargo xtask sweeps`: runs the tests with all the seeds, inputs and simulated time that `testkit::sweep` spares CI.

use crate::test::Nextest;
use crate::{Failure, tier};

/// Runs the tests that the nextest arguments select. Without any it runs all, so that no sweep can be missing from a list.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    crate::test::install_servers()?;

    let nextest = Nextest::find_or_install()?.with_env("SEAWORTHY_TEST_FULL_SWEEPS", "true");
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    tier::run(&nextest, "default", &arguments)
}
