//! Runs the steps of one sandbox in order, with their conditions, retries and timeouts.

use super::artifacts::{Artifacts, EMPTY_TAR};
use super::cause::{REPORT_PREFIX, STEP_OUTPUTS_DIRECTORY, STEP_OUTPUTS_VARIABLE};
use super::doubt::Doubt;
use super::error::{ResumeError, StepError};
use super::missing::Messages;
use super::result::{LOG_LINES_MAX, StepResult, StepStatus};
use super::sandbox::{ExitOutcome, Sandbox};
use super::task::task;
use super::{CancelReason, CancelToken, RunContext, RunEvent, content, parse_duration};
use super::{inspection, shell};
use crate::expression::{EvalError, Expression, Scope, is_truthy, render};
use crate::plan::{Action, Step};
use object::Value;
use std::collections::{BTreeSet, VecDeque};

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

/// The size limit of one step output.
const OUTPUT_BYTES_MAX: usize = 4096;

/// The state of the steps that run in one sandbox.
pub(crate) struct Executor<'f> {
    pub run: &'f RunContext<'f>,
    pub sandbox: Arc<dyn Sandbox>,
    /// The variables, without the status variables that [`Self::status_scope`] adds.
    pub scope: Scope,
    pub cancel: CancelToken,
    /// The names of the enclosing steps, for display. `directory` is the subdirectory for artifacts.
    pub path: String,
    pub directory: String,
    pub saved: &'f Mutex<Artifacts>,
    pub depth: usize,
    /// Environment variables with `global: true`, which services also receive.
    pub globals: Vec<Value>,
    /// Synchronizes the paused steps of parallel workers.
    pub barrier: Option<Arc<super::parallel::PauseBarrier>>,
    /// Whether any step has failed so far. `group_has_failed` covers only the current group of steps.
    has_failed: bool,
    group_has_failed: bool,
    /// Whether the last command or group of workers failed, even if that was optional or expected.
    pub last_test_failed: bool,
}

impl<'f> Executor<'f> {
    pub(crate) fn new(
        run: &'f RunContext<'f>,
        sandbox: Arc<dyn Sandbox>,
        scope: Scope,
        cancel: CancelToken,
        directory: &str,
        saved: &'f Mutex<Artifacts>,
        depth: usize,
    ) -> Self {
        let directory = directory.to_owned();
        Self {
            run,
            sandbox,
            scope,
            cancel,
            path: String::new(),
            directory,
            saved,
            depth,
            globals: Vec::new(),
            barrier: None,
            has_failed: false,
            group_has_failed: false,
            last_test_failed: false,
        }
    }

    pub(crate) fn fail(&mut self) {
        (self.has_failed, self.group_has_failed) = (true, true);
    }

    /// Runs steps and returns their combined result.
    pub(crate) fn steps(&mut self, steps: &[Step]) -> StepResult {
        let mut all = StepResult {
            status: if steps.is_empty() { StepStatus::Passed } else { StepStatus::Skipped },
            ..StepResult::default()
        };
        for step in steps {
            let result = self.step(step);
            let is_failure = result.status.is_failure();
            if is_failure && !result.is_optional {
                self.fail();
                all.inherit(&result);
            } else if result.status == StepStatus::Passed || is_failure {
                all.escalate(StepStatus::Passed, "");
            }
            all.steps.push(result);
        }
        all
    }

    /// Returns the scope with `passed`, `failed` and the other status variables. With `own`, they describe
    /// that step.
    pub(super) fn status_scope(&self, scope: &Scope, own: Option<&StepResult>) -> Scope {
        let mut scope = scope.clone().with("always", true).with("never", false);
        let has_failed = self.has_failed;
        let words = [
            ("passed", !has_failed),
            ("success", !has_failed),
            ("failed", has_failed),
            ("error", has_failed),
        ];
        for (name, holds) in words {
            scope.set(name, holds);
        }
        scope.set("status", if has_failed { "failed" } else { "passed" });
        if let Some(own) = own {
            let is_failure = own.status.is_failure();
            let words = [
                ("passed", !is_failure),
                ("success", !is_failure),
                ("failed", is_failure),
                ("error", is_failure),
            ];
            for (name, holds) in words {
                scope.set(name, holds);
                scope.set(format!("self.{name}"), holds);
            }
            scope.set("self.status", own.status.as_str());
        }
        scope
    }

