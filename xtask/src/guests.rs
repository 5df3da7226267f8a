//! `cargo xtask guests`: Kubernetes's own controllers as programs of the simulation, and the tests that run them.
//!
//! They are no part of `cargo xtask test`: building them takes Go, and longer than everything else together.

use crate::test::{Nextest, Summary};
use crate::{Failure, steps};

/// The last release before KEP-5647's gates, and the one of the recordings.
const RELEASES: [&str; 4] = ["1.35.4", "1.36.3", "1.37.1", "1.37.2"];

/// The features that turn the tests of real controllers on.
pub(crate) const FEATURES: &str = "seaworthy/real-controllers,seaworthy-guest/real-controllers";

/// Builds each release that is not there, then runs the tests; with arguments, builds those anew and no more.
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
        steps::run(&mut seaworthy(&["build", &format!("kubernetes@{release}")]), "do what it says above")?;
    }
    if !arguments.is_empty() {
        return Ok(());
    }
    let filter = "binary(/^real_/) | (binary_id(seaworthy::external) & test(/^go_operators::/))";
    let mut summary = Summary::default();
    let outcome =
        Nextest::find_or_install()?.run("guests", &["--features", FEATURES, "-E", filter], &mut summary);
    println!(
        "{summary}
{}",
        summary.counts()
    );
    outcome
}
