//! Helpers for the tests with and without external tools.

pub mod probe;
pub mod workflow;

use testkit::Cli;

/// Returns the binary under test in an isolated environment.
pub fn cli() -> Cli {
    Cli::new(testkit::binary("seaworthy"))
}
