//! Display names of paths, and of files in directories and archives.

use super::{STDIN, STREAM, split, text};
use crate::repository::KUSTOMIZATIONS;
use std::fs::File;
use std::path::{Path, PathBuf};

/// Splits a comma-separated list of paths, as kubectl's `--filename` does. A comma may also be part of a file
/// name.
pub(crate) fn listed(path: &Path) -> Vec<PathBuf> {
    match path.to_str().filter(|text| text.contains(',') && !path.exists()) {
        Some(text) => text.split(',').filter(|path| !path.is_empty()).map(PathBuf::from).collect(),
        None => vec![path.to_owned()],
    }
}

/// Joins the display names of several paths.
pub(crate) fn names(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| display_name(path)).collect::<Vec<_>>().join(", ")
}

/// Returns the display name of a path.
pub(super) fn display_name(path: &Path) -> String {
    if path == Path::new(STDIN) { STREAM.to_owned() } else { path.display().to_string() }
}

/// The name of a file that is about to be read.
pub(super) struct InputName {
    /// The display name: its path, preceded by the archive's path if it is in one.
    pub name: String,
    /// The last component, without a compression suffix.
    file: String,
    /// Whether it was found in a directory or archive, where not every file is a manifest.
    pub is_discovered: bool,
    /// Its size in bytes, or 0 if that is unknown.
    pub size: u64,
}

impl InputName {
    pub(super) fn new(name: String, is_discovered: bool) -> Self {
        let file = name.rsplit(['/', '\\']).next().unwrap_or_default().to_owned();
        Self { name, file, is_discovered, size: 0 }
    }

    pub(super) fn with_size_of(self, file: &File) -> Self {
        Self { size: file.metadata().map_or(0, |metadata| metadata.len()), ..self }
    }

    /// Returns the name of an entry of this archive.
    pub(super) fn within(&self, entry: &str) -> Self {
        // `..` is meaningless because nothing is extracted. The name must not contain terminal control
        // characters.
        let parts = entry.split(['/', '\\']).filter(|part| !matches!(*part, "" | "." | ".."));
        let path = parts.collect::<Vec<_>>().join("/").replace(char::is_control, "\u{fffd}");
        Self::new(format!("{}/{path}", self.name), true)
    }

    /// Returns the name of this file after decompression.
    pub(super) fn unpacked(&self) -> Self {
        let stem = [".gz", ".xz"].iter().find_map(|suffix| self.file.strip_suffix(suffix));
        let file = stem.unwrap_or(&self.file).to_owned();
        Self { name: self.name.clone(), file, is_discovered: self.is_discovered, size: 0 }
    }

    /// Returns the file stem, and the extension in lower case.
    pub(super) fn parts(&self) -> (&str, String) {
        let (stem, extension) = self.file.rsplit_once('.').unwrap_or((&self.file, ""));
        (stem, extension.to_lowercase())
    }

    /// Returns whether this is the file in which `oc adm must-gather` records when it ran.
    pub(super) fn is_timestamp_file(&self) -> bool {
        self.file == "timestamp"
    }

    /// Returns whether a file of `talosctl support` has resources of the operating system, which resemble
    /// Kubernetes objects (siderolabs/go-talos-support, `support/collectors/talos.go`).
    pub(super) fn has_talos_resources(&self, head: &[u8]) -> bool {
        let has_talos_name =
            [".talos.dev.yaml", ".cosi.dev.yaml"].iter().any(|suffix| self.file.ends_with(suffix));

        // Talos also has a CRD, whose objects kubectl may have written to a file with such a name.
        let is_kubernetes_field =
            |line: &[u8]| line.starts_with(b"apiVersion:") || line.starts_with(b"items:");
        has_talos_name
            && self.name.rsplit(['/', '\\']).nth(1) == Some("resources")
            && !head.split(|byte| *byte == b'\n').any(is_kubernetes_field)
    }

    /// Returns whether a file contains manifests, judging by its name or else by its first bytes.
    pub(super) fn is_manifest(&self, head: &[u8]) -> bool {
        match self.parts().1.as_str() {
            "json" | "yaml" | "yml" => true,
            _ if KUSTOMIZATIONS.contains(&self.file.as_str()) => true,
            "" | "txt" | "out" => split::begins_as_manifest(&text::decode(head.to_vec()).text),
            _ => false,
        }
    }
}
