//! Files that the containers of one place share, as they lie on this machine.

use super::sandbox::Files;
use object::Value;
use regex::Regex;
use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// What all containers of a pod share.
pub(crate) const SHARED: [&str; 3] = ["/data", "/testkube", "/tmp"];
/// The most files that one pattern finds.
const FILES_MAX: usize = 200_000;

/// Folders and files of a place, by the paths under which its containers see them.
#[derive(Debug)]
pub(crate) struct Folders {
    /// Where they lie.
    pub root: PathBuf,
    seen: Mutex<Vec<String>>,
    /// Whether all other paths are those of this machine.
    is_machine: bool,
}

impl Folders {
    /// Makes them anew.
    pub(crate) fn make(root: PathBuf, shared: &[Value], is_machine: bool) -> std::io::Result<Self> {
        let folders = Self { root, seen: Mutex::default(), is_machine };
        let shared = shared.iter().map(|mount| mount["mountPath"].str());
        for path in SHARED.into_iter().chain(shared).chain(["/testkube/outputs", "/testkube/results"]) {
            let folder = folders.add(path);
            fs::create_dir_all(&folder)?;
            open_to_all(&folder)?;
        }
        Ok(folders)
    }

    /// Those of this machine, as they are.
    pub(crate) fn of_machine() -> Self {
        Self { root: PathBuf::from("/"), seen: Mutex::default(), is_machine: true }
    }

    /// Gives the paths that containers see, with where each lies.
    pub(crate) fn all(&self) -> Vec<(String, PathBuf)> {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.iter().map(|path| (path.clone(), self.below(path))).collect()
    }

    fn below(&self, path: &str) -> PathBuf {
        let mut below = self.root.clone();
        // A container sees nothing above its own root.
        for part in Path::new(path).components() {
            match part {
                Component::Normal(part) => below.push(part),
                Component::ParentDir if below != self.root => drop(below.pop()),
                _ => {}
            }
        }
        below
    }

    /// Fails where a link leads out: containers can make links, and what is written here follows them on this machine.
    fn guard(&self, at: &Path) -> std::io::Result<()> {
        if fs::symlink_metadata(at).is_ok_and(|about| about.is_symlink()) {
            fs::remove_file(at)?;
        }
        let there = at.ancestors().find(|above| above.exists()).unwrap_or(&self.root);
        if there.canonicalize()?.starts_with(self.root.canonicalize()?) {
            return Ok(());
        }
        Err(std::io::Error::other("a link leads out of what the containers share"))
    }

    fn holds(&self, path: &str) -> bool {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.iter().any(|one| {
            path == one || path.strip_prefix(one.as_str()).is_some_and(|rest| rest.starts_with('/'))
        })
    }

    /// Gives where something lies that is to be written, so that containers will see it.
    pub(crate) fn add(&self, path: &str) -> PathBuf {
        let path = path.trim_end_matches('/');
        if !self.holds(path) {
            self.seen.lock().unwrap_or_else(PoisonError::into_inner).push(path.to_owned());
        }
        self.below(path)
    }

    /// Gives where something lies that containers see.
    pub(crate) fn find(&self, path: &str) -> Option<PathBuf> {
        if self.holds(path) { Some(self.below(path)) } else { self.is_machine.then(|| PathBuf::from(path)) }
    }

    /// Gives the paths of all files that patterns match; those after a `!` are left out.
    pub(crate) fn glob(&self, folder: &str, patterns: &[String]) -> Result<Vec<String>, String> {
        let whole = |pattern: &str| crate::expression::absolute(pattern, folder);
        let (not, yes): (Vec<&String>, Vec<&String>) =
            patterns.iter().partition(|pattern| pattern.starts_with('!'));
        let not = not.iter().map(|pattern| matcher(&whole(&pattern[1..]))).collect::<Result<Vec<_>, _>>()?;
        let mut found = Vec::new();
        for pattern in yes {
            let pattern = whole(pattern);
            let matcher = matcher(&pattern)?;
            let fixed = pattern
                .split('/')
                .take_while(|step| !step.contains(['*', '?', '[', '{']))
                .collect::<Vec<_>>()
                .join("/");
            let start = if fixed.is_empty() { "/" } else { &fixed };
            let Some(at) = self.find(start) else {
                return Err(format!("{start} is no folder that containers share: keep files below /data"));
            };
            // Who names a folder means what is in it.
            let is_folder = fixed == pattern && at.is_dir();
            walk(
                &at,
                start.trim_end_matches('/'),
                &mut |path| is_folder || matcher.is_match(path),
                &mut found,
            )?;
        }
        found.retain(|path| !not.iter().any(|not| not.is_match(path)));
        found.sort();
        found.dedup();
        Ok(found)
    }
}

impl Files for Folders {
    fn write(&self, path: &str, content: &[u8], mode: u32) -> Result<(), String> {
        let at = self.add(path);
        let made = self.guard(&at).and_then(|()| at.parent().map_or(Ok(()), fs::create_dir_all));
        let written = made.and_then(|()| fs::write(&at, content));
        written.and_then(|()| set_mode(&at, mode)).map_err(|error| format!("{path}: {error}"))
    }

