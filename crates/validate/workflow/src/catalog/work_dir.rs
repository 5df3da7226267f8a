//! A temporary directory for the files of one fixture or role computation.

use std::io;
use std::path::PathBuf;

/// Why a temporary file could not be written.
#[derive(Debug, thiserror::Error)]
pub enum WorkDirError {
    #[error("a temporary directory could not be created: {0}")]
    Create(#[source] io::Error),
    #[error("{}: {source}", path.display())]
    Write { path: PathBuf, source: io::Error },
}

/// A directory that is removed when it is dropped.
pub(super) struct WorkDir(host::files::TempDir);

impl WorkDir {
    pub(super) fn new() -> Result<Self, WorkDirError> {
        host::files::temporary_directory("catalog").map(Self).map_err(WorkDirError::Create)
    }

    /// Returns the path of a file. An absolute name is treated as relative to the directory.
    pub(super) fn join(&self, name: &str) -> PathBuf {
        self.0.path().join(name.trim_start_matches('/'))
    }

    pub(super) fn write(&self, name: &str, text: &str) -> Result<PathBuf, WorkDirError> {
        let path = self.join(name);
        match path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(&path, text))
        {
            Ok(()) => Ok(path),
            Err(source) => Err(WorkDirError::Write { path, source }),
        }
    }

    /// Returns the content of a log file, or an empty string if it cannot be read.
    pub(super) fn read_log(&self, name: &str) -> String {
        std::fs::read_to_string(self.join(name)).unwrap_or_default()
    }
}
