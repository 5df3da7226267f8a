//! Errors from reading workflow files and from planning a workflow.

use crate::expression::{EvalError, ParseError};
use crate::library::FILES_MAX;
use object::{SelectorError, Value, json};
use std::io;
use std::path::PathBuf;

/// Why a file or directory could not be read.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error(transparent)]
    File(#[from] host::files::ReadError),
    #[error("{} could not be read: {source}", path.display())]
    Directory { path: PathBuf, source: io::Error },
    #[error("{} could not be read: the directory has more than {FILES_MAX} files", path.display())]
    TooManyFiles { path: PathBuf },
}

/// A workflow or template that is not in the library.
#[derive(Debug, thiserror::Error)]
pub enum LookupError {
    #[error("{}", unknown("workflow", name, known))]
    UnknownWorkflow { name: String, known: Vec<String> },
    #[error("{}{}", unknown("template", name, known), testkube_hint(name))]
    UnknownTemplate { name: String, known: Vec<String> },
    #[error(transparent)]
    InvalidSelector(#[from] SelectorError),
}

fn unknown(what: &str, name: &str, known: &[String]) -> String {
    document::unknown(what, name, &known.iter().map(String::as_str).collect::<Vec<_>>())
}

fn testkube_hint(template: &str) -> &'static str {
    let is_bundled = template.starts_with("official") || template.starts_with("distribute");
    if is_bundled { "; this template is part of Testkube, so pass its file with --with" } else { "" }
}

/// An expression that failed, with the path of its field.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {source}")]
pub struct FieldError {
    /// A relative path such as `.steps[0].shell`.
    pub path: String,
    pub source: EvalError,
}

impl FieldError {
    pub(crate) fn in_field(self, name: &str) -> Self {
        Self { path: format!(".{name}{}", self.path), ..self }
    }

    pub(crate) fn in_item(self, index: usize) -> Self {
        Self { path: format!("[{index}]{}", self.path), ..self }
    }
}

impl From<EvalError> for FieldError {
    fn from(source: EvalError) -> Self {
        Self { path: String::new(), source }
    }
}

impl From<ParseError> for FieldError {
    fn from(source: ParseError) -> Self {
        EvalError::from(source).into()
    }
}

/// A problem with one parameter of a workflow or template.
#[derive(Debug, thiserror::Error)]
pub enum ParameterError {
    #[error("{}", unknown("parameter", name, known))]
    Unknown { name: String, known: Vec<String> },
    #[error(
        "parameter {name} has no default value and was not set{}",
        description.as_ref().map(|description| format!(" ({description})")).unwrap_or_default()
    )]
    Missing { name: String, description: Option<String> },
    #[error("parameter {name}: {} {source}", json::to_string(value))]
    Invalid { name: String, value: Value, source: ConstraintError },
    #[error("parameter {name}: {source}")]
    Expression { name: String, source: EvalError },
    #[error(
        "the default of parameter {name} cannot be evaluated, because defaults refer to each other in a cycle"
    )]
    Circular { name: String },
    /// The value of a sensitive parameter is not retained.
    #[error("parameter {name}: the value {source}")]
    InvalidSensitive { name: String, source: ConstraintError },
}

/// How a value violates the declaration of its parameter. The message follows the value in a sentence.
#[derive(Debug, thiserror::Error)]
pub enum ConstraintError {
    #[error("is not an integer")]
    NotAnInteger,
    #[error("is not a number")]
    NotANumber,
    #[error("is not a boolean; use `true` or `false`")]
    NotABoolean,
    #[error("is not one of {}", allowed.join(", "))]
    NotInEnum { allowed: Vec<String> },
    #[error(transparent)]
    InvalidPattern(#[from] regex::Error),
    #[error("does not match the pattern {pattern}")]
    PatternMismatch { pattern: String },
    #[error("is too short; the parameter's `minLength` is {0}")]
    MinLength(i64),
    #[error("is too long; the parameter's `maxLength` is {0}")]
    MaxLength(i64),
    #[error("is less than the parameter's minimum of {0}")]
    Minimum(i64),
    #[error("is greater than the parameter's maximum of {0}")]
    Maximum(i64),
    #[error("is too small; the parameter must be greater than {0}")]
    ExclusiveMinimum(i64),
    #[error("is too large; the parameter must be less than {0}")]
    ExclusiveMaximum(i64),
    #[error("is not a multiple of {0}")]
    MultipleOf(i64),
}

/// Why a workflow could not be turned into a [`Plan`](crate::Plan).
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Parameters(Vec<ParameterError>),
    #[error("spec{0}")]
    Expression(#[from] FieldError),
    #[error(transparent)]
    Lookup(#[from] LookupError),
    #[error("the template contains the field `{field}`, which is not allowed in a template for `services`")]
    UnsuitableServiceTemplate { field: &'static str },
    #[error("Seaworthy does not support the field `testCases`, a feature of Testkube's commercial edition")]
    TestCasesUnsupported,
    #[error("template {name}: {source}")]
    InTemplate { name: String, source: Box<Self> },
    #[error("service {name}: {source}")]
    InService { name: String, source: Box<Self> },
    #[error("step {name:?}: {source}")]
    InNamedStep { name: String, source: Box<Self> },
    /// Steps are numbered from 1.
    #[error("step {number}: {source}")]
    InStep { number: usize, source: Box<Self> },
}

impl PlanError {
    /// Returns the innermost error, without the templates, services and steps around it.
    pub fn root_cause(&self) -> &Self {
        match self {
            Self::InTemplate { source, .. }
            | Self::InService { source, .. }
            | Self::InNamedStep { source, .. }
            | Self::InStep { source, .. } => source.root_cause(),
            cause => cause,
        }
    }
}
