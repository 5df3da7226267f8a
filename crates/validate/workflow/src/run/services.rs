//! Services: servers that are started before a step and stopped after it.

use super::error::{ReadinessError, StepError};
use super::executor::Executor;
use super::matrix::instances;
use super::result::{StepResult, StepStatus};
use super::sandbox::{ContainerTask, ExitOutcome, Sandbox, SandboxSpec};
use super::task::{outline, render_all};
use super::{CancelReason, CancelToken, RunEvent, content};
use crate::expression::{Scope, render, text};
use crate::interpolate::interpolate_any;
use crate::plan::{Action, Step};
use object::{Value, value};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// How long a service without a readiness probe is watched for an immediate crash.
const STARTUP_GRACE: Duration = Duration::from_millis(300);
/// How long a service without a `timeout` may take to become ready.
const DEFAULT_TIMEOUT: Duration = Duration::from_mins(5);
/// The upper limit for `periodSeconds`.
const PERIOD_MAX: Duration = Duration::from_secs(10);
/// How many of its last lines a service keeps until its `logs` condition can be evaluated.
const HELD_LINES_MAX: usize = 1000;

struct RunningService {
    name: String,
    spec: Value,
    /// The readiness probe, with its expressions evaluated.
    probe: Value,
    task: ContainerTask,
    sandbox: Arc<dyn Sandbox>,
    cancel: CancelToken,
    outcome: Mutex<Option<ExitOutcome>>,
    /// The variables of this instance, such as `index`.
    scope: Scope,
    held_lines: Mutex<VecDeque<String>>,
}

impl RunningService {
    fn hold(&self, line: &str) {
        let mut held = self.held_lines.lock().unwrap_or_else(PoisonError::into_inner);
        if held.len() == HELD_LINES_MAX {
            held.pop_front();
        }
        held.push_back(line.to_owned());
    }
}

