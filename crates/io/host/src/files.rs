//! Size-limited reads, atomic writes and private temporary directories.

use crate::text::{self, EncodingError};
use std::fs::{self, DirBuilder, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

pub use tempfile::TempDir;

/// Linux follows this many symbolic links (`path_resolution(7)`).
const LINKS_MAX: usize = 40;

/// Why a text file could not be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("{path} could not be read: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("{path} could not be read: the file is larger than {bytes_max} bytes")]
    TooLarge { path: PathBuf, bytes_max: u64 },
    #[error("{path} could not be read: {source}")]
    Encoding { path: PathBuf, source: EncodingError },
}

/// Reads a text file in any Unicode encoding. Of a file that is too large, no more than the limit is read.
pub fn read_text(path: &Path, bytes_max: u64) -> Result<String, ReadError> {
    decode(path, read_bytes(path, bytes_max)?)
}

/// Like [`read_text`], but also reads a binary key in DER. No UTF-8 text starts as such a key does.
pub fn read_text_or_key(path: &Path, bytes_max: u64) -> Result<Vec<u8>, ReadError> {
    let bytes = read_bytes(path, bytes_max)?;
    if matches!(bytes[..], [0x30, 0x81 | 0x82, ..]) { Ok(bytes) } else { decode(path, bytes).map(Vec::from) }
}

fn read_bytes(path: &Path, bytes_max: u64) -> Result<Vec<u8>, ReadError> {
    let mut bytes = Vec::new();
    let read =
        fs::File::open(path).and_then(|file| file.take(bytes_max.saturating_add(1)).read_to_end(&mut bytes));
    read.map_err(|source| ReadError::Io { path: path.to_owned(), source })?;
    if bytes.len() as u64 > bytes_max {
        return Err(ReadError::TooLarge { path: path.to_owned(), bytes_max });
    }
    Ok(bytes)
}

fn decode(path: &Path, bytes: Vec<u8>) -> Result<String, ReadError> {
    text::decode(bytes).map_err(|source| ReadError::Encoding { path: path.to_owned(), source })
}

/// The permissions of a written file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readers {
    /// Only its owner: mode 0600. For credentials and cluster objects.
    Owner,
    /// The mode of the file that it replaces, or the umask's default.
    Default,
}

/// Writes a temporary file beside `path` and renames it, so that a failure leaves the old file intact. A symbolic link stays,
/// and its target is replaced. Pipes, devices and files that cannot be replaced are written in place.
pub fn write(path: &Path, bytes: &[u8], readers: Readers) -> io::Result<()> {
    let existing = fs::metadata(path).ok();
    let target = link_target(path);
    // `/dev/stdout` may lead to a regular file that the shell holds open.
    let is_descriptor = target.starts_with("/proc") || target.starts_with("/dev/fd");
    if is_descriptor || existing.as_ref().is_some_and(|about| !about.is_file()) {
        return OpenOptions::new().append(true).open(path)?.write_all(bytes);
    }
    let Some(existing) = existing else {
        return replace(&target, bytes, (readers == Readers::Owner).then_some(0o600));
    };
    // This fails for a read-only file, which a rename would replace.
    let mut file = OpenOptions::new().write(true).open(&target)?;
    let mode = if readers == Readers::Owner { 0o600 } else { existing.mode() & 0o777 };
    match replace(&target, bytes, Some(mode)) {
        // The directory is not writable, or the file is a mount point, as in `docker run -v`.
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::ResourceBusy
            ) =>
        {
            if mode != existing.mode() & 0o777 {
                file.set_permissions(Permissions::from_mode(mode))?;
            }
            file.write_all(bytes)?;
            file.set_len(bytes.len() as u64)
        }
        other => other,
    }
}

fn replace(path: &Path, bytes: &[u8], mode: Option<u32>) -> io::Result<()> {
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let permissions = Permissions::from_mode(mode.unwrap_or(0o666));
    let created = tempfile::Builder::new()
        .prefix(".seaworthy-")
        .permissions(permissions.clone())
        .tempfile_in(directory);
    // The error of `tempfile` names the temporary file, which users do not know.
    let mut temporary = created.map_err(|error| {
        io::Error::new(error.kind(), error.to_string().split(" at path ").next().unwrap_or_default())
    })?;
    let file = temporary.as_file_mut();
    if mode.is_some() {
        // The umask may have removed bits. Some file systems have no modes.
        drop(file.set_permissions(permissions));
    }
    file.write_all(bytes)?;
    file.sync_all()?;
    temporary.persist(path).map(drop).map_err(|failed| failed.error)
}

