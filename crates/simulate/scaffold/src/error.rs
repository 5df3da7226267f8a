//! Errors of generating a scenario.

use crate::manifests::FILES_MAX;
use std::path::PathBuf;

/// No scenario could be generated from the manifests.
#[derive(Debug, thiserror::Error)]
pub enum ScaffoldError {
    #[error(transparent)]
    Source(Box<source::SourceError>),
    /// A file contains something that is not a valid manifest.
    #[error("{0}")]
    Manifest(Box<source::LoadProblem>),
    #[error("{} is a Helm chart that cannot be rendered with its default values: {reason}", path.display())]
    HelmChart { path: PathBuf, reason: String },
    #[error("{} has more than {FILES_MAX} files", path.display())]
    TooManyFiles { path: PathBuf },
    #[error("kustomize could not build {}: {source}", path.display())]
    Kustomize { path: PathBuf, source: KustomizeError },
    #[error("{} contains no Deployment named {name:?}{}", path.display(), listed("; it contains", names))]
    NoDeployment { path: PathBuf, name: String, names: Vec<String> },
    /// There are several Deployments and none was selected.
    #[error("{} contains several Deployments: {}", path.display(), names.join(", "))]
    AmbiguousDeployment { path: PathBuf, names: Vec<String> },
    #[error("{} contains no CRD", path.display())]
    NoCrd { path: PathBuf },
    #[error("the manifests contain no CRD of the kind {kind:?}{}", listed("; their kinds are", known))]
    UnknownKind { kind: String, known: Vec<String> },
    #[error("the CRD of {kind} serves no version")]
    NotServed { kind: String },
}

fn listed(introduction: &str, names: &[String]) -> String {
    if names.is_empty() { String::new() } else { format!("{introduction} {}", names.join(", ")) }
}

/// Why a kustomization could not be built.
#[derive(Debug, thiserror::Error)]
pub enum KustomizeError {
    #[error("neither kustomize nor kubectl is installed")]
    NotInstalled,
    /// The command could not be started, or timed out.
    #[error(transparent)]
    Process(std::io::Error),
    #[error("{stderr}")]
    Failed { stderr: String },
    #[error(transparent)]
    InvalidOutput(Box<dyn std::error::Error + Send + Sync>),
}
