//! Files, folders, archives and streams of manifests and of what `kubectl get -o json|yaml` writes.

mod archive;
mod split;
mod json;
mod large;
mod names;
mod reader;
mod foreign_formats;
mod text;
mod unrendered;
mod walk;
mod yaml;

pub use text::read_text;

use crate::gather::{gather, objects};
use crate::{Loaded, Objects, Options, Origin, Progress, SourceError};
use names::names;
use reader::{read_all, read_one};
use std::io::Read;
use std::path::{Path, PathBuf};

/// The largest file or stream that is read: 2 GiB.
pub const FILE_BYTES_MAX: u64 = 2 << 30;

/// The most that all files of a folder may hold together: 8 GiB.
pub const TOTAL_BYTES_MAX: u64 = 8 << 30;

/// The most files a folder may hold.
pub const FILES_MAX: usize = 1_000_000;

/// How a stream is called in what is said about it.
const STREAM: &str = "stdin";

/// The path that stands for the standard input.
const STDIN: &str = "-";

/// Is told how far the work is.
type Report<'a> = Option<&'a dyn Fn(&Progress)>;

/// Reads one path as [`read_paths`] does.
///
/// # Errors
/// See [`read_paths`].
pub fn read_path(path: &Path, options: &Options<'_>) -> Result<Loaded, SourceError> {
    read_paths(&[path.to_owned()], options)
}

/// Reads files, folders with all folders in them, gzip, tar and zip archives of both, and for `-` the standard input, into
/// one view.
///
/// Files may hold single objects, Lists, several documents, arrays. A file named by itself is read whatever its name; of
/// folders and archives `.json`, `.yaml` and `.yml` files are, archives by their content, and files without a known name
/// that begin as a manifest. Hidden files and folders are left out, symbolic links are followed.
///
/// # Errors
/// When a path does not exist, all hold nothing, or one is too large. What is wrong with a part of it is in
/// [`Loaded::troubles`].
pub fn read_paths(paths: &[PathBuf], options: &Options<'_>) -> Result<Loaded, SourceError> {
    let batch = read_all(paths, options.progress)?;
    let origin = Origin::Manifests { path: names(paths), files: batch.files() };
    gather(batch, origin, options)
}

/// Reads the same as [`read_paths`] for who needs the objects themselves: in their order, unchanged, with their secrets,
/// each with the place where it stands.
///
/// # Errors
/// See [`read_paths`].
pub fn read_objects(paths: &[PathBuf], progress: Report<'_>) -> Result<Objects, SourceError> {
    Ok(objects(read_all(paths, progress)?))
}

/// Reads a stream of one or more documents, JSON or YAML.
///
/// # Errors
/// When the stream cannot be read, holds nothing, or is too large.
pub fn read_stream(stream: impl Read, options: &Options<'_>) -> Result<Loaded, SourceError> {
    let batch = read_one(stream)?;
    let origin = Origin::Manifests { path: STREAM.to_owned(), files: batch.files() };
    gather(batch, origin, options)
}
