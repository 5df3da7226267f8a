//! Temporary directories for tests.

use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// A temporary directory that is removed on drop, unless the test is failing.
#[derive(Debug)]
pub struct TestDir {
    directory: TempDir,
    path: PathBuf,
}

impl TestDir {
    #[expect(clippy::new_without_default, reason = "making a folder is no default")]
    pub fn new() -> Self {
        let directory = TempDir::with_prefix("seaworthy-test-").expect("the temporary directory is writable");
        // Programs report the resolved path if the temporary directory is a symlink.
        let path = directory.path().canonicalize().expect("the directory exists");
        Self { directory, path }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Writes a file, creates its parent directories, and returns its path.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let path = self.path.join(name);
        let written =
            path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&path, content));
        written.unwrap_or_else(|error| panic!("{} cannot be written: {error}", path.display()));
        path
    }
}

#[expect(clippy::print_stderr, reason = "a failing test tells its reader where to look")]
impl Drop for TestDir {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // Keep the files for debugging.
            eprintln!("the test's files are kept in {}", self.path.display());
            self.directory.disable_cleanup(true);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_are_distinct_and_removed_on_drop() {
        let one = TestDir::new();
        let two = TestDir::new();
        let file = one.write("deep/down/a.txt", "x");
        assert_eq!(fs::read_to_string(&file).unwrap(), "x");
        assert!(fs::read_dir(two.path()).unwrap().next().is_none());
        drop(one);
        assert!(!file.exists());
    }
}
