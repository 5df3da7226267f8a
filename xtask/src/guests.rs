//! `cargo xtask guests`: compiles the real Kubernetes controllers to WebAssembly and runs the tests that use
//! them.
//!
//! This is not part of `cargo xtask test`, because the build needs Go and takes longer than everything else
//! together.

use crate::test::Nextest;
use crate::{Failure, steps, tier};

/// The versions to build. 1.35 is the last one before the feature gates of KEP-5647, and the recordings are
/// from 1.36.3.
const RELEASES: [&str; 4] = ["1.35.4", "1.36.3", "1.37.1", "1.37.2"];

/// The features that enable the tests of real controllers.
pub(crate) const FEATURES: &str = "seaworthy/real-controllers,seaworthy-guest/real-controllers";

const TESTS: &str = "binary(/^real_/) | test(/^external::(go_operators|operator_health)::/)";

/// Builds the missing versions and runs the tests. With arguments, only rebuilds those versions.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let seaworthy = |arguments: &[&str]| {
        let mut command = steps::cargo(&["run", "--release", "--locked", "-p", "seaworthy", "--", "guest"]);
        command.args(arguments);
        command
    };

    let built = steps::capture(&mut seaworthy(&["list"]))?;
    let is_built = |release: &&str| built.lines().any(|line| line.ends_with(&format!("@{release}")));
    let wanted: Vec<&str> = match arguments {
        [] => RELEASES.into_iter().filter(|release| !is_built(release)).collect(),
        given => given.iter().map(String::as_str).collect(),
    };

    for release in &wanted {
        steps::run(&mut seaworthy(&["build", &format!("kubernetes@{release}")]), "follow the advice above")?;
    }
    if !arguments.is_empty() {
        return Ok(());
    }

    // The debug build compiles a guest to machine code so slowly that tests time out.
    let xtask = std::env::current_exe()
        .map_err(|error| Failure::new(format!("cannot find the build directory: {error}"), ""))?;
    let release_binary = xtask.with_file_name("../release/seaworthy");
    let nextest = Nextest::find_or_install()?.with_env("SEAWORTHY_TEST_RELEASE_BINARY", release_binary);

    let selection = ["--features", FEATURES, "--test", "it", "--test", "real_*", "-E", TESTS];
    tier::run(&nextest, "guests", &selection)
}
