//! Files of workflows, and what else is in them.

use crate::validate::Validator;
use crate::fields::{FieldType, RUN_SPEC, SPEC, ObjectType};
use document::{Document, DocumentError, unknown};
use object::{ObjectExt, Selector, Value};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The group and version of Testkube's workflows.
const API_VERSION: &str = "testworkflows.testkube.io/v1";
/// The largest file, and the most files.
const BYTES_MAX: u64 = 4 << 20;
const FILES_MAX: usize = 10_000;

static WORKFLOW: ObjectType = ObjectType { name: "a workflow", groups: &[&HEAD, &[("spec", FieldType::One(&SPEC))]] };
static RUN: ObjectType = ObjectType { name: "an execution", groups: &[&HEAD, &[("spec", FieldType::One(&RUN_SPEC))]] };
static HEAD: [(&str, FieldType); 5] = [
    ("apiVersion", FieldType::Plain),
    ("kind", FieldType::Plain),
    ("metadata", FieldType::Api("meta.v1.ObjectMeta")),
    ("description", FieldType::Plain),
    ("status", FieldType::Any),
];

/// A workflow, a template or an execution, as it was written.
#[derive(Clone, Debug)]
pub struct Manifest {
    /// The file that holds it.
    pub file: String,
    /// Its name.
    pub name: String,
    /// All of it.
    pub value: Value,
}

/// What files hold.
#[derive(Debug, Default)]
pub struct Library {
    /// Workflows, in the order of the files.
    pub workflows: Vec<Manifest>,
    /// How many of them are meant; the others are only there to be used.
    pub own: usize,
    /// Templates.
    pub templates: Vec<Manifest>,
    /// Executions: a workflow's name with parameters.
    pub executions: Vec<Manifest>,
    /// ConfigMaps and Secrets, which steps may refer to.
    pub kept: Vec<Value>,
    /// What is wrong, with its place.
    pub errors: Vec<DocumentError>,
    /// What works and is probably not meant.
    pub warnings: Vec<DocumentError>,
    /// The files that were read.
    files: BTreeSet<PathBuf>,
}

impl Library {
    /// Reads files, and all YAML and JSON files of folders.
    ///
    /// # Errors
    /// When one cannot be read. What is wrong within them is told by [`Library::errors`].
    pub fn read(paths: &[PathBuf]) -> Result<Self, String> {
        let mut library = Self::default();
        library.add_all(paths)?;
        library.own = library.workflows.len();
        Ok(library)
    }

    /// Reads more files.
    ///
    /// # Errors
    /// When one cannot be read.
    pub fn add_all(&mut self, paths: &[PathBuf]) -> Result<(), String> {
        paths.iter().try_for_each(|path| self.read_path(path))
    }

    fn read_path(&mut self, path: &Path) -> Result<(), String> {
        let refuse = |error: &dyn std::fmt::Display| format!("{} could not be read: {error}", path.display());
        let mut files = Vec::new();
        if path.is_dir() {
            collect_files(path, &mut files).map_err(|error| refuse(&error))?;
            files.sort();
        } else {
            files.push(path.to_owned());
        }
        for file in files {
            if !self.files.insert(std::path::absolute(&file).unwrap_or_else(|_| file.clone())) {
                continue;
            }
            let refuse =
                |error: &dyn std::fmt::Display| format!("{} could not be read: {error}", file.display());
            let length = std::fs::metadata(&file).map_err(|error| refuse(&error))?.len();
            if length > BYTES_MAX {
                return Err(refuse(&format!("it has more than {BYTES_MAX} bytes")));
            }
            let bytes = std::fs::read(&file).map_err(|error| refuse(&error))?;
            let text = source::read_text(bytes).map_err(|error| refuse(&error))?;
            self.add(&file.display().to_string(), &text);
        }
        Ok(())
    }

