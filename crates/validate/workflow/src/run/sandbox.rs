//! Where steps run: one trait, and what stands for a pod on each side.

use super::{CancelReason, CancelToken, SandboxError};
use object::Value;
use std::io::{Read, Write};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;

/// Makes places to run steps in.
pub trait Runner: Send + Sync {
    /// Opens a place; what was made for it goes with it.
    ///
    /// # Errors
    /// When there is no room for it.
    fn open(&self, pod: &SandboxSpec) -> Result<Arc<dyn Sandbox>, SandboxError>;
}

/// What is asked of a place.
#[derive(Clone, Debug, Default)]
pub struct SandboxSpec {
    /// What it is for, in a few words.
    pub name: String,
    /// What was written of it: `pod`, `job`, `container`, `content`.
    pub settings: Value,
    /// Where its containers see volumes that they share, as Kubernetes has it.
    pub shared: Vec<Value>,
    /// How long it may last.
    pub limit: Option<Duration>,
}

/// One pod, or what stands for it. Its containers share `/data`, `/tmp` and `/testkube`.
pub trait Sandbox: Send + Sync {
    /// Runs a command to its end, or until it must stop.
    fn run(&self, task: &ContainerTask, on_line: &(dyn Fn(&str) + Sync), cancel: &CancelToken)
    -> ExitOutcome;

    /// Gives the address under which others reach it: that of this machine, unless it is another.
    fn address(&self) -> String {
        "127.0.0.1".to_owned()
    }

    /// Returns whether a readiness probe, given as a URL of the [`probe`] crate, succeeds from inside the sandbox.
    fn is_reachable(&self, url: &str, limit: Duration, runtime: &Handle) -> bool {
        super::agent::is_reachable(url, limit, runtime)
    }

    /// Tells whether it has the volumes that its pod names.
    fn has_volumes(&self) -> bool {
        false
    }

    /// Gives its files.
    fn files(&self) -> &dyn SandboxFiles;
}

/// The files that the containers of a place share.
pub trait SandboxFiles {
    /// Writes one file.
    ///
    /// # Errors
    /// When it cannot be written.
    fn write(&self, path: &str, content: &[u8], mode: u32) -> Result<(), SandboxError>;

    /// Unpacks files below a folder.
    ///
    /// # Errors
    /// When they cannot be written.
    fn put(&self, directory: &str, tar: &mut dyn Read) -> Result<(), SandboxError>;

    /// Takes the values that a step has left in `/testkube/outputs`.
    ///
    /// # Errors
    /// When they cannot be read.
    fn outputs(&self) -> Result<Vec<(String, Vec<u8>)>, SandboxError>;

    /// Packs the files below a folder that patterns match.
    ///
    /// # Errors
    /// When they cannot be read.
    fn get(&self, directory: &str, patterns: &[String], tar: &mut dyn Write) -> Result<(), SandboxError>;
}

/// A command with its surroundings.
#[derive(Clone, Debug, Default)]
pub struct ContainerTask {
    /// The container as it was written, with everything filled in.
    pub container: Value,
    /// The script for a shell, if it is one.
    pub shell: Option<String>,
    /// The command instead of the image's own.
    pub command: Option<Vec<String>>,
    /// Its arguments.
    pub args: Option<Vec<String>>,
    /// Variables with their values.
    pub env: Vec<(String, String)>,
    /// The folder in which it begins; empty for the image's own.
    pub directory: String,
}

/// How a command ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitOutcome {
    /// By itself, with a code.
    Exited(i32),
    /// Somebody or something killed it.
    Killed(String),
    /// It had to stop.
    Stopped(CancelReason),
    /// It needs programs that are not there.
    MissingPrograms(Vec<String>),
    /// It could not be run.
    Error(String),
}
