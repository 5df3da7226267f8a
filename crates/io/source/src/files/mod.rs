//! Reads manifests and the output of `kubectl get -o json|yaml` from files, directories, archives and
//! streams.

mod archive;
mod foreign_formats;
mod json;
mod large;
mod logs;
mod names;
mod reader;
mod split;
mod text;
mod walk;
mod xz;
mod yaml;

use crate::gather::{gather, objects};
use crate::{Loaded, Objects, Options, Origin, Progress, SourceError};
pub use archive::is_packaged_chart;
pub(crate) use logs::DumpLogs;
pub(crate) use names::{listed, names};
pub(crate) use reader::read_all;
use reader::read_one;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The size limit for one file or stream: 2 GiB.
pub const FILE_BYTES_MAX: u64 = 2 << 30;

/// The size limit for all files together: 8 GiB.
pub const TOTAL_BYTES_MAX: u64 = 8 << 30;

/// The limit for the number of files in a directory.
pub const FILES_MAX: usize = 1_000_000;

/// The name of a stream in messages.
pub(crate) const STREAM: &str = "stdin";

/// The path that means stdin.
const STDIN: &str = "-";

type ProgressCallback<'a> = Option<&'a dyn Fn(&Progress)>;

/// Reads one path, like [`read_paths`].
pub fn read_path(path: &Path, options: &Options<'_>) -> Result<Loaded, SourceError> {
    read_paths(&[path.to_owned()], options)
}

/// Reads files, directories (recursively), gzip, xz, tar and zip archives, and stdin (`-`) into one view.
///
/// A file may contain single objects, Lists, several documents or arrays. A file that is named explicitly is
/// always read. In directories and archives, only these are read: `.json`, `.yaml` and `.yml` files, archives
/// (detected by content), and files without a known extension that start like a manifest. Hidden files and
/// directories are skipped, and symbolic links are followed. Nothing is rendered: see [`Environment`](crate::Environment).
///
/// # Errors
/// If a path does not exist, no path contains anything, or a limit is exceeded. Problems with part of the
/// input are in [`Loaded::problems`].
pub fn read_paths(paths: &[PathBuf], options: &Options<'_>) -> Result<Loaded, SourceError> {
    let batch = read_all(paths, options.progress, options.logs)?;
    let origin = Origin::Manifests { path: names(paths), files: batch.files() };
    gather(batch, origin, options)
}

/// Reads the same input as [`read_paths`], but returns the objects themselves: in order, unmodified, with
/// Secret values, and each with its location.
pub fn read_objects(paths: &[PathBuf], progress: ProgressCallback<'_>) -> Result<Objects, SourceError> {
    Ok(objects(read_all(paths, progress, false)?))
}

/// Reads a stream of JSON or YAML documents.
pub fn read_stream(stream: impl Read, options: &Options<'_>) -> Result<Loaded, SourceError> {
    let batch = read_one(stream, options.logs)?;
    let origin = Origin::Manifests { path: STREAM.to_owned(), files: batch.files() };
    gather(batch, origin, options)
}
