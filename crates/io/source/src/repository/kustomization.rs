//! Finds everything that Kustomize would read, download or run for a kustomization, without running it.

use super::manifests::{documents, missing_path, settings};
use super::tree::{Tree, join, outside, parent, shown};
use super::unit::UnitError;
use object::{ObjectExt, Value, yaml};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};

/// The names that Kustomize accepts for its file.
pub const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// The fields that leave the resources as they are.
const LISTING_FIELDS: [&str; 5] = ["apiVersion", "kind", "metadata", "resources", "bases"];
const GENERATOR_FIELDS: [&str; 2] = ["configmapgenerator", "secretgenerator"];

const DEPTH_MAX: usize = 64;
/// Bases that each include the next one twice take exponential time.
const VISITS_MAX: usize = 20_000;

pub fn is_kustomization(directory: &Path) -> bool {
    KUSTOMIZATIONS.iter().any(|file| directory.join(file).is_file())
}

pub(super) fn file_in(tree: &Tree, directory: &Path) -> Option<PathBuf> {
    KUSTOMIZATIONS.iter().map(|name| directory.join(name)).find(|file| tree.exists(file))
}

pub(super) fn only_lists(kustomization: &Value) -> bool {
    kustomization.entries().all(|(key, field)| LISTING_FIELDS.contains(&key.as_str()) || field.is_empty())
}

/// Returns the files, directories and URLs that a kustomization includes.
pub(super) fn included(kustomization: &Value) -> impl Iterator<Item = &str> {
    fields(kustomization, &["resources", "bases", "components"]).into_iter().filter_map(Value::as_str)
}

/// Returns whether Kustomize takes a reference for a URL, which it does even if there is such a directory.
pub(super) fn is_remote(reference: &str) -> bool {
    let first = reference.split('/').next().unwrap_or_default().to_lowercase();
    let has_scheme =
        ["http:", "https:", "git::", "github.com:"].iter().any(|scheme| first.starts_with(scheme));
    let has_user = first.contains('@') && reference.contains([':', '/']);

    has_scheme
        || has_user
        || first == "github.com"
        || reference.contains("://")
        || reference.contains("?ref=")
}

/// Returns the values of some fields, with lists flattened. Like Kustomize, it ignores the case of their names.
fn fields<'a>(value: &'a Value, names: &[&str]) -> Vec<&'a Value> {
    let mut found = Vec::new();
    for (key, field) in value.entries() {
        if names.contains(&key.as_str().to_uppercase().to_lowercase().as_str()) {
            found.extend(field.as_list().map_or(std::slice::from_ref(field), |list| list.as_slice()));
        }
    }
    found.retain(|field| !field.is_empty());
    found
}

/// What a kustomization refers to, directly or through its bases.
#[derive(Clone, Default)]
pub(super) struct References {
    /// The content of each kustomization file.
    pub kustomizations: BTreeMap<PathBuf, Value>,
    /// All other files.
    pub files: BTreeSet<PathBuf>,
    /// The files that contain resources.
    pub resources: Vec<PathBuf>,
    pub layers: Vec<Layer>,
    /// The real path for each path with a symbolic link.
    pub links: BTreeMap<PathBuf, PathBuf>,
    pub remote: Vec<String>,
    /// The first reason not to run Kustomize.
    pub error: Option<UnitError>,
    ancestors: Vec<PathBuf>,
}

/// One kustomization among the references.
#[derive(Clone)]
pub(super) struct Layer {
    /// The resources that it can modify.
    pub resources: Range<usize>,
    /// Its own file, and those of its patches, generators and components.
    pub files: Vec<PathBuf>,
    /// The names of the ConfigMaps and Secrets that it generates.
    pub generated: Vec<String>,
}

impl References {
    pub(super) fn of(tree: &Tree, file: &Path, kustomization: Value) -> Self {
        let mut references = Self::default();
        references.visit(tree, file, kustomization);
        references
    }

    /// Continues after an error, because the other files still belong to the unit.
    fn note<T>(&mut self, result: Result<T, UnitError>) -> Option<T> {
        match result {
            Ok(value) => Some(value),
            Err(error) => {
                self.error.get_or_insert(error);
                None
            }
        }
    }

    /// Returns the files that can also modify the resources of the including kustomization.
    fn visit(&mut self, tree: &Tree, file: &Path, kustomization: Value) -> Vec<PathBuf> {
        let first_resource = self.resources.len();
        let mut files = vec![file.to_owned()];
        self.ancestors.push(file.to_owned());

        for reference in included(&kustomization) {
            let Some(path) = self.locate(tree, file, reference) else { continue };
            if tree.is_directory(&path) {
                let result = self.visit_directory(tree, file, &path);
                files.extend(self.note(result).unwrap_or_default());
            } else {
                self.resources.push(path);
            }
        }

        let mut configurations = vec![kustomization.clone()];
        for entry in fields(&kustomization, &["generators", "transformers", "validators"]) {
            let result = self.plugins(tree, file, entry.str(), &mut files);
            configurations.extend(self.note(result).unwrap_or_default());
        }
        for reference in configurations.iter().flat_map(named_files) {
            files.extend(self.locate(tree, file, reference));
        }

        let shared = if kustomization.kind() == "Component" { files.clone() } else { Vec::new() };
        let generators = fields(&kustomization, &GENERATOR_FIELDS);
        let generated = generators.into_iter().map(|generator| generator["name"].str().to_owned()).collect();
        self.layers.push(Layer { resources: first_resource..self.resources.len(), files, generated });
        self.kustomizations.insert(file.to_owned(), kustomization);
        self.ancestors.pop();
        shared
    }

