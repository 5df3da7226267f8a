//! The in-memory file system of a guest. It contains the ServiceAccount files that every pod has (see
//! `InClusterConfig` in client-go's `rest/config.go`), the files from the scenario, and those that the guest
//! writes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The file descriptor of the root directory.
pub(crate) const ROOT: i32 = 3;
/// The maximum number of open files.
const OPEN_MAX: usize = 1024;
/// The maximum total size of all files.
const BYTES_MAX: usize = 256 << 20;
/// The mount point of the ServiceAccount.
pub(crate) const ACCOUNT: &str = "var/run/secrets/kubernetes.io/serviceaccount";

/// WASI error numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u16)]
pub(crate) enum Errno {
    BadDescriptor = 8,
    Exists = 20,
    Invalid = 28,
    IsFolder = 31,
    ManyOpen = 41,
    Missing = 44,
    Full = 51,
    NoFolder = 54,
    NotEmpty = 55,
}

type FsResult<T> = Result<T, Errno>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct OpenFlags {
    pub(crate) create: bool,
    pub(crate) directory: bool,
    pub(crate) new: bool,
    pub(crate) empty: bool,
    pub(crate) append: bool,
}

#[derive(Clone, Debug)]
struct OpenFile {
    path: Arc<str>,
    at: usize,
    append: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Files {
    /// By path, relative to the root.
    files: BTreeMap<Arc<str>, Arc<Vec<u8>>>,
    directories: BTreeSet<Arc<str>>,
    open: BTreeMap<i32, OpenFile>,
}

impl Default for Files {
    fn default() -> Self {
        let mut files = Self { files: BTreeMap::new(), directories: BTreeSet::new(), open: BTreeMap::new() };
        files.directories.insert("".into());
        files.directories.insert("tmp".into());
        files.put(&format!("{ACCOUNT}/namespace"), b"default".to_vec());
        files.put(&format!("{ACCOUNT}/token"), b"guest".to_vec());
        files.put("etc/hosts", b"127.0.0.1\tlocalhost\n".to_vec());
        files
    }
}

/// Normalizes a path, relative to the root.
fn plain(path: &str) -> String {
    let mut steps: Vec<&str> = Vec::new();
    for step in path.split('/') {
        match step {
            "" | "." => {}
            ".." => drop(steps.pop()),
            step => steps.push(step),
        }
    }
    steps.join("/")
}

impl Files {
    /// Creates a file and its parent directories.
    pub(crate) fn put(&mut self, path: &str, bytes: Vec<u8>) {
        let path = plain(path);
        self.put_directory(&format!("{path}/.."));
        self.files.insert(path.into(), Arc::new(bytes));
    }

    /// Creates a directory and its parents.
    pub(crate) fn put_directory(&mut self, path: &str) {
        let path = plain(path) + "/";
        self.directories.extend(path.match_indices('/').map(|(at, _)| path[..at].into()));
    }

    /// Returns the contents of a file.
    pub(crate) fn get(&self, path: &str) -> Option<&Arc<Vec<u8>>> {
        self.files.get(&*plain(path))
    }

    /// Returns all files and directories, by absolute path.
    pub(crate) fn all(&self) -> controlplane::Directory {
        let directories = self.directories.iter().map(|path| (format!("/{path}"), None));
        directories
            .chain(self.files.iter().map(|(path, bytes)| (format!("/{path}"), Some(bytes.clone()))))
            .collect()
    }

    fn has_parent(&self, path: &str) -> bool {
        self.directories.contains(path.rsplit_once('/').map_or("", |(parent, _)| parent))
    }

    /// Opens a file or a directory.
    pub(crate) fn open(&mut self, path: &str, how: OpenFlags) -> FsResult<i32> {
        let path = plain(path);
        let is_directory = self.directories.contains(&*path);
        let has_parent = self.has_parent(&path);
        match self.files.get_mut(&*path) {
            Some(_) if how.directory => return Err(Errno::NoFolder),
            Some(_) if how.create && how.new => return Err(Errno::Exists),
            Some(bytes) if how.empty => *bytes = Arc::default(),
            Some(_) => {}
            None if is_directory && how.create => return Err(Errno::IsFolder),
            None if is_directory => {}
            None if how.create && has_parent => {
                self.files.insert(path.as_str().into(), Arc::default());
            }
            None => return Err(Errno::Missing),
        }
        let free = (ROOT + 1..=ROOT + OPEN_MAX as i32).find(|descriptor| !self.open.contains_key(descriptor));
        let descriptor = free.ok_or(Errno::ManyOpen)?;
        self.open.insert(descriptor, OpenFile { path: path.into(), at: 0, append: how.append });
        Ok(descriptor)
    }

