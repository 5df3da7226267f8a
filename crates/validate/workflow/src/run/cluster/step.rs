//! Runs one command in a container of a pod, and follows its log.

use super::super::output::from_exit_code;
use super::super::sandbox::{ContainerTask, ExitOutcome};
use super::super::{CancelReason, CancelToken, random_hex, shell};
use super::log::LogReader;
use super::pod::Pod;
use super::{ClusterError, POLL};
use kubeclient::Changes;
use kubeclient::pods::{container_status, status_summary};
use object::{Key, ObjectExt, Value, json, value};
use std::io::{empty, sink};
use std::sync::PoisonError;
use std::time::{Duration, Instant};

/// How long a killed command may take to terminate.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);
/// A log that is silent for this long is opened again, because the connection may be dead.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long the log may be unavailable although the API server responds.
const LOG_TIMEOUT: Duration = Duration::from_secs(60);
/// A log that has ended is opened again after this time, even if its pod has not changed.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);
const OOM_KILLED: &str = "OOMKilled; raise container.resources.limits.memory";

/// Returns the request for the agent in a step's container.
pub(super) fn request(task: &ContainerTask, mark: &str) -> String {
    let argv: Vec<String> = match &task.shell {
        Some(script) => shell::argv(script).to_vec(),
        None => task.command.iter().chain(&task.args).flatten().cloned().collect(),
    };
    let env: Value = task.env.iter().map(|(name, value)| (Key::new(name), Value::from(value))).collect();
    json::to_string(&value!({
        "argv": argv, "env": env, "directory": task.directory.as_str(), "isScript": task.shell.is_some(), "mark": mark,
        "inspection": task.inspection.as_deref().unwrap_or_default(),
    }))
}

/// A command in a container of the pod.
pub(super) struct RunningStep<'a> {
    pub pod: &'a Pod,
    /// The position of the container in the pod's layout.
    pub at: usize,
    pub task: &'a ContainerTask,
    pub on_line: &'a (dyn Fn(&str) + Sync),
    /// Whether the kubelet restarts the container after a failure.
    pub restarts: bool,
    /// The token of the whole sandbox, which ends requests.
    pub sandbox_cancel: &'a CancelToken,
}