    /// Reads the text of a file.
    pub fn add(&mut self, file: &str, text: &str) {
        let documents = match Document::parse_all(file, text) {
            Ok(documents) => documents,
            Err(error) => return self.errors.push(error),
        };
        for (document, value) in documents {
            self.warnings.extend(document.repeated().map(|error| DocumentError {
                message: format!("{}; the last one counts", error.message),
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
            "Secret" | "ConfigMap" if !is_testkube => return self.kept.push(value.clone()),
            "TestWorkflow" => (&WORKFLOW, &mut self.workflows),
            "TestWorkflowTemplate" => (&WORKFLOW, &mut self.templates),
            "TestWorkflowExecution" => (&RUN, &mut self.executions),
            kind if is_testkube => {
                let known = ["TestWorkflow", "TestWorkflowTemplate", "TestWorkflowExecution"];
                return self
                    .errors
                    .push(document.error(&format!("{pointer}/kind"), unknown("kind", kind, &known)));
            }
            // Files may hold other things of a cluster, too.
            _ => return,
        };
        let parameters = value["spec"]["config"].entries().map(|(name, _)| name.as_str()).collect();
        let is_template = value.kind() == "TestWorkflowTemplate";
        let mut validator = Validator { document, text, is_template, parameters, errors: Vec::new() };
        if value.api_version() != API_VERSION {
            validator.errors.push(
                document.error(&format!("{pointer}/apiVersion"), format!("apiVersion must be {API_VERSION}")),
            );
        }
        if value.name().is_empty() && value["metadata"]["generateName"].is_null() {
            validator.errors.push(document.error(pointer, "metadata.name is missing"));
        }
        if value["spec"].is_null() {
            validator.errors.push(document.error(pointer, "spec is missing"));
        }
        validator.object_type(value, pointer, object_type);
        self.errors.append(&mut validator.errors);
        list.push(Manifest { file: file.to_owned(), name: value.name().to_owned(), value: value.clone() });
    }

    /// Finds a workflow by its name.
    ///
    /// # Errors
    /// When there is none, with the name that was probably meant.
    pub fn workflow(&self, name: &str) -> Result<&Manifest, String> {
        find(&self.workflows, name, "workflow")
    }

    /// Finds a template by its name, in which a slash stands for two dashes.
    ///
    /// # Errors
    /// When there is none, with the name that was probably meant.
    pub fn template(&self, name: &str) -> Result<&Manifest, String> {
        find(&self.templates, &name.replace('/', "--"), "template").map_err(|error| {
            let hint = if name.starts_with("official") || name.starts_with("distribute") {
                ": it comes with Testkube; give its file by --with"
            } else {
                ""
            };
            format!("{error}{hint}")
        })
    }

    /// Gives the workflows whose labels a selector matches.
    ///
    /// # Errors
    /// When it is none.
    pub fn selected(&self, selector: &Value) -> Result<Vec<&Manifest>, String> {
        let selector = Selector::from_label_selector(selector).map_err(|error| error.to_string())?;
        Ok(self
            .workflows
            .iter()
            .filter(|workflow| selector.matches(&workflow.value["metadata"]["labels"]))
            .collect())
    }
}

fn find<'a>(written: &'a [Manifest], name: &str, what: &str) -> Result<&'a Manifest, String> {
    let known: Vec<&str> = written.iter().map(|written| written.name.as_str()).collect();
    written.iter().find(|written| written.name == name).ok_or_else(|| unknown(what, name, &known))
}

fn collect_files(directory: &Path, files: &mut Vec<PathBuf>) -> std::io::Result<()> {
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        let is_hidden = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'));
        let extension = path.extension().map(|extension| extension.to_string_lossy().to_lowercase());
        if files.len() > FILES_MAX {
            return Err(std::io::Error::other(format!("there are more than {FILES_MAX} files")));
        }
        if path.is_dir() && !is_hidden {
            collect_files(&path, files)?;
        } else if matches!(extension.as_deref(), Some("yaml" | "yml" | "json")) {
            files.push(path);
        }
    }
    Ok(())
}