    pub(super) fn evaluate_condition(
        &self,
        step: &Step,
        condition: &str,
        scope: Scope,
    ) -> Result<bool, StepError> {
        let mut scope = content::with_runtime_functions(scope, &self.sandbox, &self.run.config);
        if condition.contains("env.") {
            let container = object::value!({"env": step.container["env"].clone(), "envFrom": step.container["envFrom"].clone()});
            let variables = task(&container, &scope, &self.run.config)?.env;
            scope.close_prefix("env.");
            for (name, value) in variables {
                scope.set(format!("env.{name}"), value);
            }
        }
        Ok(is_truthy(&Expression::parse(condition).map_err(EvalError::from)?.evaluate(&scope)?))
    }

    /// Returns whether a condition would hold if a step had failed, as that of a step that collects logs does.
    fn runs_after_failure(&mut self, step: &Step, condition: &str) -> bool {
        let had_failed = std::mem::replace(&mut self.has_failed, true);
        let scope = self.status_scope(&self.scope, None);
        self.has_failed = had_failed;

        self.evaluate_condition(step, condition, scope).unwrap_or(false)
    }

    fn step(&mut self, step: &Step) -> StepResult {
        let started = Instant::now();
        let name = render(&step.name, &self.scope).unwrap_or_else(|_| step.name.clone());
        let mut result =
            StepResult { name: name.clone(), is_optional: step.is_optional, ..StepResult::default() };

        let skip_reason = match &step.condition {
            None => self.group_has_failed.then(|| "an earlier step failed".to_owned()),
            Some(condition) => {
                match self.evaluate_condition(step, condition, self.status_scope(&self.scope, None)) {
                    Ok(true) => None,
                    Ok(false) => {
                        let is_expected = self.has_failed || self.runs_after_failure(step, condition);
                        result.doubt = (!is_expected).then_some(Doubt::FalseCondition);
                        Some(format!("the condition is false: {condition}"))
                    }
                    Err(error) => {
                        result.abort(format!("could not evaluate the condition {condition}: {error}"));
                        return result;
                    }
                }
            }
        };

        let canceled = || {
            self.cancel.reason().map(|_| "the workflow or a parent step timed out or was canceled".to_owned())
        };
        if let Some(reason) = skip_reason.or_else(canceled) {
            result.reason = reason;
            self.report_skipped(step, &result);
            return result;
        }

        let path = [self.path.as_str(), &name]
            .into_iter()
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join(" / ");
        if step.is_paused
            && let Err(error) = self.pause(&path)
        {
            result.abort(error);
            return result;
        }

        let limit = match step.timeout.as_ref().map(|timeout| self.duration(timeout)).transpose() {
            Ok(limit) => limit,
            Err(error) => {
                result.abort(format!("timeout: {error}"));
                return result;
            }
        };

        let has_own_actions = step.actions.iter().any(|action| !matches!(action, Action::Steps(_)));
        if has_own_actions && !name.is_empty() {
            (self.run.on_event)(RunEvent::Started(&path));
        }

        let outer_cancel = self.cancel.clone();
        let outer_path = std::mem::replace(&mut self.path, path);
        let had_failed = self.has_failed;
        let group_had_failed = self.group_has_failed;

        let attempts = step.retry.as_ref().map_or(0, |retry| retry.count) + 1;
        for attempt in 1..=attempts {
            // Each attempt has the whole timeout.
            self.cancel = outer_cancel.child(CancelReason::TimedOut, limit);
            (self.has_failed, self.group_has_failed) = (had_failed, false);
            result = StepResult {
                attempts: attempt,
                name: name.clone(),
                is_optional: step.is_optional,
                ..StepResult::default()
            };
            self.actions(step, &step.actions, &mut result);

            // A pause has a purpose without a command, and an empty negative step fails.
            if step.actions.is_empty() && !step.is_paused && !step.is_negative {
                result.reason = Doubt::NoCommand.reason().to_owned();
                result.doubt = Some(Doubt::NoCommand);
            } else if result.status == StepStatus::Skipped && result.steps.is_empty() {
                result.status = StepStatus::Passed;
            }

            let until = step.retry.as_ref().map_or("always", |retry| retry.until.as_str());
            match self.evaluate_condition(step, until, self.status_scope(&self.scope, Some(&result))) {
                Ok(false) if outer_cancel.reason().is_none() => {}
                Ok(_) => break,
                Err(error) => {
                    result.abort(format!("could not evaluate retry.until {until}: {error}"));
                    break;
                }
            }
        }

        self.publish_status(step, &result);
        if step.is_negative {
            result.negate();
        }

        result.duration = started.elapsed();
        self.cancel = outer_cancel;
        (self.has_failed, self.group_has_failed) = (had_failed, group_had_failed);
        let path = std::mem::replace(&mut self.path, outer_path);

        tracing::debug!(step = path, status = result.status.as_str(), attempts = result.attempts, duration = ?result.duration, "step finished");
        if has_own_actions && !name.is_empty() {
            (self.run.on_event)(RunEvent::Ended(&path, &result));
        }
        result
    }

