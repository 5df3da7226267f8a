//! The temporary copy on which a tool runs.

use super::tree::parent;
use super::unit::UnitError;
use crate::render::RenderError;
use host::files::TempDir;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Archives and symbolic links can multiply the size of a repository.
const BYTES_MAX: usize = 512 << 20;
/// What even an empty file costs.
const BLOCK_BYTES: usize = 4 << 10;

pub(super) struct Staging {
    /// A canonical path, which is how tools print it.
    pub root: PathBuf,
    written_bytes: usize,
    _directory: TempDir,
}

impl Staging {
    pub(super) fn new() -> Result<Self, UnitError> {
        let directory = host::files::temporary_directory("render").map_err(unwritable)?;
        let root = directory.path().canonicalize().map_err(unwritable)?;
        Ok(Self { root, written_bytes: 0, _directory: directory })
    }

    /// Counts a file against the limit.
    pub(super) fn reserve(&mut self, bytes: usize) -> Result<(), UnitError> {
        self.written_bytes = self.written_bytes.saturating_add(bytes.max(BLOCK_BYTES));
        if self.written_bytes > BYTES_MAX {
            return Err(UnitError::Unknown(format!("its files are larger than {} MiB", BYTES_MAX >> 20)));
        }
        Ok(())
    }

    pub(super) fn write(&mut self, file: &Path, bytes: &[u8]) -> Result<(), UnitError> {
        self.reserve(bytes.len())?;

        let path = self.root.join(file);
        fs::create_dir_all(parent(&path)).and_then(|()| fs::write(&path, bytes)).map_err(unwritable)
    }

    pub(super) fn link(&self, link: &Path, target: &Path) -> Result<(), UnitError> {
        let path = self.root.join(link);
        if path.exists() {
            return Ok(());
        }

        fs::create_dir_all(parent(&path)).map_err(unwritable)?;
        std::os::unix::fs::symlink(self.root.join(target), path).map_err(unwritable)
    }

    /// Converts a tool's error. The path of the copy is removed, so that the message is the same in every run.
    pub(super) fn error(&self, file: &Path, mut error: RenderError) -> UnitError {
        if let RenderError::Failed(message) = &mut error {
            let root = self.root.display().to_string();
            *message = message.replace(&format!("{root}/"), "").replace(&root, ".");
        }
        UnitError::of_tool(file, error)
    }
}

pub(super) fn unwritable(error: io::Error) -> UnitError {
    UnitError::Unknown(format!("cannot write a temporary file: {error}"))
}