impl RunningStep<'_> {
    /// Starts the command, unless it is the image's entrypoint, and waits until it ends.
    pub(super) fn run(&self, cancel: &CancelToken) -> Result<ExitOutcome, ClusterError> {
        let name = self.pod.layout.name(self.at);
        let agent = &self.pod.agent;
        let mark = format!("seaworthy-{}:", random_hex::<8>());
        if self.pod.layout.containers[self.at].entrypoint_args.is_none() {
            let request = request(self.task, &mark);
            agent.run(&["submit", &name], &mut request.as_bytes(), &mut sink(), self.sandbox_cancel)?;
        }
        if let Some(outcome) = self.wait(&mark, cancel)? {
            return Ok(outcome);
        }
        let reason = cancel.reason().ok_or(ClusterError::Canceled)?;
        // A canceled sandbox is about to be deleted with all its processes.
        if self.sandbox_cancel.reason().is_none() {
            self.pod.job.api.give_up();
            agent.run(&["stop", &name], &mut empty(), &mut sink(), self.sandbox_cancel)?;
            if !self.restarts {
                self.wait(&mark, &self.sandbox_cancel.child(CancelReason::TimedOut, Some(KILL_TIMEOUT)))?;
            }
        }
        Ok(ExitOutcome::Stopped(reason))
    }

    /// Passes on the command's output until it ends. Returns `None` if `cancel` fires first.
    fn wait(&self, mark: &str, cancel: &CancelToken) -> Result<Option<ExitOutcome>, ClusterError> {
        let api = &self.pod.job.api;
        let mut reader = self.pod.logs[self.at].lock().unwrap_or_else(PoisonError::into_inner);
        let mut ended = None;
        let mut last_read = api.stopwatch();
        let mut changes = Changes::new(&api.client, &self.pod.target());

        while cancel.reason().is_none() {
            match self.follow(&mut reader, mark, cancel) {
                Ok(Some(result)) => return Ok(Some(self.outcome_of_command(&result))),
                // This connection was opened after the container had terminated, so it had all lines.
                Ok(None) if ended.is_some() => {
                    if let Some(line) = reader.finish() {
                        (self.on_line)(&line);
                    }
                    return Ok(ended);
                }
                Ok(None) => last_read = api.stopwatch(),
                // A container that never ran, or whose pod is gone, has no log.
                Err(_) if matches!(ended, Some(ref outcome) if !matches!(outcome, ExitOutcome::Exited(_))) => {
                    return Ok(ended);
                }
                Err(_) if self.restarts || cancel.reason().is_some() => {}
                Err(error) if api.has_given_up() || last_read.elapsed() > LOG_TIMEOUT => return Err(error),
                Err(_) => {}
            }
            if cancel.reason().is_some() {
                break;
            }
            ended = match self.pod.get(cancel) {
                Ok(pod) => self.outcome_of_container(&pod),
                Err(ClusterError::Request { source, .. }) if source.code() == Some(404) => {
                    Some(ExitOutcome::Killed("terminated because its pod was deleted".to_owned()))
                }
                Err(_) => None,
            };

            if ended.is_some() {
                // Only the rest of the log is missing, which no change of the pod announces.
                std::thread::sleep(POLL);
            } else {
                api.await_change(&mut changes, RECONNECT_DELAY, cancel);
            }
        }
        Ok(None)
    }

    /// Reads the log through one connection. Returns the agent's result if the log has it.
    fn follow(
        &self,
        reader: &mut LogReader,
        mark: &str,
        cancel: &CancelToken,
    ) -> Result<Option<Value>, ClusterError> {
        let api = &self.pod.job.api;
        let name = self.pod.layout.name(self.at);
        let since = reader.reconnect();
        let opening = async || {
            let log = api.client.follow(self.pod.agent.container(&name), &since).await?;
            if log.is_none() {
                // An ordinary request returns the server's error.
                let pod = api.path("pods", Some(self.pod.object.name()));
                api.client.get(&format!("{pod}/log?container={name}&limitBytes=1")).await?;
            }
            Ok(log)
        };
        let log = api.request("read the step's log", cancel, opening)?;
        let mut log = log.ok_or(ClusterError::Unresponsive)?;
        let mut last_bytes = Instant::now();
        while cancel.reason().is_none() && last_bytes.elapsed() < SILENCE_TIMEOUT {
            let next = api.runtime.block_on(async { tokio::time::timeout(POLL, log.next()).await });
            let Ok(next) = next else { continue };
            let Some(bytes) = next else { break };
            last_bytes = Instant::now();
            for line in reader.push(&bytes) {
                let Some((last_line, result)) = line.split_once(mark) else {
                    (self.on_line)(&line);
                    continue;
                };
                if !last_line.is_empty() {
                    (self.on_line)(last_line);
                }
                return Ok(Some(json::parse(result.as_bytes()).unwrap_or_default()));
            }
        }
        Ok(None)
    }

    fn outcome_of_command(&self, result: &Value) -> ExitOutcome {
        match (result["exitCode"].as_i64(), result["error"].as_str()) {
            _ if result["isMissing"].bool() => self.missing_program(),
            _ if result["isOomKilled"].bool() => ExitOutcome::Killed(OOM_KILLED.to_owned()),
            (Some(code), _) => from_exit_code(code as i32),
            (None, error) => ExitOutcome::Error(format!(
                "the step's command did not start: {}",
                error.unwrap_or("it was stopped")
            )),
        }
    }

    /// Returns the outcome if the container or its pod has terminated.
    fn outcome_of_container(&self, pod: &Value) -> Option<ExitOutcome> {
        let terminated = &container_status(pod, &self.pod.layout.name(self.at))["state"]["terminated"];
        if !pod["status"]["reason"].is_null() && pod.is_finished() {
            return Some(ExitOutcome::Killed(format!(
                "terminated together with its pod: {}",
                status_summary(pod)
            )));
        }
        let code = terminated["exitCode"].as_i64()?;
        let message = terminated["message"].str();
        let is_entrypoint = self.pod.layout.containers[self.at].entrypoint_args.is_some();
        Some(match terminated["reason"].str() {
            "StartError" | "ContainerCannotRun" => {
                ExitOutcome::Error(format!("the step's container did not start: {message}"))
            }
            _ if self.restarts && code != 0 => return None,
            "OOMKilled" => ExitOutcome::Killed(OOM_KILLED.to_owned()),
            _ if is_entrypoint => from_exit_code(code as i32),
            _ => ExitOutcome::Killed(format!("terminated together with its container (exit code {code})")),
        })
    }

    fn missing_program(&self) -> ExitOutcome {
        let image = &self.pod.layout.containers[self.at].image;
        let program = self.task.command.iter().flatten().next().map_or("/bin/sh", String::as_str);
        ExitOutcome::MissingPrograms(vec![format!("{program} (in image {image})")])
    }
}
