//! Reads and writes files that the command line names.

use crate::failure::Failure;
use host::files::Readers;
use redact::Secret;
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// Reads a text file of at most `bytes_max` bytes.
pub(crate) fn read(path: &Path, bytes_max: u64) -> Result<String, Failure> {
    let refuse = |why: String| Failure::usage(format!("{} could not be read: {why}", path.display()));
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(bytes_max + 1).read_to_end(&mut bytes));
    read.map_err(|error| refuse(error.to_string()))?;
    if bytes.len() as u64 > bytes_max {
        return Err(refuse(format!("it has more than {bytes_max} bytes")));
    }
    source::read_text(bytes).map_err(refuse)
}

/// Gives what is kept at `env:NAME` or `file:PATH`. What is neither may be the secret itself, and is not repeated.
pub(crate) fn kept_at(place: &str, folder: &Path) -> Result<Secret, Failure> {
    const BYTES_MAX: u64 = 4 << 20;
    let value = match place.split_once(':') {
        Some(("env", name)) => {
            std::env::var(name).map_err(|_| Failure::usage(format!("the variable {name} is not set")))
        }
        Some(("file", path)) => Ok(read(&folder.join(path), BYTES_MAX)?.trim_end().to_owned()),
        _ => Err(Failure::usage(
            "a secret is given by the place where it is kept: write env:NAME or file:PATH",
        )),
    };
    Ok(Secret::new(&value?))
}

/// Replaces a file atomically.
pub(crate) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    write_for(Readers::Default, path, text)
}

/// Replaces a file atomically and sets mode 0600. For credentials and cluster objects.
pub(crate) fn write_private(path: &Path, text: &str) -> Result<(), Failure> {
    write_for(Readers::Owner, path, text)
}

fn write_for(readers: Readers, path: &Path, text: &str) -> Result<(), Failure> {
    host::files::write(path, text.as_bytes(), readers)
        .map_err(|error| Failure::usage(format!("{} could not be written: {error}", path.display())))
}

/// Returns `path` relative to a directory.
pub(crate) fn relative(path: &Path, folder: &Path) -> String {
    let whole = |path: &Path| path.canonicalize().or_else(|_| std::path::absolute(path)).unwrap_or_default();
    let (path, folder) = (whole(path), whole(folder));
    let mut ways = folder.ancestors().enumerate();
    let way = ways
        .find_map(|(up, shared)| Some(Path::new(&"../".repeat(up)).join(path.strip_prefix(shared).ok()?)));
    way.unwrap_or(path).display().to_string()
}

/// Quotes a path for a shell.
pub(crate) fn quoted(path: &Path) -> String {
    redact::shell_word(&path.to_string_lossy())
}