    fn put(&self, folder: &str, tar: &mut dyn Read) -> Result<(), String> {
        let to = self.add(folder);
        let unpacked = self.guard(&to).and_then(|()| fs::create_dir_all(&to)).and_then(|()| {
            let mut archive = tar::Archive::new(tar);
            archive.set_preserve_permissions(true);
            // What leads out of the folder is left out.
            archive.unpack(&to)
        });
        // A volume of a pod belongs to root, and is open to all already.
        let open = || open_to_all(&to).or_else(|error| if self.is_machine { Ok(()) } else { Err(error) });
        unpacked.and_then(|()| open()).map_err(|error| format!("{folder}: {error}"))
    }

    fn outputs(&self) -> Result<Vec<(String, Vec<u8>)>, String> {
        let mut taken = Vec::new();
        for path in self.glob("/testkube/outputs", &["**/*".to_owned()])? {
            let at = self.below(&path);
            if fs::symlink_metadata(&at).is_ok_and(|about| about.is_symlink()) {
                continue;
            }
            let content = fs::read(&at).and_then(|content| fs::remove_file(&at).map(|()| content));
            let key = path.trim_start_matches("/testkube/outputs/").to_owned();
            taken.push((key, content.map_err(|error| format!("{path}: {error}"))?));
        }
        Ok(taken)
    }

    fn get(&self, folder: &str, patterns: &[String], tar: &mut dyn Write) -> Result<(), String> {
        let mut archive = tar::Builder::new(tar);
        archive.follow_symlinks(false);
        let files = self.glob(folder, patterns)?;
        for path in &files {
            let Some(at) = self.find(path) else { continue };
            let name = path
                .strip_prefix(folder.trim_end_matches('/'))
                .filter(|rest| rest.starts_with('/'))
                .unwrap_or(path);
            archive
                .append_path_with_name(&at, name.trim_start_matches('/'))
                .map_err(|error| format!("{path}: {error}"))?;
        }
        archive.finish().map_err(|error| error.to_string())
    }
}

/// Lets every user write there, as in a volume of a pod.
pub(crate) fn open_to_all(path: &Path) -> std::io::Result<()> {
    set_mode(path, 0o777)
}

pub(crate) fn set_mode(path: &Path, mode: u32) -> std::io::Result<()> {
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
}

fn walk(
    at: &Path,
    path: &str,
    fits: &mut impl FnMut(&str) -> bool,
    found: &mut Vec<String>,
) -> Result<(), String> {
    let Ok(kind) = fs::symlink_metadata(at) else { return Ok(()) };
    if !kind.is_dir() {
        found.extend(fits(path).then(|| path.to_owned()));
        return if found.len() > FILES_MAX {
            Err(format!("more than {FILES_MAX} files match"))
        } else {
            Ok(())
        };
    }
    let entries = fs::read_dir(at).map_err(|error| format!("{path}: {error}"))?;
    for entry in entries.flatten() {
        walk(&entry.path(), &format!("{path}/{}", entry.file_name().to_string_lossy()), fits, found)?;
    }
    Ok(())
}

/// Makes a pattern of paths an expression: `**` stands for any number of folders, `*` for any part of a name.
fn matcher(pattern: &str) -> Result<Regex, String> {
    let (mut written, mut rest) = ("^".to_owned(), pattern);
    let signs = [
        ("/**/", "/(?:.*/)?"),
        ("**", ".*"),
        ("*", "[^/]*"),
        ("?", "[^/]"),
        ("{", "(?:"),
        ("}", ")"),
        (",", "|"),
        ("[!", "[^"),
        ("[", "["),
        ("]", "]"),
    ];
    while let Some(letter) = rest.chars().next() {
        let (length, meant) = match signs.iter().find(|(sign, _)| rest.starts_with(sign)) {
            Some((sign, meant)) => (sign.len(), (*meant).to_owned()),
            None => (letter.len_utf8(), regex::escape(letter.encode_utf8(&mut [0; 4]))),
        };
        written.push_str(&meant);
        rest = &rest[length..];
    }
    Regex::new(&(written + "$")).map_err(|error| format!("{pattern} is no pattern: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_written_outside() {
        let scratch = testkit::Scratch::new();
        let folders = Folders::make(scratch.path().join("own"), &[], false).unwrap();
        folders.write("/data/../../../other", b"x", 0o644).unwrap();
        assert!(scratch.path().join("own/other").exists());
        std::os::unix::fs::symlink(scratch.path(), folders.below("/data/out")).unwrap();
        folders.write("/data/out/other", b"x", 0o644).unwrap_err();
        std::os::unix::fs::symlink("/etc/hostname", folders.below("/testkube/outputs/host")).unwrap();
        assert_eq!(folders.outputs().unwrap(), []);
        assert!(!scratch.path().join("other").exists());
    }
}
