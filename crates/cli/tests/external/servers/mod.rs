//! Starts real servers on loopback. Each belongs to one test and has its own directory.
//!
//! They come from Debian packages, Maven Central and PyPI; see [`crate::external::tools`].

mod certificates;
mod kafka;
mod kinds;
mod minio;
mod monitoring;
mod mysql;
mod postgres;
mod process;
mod seaweedfs;

pub use certificates::{Certificate, issue};
pub use kinds::*;
pub use minio::minio;
pub use monitoring::{alertmanager, prometheus};
pub use mysql::mysql;
pub use postgres::{openssl_certificate, pgbouncer};
pub use process::Server;
pub use seaweedfs::{SEAWEEDFS_ROLE, seaweedfs};

use process::wait_for;
use std::process::{Command, Stdio};
use testkit::TestDir;

/// Runs a command that must succeed.
fn run(command: &mut Command) {
    let ran = command.stdin(Stdio::null()).output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let output = [ran.stdout, ran.stderr].concat();
    assert!(ran.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output));
}

/// Creates a world-writable directory, because some servers refuse to run as root.
pub fn directory() -> TestDir {
    use std::os::unix::fs::PermissionsExt;
    let test_dir = TestDir::new();
    let open = std::fs::Permissions::from_mode(0o777);
    std::fs::set_permissions(test_dir.path(), open).expect("the folder is ours");
    test_dir
}
