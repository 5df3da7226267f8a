//! Errors of the cluster runner.

use kubeclient::{OpenError, RequestError};

/// Why a Job or one of its steps could not run. `status` describes the state of the pod.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    #[error("in a cluster no files can be brought to {directory}, which images need themselves: use /data")]
    SystemDirectory { directory: &'static str },
    #[error(transparent)]
    Open(Box<OpenError>),
    #[error("Job {namespace}/{name} could not be made: {source}")]
    CreateJob { namespace: String, name: String, source: Box<RequestError> },
    #[error("pods could not be listed: {0}")]
    ListPods(#[source] Box<RequestError>),
    #[error(
        "no pod runs in namespace {namespace}: its Job makes no pod: is there a quota, or a policy that forbids it?"
    )]
    NoPod { namespace: String },
    #[error("no pod runs in namespace {namespace}: {status}; --image names the image with this program")]
    ImageUnavailable { namespace: String, status: String },
    #[error("no pod runs in namespace {namespace}: {status}")]
    PodNotRunning { namespace: String, status: String },
    #[error("the Secret for its texts could not be made: {0}")]
    CreateSecret(#[source] Box<RequestError>),
    #[error("its container could not be added to the pod: {0}")]
    AddContainer(#[source] Box<RequestError>),
    #[error("its pod could not be read: {0}")]
    GetPod(#[source] Box<RequestError>),
    #[error("its output could not be read: {0}")]
    ReadLog(#[source] Box<RequestError>),
    #[error(transparent)]
    Exec(Box<RequestError>),
    #[error("it could not be ended: does it run as another user than its pod?")]
    KillFailed,
}
