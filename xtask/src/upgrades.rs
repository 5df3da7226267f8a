//! `cargo xtask upgrades`: upgrades real clusters, and compares the outcome with what `seaworthy rehearse` predicted.
//!
//! This is not part of `cargo xtask test`, because each upgrade takes several minutes and needs root.

use crate::Failure;
use crate::test::{Nextest, Summary, cache_directory};
use std::path::PathBuf;

const USAGE: &str = "usage: cargo xtask upgrades [--versions DIRECTORY] [TEST]";

/// Runs the tests, or those whose names contain an argument.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let (versions, names) = match arguments {
        [option, directory, names @ ..] if option == "--versions" => (PathBuf::from(directory), names),
        names => (cache_directory().join("kubernetes-versions"), names),
    };
    if let Some(option) = names.iter().find(|name| name.starts_with('-')) {
        return Err(Failure::new(format!("unexpected argument {option:?}"), USAGE));
    }
    // The tests run in the directory of their crate.
    let versions = std::path::absolute(versions)
        .map_err(|error| Failure::new(format!("invalid --versions: {error}"), USAGE))?;
    let filter = ["-E", "binary_id(seaworthy::external) & test(/^real_upgrade::/)"];
    let arguments: Vec<&str> = filter.into_iter().chain(names.iter().map(String::as_str)).collect();
    let nextest = Nextest::find_or_install()?.with_env("SEAWORTHY_TEST_UPGRADE_VERSIONS", versions);
    let mut summary = Summary::default();
    let outcome = nextest.run("upgrades", &arguments, &mut summary);
    println!("{summary}\n{}", summary.counts());
    outcome
}