    fn visit_directory(
        &mut self,
        tree: &Tree,
        from: &Path,
        directory: &Path,
    ) -> Result<Vec<PathBuf>, UnitError> {
        let Some(file) = file_in(tree, directory) else {
            return Err(UnitError::failed(from, format!("{} has no kustomization.yaml", shown(directory))));
        };
        if self.ancestors.contains(&file) {
            return Err(UnitError::failed(from, format!("{} includes itself", shown(directory))));
        }
        if self.ancestors.len() > DEPTH_MAX || self.layers.len() > VISITS_MAX {
            return Err(UnitError::Unknown("it includes too many kustomizations".to_owned()));
        }

        let kustomization = self.note(settings(tree, &file)).unwrap_or_default();
        Ok(self.visit(tree, &file, kustomization))
    }

    /// Records a reference in the file `from`, and returns its real path if it is in the repository.
    fn locate(&mut self, tree: &Tree, from: &Path, reference: &str) -> Option<PathBuf> {
        if reference.to_lowercase().contains("file://") {
            return self.note(Err(outside(reference)));
        }
        if is_remote(reference) {
            self.remote.push(reference.to_owned());
            return None;
        }

        let path = self.note(join(parent(from), reference))?;
        if !tree.exists(&path) {
            self.files.insert(path);
            return self.note(Err(missing_path(
                tree,
                from,
                reference,
                format!("{reference} does not exist"),
            )));
        }

        let real = self.note(tree.resolve(&path));
        if real.as_ref() != Some(&path) {
            self.links.insert(path, real.clone().unwrap_or_default());
        }
        self.files.extend(real.clone().filter(|real| !tree.is_directory(real)));
        real
    }

    /// Returns the configurations in an entry of `generators` or `transformers`, provided that all are built into Kustomize.
    fn plugins(
        &mut self,
        tree: &Tree,
        from: &Path,
        entry: &str,
        files: &mut Vec<PathBuf>,
    ) -> Result<Vec<Value>, UnitError> {
        let refused = || {
            UnitError::Unknown(format!("{} needs a Kustomize plugin, and plugins are never run", shown(from)))
        };

        let mut texts = Vec::new();
        if is_inline(entry) {
            texts.push(entry.to_owned());
        } else {
            let path = self.locate(tree, from, entry).ok_or_else(refused)?;
            let mut paths = vec![path.clone()];

            if let Some(file) = file_in(tree, &path) {
                // A kustomization that does more than list files could rewrite the paths in them.
                let listing = Some(settings(tree, &file)?).filter(only_lists).ok_or_else(refused)?;
                let listed: Option<Vec<PathBuf>> =
                    included(&listing).map(|it| self.locate(tree, &file, it)).collect();
                paths = listed.ok_or_else(refused)?;
                self.kustomizations.insert(file, listing);
            }
            for path in paths {
                texts.push(tree.text(&path)?);
                files.push(path);
            }
        }

        let mut configurations = Vec::new();
        for text in texts {
            for document in documents(&text, from)? {
                let kind = document.value.kind();
                let is_known =
                    kind.ends_with("Transformer") || matches!(kind, "ConfigMapGenerator" | "SecretGenerator");
                if document.value.api_version() != "builtin"
                    || !is_known
                    || !document.duplicate_keys.is_empty()
                {
                    return Err(refused());
                }
                configurations.push(document.value);
            }
        }
        Ok(configurations)
    }
}

/// Returns the files other than resources that a kustomization or the configuration of a built-in plugin names.
fn named_files(configuration: &Value) -> Vec<&str> {
    let mut holders = fields(configuration, &["patches", "patchesjson6902", "replacements", "openapi"]);
    holders.extend(fields(configuration, &GENERATOR_FIELDS));
    holders.push(configuration);

    let mut named = Vec::new();
    for holder in holders {
        let paths = fields(holder, &["path", "env", "envs", "crds", "configurations", "targetfilepath"]);
        named.extend(paths.into_iter().map(Value::str));

        for entry in fields(holder, &["files"]).into_iter().map(Value::str) {
            named.push(entry.split_once('=').map_or(entry, |(_key, path)| path));
        }
    }

    let patches = fields(configuration, &["patchesstrategicmerge", "paths", "patches"]);
    named.extend(patches.into_iter().filter_map(Value::as_str).filter(|entry| !is_inline(entry)));
    named
}

/// Returns whether an entry that may be a path contains the objects themselves.
fn is_inline(entry: &str) -> bool {
    let is_object = |it: &Value| !it.kind().is_empty() && !it.name().is_empty();
    yaml::parse_all(entry).is_ok_and(|all| !all.is_empty() && all.iter().all(is_object))
}
