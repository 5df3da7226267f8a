//! Steps of one place, one after the other.

use super::junit::JunitSummary;
use super::output::missing_command;
use super::sandbox::{ExitOutcome, Sandbox, CancelToken, CancelReason};
use super::result::{LOG_LINES_MAX, StepStatus, StepResult};
use super::shell;
use super::task::{render, task};
use super::{RunEvent, RunContext, content};
use crate::expression::{Expression, Scope, text, is_truthy};
use crate::plan::{Action, Step};
use flate2::Compression;
use flate2::write::GzEncoder;
use object::{GoDuration, Value};
use std::collections::{BTreeSet, VecDeque};
use std::fs;
use std::io::Write;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The largest value that a step leaves to others.
const OUTPUT_BYTES_MAX: usize = 4096;
/// What an archive of nothing has.
const EMPTY_TAR_BYTES: u64 = 1024;
/// The largest report of tests that is read.
const REPORT_BYTES_MAX: u64 = 64 << 20;

/// Artifacts that were kept, and reports of tests among them.
pub(crate) type KeptFiles = Mutex<(Vec<String>, Vec<JunitSummary>)>;

/// The course of steps in one place.
pub(crate) struct Executor<'f> {
    pub run: &'f RunContext<'f>,
    pub sandbox: Arc<dyn Sandbox>,
    /// What expressions know, but for how things stand.
    pub scope: Scope,
    pub cancel: CancelToken,
    /// The names of what the next step lies in, for people; and the folder for its artifacts.
    pub path: String,
    pub directory: String,
    pub kept: &'f KeptFiles,
    pub depth: usize,
    /// Variables that services have, too.
    pub globals: Vec<Value>,
    /// Lets copies that run at once wait for each other.
    pub barrier: Option<Arc<super::parallel::PauseBarrier>>,
    /// Whether something has failed since the beginning, and in this group of steps.
    has_failed: bool,
    group_has_failed: bool,
}