    fn opened(&mut self, descriptor: i32) -> FsResult<&mut OpenFile> {
        self.open.get_mut(&descriptor).ok_or(Errno::BadDescriptor)
    }

    /// Returns whether a path is a directory, and its size.
    pub(crate) fn about(&self, path: &str) -> FsResult<(bool, u64)> {
        let path = plain(path);
        match self.files.get(&*path) {
            Some(bytes) => Ok((false, bytes.len() as u64)),
            None if self.directories.contains(&*path) => Ok((true, 0)),
            None => Err(Errno::Missing),
        }
    }

    /// Returns the same for an open file.
    pub(crate) fn about_open(&self, descriptor: i32) -> FsResult<(bool, u64)> {
        if descriptor == ROOT {
            return Ok((true, 0));
        }
        let open = self.open.get(&descriptor).ok_or(Errno::BadDescriptor)?;
        // A file that was deleted while open is empty.
        Ok(self.about(&open.path).unwrap_or_default())
    }

    /// Reads at the current offset or at a given one, and returns the number of bytes.
    pub(crate) fn read(&mut self, descriptor: i32, from: Option<usize>, into: &mut [u8]) -> FsResult<usize> {
        let open = self.opened(descriptor)?;
        let path = open.path.clone();
        let at = from.unwrap_or(open.at);
        let bytes = self.files.get(&path).cloned().unwrap_or_default();
        let rest = bytes.get(at..).unwrap_or_default();
        let taken = rest.len().min(into.len());
        into[..taken].copy_from_slice(&rest[..taken]);
        if from.is_none() {
            self.opened(descriptor)?.at += taken;
        }
        Ok(taken)
    }

    /// Writes at the current offset or at a given one.
    pub(crate) fn write(&mut self, descriptor: i32, to: Option<usize>, bytes: &[u8]) -> FsResult<()> {
        let all: usize = self.files.values().map(|bytes| bytes.len()).sum();
        let open = self.opened(descriptor)?.clone();
        let file = Arc::make_mut(self.files.get_mut(&open.path).ok_or(Errno::Missing)?);
        let at = if open.append { file.len() } else { to.unwrap_or(open.at) };
        let end = at.checked_add(bytes.len()).filter(|end| *end + all <= BYTES_MAX).ok_or(Errno::Full)?;
        file.resize(file.len().max(end), 0);
        file[at..end].copy_from_slice(bytes);
        if to.is_none() {
            self.opened(descriptor)?.at = end;
        }
        Ok(())
    }

    /// Truncates or extends a file.
    pub(crate) fn resize(&mut self, descriptor: i32, size: u64) -> FsResult<()> {
        let path = self.opened(descriptor)?.path.clone();
        let size = usize::try_from(size).ok().filter(|size| *size <= BYTES_MAX).ok_or(Errno::Full)?;
        Arc::make_mut(self.files.get_mut(&path).ok_or(Errno::Missing)?).resize(size, 0);
        Ok(())
    }

    /// Moves the offset, relative to the start, the current offset or the end.
    pub(crate) fn seek(&mut self, descriptor: i32, by: i64, whence: i32) -> FsResult<u64> {
        let (_, size) = self.about_open(descriptor)?;
        let open = self.opened(descriptor)?;
        let base = match whence {
            0 => 0,
            1 => open.at as i64,
            2 => size as i64,
            _ => return Err(Errno::Invalid),
        };
        let at = base.checked_add(by).and_then(|at| u64::try_from(at).ok()).ok_or(Errno::Invalid)?;
        open.at = at as usize;
        Ok(at)
    }

