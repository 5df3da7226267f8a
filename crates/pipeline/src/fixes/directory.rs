//! The directory of `--fixes`. Each written file starts with a checksum, by which a later run knows that it may delete it.

use crate::failure::Failure;
use crate::files;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use trial::{KUSTOMIZATION, NEEDS_DECISION, PatchFile};

/// The first line of a written file, up to the checksum of the other lines.
const MARKER: &str = "# Written by seaworthy trial --fixes, and deleted by its next run. Checksum: ";

/// A larger file was not written by Seaworthy.
const FILE_BYTES_MAX: u64 = 4 << 20;

const OTHER_DIRECTORY: &str = "move the file, or pass another directory to --fixes";

pub(super) struct FixDirectory {
    pub(super) path: PathBuf,
}

impl FixDirectory {
    pub(super) fn new(path: &Path) -> Self {
        Self { path: path.to_owned() }
    }

    /// Creates the directory, and deletes the patches of an earlier run, so that a run that fails leaves no stale ones.
    ///
    /// Nothing is deleted if one of them was edited, or if a file of the user is in the way.
    pub(super) fn clear(&self) -> Result<(), Failure> {
        let subdirectory = self.path.join(NEEDS_DECISION);
        if fs::symlink_metadata(&subdirectory).is_ok_and(|about| !about.is_dir()) {
            return Err(in_the_way(&subdirectory));
        }
        create(&self.path)?;

        let mut stale = Vec::new();
        for path in [entries(&self.path)?, entries(&subdirectory)?].concat() {
            match is_unedited(&path) {
                Some(true) => stale.push(path),
                Some(false) => {
                    let message =
                        format!("--fixes: {} is from an earlier run, and was edited since", path.display());
                    return Err(Failure::usage(message).hint(OTHER_DIRECTORY));
                }
                None if path.ends_with(KUSTOMIZATION) => return Err(in_the_way(&path)),
                None => {}
            }
        }

        for path in stale {
            fs::remove_file(&path).map_err(|error| cannot("delete", &path, &error))?;
        }
        // This fails if the user keeps files there.
        drop(fs::remove_dir(subdirectory));
        Ok(())
    }

    /// Writes all files, or none if one would replace a file of the user.
    pub(super) fn write(&self, patch_files: &[PatchFile]) -> Result<(), Failure> {
        let paths: Vec<PathBuf> = patch_files.iter().map(|file| self.path.join(&file.path)).collect();
        if let Some(existing) = paths.iter().find(|path| fs::symlink_metadata(path).is_ok()) {
            return Err(in_the_way(existing));
        }

        for (path, file) in paths.iter().zip(patch_files) {
            create(path.parent().unwrap_or(&self.path))?;
            files::write(path, &format!("{MARKER}{}\n{}", checksum(&file.text), file.text))?;
        }
        Ok(())
    }
}

fn checksum(text: &str) -> String {
    format!("{:016x}", object::fnv::digest(text.as_bytes()))
}

/// Returns whether a run with `--fixes` has written a file.
pub(crate) fn is_written(path: &Path) -> bool {
    is_unedited(path) == Some(true)
}

/// Returns whether a written file is as it was written, or `None` for any other file.
fn is_unedited(path: &Path) -> Option<bool> {
    let is_patch = path.extension().is_some_and(|extension| extension == "yaml" || extension == "diff");
    fs::symlink_metadata(path).ok().filter(|about| about.is_file() && is_patch)?;

    let text = files::read(path, FILE_BYTES_MAX).ok()?;
    let (_, marked) = text.split_once(MARKER)?;
    let (written, rest) = marked.split_once('\n')?;
    Some(text.starts_with(MARKER) && written == checksum(rest))
}

/// Lists a directory, which may not exist.
fn entries(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let listed = fs::read_dir(directory).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());

    match listed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        other => other.map_err(|error| cannot("read", directory, &error)),
    }
}

fn create(directory: &Path) -> Result<(), Failure> {
    fs::create_dir_all(directory).map_err(|error| cannot("create the directory", directory, &error))
}

fn cannot(action: &str, path: &Path, error: &std::io::Error) -> Failure {
    Failure::usage(format!("--fixes: cannot {action} {}: {error}", path.display()))
}

fn in_the_way(path: &Path) -> Failure {
    Failure::usage(format!("--fixes: {} exists, and was not written by Seaworthy", path.display()))
        .hint(OTHER_DIRECTORY)
}
