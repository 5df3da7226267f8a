//! Runs workflows. The order of steps and their variables are handled here; a [`Runner`] decides where they
//! run.
//!
//! Steps run on plain threads. Requests and probes block on the caller's tokio runtime.

pub mod agent;
mod artifacts;
mod cancel;
mod cause;
mod cluster;
mod concurrency;
mod config;
mod container;
mod content;
mod directories;
mod doubt;
mod error;
mod executor;
mod exit_codes;
mod git;
mod inspection;
mod junit;
mod matrix;
mod missing;
mod open;
mod output;
mod parallel;
mod process;
mod programs;
mod result;
mod sandbox;
mod services;
mod shell;
mod task;

pub use cancel::{CancelReason, CancelToken};
pub use cause::{Causes, STEP_OUTPUTS_VARIABLE, leave_report, take_doubt};
pub use cluster::{ClusterError, ClusterRunner, JOB_RECORDS_VARIABLE, remove_abandoned_jobs};
pub use config::ConfigSource;
pub use container::ContainerRunner;
pub use doubt::Doubt;
pub use error::{InvalidDuration, ResumeError, RunnerError, SandboxError};
pub use junit::JunitSummary;
pub use process::ProcessRunner;
pub use result::{StepResult, StepStatus, WorkflowResult};
pub use sandbox::{ContainerTask, ExitOutcome, Runner, Sandbox, SandboxFiles, SandboxSpec};

use crate::expression::Scope;
use crate::library::{Library, Manifest};
use crate::plan::Plan;
use artifacts::Artifacts;
use error::StepError;
use executor::Executor;
use object::Value;
use ring::rand::{SecureRandom, SystemRandom};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// The image of steps that name none, unless the user chooses another.
pub const DEFAULT_STEP_IMAGE: &str = "busybox:1";

/// The timeout for short calls of podman, docker and unshare.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(60);

/// The variables that only Testkube's control plane has values for.
const EMPTY_VARIABLES: [&str; 5] =
    ["dashboard.url", "organization.id", "environment.id", "execution.groupId", "resource.fsPrefix"];

/// The maximum nesting of workflows that execute other workflows.
const DEPTH_MAX: usize = 10;

/// Returns `N` random bytes in hexadecimal.
fn random_hex<const N: usize>() -> String {
    let mut random = [0; N];
    SystemRandom::new().fill(&mut random).expect("the operating system gives random bytes");
    random.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Parses a timeout or delay.
fn parse_duration(text: &str) -> Result<Duration, InvalidDuration> {
    crate::validate::parse_duration(text).ok_or_else(|| InvalidDuration { text: text.to_owned() })
}

/// Turns a name into a single path component.
fn directory_name(name: &str) -> String {
    name.trim_start_matches('.').replace(['/', '\\', '\0'], "-")
}

/// Progress of a running workflow. The first field is the name of the step.
#[derive(Clone, Copy, Debug)]
pub enum RunEvent<'a> {
    Started(&'a str),
    /// One line of the step's output.
    Line(&'a str, &'a str),
    Ended(&'a str, &'a StepResult),
    /// The step is waiting to be resumed.
    Paused(&'a str),
}

/// The state that all workflows of one run share.
pub struct RunContext<'a> {
    pub library: &'a Library,
    pub runner: Arc<dyn Runner>,
    pub cancel: CancelToken,
    /// The directory in which artifacts are saved.
    pub artifacts: PathBuf,
    /// The value of the `namespace` variable.
    pub namespace: String,
    pub on_event: &'a (dyn Fn(RunEvent<'_>) + Sync),
    /// Blocks until the user resumes the named step.
    pub pause: &'a (dyn Fn(&str) -> Result<(), ResumeError> + Sync),
    pub config: Arc<ConfigSource>,
    /// The runtime for requests and probes. The calling thread must not be inside it.
    pub runtime: Handle,
    /// How often each workflow has run so far, for `execution.number`. Start with the default.
    pub execution_counts: Mutex<BTreeMap<String, usize>>,
    /// The repositories that the current workflow has cloned from an unverified SSH host. Start with the default.
    pub unverified_repositories: Mutex<BTreeSet<String>>,
}

