//! Paths that are looked up when a test runs. With `env!`, Cargo would compile the test again in every checkout.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// Returns a variable that Cargo and nextest set for a test. It is leaked, so that it fits into lists of literal arguments.
fn variable(name: &str) -> &'static str {
    std::env::var(name).unwrap_or_else(|_| panic!("{name} is not set; run this test with cargo")).leak()
}

/// Returns the directory of the crate that is tested.
pub fn crate_directory() -> &'static str {
    variable("CARGO_MANIFEST_DIR")
}

/// Returns the absolute path of a file, given relative to the crate that is tested.
pub fn in_crate(relative: &str) -> &'static str {
    format!("{}/{relative}", crate_directory()).trim_end_matches('/').to_owned().leak()
}

/// Returns the absolute path of a file, given relative to the root of the workspace.
pub fn in_workspace(relative: &str) -> PathBuf {
    let mut directories = Path::new(crate_directory()).ancestors();
    directories
        .find(|directory| directory.join("Cargo.lock").is_file())
        .expect("the crate is in a workspace")
        .join(relative)
}

/// Returns the path of a binary of the crate that is tested.
pub fn binary(name: &str) -> &'static str {
    variable(&format!("CARGO_BIN_EXE_{name}"))
}

/// Returns the directory `tmp` of the build, whose files outlast a test.
pub fn build_scratch() -> PathBuf {
    let test = std::env::current_exe().expect("the test has a path");
    let directory = test.ancestors().nth(3).expect("tests are in PROFILE/deps").join("tmp");

    std::fs::create_dir_all(&directory).expect("the build directory is writable");
    directory
}

/// Like [`in_crate`], for a `static`.
pub struct CratePath {
    relative: &'static str,
    absolute: OnceLock<&'static str>,
}

impl CratePath {
    pub const fn new(relative: &'static str) -> Self {
        Self { relative, absolute: OnceLock::new() }
    }

    pub fn as_str(&self) -> &'static str {
        self.absolute.get_or_init(|| in_crate(self.relative))
    }
}

impl fmt::Display for CratePath {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}
