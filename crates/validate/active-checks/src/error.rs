//! Errors of active checks and remote jobs.

use crate::pod::CONTAINER;
use kubeclient::pods::{PodError, container_status, failure, status_summary};
use kubeclient::{OpenError, RequestError};
use object::Value;
use std::time::Duration;

/// The reason why test resources could not be created, used or removed. `pod` is the last observed state of a pod.
#[derive(Debug, thiserror::Error)]
pub enum ActiveCheckError {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error("cannot list {resource}: {source}")]
    List { resource: &'static str, source: Box<RequestError> },
    #[error("cannot create {kind} {name}: {source}")]
    Create { kind: String, name: String, source: Box<RequestError> },
    #[error("cannot patch {name}: {source}")]
    Patch { name: String, source: Box<RequestError> },
    #[error("cannot read the log of the test pod: {0}")]
    ReadLog(#[source] Box<RequestError>),

    #[error(transparent)]
    Pod(#[from] PodError),
    #[error("the first test pod did not finish in time: {}", status_summary(.pod))]
    FirstPodTimeout { pod: Value },
    #[error(
        "the test pod with image {image} failed: {}",
        failure(container_status(.pod, CONTAINER)).unwrap_or_else(|| status_summary(.pod))
    )]
    ImageFails { image: String, pod: Value },
    #[error(
        "the nodes cannot pull image {image} ({}); push the image to a registry that the nodes can reach, and pass the new image name with --image",
        status_summary(.pod)
    )]
    ImagePull { image: String, pod: Value },
    #[error("a test pod did not start: {0}")]
    ServerPod(#[source] Box<Self>),
    #[error("a test pod printed no result")]
    EmptyLog,
    /// `reason` is the output of a canary pod.
    #[error(
        "cannot test NetworkPolicies, because the test pods cannot reach each other even without a policy: {reason}"
    )]
    NoConnectivity { reason: String },

    #[error("the Job in namespace {namespace} created no pod; check ResourceQuotas and admission policies")]
    JobWithoutPod { namespace: String },
    #[error("the Job's pod in namespace {namespace} did not complete: {source}")]
    JobPodStuck { namespace: String, source: PodError },
    #[error(
        "cannot delete Job {job}: {source}; Kubernetes will delete the Job 1 minute after the Job finishes"
    )]
    DeleteJob { job: String, source: Box<RequestError> },

    #[error("the node rejected the probe pod: {}", status_summary(.pod))]
    ProbePodRejected { pod: Value },
    #[error("the probe pod did not finish within --step-timeout: {}", status_summary(.pod))]
    ProbePodTimeout { pod: Value },
    #[error(
        "the nodes cannot pull image {image} or an injected one; pass the name of the Seaworthy image with --image"
    )]
    ProbeImagePull { image: String },
    #[error("the probe pod printed no result; check that image {image} has this version of Seaworthy")]
    NoProbeResult { image: String },
    #[error("the probes were interrupted, or took longer than {} minutes", .limit.as_secs() / 60)]
    ProbesStopped { limit: Duration },

    #[error("cannot set the reclaim policy of test PersistentVolume {name} to Delete: {source}")]
    VolumeRetained { name: String, source: Box<RequestError> },
    #[error("cannot list leftover test objects: {0}")]
    ListLeftovers(#[source] Box<RequestError>),
    #[error("cannot delete the probe pods in namespace {namespace}: {source}")]
    RemoveProbePods { namespace: String, source: Box<RequestError> },
    #[error("cannot delete test object {name}: {source}")]
    Remove { name: String, source: Box<RequestError> },
    #[error("the cleanup of test objects timed out after {}s; delete these objects manually: {}", .timeout.as_secs(), .remaining.join(", "))]
    CleanupTimeout { timeout: Duration, remaining: Vec<String> },
}
