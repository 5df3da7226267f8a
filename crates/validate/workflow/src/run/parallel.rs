//! The `parallel` and `execute` steps, which run workers or other workflows concurrently.

use super::doubt::Doubt;
use super::error::StepError;
use super::executor::Executor;
use super::matrix::instances;
use super::result::{StepResult, StepStatus};
use super::sandbox::{SandboxFiles, SandboxSpec};
use super::{CancelReason, CancelToken};
use crate::expression::{Scope, render, text};
use crate::plan::{Plan, Step};
use crate::pool::map_parallel;
use object::Value;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

/// The default of `parallelism`.
const PARALLELISM: i64 = 100;

/// Holds paused workers until all of them have arrived.
#[derive(Debug)]
pub(crate) struct PauseBarrier {
    /// The number of workers that have not arrived.
    awaited: AtomicUsize,
}

impl PauseBarrier {
    pub(crate) fn pass(&self, cancel: &CancelToken) -> Option<CancelReason> {
        self.awaited.fetch_sub(1, Ordering::SeqCst);
        while self.awaited.load(Ordering::SeqCst) > 0 {
            if let Some(reason) = cancel.sleep(Duration::from_millis(20)) {
                return Some(reason);
            }
        }
        None
    }

    /// Records that a worker has finished, so that the others do not wait for it.
    fn leave(&self) {
        // Saturates at zero, because a worker that passed the barrier was already counted.
        let _ =
            self.awaited.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |awaited| awaited.checked_sub(1));
    }
}

/// Returns how many instances of a `parallel` or `execute` step may run at once.
fn parallelism(step: &Value) -> usize {
    usize::try_from(step["parallelism"].as_i64().unwrap_or(PARALLELISM)).unwrap_or(1)
}

