//! The files that the rules check.

use super::rust_text;
use crate::{Failure, steps};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

const NEEDS_A_CLONE: &str = "tidy needs a git clone; in a source archive, run `git init` first";

/// The files of the working tree that git does not ignore. A binary file has no text, but can be linked to.
pub(crate) struct Repo {
    root: PathBuf,
    files: BTreeMap<String, File>,
}

pub(crate) struct File {
    pub text: String,
    /// Caches [`File::code`].
    code: OnceLock<String>,
}

impl File {
    /// Returns Rust source with comments and literals replaced by spaces. Lines and columns are preserved.
    pub(crate) fn code(&self) -> &str {
        self.code.get_or_init(|| rust_text::blank(&self.text))
    }
}

impl Repo {
    pub(crate) fn open(root: &Path) -> Result<Self, Failure> {
        // Without `safe.directory`, git rejects a clone that belongs to another user.
        let listed = steps::capture(Command::new("git").current_dir(root).args([
            "-c",
            "safe.directory=*",
            "ls-files",
            "-z",
            "--cached",
            "--others",
            "--exclude-standard",
        ]));
        let listed = listed.map_err(|failure| Failure::new(failure.message, NEEDS_A_CLONE))?;

        let mut files = BTreeMap::new();
        for path in listed.split('\0').filter(|path| !path.is_empty()) {
            // The file may have been deleted without a commit.
            let Ok(bytes) = std::fs::read(root.join(path)) else { continue };
            let text = String::from_utf8(bytes).unwrap_or_default();
            files.insert(path.to_owned(), File { text, code: OnceLock::new() });
        }

        // Git lists nothing if the sources were unpacked in an ignored directory of another repository.
        if !files.contains_key("Cargo.toml") {
            return Err(Failure::new(
                format!("git does not list the files of {}", root.display()),
                NEEDS_A_CLONE,
            ));
        }

        Ok(Self { root: root.to_owned(), files })
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// Returns all files by their path from the root, with slashes.
    pub(crate) fn files(&self) -> &BTreeMap<String, File> {
        &self.files
    }

    pub(crate) fn text(&self, path: &str) -> Option<&str> {
        self.files.get(path).map(|file| file.text.as_str())
    }

    /// Returns the files below `directory` (which ends in a slash) whose path ends in `suffix`.
    pub(crate) fn under<'a>(
        &'a self,
        directory: &'a str,
        suffix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a File)> + 'a {
        self.files
            .iter()
            .filter(move |(path, _)| path.starts_with(directory) && path.ends_with(suffix))
            .map(|(path, file)| (path.as_str(), file))
    }

    pub(crate) fn rust(&self) -> impl Iterator<Item = (&str, &File)> {
        self.under("", ".rs")
    }

    /// Parses a TOML file. A missing or invalid file gives an empty table; cargo reports invalid manifests.
    pub(crate) fn toml(&self, path: &str) -> toml::Value {
        toml::Value::Table(self.text(path).unwrap_or_default().parse().unwrap_or_default())
    }
}

#[cfg(test)]
impl Repo {
    /// Builds a repository in memory.
    pub(crate) fn of(files: &[(&str, &str)]) -> Self {
        let file = |text: &str| File { text: text.to_owned(), code: OnceLock::new() };
        let files = files.iter().map(|(path, text)| ((*path).to_owned(), file(text))).collect();
        Self { root: PathBuf::from("nowhere"), files }
    }
}