    /// Returns the names in a directory, and whether each is a directory.
    pub(crate) fn list(&self, descriptor: i32) -> FsResult<Vec<(String, bool)>> {
        let path = match self.open.get(&descriptor) {
            Some(open) => open.path.to_string(),
            None if descriptor == ROOT => String::new(),
            None => return Err(Errno::BadDescriptor),
        };
        let within = if path.is_empty() { path } else { format!("{path}/") };
        let name = |path: &Arc<str>| {
            let rest = path.strip_prefix(&*within).filter(|rest| !rest.is_empty() && !rest.contains('/'));
            rest.map(ToOwned::to_owned)
        };
        let directories = self.directories.iter().filter_map(|path| Some((name(path)?, true)));
        Ok(directories.chain(self.files.keys().filter_map(|path| Some((name(path)?, false)))).collect())
    }

    pub(crate) fn make_directory(&mut self, path: &str) -> FsResult<()> {
        let path = plain(path);
        match self.about(&path) {
            Ok(_) => Err(Errno::Exists),
            Err(_) if !self.has_parent(&path) => Err(Errno::Missing),
            Err(_) => {
                self.directories.insert(path.into());
                Ok(())
            }
        }
    }

    /// Deletes a file or an empty directory.
    pub(crate) fn delete(&mut self, path: &str, directory: bool) -> FsResult<()> {
        let path = plain(path);
        let (is_directory, _) = self.about(&path)?;
        match (is_directory, directory) {
            (false, false) => drop(self.files.remove(&*path)),
            (true, false) => return Err(Errno::IsFolder),
            (false, true) => return Err(Errno::NoFolder),
            (true, true) => {
                let within = format!("{path}/");
                let is_within = |other: &Arc<str>| other.starts_with(&within);
                if self.directories.iter().any(is_within) || self.files.keys().any(is_within) {
                    return Err(Errno::NotEmpty);
                }
                self.directories.remove(&*path);
            }
        }
        Ok(())
    }

    pub(crate) fn rename(&mut self, from: &str, to: &str) -> FsResult<()> {
        let from = plain(from);
        let to = plain(to);
        self.about(&from)?;
        if !self.has_parent(&to) {
            return Err(Errno::Missing);
        }
        let moved = |path: &Arc<str>| -> Arc<str> {
            match path.strip_prefix(&*from) {
                Some(rest) if rest.is_empty() || rest.starts_with('/') => format!("{to}{rest}").into(),
                _ => path.clone(),
            }
        };
        // An existing target is replaced, regardless of how its name sorts.
        self.files.remove(&*to);
        self.files =
            std::mem::take(&mut self.files).into_iter().map(|(path, bytes)| (moved(&path), bytes)).collect();
        self.directories = std::mem::take(&mut self.directories).iter().map(moved).collect();
        Ok(())
    }

    pub(crate) fn close(&mut self, descriptor: i32) -> FsResult<()> {
        self.open.remove(&descriptor).map(drop).ok_or(Errno::BadDescriptor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_writes_reads_moves_and_deletes_its_files() {
        let mut files = Files::default();
        let create = OpenFlags { create: true, ..OpenFlags::default() };
        assert_eq!(files.open("/opt/app/a", create), Err(Errno::Missing), "the folder is missing");
        for directory in ["opt", "/opt/app"] {
            files.make_directory(directory).expect("its parent is there");
        }
        let file = files.open("/opt/app/a", create).expect("made");
        files.write(file, None, b"ahoy").expect("written");
        files.write(file, None, b" there").expect("written on");
        let mut read = [0; 16];
        assert_eq!(files.read(file, Some(5), &mut read), Ok(5));
        assert_eq!(&read[..5], b"there");
        files.rename("opt/app", "/tmp/app").expect("moved");
        assert_eq!(files.about("/tmp/app/a"), Ok((false, 10)));
        let tmp = files.open("/tmp", OpenFlags::default()).expect("a folder");
        assert_eq!(files.list(tmp), Ok(vec![("app".to_owned(), true)]));
        assert_eq!(files.delete("/tmp/app", true), Err(Errno::NotEmpty));
        files.delete("/tmp/app/a", false).expect("deleted");
        files.delete("/tmp/app", true).expect("deleted");
        assert_eq!(files.about("tmp/app"), Err(Errno::Missing));
    }
}