impl Executor<'_> {
    /// Runs the workers of a `parallel` step, each in its own sandbox.
    pub(crate) fn parallel(
        &mut self,
        step: &Step,
        parallel: &Value,
        result: &mut StepResult,
    ) -> Result<(), StepError> {
        let scope =
            super::content::with_runtime_functions(self.scope.clone(), &self.sandbox, &self.run.config);
        let instances = instances(parallel, &scope)?;
        result.add_doubt(instances.is_empty().then_some(Doubt::NoInstances));

        let cancel = self.cancel.child(CancelReason::FailedFast, None);
        let fails_fast = parallel["failFast"].bool();
        let waits = parallel["paused"].bool()
            || object::json::to_string(&parallel["steps"]).contains("\"paused\":true");
        let barrier = waits.then(|| Arc::new(PauseBarrier { awaited: AtomicUsize::new(instances.len()) }));

        let executor = &*self;
        let workers = map_parallel(&instances, parallelism(parallel), |at, instance| {
            let name = render(parallel["description"].str(), instance).ok().filter(|name| !name.is_empty());
            let name = name.unwrap_or_else(|| format!("worker {}", at + 1));
            let done = executor.worker(step, parallel, instance, &name, &cancel, barrier.as_ref());
            let mut worker = done.unwrap_or_else(|error| StepResult {
                status: StepStatus::Aborted,
                reason: error.to_string(),
                ..StepResult::default()
            });

            if let Some(barrier) = &barrier {
                barrier.leave();
            }
            if fails_fast && worker.status.is_failure() {
                cancel.cancel();
            }
            worker.name = name;
            worker
        });

        for worker in &workers {
            let reason = if worker.status.is_failure() {
                format!("{}: {}", worker.name, worker.reason)
            } else {
                String::new()
            };
            result.escalate(worker.status, reason);
        }
        result.steps.extend(workers);
        Ok(())
    }

    fn worker(
        &self,
        step: &Step,
        parallel: &Value,
        scope: &Scope,
        name: &str,
        cancel: &CancelToken,
        barrier: Option<&Arc<PauseBarrier>>,
    ) -> Result<StepResult, StepError> {
        let root = Plan::worker_steps(parallel)?;
        let pod = SandboxSpec {
            name: name.to_owned(),
            settings: parallel.clone(),
            cancel: cancel.clone(),
            has_siblings: true,
            ..SandboxSpec::default()
        };
        let mut scope = scope.clone();
        let sandbox = self.run.open_sandbox(pod, &root, &mut scope)?;
        let scope = &scope;
        self.transfer(&parallel["transfer"], scope, self.sandbox.files(), sandbox.files())?;
        let directory = format!("{}/{}/{}", self.directory, step.id, scope.text("index"));
        let mut executor = Executor::new(
            self.run,
            sandbox.clone(),
            scope.clone(),
            cancel.clone(),
            &directory,
            self.saved,
            self.depth,
        );
        executor.path = format!("{} / {name}", self.path);
        (executor.barrier, executor.globals) = (barrier.cloned(), self.globals.clone());
        let done = executor.steps(&root);
        let fetched = self.transfer(&parallel["fetch"], scope, sandbox.files(), self.sandbox.files());
        // A failed worker may have left nothing to fetch.
        if done.status.is_failure() { Ok(done) } else { fetched.map(|()| done) }
    }

    /// Copies files between two sandboxes.
    pub(crate) fn transfer(
        &self,
        list: &Value,
        scope: &Scope,
        from: &dyn SandboxFiles,
        to: &dyn SandboxFiles,
    ) -> Result<(), StepError> {
        for transfer in list.items() {
            let source = render(transfer["from"].str(), scope)?;
            let target = render(transfer["to"].as_str().unwrap_or(&source), scope)?;
            let files = super::matrix::items(&transfer["files"], scope)?;
            let files: Vec<String> =
                if files.is_empty() { vec!["**/*".to_owned()] } else { files.iter().map(text).collect() };
            let mut packed = Vec::new();
            from.get(&source, &files, &mut packed)?;
            to.put(&target, &mut packed.as_slice())?;
        }
        Ok(())
    }

    /// Runs the workflows of an `execute` step.
    pub(crate) fn execute(&mut self, execute: &Value, result: &mut StepResult) -> Result<(), StepError> {
        if !execute["tests"].is_empty() {
            return Err(StepError::TestsUnsupported);
        }

        let mut executions = Vec::new();
        for entry in execute["workflows"].items() {
            let scope =
                super::content::with_runtime_functions(self.scope.clone(), &self.sandbox, &self.run.config);
            let workflows = match entry["name"].as_str() {
                Some(name) => vec![self.run.library.workflow(&render(name, &scope)?)?],
                None => self.run.library.selected(&entry["selector"])?,
            };
            if workflows.is_empty() {
                return Err(StepError::EmptySelection);
            }
            if !entry["tarball"].is_empty() {
                return Err(StepError::TarballUnsupported);
            }

            for scope in instances(entry, &scope)? {
                let overrides = entry["config"].entries().map(|(name, value)| {
                    Ok((name.as_str().to_owned(), Value::from(render(&text(value), &scope)?)))
                });
                let overrides = overrides.collect::<Result<Vec<(String, Value)>, StepError>>()?;
                let name = entry["executionName"].as_str().map(|name| render(name, &scope)).transpose()?;
                for workflow in &workflows {
                    let mut accepted = overrides.clone();
                    accepted.retain(|(name, _)| workflow.takes_parameter(name));
                    executions.push((*workflow, accepted, name.clone()));
                }
            }
        }

        result.add_doubt(executions.is_empty().then_some(Doubt::NoInstances));

        let is_awaited = !execute["async"].bool();
        let run = self.run;
        let cancel = &self.cancel;
        let depth = self.depth + 1;
        let done = map_parallel(&executions, parallelism(execute), |_, (workflow, overrides, name)| {
            run.execute(workflow, overrides, name.clone(), cancel, depth)
        });

        let mut saved = self.saved.lock().unwrap_or_else(PoisonError::into_inner);
        for workflow in done {
            let name = workflow.execution;
            if is_awaited {
                let is_failure = workflow.root.status.is_failure();
                let reason = if is_failure {
                    format!("workflow {name}: {}", workflow.root.reason)
                } else {
                    String::new()
                };
                result.escalate(workflow.root.status, reason);
            }
            result.steps.push(StepResult { name, is_optional: !is_awaited, ..workflow.root });
            saved.files.extend(workflow.artifacts);
            saved.reports.extend(workflow.tests);
        }
        Ok(())
    }
}