    /// Renders and parses a timeout or delay.
    pub(crate) fn duration(&self, template: &str) -> Result<std::time::Duration, StepError> {
        Ok(parse_duration(&render(template, &self.scope)?)?)
    }

    fn report_skipped(&self, step: &Step, result: &StepResult) {
        if !result.name.is_empty() && !step.actions.is_empty() {
            (self.run.on_event)(RunEvent::Ended(&result.name, result));
        }
    }

    /// Waits until the user resumes the step or, in a parallel worker, until all workers have paused.
    fn pause(&self, path: &str) -> Result<(), ResumeError> {
        if let Some(barrier) = &self.barrier {
            return barrier.pass(&self.cancel).map_or(Ok(()), |_| Err(ResumeError::Canceled));
        }
        (self.run.on_event)(RunEvent::Paused(path));
        (self.run.pause)(path)
    }

    /// Defines `step.ID.status` and `step.ID.exitCode` for later steps.
    fn publish_status(&mut self, step: &Step, result: &StepResult) {
        self.scope.set(format!("step.{}.status", step.id), result.status.as_str());
        if let Some(code) = result.exit_code {
            self.scope.set(format!("step.{}.exitCode", step.id), code);
        }
    }

    /// Runs actions in order.
    pub(crate) fn actions(&mut self, step: &Step, actions: &[Action], result: &mut StepResult) {
        for (at, action) in actions.iter().enumerate() {
            // Nested steps have their own conditions, and artifacts are most useful after a failure.
            if self.group_has_failed && !matches!(action, Action::Steps(_) | Action::Artifacts(_)) {
                continue;
            }
            if let Action::Services(services) = action {
                result.has_started = true;
                return self.with_services(services, step, &actions[at + 1..], result);
            }
            let before = result.status;
            match self.action(step, action, result) {
                Ok(()) => result.escalate(StepStatus::Passed, ""),
                Err(error) => result.abort(error),
            }
            if matches!(action, Action::Run(_) | Action::Execute(_) | Action::Parallel(_)) {
                self.last_test_failed = result.status.is_failure();
            }
            if result.status > before && result.status.is_failure() {
                self.fail();
            }
        }
    }

    fn action(&mut self, step: &Step, action: &Action, result: &mut StepResult) -> Result<(), StepError> {
        match action {
            Action::Delay(time) => {
                let time = self.duration(time)?;
                if let Some(reason) = self.cancel.sleep(time) {
                    result.end(ExitOutcome::Stopped(reason));
                }
            }
            Action::Content(content) => content::fetch_content(self, content)?,
            Action::Run(container) => self.command(step, container, result)?,
            Action::Execute(execute) => self.execute(execute, result)?,
            Action::Parallel(parallel) => self.parallel(step, parallel, result)?,
            Action::Steps(steps) => {
                let inner = self.steps(steps);
                result.inherit(&inner);
                result.steps.extend(inner.steps);
            }
            Action::Artifacts(artifacts) => self.save_artifacts(artifacts, result)?,
            Action::Services(_) => {}
        }
        Ok(())
    }

