//! Reads the files of a repository, and nothing outside it. Paths are relative to the root, which is the empty path.

use super::manifests::Manifests;
use super::unit::UnitError;
use crate::FILES_MAX;
use std::collections::HashMap;
use std::fs;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

pub(super) const FILE_BYTES_MAX: u64 = 64 << 20;

pub(super) struct Tree {
    /// A canonical path.
    pub root: PathBuf,
    parsed: Mutex<HashMap<PathBuf, Arc<Manifests>>>,
}

impl Tree {
    pub(super) fn new(root: PathBuf) -> Self {
        Self { root, parsed: Mutex::default() }
    }

    /// Resolves symbolic links. Git's directory counts as outside the repository, because it may contain credentials.
    pub(super) fn resolve(&self, path: &Path) -> Result<PathBuf, UnitError> {
        let Ok(absolute) = self.root.join(path).canonicalize() else {
            return Err(UnitError::failed(path, "no such file or directory"));
        };

        match absolute.strip_prefix(&self.root) {
            Ok(real) if !real.iter().any(|name| name.eq_ignore_ascii_case(".git")) => Ok(real.to_owned()),
            _ => Err(outside(&shown(path))),
        }
    }

    pub(super) fn exists(&self, path: &Path) -> bool {
        self.root.join(path).symlink_metadata().is_ok()
    }

    pub(super) fn is_directory(&self, path: &Path) -> bool {
        self.root.join(path).is_dir()
    }

    pub(super) fn bytes(&self, file: &Path) -> Result<Vec<u8>, UnitError> {
        let absolute = self.root.join(self.resolve(file)?);
        let unreadable =
            |reason: String| UnitError::Unknown(format!("cannot read {}: {reason}", shown(file)));

        // Reading a pipe or a device may never end.
        if !absolute.metadata().is_ok_and(|about| about.is_file() && about.len() <= FILE_BYTES_MAX) {
            return Err(unreadable(format!(
                "it is not a regular file of at most {} MiB",
                FILE_BYTES_MAX >> 20
            )));
        }
        fs::read(absolute).map_err(|error| unreadable(error.to_string()))
    }

    pub(super) fn text(&self, file: &Path) -> Result<String, UnitError> {
        host::text::decode(self.bytes(file)?).map_err(|error| UnitError::failed(file, error.to_string()))
    }

    /// Parses a file, or returns the earlier result.
    pub(super) fn manifests(&self, file: &Path) -> Arc<Manifests> {
        let cache = || self.parsed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(parsed) = cache().get(file) {
            return Arc::clone(parsed);
        }

        let parsed = Arc::new(Manifests::read(self, file));
        cache().insert(file.to_owned(), Arc::clone(&parsed));
        parsed
    }

    /// Returns the sorted paths below a directory. Symbolic links, and directories that `enters` rejects, are listed like files.
    pub(super) fn list(
        &self,
        directory: &Path,
        enters: &dyn Fn(&Path) -> bool,
    ) -> Result<Vec<PathBuf>, UnitError> {
        self.resolve(directory)?;

        let mut found = Vec::new();
        let mut pending = vec![directory.to_owned()];
        while let Some(next) = pending.pop() {
            let Ok(entries) = fs::read_dir(self.root.join(&next)) else {
                found.push(next);
                continue;
            };

            for entry in entries.flatten() {
                let path = next.join(entry.file_name());
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) && enters(&path) {
                    pending.push(path);
                } else {
                    found.push(path);
                }
            }
            if found.len() > FILES_MAX {
                return Err(UnitError::Unknown(format!(
                    "{} has more than {FILES_MAX} files",
                    shown(directory)
                )));
            }
        }

        found.sort();
        Ok(found)
    }
}

/// Resolves a path that a file in `directory` names, without the file system.
pub(super) fn join(directory: &Path, reference: &str) -> Result<PathBuf, UnitError> {
    let mut path = directory.to_owned();
    for component in Path::new(reference).components() {
        match component {
            Component::Normal(name) => path.push(name),
            Component::CurDir => {}
            Component::ParentDir if path.pop() => {}
            _ => return Err(outside(reference)),
        }
    }
    Ok(path)
}

pub(super) fn outside(path: &str) -> UnitError {
    UnitError::Unknown(format!("{path} leads outside the repository"))
}

pub(super) fn parent(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

pub(super) fn file_name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

pub(super) fn is_hidden(path: &Path) -> bool {
    file_name(path).starts_with('.')
}

pub(super) fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    path.extension().is_some_and(|actual| extensions.iter().any(|extension| actual == *extension))
}

pub(super) fn shown(path: &Path) -> String {
    if path.as_os_str().is_empty() { ".".to_owned() } else { path.display().to_string() }
}
