//! Opens the sandbox of a workflow, worker or service, and prepares it for each command.

use super::error::StepError;
use super::executor::Executor;
use super::sandbox::{ContainerTask, Sandbox, SandboxSpec};
use super::task::{self, POD_VARIABLE};
use super::{RunContext, parse_duration, random_hex};
use crate::expression::{Scope, render};
use crate::interpolate::interpolate_any;
use crate::plan::{Action, Step};
use object::{Key, Value, json};
use std::sync::Arc;
use std::time::Duration;

/// How long a step without a timeout waits for the API server. A pod whose runner was killed runs on for as long.
const PATIENCE_DEFAULT: Duration = Duration::from_mins(10);
const PATIENCE_MIN: Duration = Duration::from_mins(2);

impl RunContext<'_> {
    /// Opens a sandbox for `steps`, and defines `pvcs.NAME.name` in `scope`.
    pub(crate) fn open_sandbox(
        &self,
        mut spec: SandboxSpec,
        steps: &[Step],
        scope: &mut Scope,
    ) -> Result<Arc<dyn Sandbox>, StepError> {
        let names: Vec<String> =
            spec.settings["pvcs"].entries().map(|_| format!("seaworthy-{}", random_hex::<6>())).collect();
        for ((key, _), name) in spec.settings["pvcs"].entries().zip(&names) {
            scope.set(format!("pvcs.{}.name", key.as_str()), name);
        }
        let claims = spec.settings["pvcs"].entries().map(|(_, claim)| finish(claim, scope));
        spec.claims = names.into_iter().zip(claims).collect();
        for field in ["pod", "job", "timeouts"] {
            let finished = finish(&spec.settings[field], scope);
            spec.settings.set_or_omit(&[field], finished);
        }
        // A service has one container, which brings its own mounts.
        if !spec.is_service {
            spec.shared = task::volumes(&spec.settings, &|mount| finish(mount, scope))?;
        }
        collect_tasks(steps, scope, &mut spec.expected);
        spec.patience =
            longest_timeout(steps, scope, spec.limit.unwrap_or(PATIENCE_DEFAULT)).max(PATIENCE_MIN);
        let sandbox = self.runner.open(&spec)?;
        task::populate_volumes(&spec, &*sandbox, &self.config)?;
        if reads_pod_fields(&spec.settings) {
            scope.set(POD_VARIABLE, sandbox.describe()?);
        }
        Ok(sandbox)
    }
}

impl Executor<'_> {
    /// Evaluates a container, and gets the sandbox ready to run it.
    pub(crate) fn prepare_task(&self, container: &Value, scope: &Scope) -> Result<ContainerTask, StepError> {
        // A Secret that cannot be read during an outage would fail the step.
        self.sandbox.await_cluster(&self.cancel);
        let task = task::task(container, scope, &self.run.config)?;
        self.sandbox.prepare(&task, &self.cancel)?;
        if !reads_pod_fields(&container["env"]) {
            return Ok(task);
        }
        // The container may have got a new pod.
        task::task(container, &scope.clone().with(POD_VARIABLE, self.sandbox.describe()?), &self.run.config)
    }
}

/// Returns the longest time that one of the steps may take. `inherited` applies to those without a known timeout.
fn longest_timeout(steps: &[Step], scope: &Scope, inherited: Duration) -> Duration {
    let mut longest = Duration::ZERO;
    for step in steps {
        let own =
            step.timeout.as_ref().and_then(|timeout| parse_duration(&render(timeout, scope).ok()?).ok());
        let timeout = own.unwrap_or(inherited);

        for action in &step.actions {
            longest = longest.max(match action {
                Action::Steps(nested) => longest_timeout(nested, scope, timeout),
                _ => timeout,
            });
        }
    }
    longest
}

fn reads_pod_fields(value: &Value) -> bool {
    let text = json::to_string(value);
    text.contains("\"fieldRef\"") || text.contains("\"resourceFieldRef\"")
}

/// Evaluates every string that the scope can resolve, and keeps the others.
fn finish(value: &Value, scope: &Scope) -> Value {
    let text = |text: &str| render(text, scope).unwrap_or_else(|_| text.to_owned());
    match value {
        Value::Str(_) => text(value.str()).into(),
        Value::List(list) => list.iter().map(|item| finish(item, scope)).collect(),
        Value::Map(map) => {
            map.iter().map(|(key, value)| (Key::new(&text(key.as_str())), finish(value, scope))).collect()
        }
        other => other.clone(),
    }
}

/// Collects an outline of each command that does not depend on a condition.
fn collect_tasks(steps: &[Step], scope: &Scope, tasks: &mut Vec<ContainerTask>) {
    let is_certain = |step: &&Step| matches!(step.condition.as_deref(), None | Some("always" | "passed"));
    for action in steps.iter().filter(is_certain).flat_map(|step| &step.actions) {
        match action {
            Action::Steps(steps) => collect_tasks(steps, scope, tasks),
            Action::Run(container) => {
                tasks.push(task::outline(
                    &interpolate_any(container, scope).unwrap_or_else(|_| container.clone()),
                ));
            }
            _ => {}
        }
    }
}
