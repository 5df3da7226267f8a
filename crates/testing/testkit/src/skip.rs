//! Skipping a test visibly.
//!
//! The Rust test harness cannot skip at run time, so a test that returns early looks passed. [`skip`] appends the test
//! and the reason to the file that `cargo xtask test` names in `SEAWORTHY_TEST_SKIPS`, and xtask corrects the counts.

use std::fmt::Display;
use std::io::Write;
use std::path::{Path, PathBuf};

/// Records that the current test is skipped, and why. The caller then returns.
pub fn skip(reason: impl Display) {
    let variable = |name| std::env::var(name).ok();
    let thread = std::thread::current();
    let test = variable("NEXTEST_TEST_NAME").unwrap_or_else(|| thread.name().unwrap_or("?").to_owned());
    let reason = reason.to_string().replace(['\n', '\t'], " ");
    // `eprintln!` would be captured by `cargo test` and hidden, because the test passes.
    drop(std::io::stderr().write_all(format!("test {test} skipped: {reason}\n").as_bytes()));
    if let Some(path) = variable("SEAWORTHY_TEST_SKIPS") {
        let binary = variable("NEXTEST_BINARY_ID").unwrap_or_default();
        // One write in append mode, so that lines of concurrent tests do not mix.
        let file = std::fs::File::options().create(true).append(true).open(&path);
        file.and_then(|mut file| file.write_all(format!("{binary}\t{test}\t{reason}\n").as_bytes()))
            .unwrap_or_else(|error| panic!("cannot write {path}: {error}"));
    }
}

/// The reason why something that a test needs is not available.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unavailable {
    /// The test suite cannot provide it on this machine, for example a real cluster or root privileges.
    Optional(String),
    /// The test suite installs it, so in CI its absence is a failure.
    Required(String),
}

impl Unavailable {
    /// Records a skip, like [`skip`].
    ///
    /// # Panics
    ///
    /// Panics for [`Unavailable::Required`] if `CI` is `true`.
    #[track_caller]
    pub fn skip(self) {
        self.skip_or_fail(std::env::var("CI").is_ok_and(|value| value == "true"));
    }

    #[track_caller]
    fn skip_or_fail(self, is_ci: bool) {
        match self {
            Self::Required(reason) if is_ci => panic!("this test must not be skipped in CI: {reason}"),
            Self::Required(reason) | Self::Optional(reason) => skip(reason),
        }
    }
}

/// Runs a test body that can return early with `?` when a tool is unavailable.
#[track_caller]
pub fn with_tools(test: impl FnOnce() -> Result<(), Unavailable>) {
    if let Err(missing) = test() {
        missing.skip();
    }
}

/// Finds a program on `PATH` or in the `sbin` directories, which only root has on `PATH`.
pub fn find_tool(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let directories = std::env::split_paths(&path).chain(["/usr/sbin".into(), "/usr/local/sbin".into()]);
    directories.map(|directory| directory.join(name)).find(|path| path.is_file())
}

/// Returns a data set that other people wrote, and that is therefore not part of the repository.
///
/// The variable `SEAWORTHY_TEST_DATA` names the directory that has the data sets. Without it, this records a skip.
///
/// The only data set is `testkube`. Its `test/` and `k8s/` hold the files with Testkube's kinds from
/// <https://github.com/kubeshop/testkube> at 2b73b1310e, and its `marketplace/` is `workflows/` of
/// <https://github.com/kubeshop/testkube-marketplace> at be26d31c86.
///
/// # Panics
///
/// Panics if the variable is set and its directory lacks the data set.
#[track_caller]
pub fn third_party_data(name: &str) -> Option<PathBuf> {
    let Some(directory) = std::env::var_os("SEAWORTHY_TEST_DATA").filter(|value| !value.is_empty()) else {
        skip(format!("needs the third-party data set `{name}` in the directory SEAWORTHY_TEST_DATA"));
        return None;
    };
    Some(data_set(Path::new(&directory), name))
}

#[track_caller]
fn data_set(directory: &Path, name: &str) -> PathBuf {
    // Each test runs in the directory of its own crate.
    assert!(directory.is_absolute(), "SEAWORTHY_TEST_DATA must be an absolute path");

    let path = directory.join(name);
    assert!(path.is_dir(), "SEAWORTHY_TEST_DATA is set, but {} is not a directory", path.display());
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "must not be skipped in CI: no nginx")]
    fn a_missing_required_tool_fails_in_ci() {
        Unavailable::Required("no nginx".to_owned()).skip_or_fail(true);
    }

    #[test]
    #[should_panic(expected = "SEAWORTHY_TEST_DATA is set, but")]
    fn a_data_directory_without_the_data_set_fails() {
        data_set(Path::new(crate::crate_directory()), "no-such-data");
    }

    #[test]
    fn tools_are_found_by_name() {
        assert!(find_tool("sh").is_some() && find_tool("no-such-tool").is_none());
    }
}
