//! Errors of the cluster runner.

use kubeclient::{OpenError, RequestError};

/// Why a Job or one of its steps could not run. `status` describes the state of the pod.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    #[error(
        "with `--runner cluster`, a workflow cannot put files in the system directory {directory}; put the files under /data"
    )]
    SystemDirectory { directory: &'static str },
    #[error(transparent)]
    Open(Box<OpenError>),
    #[error("could not create Job {namespace}/{name}: {source}")]
    CreateJob { namespace: String, name: String, source: Box<RequestError> },
    #[error("could not list pods: {0}")]
    ListPods(#[source] Box<RequestError>),
    #[error(
        "the Job in namespace {namespace} created no pod; look for a ResourceQuota or an admission error with: kubectl get events -n {namespace}"
    )]
    NoPod { namespace: String },
    #[error(
        "the workflow's pod in namespace {namespace} did not start: {status}; set --image to a Seaworthy image that the nodes can pull"
    )]
    ImageUnavailable { namespace: String, status: String },
    #[error("the workflow's pod in namespace {namespace} did not start: {status}")]
    PodNotRunning { namespace: String, status: String },
    #[error("could not create the Secret that stores the step's script and environment variables: {0}")]
    CreateSecret(#[source] Box<RequestError>),
    #[error("could not add the step's ephemeral container to the pod: {0}")]
    AddContainer(#[source] Box<RequestError>),
    #[error("could not get the workflow's pod: {0}")]
    GetPod(#[source] Box<RequestError>),
    #[error("could not read the step's log: {0}")]
    ReadLog(#[source] Box<RequestError>),
    #[error(transparent)]
    Exec(Box<RequestError>),
    #[error("could not kill the step's process; check that the step and its pod have the same `runAsUser`")]
    KillFailed,
}