impl<'f> Executor<'f> {
    pub(crate) fn new(
        run: &'f RunContext<'f>,
        sandbox: Arc<dyn Sandbox>,
        scope: Scope,
        cancel: CancelToken,
        directory: &str,
        kept: &'f KeptFiles,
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
            kept,
            depth,
            globals: Vec::new(),
            barrier: None,
            has_failed: false,
            group_has_failed: false,
        }
    }

    /// Notes that something has failed.
    pub(crate) fn fail(&mut self) {
        (self.has_failed, self.group_has_failed) = (true, true);
    }

    /// Runs steps, and gives what came of them together.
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
                all.escalate(result.status, result.reason.clone());
            } else if result.status == StepStatus::Passed || is_failure {
                all.escalate(StepStatus::Passed, "");
            }
            all.steps.push(result);
        }
        all
    }

    /// Gives all names, with how things stand.
    fn status_scope(&self, own: Option<&StepResult>) -> Scope {
        let mut scope = self.scope.clone().with("always", true).with("never", false);
        let has_failed = self.has_failed;
        let words = [
            ("passed", !has_failed),
            ("success", !has_failed),
            ("failed", has_failed),
            ("error", has_failed),
        ];
        for (name, evaluate_condition) in words {
            scope.set(name, evaluate_condition);
        }
        scope.set("status", if has_failed { "failed" } else { "passed" });
        if let Some(own) = own {
            let is_failure = own.status.is_failure();
            let words = [("passed", !is_failure), ("success", !is_failure), ("failed", is_failure), ("error", is_failure)];
            for (name, evaluate_condition) in words {
                scope.set(name, evaluate_condition);
                scope.set(format!("self.{name}"), evaluate_condition);
            }
            scope.set("self.status", own.status.as_str());
        }
        scope
    }

    fn evaluate_condition(&self, condition: &str, scope: Scope) -> Result<bool, String> {
        let scope = content::with_runtime_functions(scope, &self.sandbox, &self.run.runner);
        let expression = Expression::parse(condition).map_err(|error| error.message)?.resolve(&scope)?;
        expression.value().map(is_truthy).ok_or_else(|| format!("{expression} is not known here"))
    }

    fn step(&mut self, step: &Step) -> StepResult {
        let started = Instant::now();
        let name = render(&step.name, &self.scope).unwrap_or_else(|_| step.name.clone());
        let mut result =
            StepResult { name: name.clone(), is_optional: step.is_optional, ..StepResult::default() };
        let runs = match &step.condition {
            None if self.group_has_failed => Err("a step before it has failed".to_owned()),
            None => Ok(()),
            Some(condition) => match self.evaluate_condition(condition, self.status_scope(None)) {
                Ok(true) => Ok(()),
                Ok(false) => Err(format!("its condition does not hold: {condition}")),
                Err(reason) => {
                    result.escalate(StepStatus::Aborted, format!("its condition {condition}: {reason}"));
                    return result;
                }
            },
        };
        if let Err(reason) = runs.and_then(|()| {
            self.cancel
                .reason()
                .map_or(Ok(()), |_| Err("the time of the whole was up, or it was broken off".to_owned()))
        }) {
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
            && let Err(reason) = self.pause(&path)
        {
            result.escalate(StepStatus::Aborted, reason);
            return result;
        }
        let limit = step
            .timeout
            .as_ref()
            .map(|limit| render(limit, &self.scope).and_then(|limit| wait(&limit)))
            .transpose();
        let limit = match limit {
            Ok(limit) => limit,
            Err(reason) => {
                result.escalate(StepStatus::Aborted, format!("timeout: {reason}"));
                return result;
            }
        };
        let has_own_actions = step.actions.iter().any(|action| !matches!(action, Action::Steps(_)));
        if has_own_actions && !name.is_empty() {
            (self.run.on_event)(RunEvent::Started(&path));
        }
        let cancel = self.cancel.child(CancelReason::TimedOut, limit);
        let outer = (
            std::mem::replace(&mut self.cancel, cancel),
            std::mem::replace(&mut self.path, path),
            self.has_failed,
            self.group_has_failed,
        );
        let attempts = step.retry.as_ref().map_or(0, |(count, _)| *count) + 1;
        for attempt in 1..=attempts {
            (self.has_failed, self.group_has_failed) = (outer.2, false);
            result = StepResult {
                attempts: attempt,
                name: name.clone(),
                is_optional: step.is_optional,
                ..StepResult::default()
            };
            self.actions(step, &step.actions, &mut result);
            if result.status == StepStatus::Skipped && result.steps.is_empty() {
                result.status = StepStatus::Passed;
            }
            let until = step.retry.as_ref().map_or("always", |(_, until)| until.as_str());
            match self.evaluate_condition(until, self.status_scope(Some(&result))) {
                Ok(false) if self.cancel.reason().is_none() => {}
                Ok(_) => break,
                Err(reason) => {
                    result.escalate(StepStatus::Aborted, format!("until {until}: {reason}"));
                    break;
                }
            }
        }
        self.publish_status(step, &result);
        if step.is_negative {
            match result.status {
                StepStatus::Passed => result.escalate(StepStatus::Failed, "it passed, and should have failed"),
                StepStatus::Failed | StepStatus::TimedOut => {
                    (result.status, result.reason) = (StepStatus::Passed, String::new());
                    // Failures that were wanted are none to report.
                    result.steps.clear();
                }
                // What could not run proves nothing.
                _ => {}
            }
        }
        result.duration = started.elapsed();
        let path;
        (self.cancel, path, self.has_failed, self.group_has_failed) = outer;
        let own = std::mem::replace(&mut self.path, path);
        if has_own_actions && !name.is_empty() {
            (self.run.on_event)(RunEvent::Ended(&own, &result));
        }
        result
    }

    fn report_skipped(&self, step: &Step, result: &StepResult) {
        if !result.name.is_empty() && !step.actions.is_empty() {
            (self.run.on_event)(RunEvent::Ended(&result.name, result));
        }
    }

    /// Waits until somebody, or all other copies, let it go on.
    fn pause(&self, path: &str) -> Result<(), String> {
        if let Some(barrier) = &self.barrier {
            return barrier
                .pass(&self.cancel)
                .map_or(Ok(()), |_| Err("it was broken off while it waited for the others".to_owned()));
        }
        (self.run.on_event)(RunEvent::Paused(path));
        (self.run.pause)(path)
    }

    /// Lets later steps know how this one ended.
    fn publish_status(&mut self, step: &Step, result: &StepResult) {
        self.scope.set(format!("step.{}.status", step.id), result.status.as_str());
        if let Some(code) = result.exit_code {
            self.scope.set(format!("step.{}.exitCode", step.id), code);
        }
    }

    /// Does one thing after the other.
    pub(crate) fn actions(&mut self, step: &Step, actions: &[Action], result: &mut StepResult) {
        for (at, action) in actions.iter().enumerate() {
            // Steps have conditions of their own, and artifacts are most wanted of what has failed.
            if self.group_has_failed && !matches!(action, Action::Steps(_) | Action::Artifacts(_)) {
                continue;
            }
            if let Action::Services(services) = action {
                return self.with_services(services, step, &actions[at + 1..], result);
            }
            let before = result.status;
            match self.action(step, action, result) {
                Ok(()) => result.escalate(StepStatus::Passed, ""),
                Err(reason) => result.escalate(StepStatus::Aborted, reason),
            }
            if result.status > before && result.status.is_failure() {
                self.fail();
            }
        }
    }

    fn action(&mut self, step: &Step, action: &Action, result: &mut StepResult) -> Result<(), String> {
        match action {
            Action::Delay(time) => {
                let time = wait(&render(time, &self.scope)?)?;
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
                result.escalate(inner.status, inner.reason);
                result.steps.extend(inner.steps);
            }
            Action::Artifacts(artifacts) => self.keep(artifacts)?,
            Action::Services(_) => {}
        }
        Ok(())
    }

    fn command(&mut self, step: &Step, container: &Value, result: &mut StepResult) -> Result<(), String> {
        let mut scope = content::with_runtime_functions(self.status_scope(None), &self.sandbox, &self.run.runner);
        if container["shell"].str().contains(".results")
            || container["env"].items().iter().any(|env| env["value"].str().contains(".results"))
        {
            let results = format!("/testkube/results/{}", step.id);
            self.sandbox.files().put(&results, &mut empty_tar().as_slice())?;
            scope.set("step.results", results.as_str());
            self.scope.set(format!("step.{}.results", step.id), results);
        }
        let (task, _) = task(container, &scope, &*self.run.runner)?;
        let (last, missing) = (Mutex::new(VecDeque::new()), Mutex::new(BTreeSet::new()));
        let on_line = |line: &str| {
            missing.lock().unwrap_or_else(PoisonError::into_inner).extend(missing_command(line).map(str::to_owned));
            let line = redact::text(line);
            (self.run.on_event)(RunEvent::Line(&self.path, &line));
            let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
            if last.len() == LOG_LINES_MAX {
                last.pop_front();
            }
            last.push_back(line);
        };
        let outcome = self.sandbox.run(&task, &on_line, &self.cancel);
        let mut missing = missing.into_inner().unwrap_or_else(PoisonError::into_inner);
        result.log = last.into_inner().unwrap_or_else(PoisonError::into_inner).into();
        let outputs = self.sandbox.files().outputs();
        for (key, value) in outputs.as_ref().map_or(&[][..], Vec::as_slice) {
            let value = String::from_utf8_lossy(value);
            if key == shell::MISSING_PROGRAMS_OUTPUT {
                missing.extend(value.lines().map(str::to_owned));
            } else if value.len() > OUTPUT_BYTES_MAX {
                let line =
                    format!("the value of {key} has more than {OUTPUT_BYTES_MAX} bytes and is left out");
                (self.run.on_event)(RunEvent::Line(&self.path, &line));
            } else {
                self.scope.set(format!("step.{}.outputs.{key}", step.id), value.trim());
            }
        }
        // This program says by codes of its own that it has proven nothing.
        let is_seaworthy = task
            .command
            .as_ref()
            .and_then(|words| words.first())
            .is_some_and(|first| first.ends_with("seaworthy"));
        let outcome = match outcome {
            ExitOutcome::Exited(code @ 2..=4) if is_seaworthy => {
                ExitOutcome::Error(format!("it could not do its work (exit code {code})"))
            }
            outcome => outcome,
        };
        // A command that is missing ends a script, or does not.
        let nothing_is_missing = missing.is_empty() || !matches!(outcome, ExitOutcome::Exited(_));
        result.end(if nothing_is_missing { outcome } else { ExitOutcome::MissingPrograms(missing.into_iter().collect()) });
        outputs.map(drop)
    }

    /// Keeps files, and reads reports of tests among them.
    fn keep(&mut self, artifacts: &Value) -> Result<(), String> {
        let directory = render(artifacts["workingDir"].as_str().unwrap_or("/data"), &self.scope)?;
        let patterns = artifacts["paths"]
            .items()
            .iter()
            .map(|path| render(&text(path), &self.scope))
            .collect::<Result<Vec<_>, _>>()?;
        let packed = self.run.artifacts.join(format!(".{}.tar", self.scope.text("execution.id")));
        let io_error = |error: std::io::Error| {
            format!("artifacts cannot be kept in {}: {error}", self.run.artifacts.display())
        };
        fs::create_dir_all(&self.run.artifacts).map_err(io_error)?;
        self.sandbox.files().get(&directory, &patterns, &mut fs::File::create(&packed).map_err(io_error)?)?;
        let is_empty = fs::metadata(&packed).map_err(io_error)?.len() <= EMPTY_TAR_BYTES;
        let to = self.run.artifacts.join(&self.directory);
        if !is_empty {
            fs::create_dir_all(&to).map_err(io_error)?;
        }
        let mut scope = Vec::new();
        if let Some(name) = artifacts["compress"]["name"].as_str().filter(|_| !is_empty) {
            let name = render(name, &self.scope)?;
            let name = if name.contains('.') { name } else { format!("{name}.tar.gz") };
            if name.contains('/') || name.starts_with('.') {
                return Err(format!("{name} is no name of a file"));
            }
            let mut out =
                GzEncoder::new(fs::File::create(to.join(&name)).map_err(io_error)?, Compression::default());
            std::io::copy(&mut fs::File::open(&packed).map_err(io_error)?, &mut out).map_err(io_error)?;
            out.finish().and_then(|mut file| file.flush()).map_err(io_error)?;
            scope.push(name);
        } else {
            let mut archive = tar::Archive::new(fs::File::open(&packed).map_err(io_error)?);
            for entry in archive.entries().map_err(io_error)? {
                let mut entry = entry.map_err(io_error)?;
                scope.push(entry.path().map_err(io_error)?.display().to_string());
                entry.unpack_in(&to).map_err(io_error)?;
            }
        }
        fs::remove_file(&packed).map_err(io_error)?;
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        for name in scope {
            let whole = format!("{}/{name}", self.directory);
            let path = to.join(&name);
            let is_small = |about: fs::Metadata| about.is_file() && about.len() <= REPORT_BYTES_MAX;
            let is_small = fs::symlink_metadata(&path).is_ok_and(is_small);
            if path.extension().is_some_and(|extension| extension == "xml") && is_small {
                kept.1.extend(fs::read_to_string(&path).ok().and_then(|text| JunitSummary::read(&whole, &text)));
            }
            kept.0.push(whole);
        }
        Ok(())
    }
}

/// Reads a length of time.
pub(crate) fn wait(text: &str) -> Result<Duration, String> {
    let read = GoDuration::parse(text).ok().filter(|_| crate::validate::is_wait(text));
    read.map(GoDuration::to_std).ok_or_else(|| format!("{text:?} is no length of time such as 90s"))
}

pub(crate) fn empty_tar() -> Vec<u8> {
    vec![0; 1024]
}
