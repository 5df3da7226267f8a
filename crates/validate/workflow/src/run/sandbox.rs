//! The interface that the process, container and cluster runners implement.

use super::{CancelReason, CancelToken, SandboxError};
use object::Value;
use std::io::{Read, Write};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;

/// Creates sandboxes.
pub trait Runner: Send + Sync {
    /// Creates a sandbox. Its resources are removed when it is dropped.
    fn open(&self, pod: &SandboxSpec) -> Result<Arc<dyn Sandbox>, SandboxError>;
}

/// The requirements for a sandbox.
#[derive(Clone, Debug, Default)]
pub struct SandboxSpec {
    /// The name of the execution, worker or service.
    pub name: String,
    /// The spec with `pod`, `job`, `container` and `content`.
    pub settings: Value,
    /// The image of steps that name none. The cluster runner sets it.
    pub step_image: String,
    /// The `volumeMounts` of its containers.
    pub shared: Vec<Value>,
    /// The maximum lifetime.
    pub limit: Option<Duration>,
    /// How long the sandbox must outlast an outage of the API server.
    pub patience: Duration,
    /// Fires when the whole sandbox must end.
    pub cancel: CancelToken,
    /// The name and spec of each PVC to create.
    pub claims: Vec<(String, Value)>,
    /// Outlines of the commands that will probably run, in order. They may contain expressions.
    pub expected: Vec<ContainerTask>,
    /// Whether other sandboxes use its address.
    pub is_service: bool,
    /// Whether other sandboxes of the run may end meanwhile, and free a quota.
    pub has_siblings: bool,
}

/// A pod, or its local equivalent. Its containers share `/data`, `/tmp` and `/testkube`.
pub trait Sandbox: Send + Sync {
    /// Waits for the end of an outage of the sandbox's cluster.
    fn await_cluster(&self, _cancel: &CancelToken) {}

    /// Gets ready to run a command. The time for this does not count toward the timeout of `cancel`.
    fn prepare(&self, _task: &ContainerTask, _cancel: &CancelToken) -> Result<(), SandboxError> {
        Ok(())
    }

    /// Returns the pod, with the `resources` of the container that was prepared last. Null if there is no pod.
    fn describe(&self) -> Result<Value, SandboxError> {
        Ok(Value::Null)
    }

    /// Returns whether the container of the first command has started.
    fn has_started(&self) -> bool {
        true
    }

    /// Returns whether the command of a readiness probe succeeds next to the running command.
    fn passes_probe(&self, task: &ContainerTask, limit: Duration) -> bool {
        self.run(task, &|_| {}, &CancelToken::new(CancelReason::TimedOut, Some(limit)))
            == ExitOutcome::Exited(0)
    }

    /// Runs a command until it exits or is canceled.
    fn run(&self, task: &ContainerTask, on_line: &(dyn Fn(&str) + Sync), cancel: &CancelToken)
    -> ExitOutcome;

    /// Returns the IP address at which other sandboxes reach this one.
    fn address(&self) -> String {
        "127.0.0.1".to_owned()
    }

    /// Returns whether a readiness probe, given as a URL of the [`probe`] crate, succeeds from inside the sandbox.
    fn is_reachable(&self, url: &str, limit: Duration, runtime: &Handle) -> bool {
        super::agent::is_reachable(url, limit, runtime)
    }

    /// Returns whether Secret and ConfigMap volumes are really mounted. Otherwise the caller writes their
    /// files.
    fn has_volumes(&self) -> bool {
        false
    }

    /// Runs a command of the agent in the pod, and returns its stdout. Returns early with an error when `cancel`
    /// fires. `None` if the sandbox is on this machine.
    fn run_agent(
        &self,
        _args: &[&str],
        _input: &[u8],
        _cancel: &CancelToken,
    ) -> Option<Result<Vec<u8>, SandboxError>> {
        None
    }

    fn files(&self) -> &dyn SandboxFiles;
}

/// Access to the files that the containers of a sandbox share.
pub trait SandboxFiles {
    fn write(&self, path: &str, content: &[u8], mode: u32) -> Result<(), SandboxError>;

    /// Extracts a tar archive into a directory.
    fn put(&self, directory: &str, tar: &mut dyn Read) -> Result<(), SandboxError>;

    /// Returns and removes the files that a step wrote to `/testkube/outputs`.
    fn outputs(&self) -> Result<Vec<(String, Vec<u8>)>, SandboxError>;

    /// Writes a tar archive of the files that match the globs, which are relative to `directory`.
    fn get(&self, directory: &str, patterns: &[String], tar: &mut dyn Write) -> Result<(), SandboxError>;
}

/// A command with its container settings.
#[derive(Clone, Debug, Default)]
pub struct ContainerTask {
    /// The container spec, with all expressions evaluated.
    pub container: Value,
    /// A shell script, which takes precedence over `command`.
    pub shell: Option<String>,
    /// Replaces the image's entrypoint.
    pub command: Option<Vec<String>>,
    pub args: Option<Vec<String>>,
    pub env: Vec<(String, String)>,
    /// The working directory. Empty for the image's default.
    pub directory: String,
    /// A script to run first, in the same environment. A runner skips it if the container may lack a shell.
    pub inspection: Option<String>,
}

/// How a command ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitOutcome {
    Exited(i32),
    /// It was killed by a signal or for lack of memory. The text describes the cause.
    Killed(String),
    /// It was canceled.
    Stopped(CancelReason),
    /// It needs programs that are not installed.
    MissingPrograms(Vec<String>),
    /// It could not be run. The text is the reason for the report.
    Error(String),
}