impl Executor<'_> {
    /// Runs the remaining actions of a step while its services are running.
    pub(crate) fn with_services(
        &mut self,
        services: &Value,
        step: &Step,
        rest: &[Action],
        result: &mut StepResult,
    ) {
        let started = services.entries().map(|(name, spec)| {
            self.prepare(name.as_str(), spec).map_err(|error| StepError::InService {
                name: name.as_str().to_owned(),
                source: Box::new(error),
            })
        });
        let groups = match started.collect::<Result<Vec<_>, StepError>>() {
            Ok(groups) => groups,
            Err(error) => {
                result.abort(error);
                self.fail();
                return self.actions(step, rest, result);
            }
        };

        let all: Vec<RunningService> = groups.into_iter().flatten().collect();
        let run = self.run;
        std::thread::scope(|threads| {
            for service in &all {
                // If the result of the step makes no difference, the lines need not wait for it.
                let streams = [StepStatus::Passed, StepStatus::Failed].into_iter().all(|status| {
                    let assumed = StepResult { status, ..StepResult::default() };
                    self.shows_log(service, step, &assumed).unwrap_or(false)
                });

                threads.spawn(move || {
                    let on_line = |line: &str| {
                        if streams {
                            (run.on_event)(RunEvent::Line(&service.name, line));
                        } else {
                            service.hold(line);
                        }
                    };

                    let outcome = loop {
                        let outcome = service.sandbox.run(&service.task, &on_line, &service.cancel);
                        let restarts = service.spec["restartPolicy"] == "OnFailure"
                            && matches!(outcome, ExitOutcome::Exited(1..) | ExitOutcome::Killed(_));
                        if !restarts || service.cancel.sleep(Duration::from_secs(1)).is_some() {
                            break outcome;
                        }
                    };
                    *service.outcome.lock().unwrap_or_else(PoisonError::into_inner) = Some(outcome);
                });
            }

            let ready = all.iter().try_for_each(|service| self.await_ready(service));
            match ready {
                Ok(()) => self.actions(step, rest, result),
                Err(error) => {
                    result.escalate(StepStatus::Failed, error.to_string());
                    self.fail();
                    self.actions(step, rest, result);
                }
            }

            for service in &all {
                service.cancel.cancel();
            }
        });

        for service in &all {
            Self::report_exit(service, result);
        }
        for service in &all {
            self.print_held_lines(service, step, result);
        }
    }

    /// Evaluates the `logs` condition of a service for a result of its step.
    fn shows_log(
        &self,
        service: &RunningService,
        step: &Step,
        result: &StepResult,
    ) -> Result<bool, StepError> {
        let condition = &service.spec["logs"];
        if condition.is_null() {
            return Ok(false);
        }
        self.evaluate_condition(step, &text(condition), self.status_scope(&service.scope, Some(result)))
    }

    fn print_held_lines(&self, service: &RunningService, step: &Step, result: &StepResult) {
        let print = |line: &str| (self.run.on_event)(RunEvent::Line(&service.name, line));

        match self.shows_log(service, step, result) {
            Ok(false) => return,
            Ok(true) => {}
            Err(error) => {
                print(&format!("could not evaluate the condition of logs, so the log is shown: {error}"))
            }
        }

        let held = service.held_lines.lock().unwrap_or_else(PoisonError::into_inner);
        for line in &*held {
            print(line);
        }
    }

    /// Fails or aborts the step if a service ended with an error before it was stopped.
    fn report_exit(service: &RunningService, result: &mut StepResult) {
        let outcome = service.outcome.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let (status, reason) = match outcome {
            None | Some(ExitOutcome::Exited(0) | ExitOutcome::Stopped(_)) => return,
            Some(ExitOutcome::Exited(code)) => {
                (StepStatus::Failed, format!("the command exited with code {code}"))
            }
            Some(ExitOutcome::Killed(how)) => (StepStatus::Aborted, format!("the command was {how}")),
            Some(ExitOutcome::MissingPrograms(programs)) => {
                (StepStatus::Aborted, format!("command not found: {}", programs.join(", ")))
            }
            Some(ExitOutcome::Error(reason)) => (StepStatus::Aborted, reason),
        };
        result.escalate(status, format!("service {}: {reason}", service.name));
    }

    /// Creates a sandbox for each instance of a service, and defines the `services.NAME` variable.
    fn prepare(&mut self, name: &str, spec: &Value) -> Result<Vec<RunningService>, StepError> {
        let scope = content::with_runtime_functions(self.scope.clone(), &self.sandbox, &self.run.config);
        let mut services = Vec::new();
        let mut addresses = Vec::new();

        for mut scope in instances(spec, &scope)? {
            // A service inherits only the environment variables that are marked `global`.
            let mut container = spec.clone();
            let global = self
                .globals
                .iter()
                .filter(|global| !spec["env"].items().iter().any(|own| own["name"] == global["name"]));
            container.set(&["env"], global.chain(spec["env"].items()).cloned().collect::<Value>());

            let label = if scope.text("count") == "1" {
                name.to_owned()
            } else {
                format!("{name} {}", scope.text("index"))
            };
            let expected = interpolate_any(&container, &scope).unwrap_or_else(|_| container.clone());
            let pod = SandboxSpec {
                name: label.clone(),
                settings: spec.clone(),
                cancel: self.cancel.clone(),
                expected: vec![outline(&expected)],
                is_service: true,
                ..SandboxSpec::default()
            };
            let sandbox = self.run.open_sandbox(pod, &[], &mut scope)?;
            self.transfer(&spec["transfer"], &scope, self.sandbox.files(), sandbox.files())?;

            let mut inner = Executor::new(
                self.run,
                sandbox.clone(),
                scope.clone(),
                self.cancel.clone(),
                &self.directory,
                self.saved,
                self.depth,
            );
            let files = spec["content"].clone().with(&["container"], container.clone());
            content::fetch_content(&mut inner, &files)?;

            let task = inner.prepare_task(&container, &scope)?;
            let mut with_env = scope.clone();
            for (name, value) in &task.env {
                with_env.set(format!("env.{name}"), value);
            }
            let probe = render_all(&interpolate_any(&spec["readinessProbe"], &with_env)?)?;

            addresses.push(value!({
                "ip": sandbox.address(), "index": scope.text("index"), "description": render(spec["description"].str(), &scope)?,
            }));
            let cancel = self.cancel.child(CancelReason::Done, None);
            services.push(RunningService {
                name: label,
                spec: spec.clone(),
                probe,
                task,
                sandbox,
                cancel,
                outcome: Mutex::default(),
                scope,
                held_lines: Mutex::default(),
            });
        }

        self.scope.set(format!("services.{name}"), addresses);
        Ok(services)
    }

    /// Waits until the readiness probe succeeds. Without a probe, the service must survive its startup or
    /// exit with code 0.
    fn await_ready(&self, service: &RunningService) -> Result<(), ReadinessError> {
        let has_ended = || service.outcome.lock().unwrap_or_else(PoisonError::into_inner).is_some();
        // The sandbox has its own timeout for pulling the image.
        while !service.sandbox.has_started()
            && !has_ended()
            && self.cancel.sleep(Duration::from_millis(20)).is_none()
        {}

        let started = Instant::now();
        let probe = &service.probe;
        let seconds = |field: &str, default: i64| {
            Duration::from_secs(probe[field].as_i64().unwrap_or(default).max(0) as u64)
        };
        let delay = seconds("initialDelaySeconds", 0);
        let limit = self.duration(service.spec["timeout"].str()).unwrap_or(DEFAULT_TIMEOUT + delay);
        self.cancel.sleep(delay);

        loop {
            let outcome = service.outcome.lock().unwrap_or_else(PoisonError::into_inner).clone();
            match outcome {
                Some(ExitOutcome::Exited(0)) if probe.is_null() => return Ok(()),
                Some(_) => return Err(ReadinessError::Exited { service: service.name.clone() }),
                None if probe.is_null() && started.elapsed() >= STARTUP_GRACE => return Ok(()),
                None if !probe.is_null()
                    && is_ready(
                        service,
                        probe,
                        seconds("timeoutSeconds", 1).max(Duration::from_secs(1)),
                        &self.run.runtime,
                    ) =>
                {
                    return Ok(());
                }
                None => {}
            }

            if started.elapsed() > limit {
                return Err(ReadinessError::TimedOut {
                    service: service.name.clone(),
                    seconds: started.elapsed().as_secs(),
                });
            }

            let pause = if probe.is_null() {
                Duration::from_millis(20)
            } else {
                seconds("periodSeconds", 10).clamp(Duration::from_millis(200), PERIOD_MAX)
            };
            // Poll more often at first, because most services are ready quickly.
            let pause = if started.elapsed() < Duration::from_secs(5) {
                pause.min(Duration::from_millis(200))
            } else {
                pause
            };
            if self.cancel.sleep(pause).is_some() {
                return Err(ReadinessError::Canceled { service: service.name.clone() });
            }
        }
    }
}

/// Runs a readiness probe as the kubelet would.
fn is_ready(service: &RunningService, probe: &Value, limit: Duration, runtime: &Handle) -> bool {
    let address = service.sandbox.address();
    let port = |of: &Value| text(&of["port"]);
    let url = if probe["exec"].as_map().is_some() {
        let command = probe["exec"]["command"].items().iter().map(text).collect();
        let task = ContainerTask { command: Some(command), args: None, shell: None, ..service.task.clone() };
        return service.sandbox.passes_probe(&task, limit);
    } else if probe["httpGet"].as_map().is_some() {
        let get = &probe["httpGet"];
        let scheme = get["scheme"].as_str().unwrap_or("HTTP").to_lowercase();
        format!("{scheme}://{address}:{}{}", port(get), get["path"].as_str().unwrap_or("/"))
    } else if probe["grpc"].as_map().is_some() {
        format!("grpc://{address}:{}", port(&probe["grpc"]))
    } else {
        format!("tcp://{address}:{}", port(&probe["tcpSocket"]))
    };
    service.sandbox.is_reachable(&url, limit, runtime)
}
