//! Real servers for one test each: on loopback, in a folder of their own, gone with the test.
//!
//! They come from Debian's packages, which `cargo xtask test` installs, from Maven Central and from PyPI. Each function gives
//! the reason where one cannot be had.

mod certificates;
mod kinds;
mod process;

pub use certificates::{Certificate, issue};
pub use kinds::*;
pub use process::Server;

use process::wait_for;
use std::process::{Command, Stdio};
use testkit::Scratch;

/// Runs a program to its end.
fn run(command: &mut Command) {
    let ran = command.stdin(Stdio::null()).output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let said = [ran.stdout, ran.stderr].concat();
    assert!(ran.status.success(), "{command:?}: {}", String::from_utf8_lossy(&said));
}

/// Makes a folder that other users may write, too: some servers refuse to run as root.
pub fn folder() -> Scratch {
    use std::os::unix::fs::PermissionsExt;
    let scratch = Scratch::new();
    let open = std::fs::Permissions::from_mode(0o777);
    std::fs::set_permissions(scratch.path(), open).expect("the folder is ours");
    scratch
}
