//! Runs workflows on a real cluster with DNS and local volumes.
//!
//! Each test starts its own cluster and needs root, so only `cargo xtask workflows` runs them.

mod chart;
mod dependencies;
mod fleet;
mod gate;
mod recovery;
mod runner;

use crate::external::real_cluster::{RealCluster, succeed, xtask};
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::Unavailable;

const VERSION: &str = "1.34.3";
const VOLUMES: &str = include_str!("../../fixtures/cluster-volumes.yaml");
/// The image of the binary under test. The node also has `busybox:1`.
const IMAGE: &str = concat!("seaworthy:", env!("CARGO_PKG_VERSION"));

/// Starts a cluster with one node, which has [`IMAGE`].
fn start_cluster() -> Result<RealCluster, Unavailable> {
    let cluster = RealCluster::start("workflows", VERSION, 1)?;
    cluster.up(VERSION, "--dns");

    succeed(&mut cluster.on_node("node1", &["mkdir", "--mode=777", "/var/lib/first", "/var/lib/second"]));
    cluster.apply(VOLUMES);

    cluster.import_image("node1", &build_image(&cluster.files.path().join("dist")));
    Ok(cluster)
}

/// Builds the image of the binary under test with `cargo xtask dist`.
pub fn build_image(directory: &Path) -> PathBuf {
    std::fs::create_dir(directory).expect("a directory");
    let binary = directory.join("seaworthy");
    succeed(Command::new("strip").arg("-o").arg(&binary).arg(testkit::binary("seaworthy")));

    let [program, arguments @ ..] = xtask();
    let mut dist = Command::new(program);
    succeed(dist.args(arguments).args(["dist", "--out"]).arg(directory).arg("--binary").arg(&binary));

    let mut files =
        std::fs::read_dir(directory).expect("a directory").map(|file| file.expect("a file").path());
    files.find(|path| path.display().to_string().ends_with(".oci.tar")).expect("an image")
}
