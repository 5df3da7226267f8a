//! Errors of active checks and remote jobs.

use crate::pod::status_summary;
use kubeclient::{OpenError, RequestError};
use object::Value;
use std::time::Duration;

/// The reason why test resources could not be created, used or removed. `pod` is the last observed state of a pod.
#[derive(Debug, thiserror::Error)]
pub enum ActiveCheckError {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error("{resource} could not be listed: {source}")]
    List { resource: &'static str, source: Box<RequestError> },
    #[error("{kind} {name} could not be made: {source}")]
    Create { kind: String, name: String, source: Box<RequestError> },
    #[error("{name} could not be changed: {source}")]
    Patch { name: String, source: Box<RequestError> },
    #[error("what the pod wrote could not be read: {0}")]
    ReadLog(#[source] Box<RequestError>),

    /// A pod did not become ready, or did not finish, within the step timeout.
    #[error("{}", status_summary(.pod))]
    PodTimeout { pod: Value },
    #[error("no pod starts: {}", status_summary(.pod))]
    FirstPodTimeout { pod: Value },
    #[error("the image {image} does not run: {}", status_summary(.pod))]
    ImageFails { image: String, pod: Value },
    #[error(
        "the image {image} cannot be had on the cluster's nodes: push it to a registry that they reach, and name it by --image ({})",
        status_summary(.pod)
    )]
    ImagePull { image: String, pod: Value },
    #[error("a pod did not start: {0}")]
    ServerPod(#[source] Box<Self>),
    #[error("a pod said nothing")]
    EmptyLog,
    /// `reason` is the output of a canary pod.
    #[error("pods do not reach each other without any policy: {reason}")]
    NoConnectivity { reason: String },

    #[error("no pod runs in namespace {namespace}: its Job makes no pod: is there a quota or a policy?")]
    JobWithoutPod { namespace: String },
    #[error("no pod runs in namespace {namespace}: {}", status_summary(.pod))]
    JobPodStuck { namespace: String, pod: Value },
    #[error("Job {job} could not be deleted, and will be in a minute: {source}")]
    DeleteJob { job: String, source: Box<RequestError> },

    #[error("volume {name} would be kept: {source}")]
    VolumeRetained { name: String, source: Box<RequestError> },
    #[error("what is left could not be listed: {0}")]
    ListLeftovers(#[source] Box<RequestError>),
    #[error("{name} could not be removed: {source}")]
    Remove { name: String, source: Box<RequestError> },
    #[error("still there after {} s, to be deleted by hand: {}", .timeout.as_secs(), .remaining.join(", "))]
    CleanupTimeout { timeout: Duration, remaining: Vec<String> },
}