    fn command(&mut self, step: &Step, container: &Value, result: &mut StepResult) -> Result<(), StepError> {
        let mut scope = content::with_runtime_functions(
            self.status_scope(&self.scope, None),
            &self.sandbox,
            &self.run.config,
        );
        if container["shell"].str().contains(".results")
            || container["env"].items().iter().any(|env| env["value"].str().contains(".results"))
        {
            let results = format!("/testkube/results/{}", step.id);
            self.sandbox.files().put(&results, &mut std::io::Cursor::new(EMPTY_TAR))?;
            scope.set("step.results", results.as_str());
            self.scope.set(format!("step.{}.results", step.id), results);
        }

        let mut task = self.prepare_task(container, &scope)?;
        task.env.push((STEP_OUTPUTS_VARIABLE.to_owned(), STEP_OUTPUTS_DIRECTORY.to_owned()));

        let is_seaworthy =
            task.command.iter().flatten().next().is_some_and(|first| first.ends_with("seaworthy"));
        if !is_seaworthy {
            task.inspection = inspection::script(&task);
        }

        let last_lines = Mutex::new(VecDeque::new());
        let messages = Mutex::new(Messages::default());
        let on_line = |line: &str| {
            messages.lock().unwrap_or_else(PoisonError::into_inner).add(line);

            let mut last_lines = last_lines.lock().unwrap_or_else(PoisonError::into_inner);
            let line = crate::color::masked_after(last_lines.back().map_or("", String::as_str), line);
            (self.run.on_event)(RunEvent::Line(&self.path, &line));

            if last_lines.len() == LOG_LINES_MAX {
                last_lines.pop_front();
            }
            last_lines.push_back(redact::printable(&line).into_owned());
        };
        let outcome = self.sandbox.run(&task, &on_line, &self.cancel);
        result.has_started |= !inspection::only_prints(&task);
        result.log = last_lines.into_inner().unwrap_or_else(PoisonError::into_inner).into();

        let outputs = self.sandbox.files().outputs();
        let files = outputs.as_deref().unwrap_or_default();
        let messages = messages.into_inner().unwrap_or_else(PoisonError::into_inner);
        let mut missing = messages.judge(&task, &outcome, inspection::found_all_commands(files), result);
        self.read_outputs(step, files, &mut missing, result);

        if outcome == ExitOutcome::Exited(0) {
            result.add_doubt(result.causes.doubt());
        }
        if !is_seaworthy {
            result.add_doubt(inspection::doubt(&task, files, &outcome));
        }

        // Seaworthy's exit codes 2 to 4 mean that it could not check, which is not a failed check.
        let outcome = match outcome {
            ExitOutcome::Exited(code @ 2..=4) if is_seaworthy => {
                ExitOutcome::Error(format!("seaworthy could not complete its checks (exit code {code})"))
            }
            outcome => outcome,
        };

        // A missing command aborts the step even if the script ignored the error.
        let has_ended = matches!(outcome, ExitOutcome::Exited(_) | ExitOutcome::MissingPrograms(_));
        let nothing_is_missing = missing.is_empty() || !has_ended;
        result.end(if nothing_is_missing {
            outcome
        } else {
            ExitOutcome::MissingPrograms(missing.into_iter().collect())
        });
        Ok(outputs.map(drop)?)
    }

    /// Turns the output files of a command into variables, findings and the names of missing programs.
    fn read_outputs(
        &mut self,
        step: &Step,
        outputs: &[(String, Vec<u8>)],
        missing: &mut BTreeSet<String>,
        result: &mut StepResult,
    ) {
        for (key, value) in outputs {
            let value = String::from_utf8_lossy(value);
            if key == shell::MISSING_PROGRAMS_OUTPUT {
                missing.extend(value.lines().map(str::to_owned));
            } else if key.starts_with(REPORT_PREFIX) {
                if !result.causes.add_report(&value) {
                    result
                        .notes
                        .push(format!("output {key} is ignored because it is too large or is not a report"));
                }
            } else if value.len() > OUTPUT_BYTES_MAX {
                let line =
                    format!("output {key} is ignored because it is larger than {OUTPUT_BYTES_MAX} bytes");
                (self.run.on_event)(RunEvent::Line(&self.path, &line));
            } else if key != shell::NO_HANDLER_OUTPUT && key != inspection::NO_SCRIPTS_OUTPUT {
                self.scope.set(format!("step.{}.outputs.{key}", step.id), value.trim());
            }
        }
    }
}
