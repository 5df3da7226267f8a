//! A unit, and the result of rendering it.

use super::RenderedChart;
use super::tree::shown;
use crate::LoadProblem;
use crate::render::RenderError;
use object::yaml::DuplicateKey;
use object::{FieldPath, Value};
use report::ObjectRef;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub struct RenderOptions {
    /// Whether Helm and Kustomize may download charts and bases.
    pub download: bool,
    /// Whether Kustomize may download the bases of an overlay that is one of the paths, even without `download`.
    pub download_own_bases: bool,
    /// Whether to ignore the objects of Flux and Argo CD that deploy the paths from elsewhere in the repository.
    pub paths_only: bool,
    /// The namespace of the units that neither Flux nor Argo CD deploys.
    pub namespace: Option<String>,
    /// Like `values` and `set`, this applies to the charts that neither Flux nor Argo CD deploys.
    pub release: Option<String>,
    pub values: Vec<PathBuf>,
    pub set: Vec<String>,
    pub kube_version: Option<String>,
    pub api_versions: Vec<String>,
}

/// Objects that one tool applies together. All paths are relative to the root of the repository.
#[derive(Clone, Debug, Default)]
pub struct Unit {
    /// Unique within the environment, and the same in two revisions.
    pub name: String,
    /// Units with the same environment run in one cluster.
    pub environment: String,
    pub directory: PathBuf,
    /// The namespace of the objects that name none.
    pub namespace: Option<String>,
    pub tool: Tool,
    pub release: Option<String>,
    /// Whether the tool deletes objects that leave the unit.
    pub prunes: bool,
    /// Whether the tool recreates an object to change an immutable field.
    pub replaces: bool,
    /// The `syncOptions` of an Argo CD Application.
    pub sync_options: Vec<String>,
    pub crds: CrdPolicy,
    pub declared_by: Option<ObjectRef>,
    /// The `spec` of `declared_by`. It may contain secrets.
    pub declared_spec: Option<Value>,
    /// The file that contains `declared_by`.
    pub declared_in: Option<PathBuf>,
    /// The files with a chart's values, from the highest precedence to the lowest.
    pub values_files: Vec<PathBuf>,
    /// The files that can affect the objects, including those with the unit's declaration, variables and values.
    pub inputs: BTreeSet<PathBuf>,
    /// The reasons why the objects may differ from what the tool would apply.
    pub assumptions: Vec<String>,
    pub rendering: Rendering,
    /// Whether the rendering is unknown because `helm` or `kubectl` is not installed.
    pub lacks_tool: bool,
}

impl Unit {
    /// Returns the name for a sentence, in which a single dot would be lost.
    pub fn shown_name(&self) -> &str {
        match (self.name.as_str(), self.tool) {
            (".", Tool::Helm) => "the chart",
            (".", _) => "the top directory",
            (name, _) => name,
        }
    }

    pub fn charts(&self) -> &[Arc<RenderedChart>] {
        match &self.rendering {
            Rendering::Done(rendered) => &rendered.charts,
            _ => &[],
        }
    }

    /// Returns the objects, or nothing if the unit was not rendered.
    pub fn objects(&self) -> &[RenderedObject] {
        match &self.rendering {
            Rendering::Done(rendered) => &rendered.objects,
            _ => &[],
        }
    }
}

/// What applies a unit. A Flux HelmRelease is applied by Helm.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tool {
    #[default]
    Kubectl,
    Helm,
    Flux,
    ArgoCd,
}

/// What happens to the directory `crds/` of a chart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CrdPolicy {
    #[default]
    Create,
    Replace,
    Skip,
}

#[derive(Clone, Debug, Default)]
pub enum Rendering {
    /// The caller did not want the unit.
    #[default]
    Skipped,
    Done(Rendered),
    /// The unit cannot be rendered here, for this reason, although its files may be right.
    Unknown(String),
    /// The files are wrong.
    Failed(LoadProblem),
}

#[derive(Clone, Debug, Default)]
pub struct Rendered {
    /// Secrets have their values.
    pub objects: Vec<RenderedObject>,
    pub problems: Vec<LoadProblem>,
    /// Without those that a kustomization includes.
    pub charts: Vec<Arc<RenderedChart>>,
}

#[derive(Clone, Debug, Default)]
pub struct RenderedObject {
    pub object: Value,
    /// Its source file or template, if that is known.
    pub file: Option<PathBuf>,
    pub is_in_crds: bool,
    /// Their lines are 0 if the object comes from a template.
    pub duplicate_keys: Vec<DuplicateKey>,
    /// The fields that differ each time its chart is rendered.
    pub generated: Vec<FieldPath>,
}

/// Why a unit has no objects.
#[derive(Clone, Debug)]
pub(super) enum UnitError {
    Unknown(String),
    NoTool(String),
    Failed(LoadProblem),
}

impl UnitError {
    pub(super) fn failed(file: &Path, message: impl Into<String>) -> Self {
        Self::Failed(LoadProblem { file: shown(file), message: message.into(), ..LoadProblem::default() })
    }

    pub(super) fn of_tool(file: &Path, error: RenderError) -> Self {
        match error {
            RenderError::Failed(message) => Self::failed(file, message),
            RenderError::NotInstalled(reason) => Self::NoTool(reason),
            other => Self::Unknown(other.to_string()),
        }
    }

    /// Stops blaming the files for a failure that may have another cause.
    pub(super) fn possibly_because(self, cause: &str) -> Self {
        match self {
            Self::Failed(problem) => {
                Self::Unknown(format!("{cause}, and rendering failed: {}", problem.message))
            }
            unknown => unknown,
        }
    }
}

impl From<UnitError> for Rendering {
    fn from(error: UnitError) -> Self {
        match error {
            UnitError::Unknown(reason) | UnitError::NoTool(reason) => Self::Unknown(reason),
            UnitError::Failed(problem) => Self::Failed(problem),
        }
    }
}
