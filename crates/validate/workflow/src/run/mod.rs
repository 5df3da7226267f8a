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

pub use cluster::{Cluster, RIGHTS};
pub use container::Containers;
pub use junit::Tests;
pub use sandbox::{Ended, Files, Place, Pod, Runner, Stop, Task, Why, break_off};
pub use process::Processes;
pub use result::{Status, StepResult, WorkflowResult};
pub use task::finished;

use crate::expression::Names;
use crate::library::{Library, Written};
use crate::plan::Plan;
use executor::Flow;
use object::Value;
use ring::rand::{SecureRandom, SystemRandom};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Gives all that a Secret or ConfigMap holds: its kind, its name, and a key.
pub type Kept = Arc<dyn Fn(&str, &str, &str) -> Option<String> + Send + Sync>;

/// The image of steps that name none.
const IMAGE: &str = "busybox:1";

/// How long podman, docker and unshare may take to answer.
const HELPER_TIME_MAX: Duration = Duration::from_secs(60);

/// How deeply workflows may run others.
const DEPTH_MAX: usize = 10;

/// Makes a name one of a folder.
fn plain(name: &str) -> String {
    name.trim_start_matches('.').replace(['/', '\\', '\0'], "-")
}

/// What happens while a workflow runs.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// A step begins.
    Begun(&'a str),
    /// A step writes a line.
    Line(&'a str, &'a str),
    /// A step has ended.
    Ended(&'a str, &'a StepResult),
    /// A step waits until somebody lets it go on.
    Paused(&'a str),
}

/// What all workflows of one run share.
pub struct Run<'a> {
    /// What files hold.
    pub library: &'a Library,
    /// Where steps run.
    pub runner: Arc<dyn Runner>,
    /// When to stop.
    pub stop: Stop,
    /// Where artifacts are kept.
    pub artifacts: PathBuf,
    /// The namespace that expressions know.
    pub namespace: String,
    /// Is told what happens.
    pub say: &'a (dyn Fn(Event<'_>) + Sync),
    /// Waits until somebody lets a step go on.
    ///
    /// # Errors
    /// When nobody is there.
    pub pause: &'a (dyn Fn(&str) -> Result<(), String> + Sync),
    numbers: Mutex<BTreeMap<String, usize>>,
}

impl<'a> Run<'a> {
    /// Makes ready to run.
    pub fn new(
        library: &'a Library,
        runner: Arc<dyn Runner>,
        stop: Stop,
        artifacts: PathBuf,
        namespace: &str,
        say: &'a (dyn Fn(Event<'_>) + Sync),
        pause: &'a (dyn Fn(&str) -> Result<(), String> + Sync),
    ) -> Self {
        let namespace = namespace.to_owned();
        Self { library, runner, stop, artifacts, namespace, say, pause, numbers: Mutex::default() }
    }

    /// Runs a workflow with parameters.
    pub fn workflow(&self, workflow: &Written, given: &[(String, Value)]) -> WorkflowResult {
        self.execute(workflow, given, None, &self.stop, 0)
    }

    fn execute(
        &self,
        workflow: &Written,
        given: &[(String, Value)],
        name: Option<String>,
        stop: &Stop,
        depth: usize,
    ) -> WorkflowResult {
        let began = Instant::now();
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
        let names = Names::default()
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
            Plan::make(self.library, workflow, given, &names)
        };
        let done = planned.and_then(|plan| {
            let seconds = [&plan.spec["job"], &plan.spec["pod"]]
                .into_iter()
                .filter_map(|part| part["activeDeadlineSeconds"].as_i64())
                .min();
            let limit = seconds.map(|seconds| Duration::from_secs(seconds as u64));
            let stop = stop.within(Why::TimedOut, limit);
            let pod = Pod {
                name: execution.clone(),
                settings: plan.spec.clone(),
                shared: task::volumes(&plan.spec)?,
                limit,
            };
            let queue = plan.spec["timeouts"]["queue"].as_str().filter(|limit| !limit.is_empty());
            let _turn = concurrency::wait(&plan.spec["concurrency"], queue.map(executor::wait).transpose()?, &stop)?;
            let place = self.runner.open(&pod)?;
            task::fill_volumes(&plan.spec, &*place, &*self.runner)?;
            let kept = Mutex::default();
            let mut flow = Flow::new(
                self,
                place,
                names.with("workflow.name", workflow.name.as_str()),
                stop,
                &plain(&execution),
                &kept,
                depth,
            );
            let variables = plan.spec["container"]["env"].items().iter();
            flow.globals = variables.filter(|variable| variable["global"].bool()).cloned().collect();
            let steps = flow.steps(&plan.root);
            drop(flow);
            (result.artifacts, result.tests) = kept.into_inner().unwrap_or_else(PoisonError::into_inner);
            Ok(steps)
        });
        match done {
            Ok(steps) => result.root = StepResult { name: String::new(), ..steps },
            Err(why) => result.root.worsen(Status::Aborted, why),
        }
        result.root.took = began.elapsed();
        result
    }
}
