//! Loads workflows, templates, executions, Secrets and ConfigMaps from files.

use crate::error::{LoadError, LookupError};
use crate::fields::{FieldType, ObjectType, RUN_SPEC, SPEC};
use crate::trigger::TRIGGER_SPEC;
use crate::validate::Validator;
use document::{Document, DocumentError, unknown};
use object::{ObjectExt, Selector, Value};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The group and version of Testkube's kinds.
const API_VERSION: &str = "testworkflows.testkube.io/v1";
const TRIGGER_API_VERSION: &str = "tests.testkube.io/v1";
pub(crate) const BYTES_MAX: u64 = 4 << 20;
pub(crate) const FILES_MAX: usize = 10_000;

static WORKFLOW: ObjectType =
    ObjectType { name: "a workflow", groups: &[&HEAD, &[("spec", FieldType::One(&SPEC))]] };
static RUN: ObjectType =
    ObjectType { name: "an execution", groups: &[&HEAD, &[("spec", FieldType::One(&RUN_SPEC))]] };
static TRIGGER: ObjectType =
    ObjectType { name: "a TestTrigger", groups: &[&HEAD, &[("spec", FieldType::One(&TRIGGER_SPEC))]] };
static HEAD: [(&str, FieldType); 5] = [
    ("apiVersion", FieldType::Plain),
    ("kind", FieldType::Plain),
    ("metadata", FieldType::Api("meta.v1.ObjectMeta")),
    ("description", FieldType::Plain),
    ("status", FieldType::Any),
];

/// A TestWorkflow, TestWorkflowTemplate or TestWorkflowExecution, as it appears in its file.
#[derive(Clone, Debug)]
pub struct Manifest {
    pub file: String,
    pub name: String,
    /// The whole object.
    pub value: Value,
}

impl Manifest {
    /// Returns whether the workflow declares a parameter, or mentions it without a declaration.
    pub fn takes_parameter(&self, name: &str) -> bool {
        let spec = &self.value["spec"];
        spec["config"].get(name).is_some() || crate::parameters::is_referenced(spec, name)
    }

    /// Returns the annotation with this key, or else the label, or else an empty string.
    pub fn annotation_or_label(&self, key: &str) -> &str {
        let metadata = &self.value["metadata"];
        metadata["annotations"][key].as_str().unwrap_or_else(|| metadata["labels"][key].str())
    }
}

/// Returns the reference under which findings about a workflow are reported.
pub fn workflow_ref(name: &str) -> report::ObjectRef {
    report::ObjectRef::new(API_VERSION, "TestWorkflow", "", name)
}

/// The contents of a set of files, and the problems found in them.
#[derive(Debug, Default)]
pub struct Library {
    /// Workflows in file order.
    pub workflows: Vec<Manifest>,
    /// How many of the first workflows the user asked for. The others are only available to `execute` steps.
    pub primary_count: usize,
    pub templates: Vec<Manifest>,
    /// Each execution names a workflow and its parameter values.
    pub executions: Vec<Manifest>,
    /// TestTriggers, which only `lint` uses.
    pub triggers: Vec<Manifest>,
    /// ConfigMaps and Secrets that steps may refer to.
    pub config_objects: Vec<Value>,
    /// Validation errors with their positions.
    pub errors: Vec<DocumentError>,
    /// Errors that do not prevent a run, such as those of TestTriggers.
    pub lint_errors: Vec<DocumentError>,
    /// Constructs that are valid but probably unintended.
    pub warnings: Vec<DocumentError>,
    files: BTreeSet<PathBuf>,
}

impl Library {
    /// Reads files, and all YAML and JSON files below directories. Invalid content is not an error here; it
    /// is recorded in [`Library::errors`].
    pub fn read(paths: &[PathBuf]) -> Result<Self, LoadError> {
        let mut library = Self::default();
        library.add_all(paths)?;
        library.primary_count = library.workflows.len();
        Ok(library)
    }

    /// Reads more files, whose workflows are not counted as primary.
    pub fn add_all(&mut self, paths: &[PathBuf]) -> Result<(), LoadError> {
        paths.iter().try_for_each(|path| self.read_path(path))
    }

    fn read_path(&mut self, path: &Path) -> Result<(), LoadError> {
        let mut files = Vec::new();
        if path.is_dir() {
            collect_files(path, path, &mut files)?;
            files.sort();
        } else {
            files.push(path.to_owned());
        }
        for file in files {
            if !self.files.insert(std::path::absolute(&file).unwrap_or_else(|_| file.clone())) {
                continue;
            }
            self.add(&file.display().to_string(), &host::files::read_text(&file, BYTES_MAX)?);
        }
        Ok(())
    }

    /// Parses and validates the text of one file.
    pub fn add(&mut self, file: &str, text: &str) {
        let documents = match Document::parse_all(file, text) {
            Ok(documents) => documents,
            Err(error) => return self.errors.push(error),
        };
        for (document, value) in documents {
            self.warnings.extend(document.repeated().map(|error| DocumentError {
                message: format!("{}; the last value is used", error.message),
                ..error
            }));
            if value.kind().ends_with("List") && value["items"].as_list().is_some() {
                for (at, item) in value["items"].items().iter().enumerate() {
                    self.add_object(file, text, &document, item, &format!("/items/{at}"));
                }
            } else {
                self.add_object(file, text, &document, &value, "");
            }
        }
    }

