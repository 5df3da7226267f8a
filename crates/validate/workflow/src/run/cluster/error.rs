//! Errors of the cluster runner.

use kubeclient::{OpenError, RequestError};
use std::time::Duration;

/// Why a Job or one of its steps could not run. `status` describes the state of the pod.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    #[error(transparent)]
    Open(Box<OpenError>),
    /// `action` completes "could not".
    #[error("could not {action}: {source}{}", permission_hint(source))]
    Request { action: String, source: Box<RequestError> },
    #[error("could not {action}, because the API server was unavailable for {seconds}s: {source}")]
    Outage { action: String, seconds: u64, source: Box<RequestError> },
    #[error("could not record the workflow's Job in the state directory of the server: {0}")]
    Record(#[source] std::io::Error),
    #[error("the API server rejected the workflow's pod in namespace {namespace}: {message}")]
    Rejected { namespace: String, message: String },
    #[error(
        "the Job in namespace {namespace} created no pod; see why with: kubectl get events -n {namespace}"
    )]
    NoPod { namespace: String },
    #[error(
        "the Job in namespace {namespace} created no pod{}; Seaworthy needs the permission to list events to report the reason (see --rbac), which is also in: kubectl get events -n {namespace}",
        account.as_ref().map(|name| format!(" with ServiceAccount {name}")).unwrap_or_default()
    )]
    NoPodOrEvents { namespace: String, account: Option<String> },
    #[error(
        "the workflow's pod in namespace {namespace} did not start: {status}; set --image to the image of this Seaworthy version, which the nodes must be able to pull"
    )]
    AgentUnavailable { namespace: String, status: String },
    #[error("the workflow's pod in namespace {namespace} did not start: {status}")]
    PodNotRunning { namespace: String, status: String },
    #[error("the step's container did not start: {status}")]
    ContainerNotRunning { status: String },
    #[error(
        "the field `pod.volumes` contains an expression that has no value when the pod is created: {volume}"
    )]
    UnresolvedVolume { volume: String },
    #[error("the service's container has terminated, and a new pod would have another IP address")]
    ServiceEnded,
    #[error("could not store the files of the workflow's pod in a temporary directory: {0}")]
    Snapshot(#[source] std::io::Error),
    #[error("the workflow's pod did not respond in time")]
    Unresponsive,
    #[error("the workflow timed out or was canceled while it waited for its pod")]
    Canceled,
}

impl ClusterError {
    pub(super) fn outage(action: &str, length: Duration, source: RequestError) -> Self {
        match length.as_secs() {
            0 => Self::request(action)(source),
            seconds => Self::Outage { action: action.to_owned(), seconds, source: Box::new(source) },
        }
    }

    pub(super) fn request(action: impl Into<String>) -> impl FnOnce(RequestError) -> Self {
        |source| Self::Request { action: action.into(), source: Box::new(source) }
    }
}

fn permission_hint(error: &RequestError) -> &'static str {
    // A quota or an admission webhook also responds with 403.
    if error.code() == Some(403) && error.to_string().contains(" cannot ") {
        "; apply the Role that `seaworthy workflow run --rbac` prints"
    } else {
        ""
    }
}
