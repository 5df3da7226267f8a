//! `cargo xtask workflows`: runs workflows and the chart on real clusters with DNS and a volume provisioner.
//!
//! This is not part of `cargo xtask test`, because it needs root, and compiles Kubernetes the first time.

use crate::test::{Nextest, Summary, cache_directory};
use crate::{Failure, root, steps};
use std::path::PathBuf;
use std::process::Command;

const USAGE: &str = "usage: cargo xtask workflows [--nodes DIRECTORY] [TEST]";
/// The file that the build script writes last.
const LAST_IMAGE: &str = "images/local-path-provisioner.tar";

/// Runs the tests, or those whose names contain an argument.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let (nodes, names) = match arguments {
        [option, directory, names @ ..] if option == "--nodes" => (PathBuf::from(directory), names),
        names => (cache_directory().join("kubernetes-nodes"), names),
    };
    if let Some(option) = names.iter().find(|name| name.starts_with('-')) {
        return Err(Failure::new(format!("unexpected argument {option:?}"), USAGE));
    }
    // The tests run in the directory of their crate.
    let nodes = std::path::absolute(nodes)
        .map_err(|error| Failure::new(format!("invalid --nodes: {error}"), USAGE))?;
    if !nodes.join(LAST_IMAGE).is_file() {
        let mut build = Command::new(root().join("../shared/tools/reference/node-build.sh"));
        steps::run(
            build.arg(&nodes),
            "this needs ../shared, Go and root; or pass a prepared directory with --nodes",
        )?;
    }
    let filter = ["-E", "binary_id(seaworthy::external) & test(/^cluster_workflows::/)"];
    let arguments: Vec<&str> = filter.into_iter().chain(names.iter().map(String::as_str)).collect();
    let nextest = Nextest::find_or_install()?.with_env("SEAWORTHY_TEST_WORKFLOW_NODES", nodes);
    let mut summary = Summary::default();
    let outcome = nextest.run("workflows", &arguments, &mut summary);
    println!("{summary}\n{}", summary.counts());
    outcome
}
