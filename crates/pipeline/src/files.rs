//! Reads and writes files that the command line names.

use crate::failure::Failure;
use host::files::Readers;
use std::path::Path;

/// Reads a text file of at most `bytes_max` bytes.
pub fn read(path: &Path, bytes_max: u64) -> Result<String, Failure> {
    host::files::read_text(path, bytes_max).map_err(|error| Failure::usage(error.to_string()))
}

/// Replaces a file atomically.
pub fn write(path: &Path, text: &str) -> Result<(), Failure> {
    write_for(Readers::Default, path, text)
}

/// Replaces a file atomically and sets mode 0600. For credentials and cluster objects.
pub fn write_private(path: &Path, text: &str) -> Result<(), Failure> {
    write_for(Readers::Owner, path, text)
}

fn write_for(readers: Readers, path: &Path, text: &str) -> Result<(), Failure> {
    host::files::write(path, text.as_bytes(), readers)
        .map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))
}

/// Returns `path` relative to a directory.
pub fn relative(path: &Path, directory: &Path) -> String {
    let absolute =
        |path: &Path| path.canonicalize().or_else(|_| std::path::absolute(path)).unwrap_or_default();
    let path = absolute(path);
    let directory = absolute(directory);
    let mut ancestors = directory.ancestors().enumerate();
    let relative = ancestors
        .find_map(|(up, shared)| Some(Path::new(&"../".repeat(up)).join(path.strip_prefix(shared).ok()?)));
    relative.unwrap_or(path).display().to_string()
}

/// Quotes a path for a shell.
pub fn quoted(path: &Path) -> String {
    redact::shell_word(&path.to_string_lossy())
}
