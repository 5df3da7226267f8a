//! The directories that the containers of a sandbox share, stored on the local file system.

use super::{SandboxError, SandboxFiles};
use crate::expression::absolute_path;
use globset::{GlobBuilder, GlobMatcher};
use object::Value;
use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// The directories that every sandbox shares.
pub(crate) const SHARED_MOUNTS: [&str; 3] = ["/data", "/testkube", "/tmp"];
/// The maximum number of files that globs may match.
pub(super) const FILES_MAX: usize = 200_000;

/// Maps the paths that containers see to paths on the host.
#[derive(Debug)]
pub(crate) struct SharedDirectories {
    /// The host directory that contains them.
    pub root: PathBuf,
    mounts: Mutex<Vec<String>>,
    /// Whether paths outside the mounts refer to the host's own files.
    falls_back_to_host: bool,
    /// The directories that this process has at the same path as the containers.
    in_place: Vec<String>,
}

/// Returns whether a path is the directory or is inside it.
pub(crate) fn is_below(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl SharedDirectories {
    /// Creates the standard directories and those of the volume mounts in `shared`.
    pub(crate) fn create(root: PathBuf, shared: &[Value], falls_back_to_host: bool) -> std::io::Result<Self> {
        let directories = Self { root, mounts: Mutex::default(), falls_back_to_host, in_place: Vec::new() };
        let shared = shared.iter().map(|mount| mount["mountPath"].str());
        for path in SHARED_MOUNTS.into_iter().chain(shared).chain(["/testkube/outputs", "/testkube/results"])
        {
            let directory = directories.add(path);
            fs::create_dir_all(&directory)?;
            make_world_writable(&directory)?;
        }
        Ok(directories)
    }

    /// Maps the paths in a pod's volumes to themselves, and stores other files below `root`.
    pub(crate) fn in_pod(root: PathBuf, volumes: Vec<String>) -> Self {
        Self { root, mounts: Mutex::default(), falls_back_to_host: true, in_place: volumes }
    }

    fn is_in_place(&self, path: &str) -> bool {
        self.in_place.iter().any(|directory| is_below(path, directory))
    }

    /// Returns the container path and host path of each mount.
    pub(crate) fn all(&self) -> Vec<(String, PathBuf)> {
        let mounts = self.mounts.lock().unwrap_or_else(PoisonError::into_inner);
        mounts.iter().map(|path| (path.clone(), self.host_path(path))).collect()
    }

    fn host_path(&self, path: &str) -> PathBuf {
        if self.is_in_place(path) {
            return PathBuf::from(path);
        }
        let mut host_path = self.root.clone();
        // As in a container, `..` cannot leave the root.
        for part in Path::new(path).components() {
            match part {
                Component::Normal(part) => host_path.push(part),
                Component::ParentDir if host_path != self.root => drop(host_path.pop()),
                _ => {}
            }
        }
        host_path
    }

    /// Fails if a symbolic link leads outside the root. Containers can create links, which a write on the
    /// host would follow.
    fn reject_escape(&self, at: &Path) -> std::io::Result<()> {
        if fs::symlink_metadata(at).is_ok_and(|metadata| metadata.is_symlink()) {
            fs::remove_file(at)?;
        }
        let existing = at.ancestors().find(|ancestor| ancestor.exists()).unwrap_or(&self.root);
        if !self.in_place.is_empty() || existing.canonicalize()?.starts_with(self.root.canonicalize()?) {
            return Ok(());
        }
        Err(std::io::Error::other("a symlink points outside the directories that steps share"))
    }

    fn is_mounted(&self, path: &str) -> bool {
        let mounts = self.mounts.lock().unwrap_or_else(PoisonError::into_inner);
        self.is_in_place(path) || mounts.iter().any(|one| is_below(path, one))
    }

    /// Returns the host path for writing, and adds a mount if none contains the path. A relative path starts at
    /// `/data`.
    pub(crate) fn add(&self, path: &str) -> PathBuf {
        let path = absolute_path(path, "/data");
        let path = path.as_str();
        if !self.is_mounted(path) {
            self.mounts.lock().unwrap_or_else(PoisonError::into_inner).push(path.to_owned());
        }
        self.host_path(path)
    }

    /// Returns the host path for reading.
    pub(crate) fn find(&self, path: &str) -> Option<PathBuf> {
        let is_stored = !self.in_place.is_empty() && self.host_path(path).exists();
        if is_stored || self.is_mounted(path) {
            Some(self.host_path(path))
        } else {
            self.falls_back_to_host.then(|| PathBuf::from(path))
        }
    }

    /// Returns the files that match the globs. A glob that starts with `!` excludes files.
    pub(crate) fn glob(&self, directory: &str, patterns: &[String]) -> Result<Vec<String>, SandboxError> {
        let whole = |pattern: &str| absolute_path(pattern, directory);
        let (excluded, included): (Vec<&String>, Vec<&String>) =
            patterns.iter().partition(|pattern| pattern.starts_with('!'));
        let excluded =
            excluded.iter().map(|pattern| matcher(&whole(&pattern[1..]))).collect::<Result<Vec<_>, _>>()?;
        let mut found = Vec::new();
        for pattern in included {
            let pattern = whole(pattern);
            let matcher = matcher(&pattern)?;
            let fixed = pattern
                .split('/')
                .take_while(|step| !step.contains(['*', '?', '[', '{']))
                .collect::<Vec<_>>()
                .join("/");
            let start = if fixed.is_empty() { "/" } else { &fixed };
            let Some(at) = self.find(start) else {
                return Err(SandboxError::NotShared { path: start.to_owned() });
            };
            // A plain directory name matches everything in it.
            let is_directory = fixed == pattern && at.is_dir();
            walk(
                &at,
                start.trim_end_matches('/'),
                &mut |path| is_directory || matcher.is_match(path),
                &mut found,
            )?;
        }
        found.retain(|path| !excluded.iter().any(|excluded| excluded.is_match(path)));
        found.sort();
        found.dedup();
        Ok(found)
    }
}

impl SandboxFiles for SharedDirectories {
    fn write(&self, path: &str, content: &[u8], mode: u32) -> Result<(), SandboxError> {
        let at = self.add(path);
        let made = self.reject_escape(&at).and_then(|()| at.parent().map_or(Ok(()), fs::create_dir_all));
        let written = made.and_then(|()| fs::write(&at, content));
        written.and_then(|()| set_mode(&at, mode)).map_err(|error| SandboxError::file(path, error))
    }

    fn put(&self, directory: &str, tar: &mut dyn Read) -> Result<(), SandboxError> {
        if absolute_path(directory, "/data") == "/" {
            return Err(SandboxError::NotShared { path: "/".to_owned() });
        }
        let to = self.add(directory);
        let unpacked = self.reject_escape(&to).and_then(|()| fs::create_dir_all(&to)).and_then(|()| {
            let mut archive = tar::Archive::new(tar);
            archive.set_preserve_permissions(true);
            // The tar crate skips entries that would leave the directory.
            archive.unpack(&to)
        });
        // In a pod, a volume belongs to root and is already world-writable.
        let open = || {
            make_world_writable(&to)
                .or_else(|error| if self.falls_back_to_host { Ok(()) } else { Err(error) })
        };
        unpacked.and_then(|()| open()).map_err(|error| SandboxError::file(directory, error))
    }

    fn outputs(&self) -> Result<Vec<(String, Vec<u8>)>, SandboxError> {
        let mut taken = Vec::new();
        for path in self.glob("/testkube/outputs", &["**/*".to_owned()])? {
            let at = self.host_path(&path);
            if fs::symlink_metadata(&at).is_ok_and(|metadata| metadata.is_symlink()) {
                continue;
            }
            let content = fs::read(&at).and_then(|content| fs::remove_file(&at).map(|()| content));
            let key = path.trim_start_matches("/testkube/outputs/").to_owned();
            taken.push((key, content.map_err(|error| SandboxError::file(&path, error))?));
        }
        Ok(taken)
    }

    fn get(&self, directory: &str, patterns: &[String], tar: &mut dyn Write) -> Result<(), SandboxError> {
        let mut archive = tar::Builder::new(tar);
        archive.follow_symlinks(false);
        let files = self.glob(directory, patterns)?;
        for path in &files {
            let Some(at) = self.find(path) else { continue };
            let name = path
                .strip_prefix(directory.trim_end_matches('/'))
                .filter(|rest| rest.starts_with('/'))
                .unwrap_or(path);
            archive
                .append_path_with_name(&at, name.trim_start_matches('/'))
                .map_err(|error| SandboxError::file(path, error))?;
        }
        archive.finish().map_err(SandboxError::Archive)
    }
}

/// Sets the mode that an `emptyDir` volume has.
pub(crate) fn make_world_writable(path: &Path) -> std::io::Result<()> {
    set_mode(path, 0o777)
}

pub(crate) fn set_mode(path: &Path, mode: u32) -> std::io::Result<()> {
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
}

fn walk(
    at: &Path,
    path: &str,
    matches: &mut impl FnMut(&str) -> bool,
    found: &mut Vec<String>,
) -> Result<(), SandboxError> {
    let Ok(kind) = fs::symlink_metadata(at) else { return Ok(()) };
    if !kind.is_dir() {
        found.extend(matches(path).then(|| path.to_owned()));
        return if found.len() > FILES_MAX { Err(SandboxError::TooManyFiles) } else { Ok(()) };
    }
    let entries = fs::read_dir(at).map_err(|error| SandboxError::file(path, error))?;
    for entry in entries.flatten() {
        walk(&entry.path(), &format!("{path}/{}", entry.file_name().to_string_lossy()), matches, found)?;
    }
    Ok(())
}

/// Compiles a glob in which `*` matches within a path component and `**` also matches across components.
fn matcher(pattern: &str) -> Result<GlobMatcher, SandboxError> {
    // globset gives `**` that meaning only as a whole component, not in `**.xml`.
    let component =
        |part: &str| if part == "**" { part.to_owned() } else { part.replace("**", "{*,*/**/*}") };
    let glob = pattern.split('/').map(component).collect::<Vec<_>>().join("/");
    let glob = GlobBuilder::new(&glob)
        .literal_separator(true)
        .backslash_escape(false)
        .empty_alternates(true)
        .build();
    let glob = glob.map_err(|source| SandboxError::InvalidGlob { pattern: pattern.to_owned(), source })?;
    Ok(glob.compile_matcher())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_double_star_matches_across_directories() {
        let paths = ["/data/a.xml", "/data/b/c.xml", "/data/b/d/e.xml", "/data/f.json"];
        let cases = [
            ("/data/*", [true, false, false, true]),
            ("/data/**", [true; 4]),
            ("/data/**/*.xml", [true, true, true, false]),
            ("/data/**.xml", [true, true, true, false]),
            ("/data/[!a].{xml,json}", [false, false, false, true]),
        ];
        for (pattern, expected) in cases {
            assert_eq!(paths.map(|path| matcher(pattern).unwrap().is_match(path)), expected, "{pattern}");
        }
        assert!(matches!(matcher("/data/[a"), Err(SandboxError::InvalidGlob { .. })));
    }

    #[test]
    fn nothing_is_written_outside() {
        let temp_dir = testkit::TestDir::new();
        let directories = SharedDirectories::create(temp_dir.path().join("own"), &[], false).unwrap();
        directories.write("/data/../../../other", b"x", 0o644).unwrap();
        assert!(temp_dir.path().join("own/other").exists());
        std::os::unix::fs::symlink(temp_dir.path(), directories.host_path("/data/out")).unwrap();
        directories.write("/data/out/other", b"x", 0o644).unwrap_err();
        std::os::unix::fs::symlink("/etc/hostname", directories.host_path("/testkube/outputs/host")).unwrap();
        assert_eq!(directories.outputs().unwrap(), []);
        assert!(!temp_dir.path().join("other").exists());
    }
}
