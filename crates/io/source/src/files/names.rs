//! The names of paths, and of files in folders and archives.

use super::unrendered::KUSTOMIZATIONS;
use super::{STDIN, STREAM, split, text};
use std::path::{Path, PathBuf};

/// Gives the paths of a list with commas, which kubectl's `--filename` takes too; a comma may also belong to a name.
pub(super) fn listed(path: &Path) -> Vec<PathBuf> {
    match path.to_str().filter(|text| text.contains(',') && !path.exists()) {
        Some(text) => text.split(',').filter(|path| !path.is_empty()).map(PathBuf::from).collect(),
        None => vec![path.to_owned()],
    }
}

/// Gives several paths as one text.
pub(super) fn names(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| called(path)).collect::<Vec<_>>().join(", ")
}

/// Gives a path as it is spoken of.
pub(super) fn called(path: &Path) -> String {
    if path == Path::new(STDIN) { STREAM.to_owned() } else { path.display().to_string() }
}

/// A file on the way to the batch.
pub(super) struct Named {
    /// The name it is spoken of by: its path, and within an archive the one there behind that of the archive.
    pub name: String,
    /// The last part of it, without what says that it is compressed.
    file: String,
    /// Whether it lies in a folder or an archive, where not every file is a manifest.
    pub is_among: bool,
}

impl Named {
    pub(super) fn new(name: String, is_among: bool) -> Self {
        let file = name.rsplit(['/', '\\']).next().unwrap_or_default().to_owned();
        Self { name, file, is_among }
    }

    /// Gives the name of a file in this archive.
    pub(super) fn within(&self, entry: &str) -> Self {
        // Nothing is written anywhere, so `..` means nothing; and what is shown must not move the cursor.
        let parts = entry.split(['/', '\\']).filter(|part| !matches!(*part, "" | "." | ".."));
        let path = parts.collect::<Vec<_>>().join("/").replace(char::is_control, "\u{fffd}");
        Self::new(format!("{}/{path}", self.name), true)
    }

    /// Gives the name of what this compressed file holds.
    pub(super) fn unpacked(&self) -> Self {
        let file = self.file.strip_suffix(".gz").unwrap_or(&self.file).to_owned();
        Self { name: self.name.clone(), file, is_among: self.is_among }
    }

    /// Gives the file's name without its extension, and the extension in small letters.
    pub(super) fn parts(&self) -> (&str, String) {
        let (stem, extension) = self.file.rsplit_once('.').unwrap_or((&self.file, ""));
        (stem, extension.to_lowercase())
    }

    /// Tells whether a file holds manifests, by its name or, where that says nothing, by how it begins.
    pub(super) fn is_manifest(&self, head: &[u8]) -> bool {
        match self.parts().1.as_str() {
            "json" | "yaml" | "yml" => true,
            _ if KUSTOMIZATIONS.contains(&self.file.as_str()) => true,
            "" | "txt" | "out" => split::begins_as_manifest(&text::decode(head.to_vec()).text),
            _ => false,
        }
    }
}
