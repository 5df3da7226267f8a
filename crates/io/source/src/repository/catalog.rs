//! The ConfigMaps, Secrets and Flux sources to which declarations refer.

use super::placeholders::decoded;
use super::tree::parent;
use super::{artifacts, non_empty, scalar_text};
use object::{ObjectExt, Value};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// An object and where it comes from.
#[derive(Clone)]
pub(super) struct Definition {
    pub object: Value,
    pub file: PathBuf,
    /// The other files of its unit that can affect it.
    pub own_files: Vec<PathBuf>,
    /// The files that affect its whole unit.
    pub outer_files: Vec<PathBuf>,
}

impl Definition {
    pub(super) fn written(object: &Value, file: &Path) -> Self {
        Self { object: object.clone(), file: file.to_owned(), own_files: Vec::new(), outer_files: Vec::new() }
    }

    pub(super) fn files(&self) -> impl Iterator<Item = PathBuf> {
        std::iter::once(&self.file).chain(&self.own_files).chain(&self.outer_files).cloned()
    }

    /// Returns the entries of a ConfigMap or a Secret.
    pub(super) fn data(&self) -> BTreeMap<String, String> {
        redact::learn(&self.object);

        let mut data = BTreeMap::new();
        for (key, value) in self.object["data"].entries() {
            let text = if self.object.kind() == "Secret" {
                decoded(value).unwrap_or_default()
            } else {
                scalar_text(value)
            };
            data.insert(key.as_str().to_owned(), text);
        }
        for (key, value) in self.object["stringData"].entries() {
            data.insert(key.as_str().to_owned(), scalar_text(value));
        }
        data
    }
}

/// Definitions by name.
#[derive(Default)]
pub(super) struct Catalog(BTreeMap<String, Vec<Definition>>);

impl Catalog {
    pub(super) fn accepts(object: &Value) -> bool {
        matches!(object.kind(), "ConfigMap" | "Secret")
            || artifacts::is_generator(object)
            || object.api_version().starts_with("source.toolkit.fluxcd.io/")
    }

    pub(super) fn add(&mut self, definition: Definition) {
        if artifacts::is_generator(&definition.object) {
            for object in artifacts::of(&definition.object) {
                self.add(Definition { object, ..definition.clone() });
            }
        }
        self.0.entry(definition.object.name().to_owned()).or_default().push(definition);
    }

    pub(super) fn by_directory(&self) -> BTreeMap<&Path, Self> {
        let mut catalogs: BTreeMap<&Path, Self> = BTreeMap::new();
        for definition in self.0.values().flatten() {
            catalogs.entry(parent(&definition.file)).or_default().add(definition.clone());
        }
        catalogs
    }

    /// Resolves a reference in the object `from`. An object without a namespace may be applied to any.
    pub(super) fn get(&self, from: &Value, reference: &Value) -> Option<&Definition> {
        let namespace = non_empty(&reference["namespace"]).unwrap_or(from.namespace());
        let named = self.0.get(reference["name"].str())?;
        let candidates = || named.iter().rev().filter(|it| it.object.kind() == reference["kind"].str());

        let exact = candidates().find(|it| it.object.namespace() == namespace);
        exact.or_else(|| candidates().find(|it| namespace.is_empty() || it.object.namespace().is_empty()))
    }
}

/// Formats a reference as its kind and name.
pub(super) fn describe(reference: &Value) -> String {
    format!("{} {}", reference["kind"].str(), reference["name"].str())
}
