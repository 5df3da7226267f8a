//! The description of a change: its manifests, and the tools that apply them.

use super::helm::HelmRelease;
use object::{Time, Value};
use report::{Finding, Gap};

/// What is applied to one cluster. The values of Secrets must be masked.
#[derive(Clone, Debug)]
pub struct Change {
    pub units: Vec<ChangeUnit>,
    /// The unchanged units of the same cluster, which are not applied.
    pub context: Vec<ChangeUnit>,
    /// What was found while the manifests were rendered.
    pub findings: Vec<Finding>,
    pub gaps: Vec<Gap>,
    /// The time at which the certificates in the manifests must be valid. It may be long after that of a dump.
    pub today: Time,
}

/// Manifests that one tool applies together, such as a Helm release or a Flux Kustomization.
#[derive(Clone, Debug, Default)]
pub struct ChangeUnit {
    /// Empty if the change removes the unit.
    pub manifests: Vec<Value>,
    /// The namespace of the release, and of the objects that name none.
    pub namespace: String,
    pub tool: Tool,
    /// The Helm release, if the manifests are all of it.
    pub release: Option<HelmRelease>,
    /// The manifests of the base revision, if there is one. They are empty for a new unit.
    pub previous: Option<Vec<Value>>,
    /// The namespace in the base revision, if it differs.
    pub previous_namespace: Option<String>,
    /// Whether the tool deletes the objects that only the base has. Helm always does.
    pub prunes: bool,
    /// The field `spec.force` of a Flux Kustomization.
    pub replaces: bool,
    /// The field `spec.syncPolicy.syncOptions` of an Argo CD Application.
    pub sync_options: Vec<String>,
    /// Returns whether a manifest has a placeholder for an unknown value, which may be why it is rejected.
    pub has_unknown_values: Option<fn(&Value) -> bool>,
}

/// The program that sends manifests to the API server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tool {
    /// kubectl, unless the labels and annotations of the objects show another tool.
    #[default]
    Kubectl,
    /// Helm in an unknown version.
    Helm,
    Helm3,
    Helm4,
    Flux,
    ArgoCd,
}

impl Tool {
    /// Returns Helm in a major version.
    pub fn helm(major: Option<u32>) -> Self {
        match major {
            Some(3) => Self::Helm3,
            Some(4) => Self::Helm4,
            _ => Self::Helm,
        }
    }

    pub fn is_helm(self) -> bool {
        matches!(self, Self::Helm | Self::Helm3 | Self::Helm4)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Kubectl => "kubectl",
            Self::Helm | Self::Helm3 | Self::Helm4 => "Helm",
            Self::Flux => "Flux",
            Self::ArgoCd => "Argo CD",
        }
    }
}

impl Change {
    /// Returns a change without manifests.
    pub fn new(today: Time) -> Self {
        Self { units: Vec::new(), context: Vec::new(), findings: Vec::new(), gaps: Vec::new(), today }
    }

    pub fn of(unit: ChangeUnit, today: Time) -> Self {
        Self { units: vec![unit], ..Self::new(today) }
    }

    /// Returns the manifests of the changed units.
    pub fn manifests(&self) -> impl Iterator<Item = &Value> {
        self.units.iter().flat_map(|unit| &unit.manifests)
    }

    /// Returns all objects, including those of the base and the context.
    pub fn objects_mut(&mut self) -> impl Iterator<Item = &mut Value> {
        self.units.iter_mut().chain(&mut self.context).flat_map(|unit| {
            let crds = unit.release.iter_mut().flat_map(|release| release.crds.iter_mut().flatten());
            unit.manifests.iter_mut().chain(unit.previous.iter_mut().flatten()).chain(crds)
        })
    }

    /// Returns the manifests of the changed and the unchanged units, with the CRDs of their charts.
    pub(super) fn all_manifests(&self) -> impl Iterator<Item = &Value> {
        self.units.iter().chain(&self.context).flat_map(ChangeUnit::with_crds)
    }
}

impl ChangeUnit {
    pub fn new(manifests: Vec<Value>, namespace: &str) -> Self {
        Self { manifests, namespace: namespace.to_owned(), ..Self::default() }
    }

    /// Returns the objects of the chart's `crds` directories, if they are known.
    pub(super) fn crds(&self) -> Option<&[Value]> {
        self.release.as_ref()?.crds.as_deref()
    }

    pub(super) fn with_crds(&self) -> impl Iterator<Item = &Value> {
        self.crds().unwrap_or_default().iter().chain(&self.manifests)
    }
}
