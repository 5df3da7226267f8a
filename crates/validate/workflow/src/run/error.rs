//! Errors from running a workflow.

use super::DEPTH_MAX;
use super::cluster::ClusterError;
use super::config::ConfigError;
use super::directories::FILES_MAX;
use super::git::GitError;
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
        "could not create a mount namespace for the workflow (unshare --mount: {stderr}); run as root, enable user namespaces, or pass --runner container or --runner cluster"
    )]
    NoMountNamespace { stderr: String },
    #[error(
        "--runner process needs the mount namespaces of Linux; pass --runner container or --runner cluster"
    )]
    NotLinux,
    /// Each attempt is the name of an engine and its error output.
    #[error(
        "--runner container needs podman or docker, but neither works ({})",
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
    #[error("{path} is not in a directory that is shared between workflow steps; put the files under /data")]
    NotShared { path: String },
    #[error("invalid glob pattern {pattern:?}: {}", source.kind())]
    InvalidGlob { pattern: String, source: globset::Error },
    #[error("the file patterns match more than {FILES_MAX} files")]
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
#[error("invalid duration {text:?}; expected a value such as 90s")]
pub struct InvalidDuration {
    pub text: String,
}

/// Why a paused step cannot be resumed.
#[derive(Debug, thiserror::Error)]
pub enum ResumeError {
    #[error("a paused step needs keyboard input to continue, but stdin is not a terminal")]
    NoTerminal,
    #[error(transparent)]
    Input(#[from] io::Error),
    #[error("the `parallel` step was canceled while its workers waited for each other")]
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
    #[error(
        "`execute` steps are nested more than {DEPTH_MAX} levels deep; check whether a workflow executes itself"
    )]
    TooDeep,
    #[error("could not set the variable {name}, because {source}")]
    Variable { name: String, source: ConfigError },
    #[error("could not set the variables of `envFrom`, because {0}")]
    EnvFrom(#[source] ConfigError),
    #[error("could not mount a volume, because {0}")]
    VolumeSource(#[source] ConfigError),
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("a container mounts volume {name}, which is not defined in `pod.volumes`")]
    UnknownVolume { name: Value },
    #[error(
        "could not create the file {path}, because the Secret or ConfigMap in `contentFrom` could not be read"
    )]
    FileSourceUnreadable { path: String },
    #[error("could not read the Git credential `{field}` from {}", json::to_string(reference))]
    GitCredentialUnreadable { field: String, reference: Value },
    #[error("{uri} could not be fetched: {source}")]
    GitFetch { uri: String, source: Box<GitError> },
    #[error(transparent)]
    Git(#[from] GitError),
    /// Content could not be staged in a temporary directory.
    #[error(transparent)]
    Staging(io::Error),
    #[error("could not save artifacts in {}: {source}", directory.display())]
    SaveArtifacts { directory: PathBuf, source: io::Error },
    #[error("invalid file name {name:?} in the field `artifacts.compress`")]
    InvalidArchiveName { name: String },
    #[error(
        "the field `execute.tests` is not supported, because Testkube has replaced Tests with TestWorkflows; use `execute.workflows` instead"
    )]
    TestsUnsupported,
    #[error(
        "Seaworthy does not support the field `tarball` in an `execute` step; use `parallel.transfer` instead (`tarball` needs Testkube's control plane)"
    )]
    TarballUnsupported,
    #[error("no workflow matches the label selector in the `execute` step")]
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
        "the step would run {} times because of its `matrix` and `shards` fields; the limit is {INSTANCES_MAX}",
        if *count == usize::MAX { "too many".to_owned() } else { count.to_string() }
    )]
    TooLarge { count: usize },
    #[error(
        "the list `{field}.{name}` is empty; add at least one item, or skip the step by setting the step's `condition` field"
    )]
    EmptyList { field: &'static str, name: String },
}

/// Why a run got no slot in its concurrency group.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConcurrencyError {
    #[error("could not access the lock directory for concurrency group {group}: {source}")]
    Directory { group: String, source: io::Error },
    #[error("{}: {source}", directory.display())]
    Lock { directory: PathBuf, source: io::Error },
    #[error(
        "the workflow did not start within `timeouts.queue`, because other workflows in concurrency group {group} were still running"
    )]
    QueueTimeout { group: String },
    #[error(
        "the workflow timed out while it waited for other workflows in concurrency group {group} to finish"
    )]
    DeadlineExceeded { group: String },
    #[error(
        "the workflow was canceled while it waited for other workflows in concurrency group {group} to finish"
    )]
    Canceled { group: String },
}

/// A failed call of git, curl or tar.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ToolError {
    #[error("could not run {program}: {source}")]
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
    #[error("service {service} exited before it was ready")]
    Exited { service: String },
    #[error("service {service} was not ready after {seconds}s")]
    TimedOut { service: String, seconds: u64 },
    #[error("the step timed out or was canceled while it waited for service {service} to become ready")]
    Canceled { service: String },
}