    fn add_object(&mut self, file: &str, text: &str, document: &Document, value: &Value, pointer: &str) {
        let is_testkube = value.api_version().starts_with("testworkflows.testkube.io/");
        let (object_type, list) = match value.kind() {
            "Secret" | "ConfigMap" if !is_testkube => return self.config_objects.push(value.clone()),
            "TestWorkflow" => (&WORKFLOW, &mut self.workflows),
            "TestWorkflowTemplate" => (&WORKFLOW, &mut self.templates),
            "TestWorkflowExecution" => (&RUN, &mut self.executions),
            "TestTrigger" => (&TRIGGER, &mut self.triggers),
            "" if value["spec"]["steps"].as_list().is_some() => {
                let message = "the document has `spec.steps` but no `kind`, so it is ignored; add `apiVersion` and `kind: TestWorkflow`";
                return self.warnings.push(document.error(pointer, message));
            }
            kind if is_testkube => {
                let known = ["TestWorkflow", "TestWorkflowTemplate", "TestWorkflowExecution"];
                return self
                    .errors
                    .push(document.error(&format!("{pointer}/kind"), unknown("kind", kind, &known)));
            }
            // Files may contain other Kubernetes objects.
            _ => return,
        };

        let parameters = value["spec"]["config"].entries().map(|(name, _)| name.as_str()).collect();
        let is_template = value.kind() == "TestWorkflowTemplate";
        let is_trigger = object_type.is(&TRIGGER);
        let api_version = if is_trigger { TRIGGER_API_VERSION } else { API_VERSION };
        let mut validator = Validator {
            document,
            text,
            is_template,
            parameters,
            errors: Vec::new(),
            lint_errors: &mut self.lint_errors,
            warnings: &mut self.warnings,
        };

        if value.api_version() != api_version {
            validator.errors.push(
                document.error(&format!("{pointer}/apiVersion"), format!("apiVersion must be {api_version}")),
            );
        }
        if value.name().is_empty() && value["metadata"]["generateName"].is_null() {
            validator.errors.push(document.error(pointer, "metadata.name is missing"));
        }
        if value["spec"].is_null() {
            validator.errors.push(document.error(pointer, "spec is missing"));
        }
        validator.check_object(value, pointer, object_type);

        let errors = validator.errors;
        let all = if is_trigger { &mut self.lint_errors } else { &mut self.errors };
        all.extend(errors);
        list.push(Manifest { file: file.to_owned(), name: value.name().to_owned(), value: value.clone() });
    }

    /// Returns the workflows that the user asked for, without those that are only referenced.
    pub fn primary_workflows(&self) -> &[Manifest] {
        &self.workflows[..self.primary_count]
    }

    pub fn workflow(&self, name: &str) -> Result<&Manifest, LookupError> {
        find(&self.workflows, name)
            .map_err(|known| LookupError::UnknownWorkflow { name: name.to_owned(), known })
    }

    /// Finds a template by name. A slash in the name is equivalent to two dashes.
    pub fn template(&self, name: &str) -> Result<&Manifest, LookupError> {
        let name = name.replace('/', "--");
        find(&self.templates, &name).map_err(|known| LookupError::UnknownTemplate { name, known })
    }

    /// Returns the workflows that match a label selector.
    pub fn selected(&self, selector: &Value) -> Result<Vec<&Manifest>, LookupError> {
        let selector = Selector::from_label_selector(selector)?;
        Ok(self
            .workflows
            .iter()
            .filter(|workflow| selector.matches(&workflow.value["metadata"]["labels"]))
            .collect())
    }
}

/// Finds a manifest by name, or returns the names that exist.
fn find<'a>(manifests: &'a [Manifest], name: &str) -> Result<&'a Manifest, Vec<String>> {
    let found = manifests.iter().find(|manifest| manifest.name == name);
    found.ok_or_else(|| manifests.iter().map(|manifest| manifest.name.clone()).collect())
}

/// Collects the YAML and JSON files below a directory. Errors name `root`, the path that the user gave.
fn collect_files(root: &Path, directory: &Path, files: &mut Vec<PathBuf>) -> Result<(), LoadError> {
    let unreadable = |source| LoadError::Directory { path: root.to_owned(), source };
    for entry in std::fs::read_dir(directory).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        let is_hidden = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'));
        let extension = path.extension().map(|extension| extension.to_string_lossy().to_lowercase());
        if files.len() > FILES_MAX {
            return Err(LoadError::TooManyFiles { path: root.to_owned() });
        }
        if path.is_dir() && !is_hidden {
            collect_files(root, &path, files)?;
        } else if matches!(extension.as_deref(), Some("yaml" | "yml" | "json")) {
            files.push(path);
        }
    }
    Ok(())
}
