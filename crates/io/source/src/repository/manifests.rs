//! The objects of one file, as they are written.

use super::placeholders::replace_encrypted;
use super::tree::{Tree, shown};
use super::unit::{RenderedObject, UnitError};
use crate::LoadProblem;
use crate::gather::{is_for_kustomize, is_foreign};
use object::yaml::{self, Document, Limits};
use object::{ObjectExt, Value};
use std::path::{Path, PathBuf};

pub(super) const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

#[derive(Default)]
pub(super) struct Manifests {
    pub file: PathBuf,
    pub objects: Vec<RenderedObject>,
    /// Why something that seems to be a manifest could not be read.
    pub error: Option<UnitError>,
    /// Whether the file contains anything other than Kubernetes objects.
    pub has_other_content: bool,
}

impl Manifests {
    pub(super) fn read(tree: &Tree, file: &Path) -> Self {
        let mut manifests = Self { file: file.to_owned(), ..Self::default() };
        let text = match tree.text(file) {
            Ok(text) => text,
            Err(error) => return Self { error: Some(error), ..manifests },
        };

        match documents(&text, file) {
            Ok(documents) => {
                for document in documents {
                    manifests.add(document);
                }
            }
            Err(error) if resembles_manifest(&text) => manifests.error = Some(error),
            Err(_) => manifests.has_other_content = true,
        }
        manifests
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &Value> {
        self.objects.iter().map(|written| &written.object)
    }

    /// Returns an error for the first key that occurs twice in a map.
    pub(super) fn duplicate_key(&self) -> Option<UnitError> {
        let duplicate = self.objects.iter().find_map(|written| written.duplicate_keys.first())?;
        Some(failed_at(&self.file, duplicate.line, format!("duplicate key {:?}", duplicate.key)))
    }

    fn add(&mut self, mut document: Document) {
        replace_encrypted(&mut document.value);
        let value = &document.value;
        let is_list = value.kind().ends_with("List") && value.get("items").is_some();
        let items = if is_list { value["items"].items() } else { std::slice::from_ref(value) };

        for item in items.iter().filter(|item| !item.is_empty()) {
            let mut object = item.clone();
            if is_list {
                view::inherit_kind(&mut object, value);
            }

            let has_name = !object.name().is_empty() || !object["metadata"]["generateName"].is_empty();
            let is_other = is_foreign(&object)
                || object.kind().is_empty() && object.api_version().is_empty()
                || is_for_kustomize(&object);

            if is_other {
                self.has_other_content = true;
            } else if !has_name || object.kind().is_empty() || object.api_version().is_empty() {
                let message = "the object lacks apiVersion, kind or metadata.name";
                self.error = Some(failed_at(&self.file, document.line, message.to_owned()));
            } else {
                let duplicate_keys = std::mem::take(&mut document.duplicate_keys);
                let file = Some(self.file.clone());
                self.objects.push(RenderedObject {
                    object,
                    file,
                    duplicate_keys,
                    ..RenderedObject::default()
                });
            }
        }
    }
}

fn resembles_manifest(text: &str) -> bool {
    let has_key =
        |key: &str| text.lines().any(|line| line.trim_start_matches([' ', '{', '"']).starts_with(key));
    has_key("apiVersion") && has_key("kind")
}

pub(super) fn documents(text: &str, file: &Path) -> Result<Vec<Document>, UnitError> {
    let limits =
        Limits { bytes_max: text.len(), nodes_max: yaml::NODES_MAX.max(text.len()), ..Limits::default() };
    yaml::parse_documents(text, limits).map_err(|error| {
        failed_at(file, error.line, format!("invalid YAML: {}", redact::free_text(&error.message)))
    })
}

/// Returns the first document of a file that configures a tool.
pub(super) fn settings(tree: &Tree, file: &Path) -> Result<Value, UnitError> {
    let first = documents(&tree.text(file)?, file)?.into_iter().next();
    Ok(first.map(|document| document.value).unwrap_or_default())
}

/// Returns a text that is equal for two definitions of one object.
pub(super) fn identity(object: &Value) -> String {
    let group = schema::split_api_version(object.api_version()).0;
    format!("{}.{group} {}{}", object.kind(), object.full_name(), object["metadata"]["generateName"].str())
}

/// Returns the error for a path that the file `from` names, at the line that has it.
pub(super) fn missing_path(tree: &Tree, from: &Path, path: &str, message: String) -> UnitError {
    let text = tree.text(from).unwrap_or_default();
    let has_path = |line: &str| {
        let code = line.split('#').next().unwrap_or(line);
        code.split([' ', '=', '"', '\'', ',', '[', ']', '}']).any(|word| word == path)
    };

    match text.lines().position(has_path) {
        Some(index) => failed_at(from, index + 1, message),
        None => UnitError::failed(from, message),
    }
}

fn failed_at(file: &Path, line: usize, message: String) -> UnitError {
    UnitError::Failed(LoadProblem { file: shown(file), line: Some(line), message, ..LoadProblem::default() })
}
