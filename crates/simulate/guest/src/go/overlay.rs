//! The files that `go build -overlay` sees instead of those on disk.

use super::{BuildError, Go, read, write};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The overlay directory of changed modules. Go embeds this path in the binary, so it must be the same on
/// every machine.
const MIRRORS_DIRECTORY: &str = "seaworthymodules";

/// A module, as `go list` describes it.
#[derive(Clone, Debug)]
pub(super) struct Module {
    pub(super) path: String,
    version: String,
    pub(super) directory: PathBuf,
    /// Its `go.mod`, which Go generates for a module that has none.
    file: PathBuf,
}

impl Module {
    /// Takes the fields `Path`, `Version`, `Dir` and `GoMod`.
    pub(super) fn new([path, version, directory, file]: [&str; 4]) -> Self {
        Self { path: path.into(), version: version.into(), directory: directory.into(), file: file.into() }
    }
}

pub(super) struct Overlay<'a> {
    go: &'a Go,
    scratch: &'a Path,
    /// The `go.work` or `go.mod` of the program.
    requirements: PathBuf,
    mirrors: PathBuf,
    mirrored: BTreeSet<String>,
    /// The file that has the contents of each path.
    files: BTreeMap<PathBuf, PathBuf>,
    written: usize,
}

impl<'a> Overlay<'a> {
    pub(super) fn new(go: &'a Go, scratch: &'a Path, main: &Module) -> Self {
        let root = go.workspace.as_deref().and_then(Path::parent).unwrap_or(&main.directory);
        Self {
            go,
            scratch,
            requirements: go.workspace.clone().unwrap_or_else(|| main.directory.join(&main.file)),
            mirrors: root.join(MIRRORS_DIRECTORY),
            mirrored: BTreeSet::new(),
            files: BTreeMap::new(),
            written: 0,
        }
    }

    pub(super) fn read(&self, path: &Path) -> Result<String, BuildError> {
        read(self.files.get(path).map_or(path, PathBuf::as_path))
    }

    /// Adds or replaces a file that is not in the module cache, and returns where its contents are.
    pub(super) fn put(&mut self, path: PathBuf, text: &str) -> Result<PathBuf, BuildError> {
        self.written += 1;
        let name = path.file_name().unwrap_or_default();
        let place = self.scratch.join("files").join(self.written.to_string()).join(name);
        write(&place, text)?;
        self.files.insert(path, place.clone());
        Ok(place)
    }

    /// Adds or replaces a file of a module. Go allows no overlay in the module cache, so such a module is mirrored,
    /// and replaced with its mirror in the overlay of `go.mod` or `go.work`.
    pub(super) fn change(&mut self, module: &Module, path: &Path, text: &str) -> Result<(), BuildError> {
        let inside = path.strip_prefix(&module.directory).ok();
        let Some(inside) = inside.filter(|_| path.starts_with(&self.go.module_cache)) else {
            return self.put(path.to_owned(), text).map(drop);
        };
        let mirror = self.mirrors.join(&module.path);
        if self.mirrored.insert(module.path.clone()) {
            self.files.insert(mirror.join("go.mod"), module.file.clone());
            link(&module.directory, &mirror, &mut self.files)
                .map_err(|source| BuildError::File { path: module.directory.clone(), source })?;
            // Other versions keep their requirements, so that Go selects the same versions as without the mirror.
            let Module { path, version, .. } = module;
            let replace = format!("-replace={path}@{version}=./{MIRRORS_DIRECTORY}/{path}");
            let edited = self.put(self.requirements.clone(), &self.read(&self.requirements)?)?;
            let verb = if self.go.workspace.is_some() { "work" } else { "mod" };
            self.go.without_flags().run(&[verb, "edit", &replace, &edited.to_string_lossy()])?;
        }
        self.put(mirror.join(inside), text).map(drop)
    }

    /// Writes the file for `-overlay`, and returns its path.
    pub(super) fn save(&self) -> Result<String, BuildError> {
        let path = self.scratch.join("overlay.json");
        write(&path, &serde_json::json!({ "Replace": self.files }).to_string())?;
        Ok(path.to_string_lossy().into_owned())
    }
}

/// Makes the files of a directory appear in another directory.
fn link(from: &Path, to: &Path, files: &mut BTreeMap<PathBuf, PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let path = entry.path();
        let name = entry.file_name();
        if !entry.file_type()?.is_dir() {
            files.insert(to.join(name), path);
        } else if name != "testdata" && name != "vendor" {
            link(&path, &to.join(name), files)?;
        }
    }
    Ok(())
}