/// Follows symbolic links, also to a file that does not exist yet, and stops at an open file descriptor.
fn link_target(path: &Path) -> PathBuf {
    let follow = |path: &PathBuf| {
        let is_descriptor = path.starts_with("/proc") || path.starts_with("/dev/fd");
        Some(path.parent()?.join(fs::read_link(path).ok().filter(|_| !is_descriptor)?))
    };
    std::iter::successors(Some(path.to_owned()), follow).take(LINKS_MAX).last().unwrap_or_default()
}

/// Returns whether two paths lead to the same regular file.
pub fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity =
        |path| fs::metadata(path).ok().filter(fs::Metadata::is_file).map(|about| (about.dev(), about.ino()));
    identity(one).is_some_and(|one| Some(one) == identity(other))
}

/// Data that a child process reads as a file. It passes through a pipe, so it never reaches the disk.
pub struct PipedFile(io::PipeReader);

impl PipedFile {
    pub fn new(bytes: Vec<u8>) -> io::Result<Self> {
        let (reader, mut writer) = io::pipe()?;
        rustix::io::fcntl_setfd(&reader, rustix::io::FdFlags::empty())?;

        // The write fails only if the child exits without reading, which it reports itself.
        std::thread::Builder::new().spawn(move || drop(writer.write_all(&bytes)))?;
        Ok(Self(reader))
    }

    /// Returns the path at which one child can read it.
    pub fn path(&self) -> String {
        format!("/dev/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&self.0))
    }
}

/// Creates a temporary directory with a random name and mode 0700, which is removed when it is dropped.
pub fn temporary_directory(purpose: &str) -> io::Result<TempDir> {
    temporary_directory_in(&std::env::temp_dir(), purpose)
}

/// Like [`temporary_directory`], but below `parent`.
pub fn temporary_directory_in(parent: &Path, purpose: &str) -> io::Result<TempDir> {
    fs::create_dir_all(parent)?;
    let prefix = format!("seaworthy-{purpose}-");
    tempfile::Builder::new().prefix(&prefix).permissions(Permissions::from_mode(0o700)).tempdir_in(parent)
}

/// Returns the directory that all processes of this user share for a purpose. Its name is predictable, so it is refused if
/// another user could have prepared it.
pub fn shared_directory(purpose: &str) -> io::Result<PathBuf> {
    let user = rustix::process::geteuid().as_raw();
    let path = std::env::temp_dir().join(format!("seaworthy-{purpose}-{user}"));
    DirBuilder::new().recursive(true).mode(0o700).create(&path)?;
    let about = fs::symlink_metadata(&path)?;
    if about.is_dir() && about.uid() == user && about.mode() & 0o022 == 0 {
        return Ok(path);
    }
    Err(io::Error::other(format!("other users can write to {}; remove it or set TMPDIR", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::FileTypeExt;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o777
    }

    #[test]
    fn a_file_is_replaced_behind_its_link_and_keeps_its_mode() {
        let directory = temporary_directory("test").unwrap();
        assert_eq!(mode(directory.path()), 0o700);
        let [file, link, old] = ["file", "link", "old"].map(|name| directory.path().join(name));
        std::os::unix::fs::symlink("file", &link).unwrap();
        write(&link, b"first", Readers::Owner).unwrap();
        assert_eq!(mode(&file), 0o600);
        fs::set_permissions(&file, Permissions::from_mode(0o664)).unwrap();
        fs::hard_link(&file, &old).unwrap();
        write(&link, b"second", Readers::Default).unwrap();
        assert_eq!([&file, &old].map(|path| fs::read_to_string(path).unwrap()), ["second", "first"]);
        assert!(link.is_symlink() && mode(&file) == 0o664);
        assert_eq!(directory.path().read_dir().unwrap().count(), 3, "no temporary file is left");
    }

    #[test]
    fn a_pipe_is_written_in_place() {
        let directory = temporary_directory("test").unwrap();
        let pipe = directory.path().join("pipe");
        assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| fs::read_to_string(&pipe).unwrap());
            write(&pipe, b"report", Readers::Owner).unwrap();
            assert_eq!(reader.join().unwrap(), "report");
        });
        assert!(fs::metadata(&pipe).unwrap().file_type().is_fifo());
    }
}
