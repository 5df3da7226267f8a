//! Workflows, run: in which order steps come, and what each knows of the others. Where they run is another's business.

mod cluster;
mod container;
mod content;
mod matrix;
mod executor;
mod directories;
pub mod agent;
mod junit;
mod output;
mod parallel;
mod sandbox;
mod process;
mod concurrency;
mod result;
mod services;
mod shell;
mod task;

pub use cluster::{ClusterRunner, RIGHTS};
pub use container::ContainerRunner;
pub use junit::JunitSummary;
pub use sandbox::{ExitOutcome, SandboxFiles, Sandbox, SandboxSpec, Runner, CancelToken, ContainerTask, CancelReason, break_off};
pub use process::ProcessRunner;
pub use result::{StepStatus, StepResult, WorkflowResult};
pub use task::render;

use crate::expression::Scope;
use crate::library::{Library, Manifest};
use crate::plan::Plan;
use executor::Executor;
use object::Value;
use ring::rand::{SecureRandom, SystemRandom};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Gives all that a Secret or ConfigMap holds: its kind, its name, and a key.
pub type Kept = Arc<dyn Fn(&str, &str, &str) -> Option<String> + Send + Sync>;

/// The image of steps that name none.
const DEFAULT_IMAGE: &str = "busybox:1";

/// How long podman, docker and unshare may take to answer.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(60);

/// How deeply workflows may run others.
const DEPTH_MAX: usize = 10;

/// Makes a name one of a folder.
fn normalize_numbers(name: &str) -> String {
    name.trim_start_matches('.').replace(['/', '\\', '\0'], "-")
}

/// What happens while a workflow runs.
#[derive(Clone, Copy, Debug)]
pub enum RunEvent<'a> {
    /// A step begins.
    Started(&'a str),
    /// A step writes a line.
    Line(&'a str, &'a str),
    /// A step has ended.
    Ended(&'a str, &'a StepResult),
    /// A step waits until somebody lets it go on.
    Paused(&'a str),
}

/// What all workflows of one run share.
pub struct RunContext<'a> {
    /// What files hold.
    pub library: &'a Library,
    /// Where steps run.
    pub runner: Arc<dyn Runner>,
    /// When to stop.
    pub cancel: CancelToken,
    /// Where artifacts are kept.
    pub artifacts: PathBuf,
    /// The namespace that expressions know.
    pub namespace: String,
    /// Is told what happens.
    pub on_event: &'a (dyn Fn(RunEvent<'_>) + Sync),
    /// Waits until somebody lets a step go on.
    ///
    /// # Errors
    /// When nobody is there.
    pub pause: &'a (dyn Fn(&str) -> Result<(), String> + Sync),
    numbers: Mutex<BTreeMap<String, usize>>,
}

impl<'a> RunContext<'a> {
    /// Makes ready to run.
    pub fn new(
        library: &'a Library,
        runner: Arc<dyn Runner>,
        cancel: CancelToken,
        artifacts: PathBuf,
        namespace: &str,
        on_event: &'a (dyn Fn(RunEvent<'_>) + Sync),
        pause: &'a (dyn Fn(&str) -> Result<(), String> + Sync),
    ) -> Self {
        let namespace = namespace.to_owned();
        Self { library, runner, cancel, artifacts, namespace, on_event, pause, numbers: Mutex::default() }
    }

    /// Runs a workflow with parameters.
    pub fn workflow(&self, workflow: &Manifest, overrides: &[(String, Value)]) -> WorkflowResult {
        self.execute(workflow, overrides, None, &self.cancel, 0)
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
            let mut numbers = self.numbers.lock().unwrap_or_else(PoisonError::into_inner);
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
        };
        let mut random = [0; 12];
        SystemRandom::new().fill(&mut random).expect("the operating system gives random bytes");
        let id: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
        let scope = Scope::default()
            .with("execution.id", id.as_str())
            .with("execution.name", execution.as_str())
            .with("execution.number", number)
            .with("execution.scheduledAt", source::clock().rfc3339())
            .with("resource.id", id.as_str())
            .with("resource.root", id.as_str())
            .with("namespace", self.namespace.as_str());
        let planned = if depth > DEPTH_MAX {
            Err(format!("workflows run each other more than {DEPTH_MAX} deep"))
        } else {
            Plan::new(self.library, workflow, overrides, &scope)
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
                shared: task::volumes(&plan.spec)?,
                limit,
            };
            let queue = plan.spec["timeouts"]["queue"].as_str().filter(|limit| !limit.is_empty());
            let _slot = concurrency::wait(&plan.spec["concurrency"], queue.map(executor::wait).transpose()?, &cancel)?;
            let sandbox = self.runner.open(&pod)?;
            task::populate_volumes(&plan.spec, &*sandbox, &*self.runner)?;
            let kept = Mutex::default();
            let mut executor = Executor::new(
                self,
                sandbox,
                scope.with("workflow.name", workflow.name.as_str()),
                cancel,
                &normalize_numbers(&execution),
                &kept,
                depth,
            );
            let variables = plan.spec["container"]["env"].items().iter();
            executor.globals = variables.filter(|variable| variable["global"].bool()).cloned().collect();
            let steps = executor.steps(&plan.root);
            drop(executor);
            (result.artifacts, result.tests) = kept.into_inner().unwrap_or_else(PoisonError::into_inner);
            Ok(steps)
        });
        match done {
            Ok(steps) => result.root = StepResult { name: String::new(), ..steps },
            Err(reason) => result.root.escalate(StepStatus::Aborted, reason),
        }
        result.root.duration = started.elapsed();
        result
    }
}
