//! Errors of an upgrade on a live cluster.

use crate::Release;
use api::ApiError;
use document::DocumentError;
use steps::{ClientError, StepError};

/// Why an operation of a live upgrade failed.
#[derive(Debug, thiserror::Error)]
pub enum UpgradeError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The steps of an add-on or a smoke test are invalid for the cluster's version.
    #[error(transparent)]
    InvalidSteps(#[from] DocumentError),
    #[error(transparent)]
    Step(#[from] StepError),
    /// A node could not be drained. Its previous cordon state has been restored.
    #[error(transparent)]
    Drain(StepError),
    #[error("the plan forbids an eviction, so the node was not drained")]
    EvictionForbidden,
    #[error("the logs of {part} {node} cannot be read: {source}")]
    KnownLogErrors { part: String, node: String, source: ClientError },
    #[error("the API server is to run {expected}, and says {}", reported.as_deref().unwrap_or("nothing"))]
    ApiServerVersion { expected: Release, reported: Option<String> },
    #[error("its kubelet is to run {expected}, and is {reported}")]
    KubeletVersion { expected: Release, reported: String },
    #[error("it is not ready; it stays cordoned")]
    NodeNotReady,
}