impl RunContext<'_> {
    /// Runs a workflow. `overrides` are the values of its parameters.
    pub fn workflow(&self, workflow: &Manifest, overrides: &[(String, Value)]) -> WorkflowResult {
        let result = self.execute(workflow, overrides, None, &self.cancel, 0);

        let mut unverified = self.unverified_repositories.lock().unwrap_or_else(PoisonError::into_inner);
        WorkflowResult { unverified_repositories: std::mem::take(&mut unverified), ..result }
    }

    fn execute(
        &self,
        workflow: &Manifest,
        overrides: &[(String, Value)],
        name: Option<String>,
        cancel: &CancelToken,
        depth: usize,
    ) -> WorkflowResult {
        let started = Instant::now();
        let number = {
            let mut numbers = self.execution_counts.lock().unwrap_or_else(PoisonError::into_inner);
            let number = numbers.entry(workflow.name.clone()).or_default();
            *number += 1;
            *number
        };
        let execution = name.unwrap_or_else(|| format!("{}-{number}", workflow.name));
        let mut result = WorkflowResult {
            name: workflow.name.clone(),
            execution: execution.clone(),
            root: StepResult::default(),
            artifacts: Vec::new(),
            tests: Vec::new(),
            unverified_repositories: BTreeSet::new(),
        };

        let id = random_hex::<12>();
        tracing::info!(workflow = workflow.name, execution, "workflow started");
        let scope = self.execution_scope(&id, &execution, number);

        let planned = if depth > DEPTH_MAX {
            Err(StepError::TooDeep)
        } else {
            Plan::new(self.library, workflow, overrides, &scope).map_err(StepError::from)
        };
        let done = planned.and_then(|plan| {
            let seconds = [&plan.spec["job"], &plan.spec["pod"]]
                .into_iter()
                .filter_map(|part| part["activeDeadlineSeconds"].as_i64())
                .min();
            let limit = seconds.map(|seconds| Duration::from_secs(seconds as u64));
            let cancel = cancel.child(CancelReason::TimedOut, limit);

            let pod = SandboxSpec {
                name: execution.clone(),
                settings: plan.spec.clone(),
                limit,
                cancel: cancel.clone(),
                has_siblings: depth > 0,
                ..SandboxSpec::default()
            };

            let queue = plan.spec["timeouts"]["queue"].as_str().filter(|limit| !limit.is_empty());
            let _slot = concurrency::wait(
                &plan.spec["concurrency"],
                queue.map(parse_duration).transpose()?,
                &cancel,
            )?;

            let mut scope = scope.with("workflow.name", workflow.name.as_str());
            let sandbox = self.open_sandbox(pod, &plan.root, &mut scope)?;
            let saved = Mutex::default();
            let mut executor =
                Executor::new(self, sandbox, scope, cancel, &directory_name(&execution), &saved, depth);
            let variables = plan.spec["container"]["env"].items().iter();
            executor.globals = variables.filter(|variable| variable["global"].bool()).cloned().collect();
            let steps = executor.steps(&plan.root);

            drop(executor);
            Artifacts { files: result.artifacts, reports: result.tests } =
                saved.into_inner().unwrap_or_else(PoisonError::into_inner);
            Ok(steps)
        });

        match done {
            Ok(steps) => result.root = StepResult { name: String::new(), ..steps },
            Err(error) => result.root.abort(error),
        }
        result.root.duration = started.elapsed();
        tracing::info!(execution, status = result.root.status.as_str(), duration = ?result.root.duration, "workflow finished");
        result
    }

    /// Returns the variables that are known before a workflow is planned.
    fn execution_scope(&self, id: &str, execution: &str, number: usize) -> Scope {
        // Steps put it into the names of objects and files.
        redact::add_name(id);

        let scope = Scope::default()
            .with("execution.id", id)
            .with("execution.name", execution)
            .with("execution.number", number)
            .with("execution.scheduledAt", host::clock::now().rfc3339())
            .with("resource.id", id)
            .with("resource.root", id)
            .with("execution.disableWebhooks", false)
            .with("execution.runningContext", object::value!({"actor": {}, "interface": {}}))
            .with("namespace", self.namespace.as_str());

        EMPTY_VARIABLES.into_iter().fold(scope, |scope, name| scope.with(name, ""))
    }
}
