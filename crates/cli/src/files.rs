//! Files that the command line names.

use crate::failure::Failure;
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// Reads a text of at most so many bytes; of a larger one no more is held.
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

pub(crate) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    std::fs::write(path, text)
        .map_err(|error| Failure::usage(format!("{} could not be written: {error}", path.display())))
}

/// Gives the way to a path from a folder.
pub(crate) fn relative(path: &Path, folder: &Path) -> String {
    let whole = |path: &Path| path.canonicalize().or_else(|_| std::path::absolute(path)).unwrap_or_default();
    let (path, folder) = (whole(path), whole(folder));
    let mut ways = folder.ancestors().enumerate();
    let way = ways
        .find_map(|(up, shared)| Some(Path::new(&"../".repeat(up)).join(path.strip_prefix(shared).ok()?)));
    way.unwrap_or(path).display().to_string()
}

/// Writes a path as one word of a shell.
pub(crate) fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}
