//! Errors from running a workflow.

use super::DEPTH_MAX;
use super::cluster::ClusterError;
use super::directories::FILES_MAX;
use super::matrix::INSTANCES_MAX;
use crate::error::{FieldError, LookupError, PlanError};
use crate::expression::EvalError;
use object::{Value, json};
use std::io;
use std::path::PathBuf;

/// Why a runner cannot be used on this machine.
#[derive(Debug, thiserror::Error)]
pub enum RunnerError {
    /// `stderr` is the output of the last attempt.
    #[error(
        "this machine lets no command have folders of its own (unshare --mount: {stderr}): run as root, or use --runner container or cluster"
    )]
    NoMountNamespace { stderr: String },
    /// Each attempt is the name of an engine and its error output.
    #[error(
        "neither podman nor docker runs containers here ({})",
        attempts.iter().map(|(engine, stderr)| format!("{engine}: {stderr}")).collect::<Vec<_>>().join("; ")
    )]
    NoContainerEngine { attempts: Vec<(&'static str, String)> },
    #[error("{}: {source}", directory.display())]
    CopyKubeconfig { directory: PathBuf, source: io::Error },
}

/// Why a sandbox could not be created, or its files could not be accessed.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    #[error("{}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Archive(io::Error),
    #[error("{path} is no folder that containers share: keep files below /data")]
    NotShared { path: String },
    #[error("{pattern} is no pattern: {}", source.kind())]
    InvalidGlob { pattern: String, source: globset::Error },
    #[error("more than {FILES_MAX} files match")]
    TooManyFiles,
    #[error(transparent)]
    InvalidTimeout(#[from] InvalidDuration),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
}

impl SandboxError {
    pub(super) fn file(path: impl Into<PathBuf>, source: io::Error) -> Self {
        Self::File { path: path.into(), source }
    }
}

/// A timeout or delay that is not a duration.
#[derive(Debug, thiserror::Error)]
#[error("{text:?} is no length of time such as 90s")]
pub struct InvalidDuration {
    pub text: String,
}

/// Why a paused step cannot be resumed.
#[derive(Debug, thiserror::Error)]
pub enum ResumeError {
    #[error("it is paused, and there is no terminal from which to let it go on")]
    NoTerminal,
    #[error(transparent)]
    Input(#[from] io::Error),
    #[error("it was broken off while it waited for the others")]
    Canceled,
}

/// Why a step, or a whole workflow, could not run. The step is reported as aborted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StepError {
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error(transparent)]
    Lookup(#[from] LookupError),
    #[error(transparent)]
    Expression(#[from] EvalError),
    #[error(transparent)]
    Field(#[from] FieldError),
    #[error(transparent)]
    Duration(#[from] InvalidDuration),
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
    #[error(transparent)]
    Matrix(#[from] MatrixError),
    #[error(transparent)]
    Concurrency(#[from] ConcurrencyError),
    #[error(transparent)]
    Tool(#[from] ToolError),
    #[error("workflows run each other more than {DEPTH_MAX} deep")]
    TooDeep,
    #[error("{kind} {name} cannot be read")]
    EnvSourceUnreadable { kind: &'static str, name: String },
    #[error("{kind} {name}, a volume, cannot be read")]
    VolumeSourceUnreadable { kind: &'static str, name: String },
    #[error("a container mounts volume {name}, which the pod does not have")]
    UnknownVolume { name: Value },
    #[error("{path}: what it holds is kept where it cannot be read")]
    FileSourceUnreadable { path: String },
    #[error("git: the {field} is kept where it cannot be read: {}", json::to_string(reference))]
    GitCredentialUnreadable { field: String, reference: Value },
    #[error("{uri} could not be fetched: {source}")]
    GitFetch { uri: String, source: ToolError },
    /// Content could not be staged in a temporary directory.
    #[error(transparent)]
    Staging(io::Error),
    #[error("artifacts cannot be kept in {}: {source}", directory.display())]
    SaveArtifacts { directory: PathBuf, source: io::Error },
    #[error("{name} is no name of a file")]
    InvalidArchiveName { name: String },
    #[error("tests are an old kind of Testkube, which it has replaced by workflows")]
    TestsUnsupported,
    #[error("tarball: files are handed on by Testkube's control plane alone; use transfer in parallel")]
    TarballUnsupported,
    #[error("its selector matches no workflow")]
    EmptySelection,
    #[error("service {name}: {source}")]
    InService { name: String, source: Box<Self> },
}

/// Why a matrix and its shards could not be expanded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MatrixError {
    #[error("{field}: {source}")]
    Expression { field: String, source: EvalError },
    /// `count` saturates at `usize::MAX`.
    #[error(
        "the matrix and the shards expand to {} copies; the limit is {INSTANCES_MAX}",
        if *count == usize::MAX { "too many".to_owned() } else { count.to_string() }
    )]
    TooLarge { count: usize },
    #[error("{field}.{name} is empty, so nothing would run; use a condition to skip the step")]
    EmptyList { field: &'static str, name: String },
}

/// Why a run got no slot in its concurrency group.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConcurrencyError {
    #[error("concurrency group {group}: {source}")]
    Directory { group: String, source: io::Error },
    #[error("{}: {source}", directory.display())]
    Lock { directory: PathBuf, source: io::Error },
    #[error("concurrency group {group} had no place for it in time (timeouts.queue)")]
    QueueTimeout { group: String },
    #[error("its time was up while it waited for its concurrency group {group}")]
    DeadlineExceeded { group: String },
    #[error("it was broken off while it waited for its concurrency group {group}")]
    Canceled { group: String },
}

/// A failed call of git, curl or tar.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ToolError {
    #[error("the program {program} is needed for it: {source}")]
    Spawn { program: String, source: io::Error },
    /// It timed out or was canceled.
    #[error("{program} {source}")]
    Wait { program: String, source: io::Error },
    #[error("{program}: {stderr}")]
    Failed { program: String, stderr: String },
}

/// Why a service did not become ready. The step is reported as failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadinessError {
    #[error("service {service} ended before it was ready")]
    Exited { service: String },
    #[error("service {service} was not ready after {seconds} s")]
    TimedOut { service: String, seconds: u64 },
    #[error("service {service} was not ready in time")]
    Canceled { service: String },
}
