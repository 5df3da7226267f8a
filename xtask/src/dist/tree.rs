//! Reproducible tar archives.

use super::Failure;
use object::Time;
use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Command, Stdio};
use tar::{Builder, EntryType, Header};

/// Writing cannot fail: the archive is in memory, and its paths are fixed by this program.
const IN_MEMORY: &str = "an archive in memory can be written";

/// Entries by path. The path of a directory ends in a slash.
#[derive(Default)]
pub(super) struct Tree(BTreeMap<String, Entry>);

enum Entry {
    File { mode: u32, content: Vec<u8> },
    Link { target: &'static str },
}

impl Tree {
    /// Adds a file and its parent directories.
    pub(super) fn file(&mut self, path: &str, mode: u32, content: impl Into<Vec<u8>>) {
        self.add(path, Entry::File { mode, content: content.into() });
    }

    /// Adds a symbolic link and its parent directories.
    pub(super) fn link(&mut self, path: &str, target: &'static str) {
        self.add(path, Entry::Link { target });
    }

    fn add(&mut self, path: &str, entry: Entry) {
        for (at, _) in path.match_indices('/') {
            self.0.entry(path[..=at].to_owned()).or_insert(Entry::File { mode: 0o755, content: Vec::new() });
        }
        self.0.insert(path.to_owned(), entry);
    }

    /// Returns a tar archive in which all entries have this modification time and belong to root.
    pub(super) fn tar(&self, time: Time) -> Vec<u8> {
        let mut archive = Builder::new(Vec::new());
        for (path, entry) in &self.0 {
            let mut header = Header::new_gnu();
            let (kind, mode, content) = match entry {
                Entry::File { mode, .. } if path.ends_with('/') => (EntryType::Directory, *mode, &[][..]),
                Entry::File { mode, content } => (EntryType::Regular, *mode, content.as_slice()),
                Entry::Link { target } => {
                    header.set_link_name(target).expect(IN_MEMORY);
                    (EntryType::Symlink, 0o777, &[][..])
                }
            };

            header.set_entry_type(kind);
            header.set_mode(mode);
            header.set_mtime(time.unix_seconds().unsigned_abs());
            header.set_uid(0);
            header.set_gid(0);
            header.set_size(content.len() as u64);
            archive.append_data(&mut header, path, content).expect(IN_MEMORY);
        }
        archive.into_inner().expect(IN_MEMORY)
    }
}

/// Compresses with gzip, without a file name or timestamp in the header.
pub(super) fn zipped(bytes: &[u8]) -> Result<Vec<u8>, Failure> {
    through(&["gzip", "--no-name", "--stdout"], bytes)
}

/// Returns the SHA-256 digest in hexadecimal.
pub(super) fn digest(bytes: &[u8]) -> Result<String, Failure> {
    let command: &[&str] =
        if cfg!(target_os = "macos") { &["shasum", "--algorithm", "256"] } else { &["sha256sum"] };
    let line = through(command, bytes)?;
    Ok(String::from_utf8_lossy(&line).chars().take_while(char::is_ascii_hexdigit).collect())
}

/// Pipes `input` through a program. That is faster for large inputs than a library in a debug build of xtask.
fn through(words: &[&str], input: &[u8]) -> Result<Vec<u8>, Failure> {
    let failed = |why: String| Failure::new(format!("`{}` failed: {why}", words.join(" ")), "");
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().map_err(|error| failed(error.to_string()))?;

    // The input is written by another thread, because the program blocks while its output is not read.
    let mut pipe = child.stdin.take();
    let (written, output) = std::thread::scope(|scope| {
        let written = scope.spawn(move || pipe.as_mut().map_or(Ok(()), |pipe| pipe.write_all(input)));
        let output = child.wait_with_output();
        (written.join().expect("writing does not panic"), output)
    });

    written.map_err(|error| failed(error.to_string()))?;
    let output = output.map_err(|error| failed(error.to_string()))?;
    if output.status.success() { Ok(output.stdout) } else { Err(failed(output.status.to_string())) }
}
