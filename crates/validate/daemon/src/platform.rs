//! The engine's interface to the outside world.

use crate::notify::Reply;
use crate::runner::RunError;
use bytes::Bytes;
use futures::future::LocalBoxFuture;
use futures::stream::LocalBoxStream;
use host::http::{HttpError, Request};
use kubeclient::RequestError;
use object::{Time, Value};
use report::Report;

/// The body of a watch response, chunk by chunk.
pub type WatchStream = LocalBoxStream<'static, Bytes>;

/// The reason why a request, list or watch failed.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    #[error(transparent)]
    Request(Box<RequestError>),
    #[error("no kubeconfig found")]
    NoKubeconfig,
    #[error("the request to the API server timed out")]
    Timeout,
    #[error(
        "the API server does not know this resource type; install its CRD, and Seaworthy will start to watch the resources"
    )]
    KindNotServed,
    #[error("the API server did not return a list of objects")]
    NotAList,
    #[error("the API server sent a watch event that exceeds the limit of {bytes_max} bytes")]
    EventTooLarge { bytes_max: usize },
    /// An `ERROR` event, or an event that cannot be parsed.
    #[error("{}", .message.as_deref().unwrap_or("a watch event could not be parsed"))]
    WatchEvent { code: u16, message: Option<String> },
    /// `/version` has no `gitVersion`.
    #[error("the API server's response to /version has no field `gitVersion`")]
    MissingVersion,
}

impl ClusterError {
    /// Returns the HTTP status that the error corresponds to, or `None` if there was no usable response.
    pub(crate) fn status(&self) -> Option<u16> {
        match self {
            Self::Request(error) => error.code(),
            Self::KindNotServed => Some(404),
            Self::EventTooLarge { .. } => Some(500),
            Self::WatchEvent { code, .. } => Some(*code),
            Self::NoKubeconfig | Self::Timeout | Self::NotAList | Self::MissingVersion => None,
        }
    }
}

impl From<RequestError> for ClusterError {
    fn from(error: RequestError) -> Self {
        Self::Request(Box::new(error))
    }
}

/// A run to execute.
pub struct RunSpec {
    pub id: i64,
    /// The arguments of `seaworthy`.
    pub command: Vec<String>,
    /// Workflows and templates, which the command receives as a file.
    pub workflows: Vec<Value>,
    /// A file name that is the same for the runs of one task on one cluster and object.
    pub series: String,
    /// Whether only the calls of workloads that changed since the previous report need a probe.
    pub probes_only_changes: bool,
    /// Whether the run is killed before the container reaches its memory limit.
    pub kill_on_low_memory: bool,
    /// Completes with the reason when the run must stop.
    pub stop: LocalBoxFuture<'static, RunError>,
}

/// The clock, the cluster and the process runner: either those of a real machine, or simulated ones in tests.
pub trait Platform {
    /// Returns the wall-clock time, which may jump.
    fn now(&self) -> Time;

    /// Sends one GET request to the API server.
    fn get<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<Value, ClusterError>>;

    /// Starts a watch.
    fn watch<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<WatchStream, ClusterError>>;

    /// Executes a run. After a restart, it is called again for runs that had started; a finished run must not be repeated.
    fn run(&self, spec: RunSpec) -> LocalBoxFuture<'_, Result<Report, RunError>>;

    /// Returns whether there is disk space for the files of a new run.
    fn has_disk_space(&self) -> bool;

    fn delete_run_files(&self, id: i64);

    /// Returns whether a workflow of this server has created a Job of this name, and has not deleted it yet.
    fn has_job(&self, name: &str) -> bool;

    /// Sends an HTTP request to a server other than the API server, and waits for the response's headers.
    fn send(&self, request: Request) -> LocalBoxFuture<'_, Result<Reply, HttpError>>;
}
