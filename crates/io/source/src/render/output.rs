//! Parses the manifests that a tool has printed.

use super::RenderError;
use object::{FieldPath, ObjectExt, Value, yaml};
use std::path::{Path, PathBuf};

/// An object of a rendered chart.
#[derive(Clone)]
pub struct ChartObject {
    pub object: Value,
    /// Its template, relative to the chart. That of a packaged or renamed subchart is not on the disk.
    pub file: Option<PathBuf>,
    pub is_in_crds: bool,
    /// Its YAML document, which may contain secrets.
    pub text: String,
    /// The fields that differ between two renderings.
    pub generated: Vec<FieldPath>,
}

impl ChartObject {
    /// Says which fields are unknown. The values of Secrets are left out, because they are never compared.
    pub fn unknown_fields(&self) -> Option<String> {
        if self.generated.is_empty() || self.object.kind() == "Secret" {
            return None;
        }

        let fields = report::abbreviate(&self.generated, 2);
        Some(format!("each rendering of {} {} differs in {fields}", self.object.kind(), self.object.name()))
    }
}

/// Parses rendered manifests, and registers the secrets in them.
pub fn objects(output: &str) -> Result<Vec<Value>, RenderError> {
    let invalid = |reason: String| RenderError::Failed(format!("the manifests are invalid: {reason}"));

    // The parser's message may quote a value.
    let documents =
        yaml::parse_all(output).map_err(|error| invalid(format!("line {} is not valid YAML", error.line)))?;

    let mut objects = Vec::new();
    for document in documents.into_iter().filter(|document| !document.is_empty()) {
        if document.kind().ends_with("List") && document.get("items").is_some() {
            objects.extend_from_slice(document["items"].items());
        } else {
            objects.push(document);
        }
    }
    objects.iter().for_each(redact::learn);

    let has_name =
        |object: &Value| !object.name().is_empty() || !object["metadata"]["generateName"].is_empty();
    match objects.iter().position(|it| it.kind().is_empty() || it.api_version().is_empty() || !has_name(it)) {
        Some(at) => Err(invalid(format!("object {} lacks apiVersion, kind or metadata.name", at + 1))),
        None => Ok(objects),
    }
}

/// Parses the output of Helm, which names the template before each document.
pub(super) fn chart_objects(output: &str) -> Result<Vec<ChartObject>, RenderError> {
    let mut found = Vec::new();

    for part in format!("\n{output}").split("\n---\n# Source: ").skip(1) {
        let (source, text) = part.split_once('\n').unwrap_or((part, ""));
        found.extend(of_template(source, &format!("{text}\n"))?);
    }
    Ok(found)
}

/// Parses the output of one template. `source` starts with the name of the chart.
pub(super) fn of_template(source: &str, text: &str) -> Result<Vec<ChartObject>, RenderError> {
    let parsed = objects(text).map_err(|error| RenderError::Failed(format!("{source}: {error}")))?;

    // A template can print such a comment itself.
    let file = source.split_once('/').map(|(_, file)| Path::new(file));
    let file = file.filter(|file| file.is_relative() && file.iter().all(|part| part != ".."));

    let mut found = Vec::new();
    for (at, object) in parsed.into_iter().enumerate() {
        found.push(ChartObject {
            object,
            file: file.map(Path::to_owned),
            is_in_crds: false,
            // A file in crds/ may have hundreds of documents, so only the first object carries them.
            text: if at == 0 { text.to_owned() } else { String::new() },
            generated: Vec::new(),
        });
    }
    Ok(found)
}
