//! Lists the files of a directory recursively.

use super::FILES_MAX;
use crate::{LoadProblem, SourceError};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The depth limit for directories.
const DEPTH_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct DirectoryListing {
    /// Sorted by name.
    pub files: Vec<PathBuf>,
    /// The directories that could not be read.
    pub problems: Vec<LoadProblem>,
}

/// Lists the files below a directory, sorted by name.
pub(super) fn walk(directory: &Path) -> Result<DirectoryListing, SourceError> {
    let mut walk = Walk { found: DirectoryListing::default(), visited: BTreeSet::new(), root: directory };
    walk.directory(directory, DEPTH_MAX)?;
    Ok(walk.found)
}

struct Walk<'a> {
    found: DirectoryListing,
    /// The canonical paths of visited directories, because symbolic links may form cycles.
    visited: BTreeSet<PathBuf>,
    root: &'a Path,
}

impl Walk<'_> {
    fn directory(&mut self, directory: &Path, depth: usize) -> Result<(), SourceError> {
        if std::fs::canonicalize(directory).is_ok_and(|true_name| !self.visited.insert(true_name)) {
            return Ok(());
        }
        if depth == 0 {
            self.add_problem(directory, format!("directories are nested more than {DEPTH_MAX} levels deep"));
            return Ok(());
        }
        let mut entries = Vec::new();
        match std::fs::read_dir(directory) {
            Ok(read) => {
                for entry in read {
                    match entry {
                        Ok(entry) => entries.push(entry.path()),
                        Err(error) => self.add_problem(directory, format!("could not be read: {error}")),
                    }
                }
            }
            Err(error) => self.add_problem(directory, format!("could not be read: {error}")),
        }
        entries.sort();
        for entry in entries {
            self.entry(&entry, depth)?;
        }
        Ok(())
    }

    fn entry(&mut self, path: &Path, depth: usize) -> Result<(), SourceError> {
        if is_hidden(&path.file_name().unwrap_or_default().to_string_lossy()) {
            return Ok(());
        }
        match std::fs::metadata(path) {
            Ok(metadata) if metadata.is_dir() => return self.directory(path, depth - 1),
            Ok(metadata) if metadata.is_file() => self.found.files.push(path.to_owned()),
            // Reading a pipe or a device may never end.
            Ok(_) => {}
            // Opening the file reports the error, if the file is relevant.
            Err(_) => self.found.files.push(path.to_owned()),
        }
        if self.found.files.len() > FILES_MAX {
            let path = self.root.to_owned();
            let what = "files".to_owned();
            return Err(SourceError::TooLarge { path, what, limit: FILES_MAX as u64 });
        }
        Ok(())
    }

    fn add_problem(&mut self, path: &Path, message: String) {
        let file = path.display().to_string();
        self.found.problems.push(LoadProblem { file, message, ..LoadProblem::default() });
    }
}

/// Returns whether a file or directory is skipped as hidden.
pub(super) fn is_hidden(name: &str) -> bool {
    name.starts_with('.') && name != "." && name != ".." || name == "__MACOSX"
}
