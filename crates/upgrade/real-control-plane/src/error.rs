//! Errors of a running control plane.

use crate::version::Version;
use kubeclient::{OpenError, RequestError};
use std::io;
use std::time::Duration;

/// Why a test on a real control plane could not continue.
#[derive(Debug, thiserror::Error)]
pub enum ControlPlaneError {
    #[error(
        "the input has {0} objects, but the limit for a real control plane is {limit}; select fewer with --namespace",
        limit = crate::OBJECTS_MAX
    )]
    TooManyObjects(usize),
    #[error("the pods of {program} have more than {limit} flags and feature gates, which is the limit")]
    TooManyFlags { program: &'static str, limit: usize },
    #[error("cannot prepare a temporary directory for the control plane: {0}")]
    Directory(#[source] io::Error),
    #[error("cannot generate credentials for the control plane: {0}")]
    Credentials(#[from] rcgen::Error),
    #[error("cannot run {program}: {source}")]
    Spawn { program: &'static str, source: io::Error },
    /// `reason` is the line of the log that explains the exit.
    #[error("{program} exited: {reason}")]
    Exited { program: &'static str, reason: String },
    /// Something else ended the process, so its version is not to blame.
    #[error("{program} was killed by signal {signal}; check that this machine has enough free memory")]
    Killed { program: &'static str, signal: i32 },
    #[error("{program} was not ready after {} s: {reason}", limit.as_secs())]
    NotReady { program: &'static str, limit: Duration, reason: String },
    #[error("the controllers of Kubernetes {version} had not settled after {} s", limit.as_secs())]
    NotSettled { version: Version, limit: Duration },
    #[error("the local API server ended the watch of {path}: {message}")]
    WatchEnded { path: &'static str, message: String },
    #[error("cannot connect to the local API server: {0}")]
    Open(#[source] Box<OpenError>),
    #[error("a request to the local API server failed: {0}")]
    Request(#[source] Box<RequestError>),
}

impl From<RequestError> for ControlPlaneError {
    fn from(error: RequestError) -> Self {
        Self::Request(Box::new(error))
    }
}

pub(crate) type Result<T> = std::result::Result<T, ControlPlaneError>;

/// The maximum length of a quoted message or value, in characters.
const QUOTE_MAX: usize = 300;

/// Shortens a text for a report. Secrets are masked first, because a truncated secret would not be recognized.
pub(crate) fn quote(text: &str) -> String {
    let text = redact::free_text(text);
    match text.char_indices().nth(QUOTE_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
