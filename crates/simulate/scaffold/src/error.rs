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
    #[error("{} is a Helm chart; render its templates first", path.display())]
    HelmChart { path: PathBuf },
    #[error("{} has more than {FILES_MAX} files", path.display())]
    TooManyFiles { path: PathBuf },
    #[error("kustomize could not build {}: {source}", path.display())]
    Kustomize { path: PathBuf, source: KustomizeError },
    #[error("{} contains no Deployment with an image", path.display())]
    NoDeployment { path: PathBuf },
    /// There are several Deployments and none was selected, or the selected one does not exist.
    #[error("{} contains several Deployments: {}", path.display(), names.join(", "))]
    AmbiguousDeployment { path: PathBuf, names: Vec<String> },
    #[error("{} contains no CRD", path.display())]
    NoCrd { path: PathBuf },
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
