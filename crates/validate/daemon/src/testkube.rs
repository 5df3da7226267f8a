//! Converts Testkube's `TestTrigger`s and scheduled `TestWorkflow`s to tasks:
//! <https://docs.testkube.io/articles/test-triggers>.
//!
//! An object that could never fire is reported as a problem, not silently ignored.

mod check;
mod error;
mod parameters;
mod trigger;

pub use check::{TriggerError, check_trigger};

use crate::engine::{Engine, EngineError};
use crate::incident::Thresholds;
use crate::schedule::Cron;
use crate::task::{Concurrency, Notify, TASKS_MAX, TIMEOUT, Task, TemplatePart};
use crate::trigger::{WatchTarget, digest};
use error::TestkubeError;
use object::{GoDuration, ObjectExt, Selector, Value, json, value};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

const TRIGGER: (&str, &str) = ("tests.testkube.io/v1", "TestTrigger");
const WORKFLOW: (&str, &str) = ("testworkflows.testkube.io/v1", "TestWorkflow");
const TEMPLATE: (&str, &str) = ("testworkflows.testkube.io/v1", "TestWorkflowTemplate");

/// The name prefixes of these tasks. Tasks from a file cannot have a slash in their name.
const PREFIXES: [&str; 2] = ["testtrigger/", "testworkflow/"];

/// Selects the Testkube objects that become tasks.
#[derive(Debug, Default)]
pub struct TestkubeOptions {
    /// Anyone who can write a workflow in these namespaces can run it with the server's permissions.
    pub namespaces: Vec<String>,
    /// Options of `workflow run`.
    pub options: Vec<String>,
}

type ByName = BTreeMap<String, Value>;

/// A cache of Testkube objects.
#[derive(Debug)]
pub(crate) struct TestkubeObjects {
    cache: BTreeMap<WatchTarget, ByName>,
    /// The targets that have been listed, each with whether the cluster serves its kind.
    listed: BTreeMap<WatchTarget, bool>,
}

impl TestkubeObjects {
    pub(crate) fn of(testkube: &TestkubeOptions) -> Self {
        let targets = testkube
            .namespaces
            .iter()
            .flat_map(|name| [TRIGGER, WORKFLOW, TEMPLATE].map(|kind| WatchTarget::new(kind, name)));
        Self { cache: targets.map(|target| (target, ByName::new())).collect(), listed: BTreeMap::new() }
    }

    pub(crate) fn targets(&self) -> impl Iterator<Item = &WatchTarget> {
        self.cache.keys()
    }

    /// Returns whether a task's object may exist without having been listed.
    pub(crate) fn may_be_unlisted(&self, task: &str) -> bool {
        let Some(namespace) = task.split('/').nth(1) else { return false };
        let kind = if task.starts_with(PREFIXES[0]) { TRIGGER } else { WORKFLOW };
        !self.has(namespace) || self.listed.get(&WatchTarget::new(kind, namespace)) == Some(&false)
    }

    /// Returns whether all kinds of a namespace are listed. An unreadable namespace does not block the
    /// others.
    fn has(&self, namespace: &str) -> bool {
        self.targets().all(|target| target.namespace != namespace || self.listed.contains_key(target))
    }

    fn all(&self, kind: (&str, &str), namespace: &str) -> impl Iterator<Item = &Value> {
        self.cache.get(&WatchTarget::new(kind, namespace)).into_iter().flat_map(ByName::values)
    }

    /// Adds the templates and workflows that a part of a workflow refers to. Others are left out, because an
    /// error in one would fail the run.
    fn add_used(&self, part: &Value, namespace: &str, all: &mut Vec<Value>) {
        let templates = part["use"].items().iter().chain([&part["template"]]).map(|named| (TEMPLATE, named));
        let workflows = part["execute"]["workflows"].items().iter().map(|named| (WORKFLOW, named));
        for (kind, named) in templates.chain(workflows).filter(|(_, named)| !named.is_null()) {
            let name = named["name"].str().replace('/', "--");
            let selector =
                named.get("selector").and_then(|selector| Selector::from_label_selector(selector).ok());
            for object in self.all(kind, namespace) {
                let is_selected = selector.as_ref().is_some_and(|selector| selector.matches(object.labels()));
                if (object.name() == name || name.contains("{{") || is_selected)
                    && all.iter().all(|of| of.uid() != object.uid())
                {
                    all.push(object.clone());
                }
            }
        }
        for below in part.items().iter().chain(part.entries().map(|(_, below)| below)) {
            self.add_used(below, namespace, all);
        }
    }
}

impl Engine {
    /// Logs a hint if the cluster has Testkube's CRDs and `--testkube` is not given.
    pub(crate) async fn suggest_testkube(self: Rc<Self>) {
        if self.config.testkube.namespaces.is_empty()
            && self.config.watches()
            && self.get(&format!("/apis/{}", TRIGGER.0)).await.is_ok()
        {
            let message = "Testkube's CRDs are installed; use --testkube NAMESPACE to run its TestTriggers and scheduled TestWorkflows";
            tracing::info!("{}", self.log_line(message));
        }
    }

    /// Changes the cached objects if `target` is a Testkube kind. `is_served` is set at the end of a list.
    pub(crate) fn update_testkube_cache(
        &self,
        target: &WatchTarget,
        change: impl FnOnce(&mut ByName),
        is_served: Option<bool>,
    ) {
        let mut objects = self.testkube.borrow_mut();
        if objects.cache.get_mut(target).map(change).is_some() {
            objects.listed.extend(is_served.map(|is_served| (target.clone(), is_served)));
            self.is_outdated.set(true);
            self.wake.notify_one();
        }
    }

    pub(crate) fn observe_testkube(&self, target: &WatchTarget, object: &Value, is_gone: bool) {
        let change = |objects: &mut ByName| {
            let mut cache = object.clone();
            cache.remove(&["status"]);
            cache.remove(&["metadata", "managedFields"]);
            cache.remove(&["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"]);
            drop(if is_gone {
                objects.remove(object.name())
            } else {
                objects.insert(object.name().to_owned(), cache)
            });
        };
        self.update_testkube_cache(target, change, None);
    }

    pub(crate) fn testkube_tasks(&self) -> Vec<Rc<Task>> {
        let objects = self.testkube.borrow();
        let mut tasks = BTreeMap::new();
        for namespace in self.config.testkube.namespaces.iter().filter(|namespace| objects.has(namespace)) {
            for trigger in
                objects.all(TRIGGER, namespace).filter(|trigger| !trigger["spec"]["disabled"].bool())
            {
                let name = format!("{}{}", PREFIXES[0], trigger.full_name());
                tasks.insert(name.clone(), self.triggered(name, trigger, &objects));
            }

            for workflow in objects.all(WORKFLOW, namespace) {
                let used = |template: &&Value| {
                    workflow["spec"]["use"]
                        .items()
                        .iter()
                        .any(|named| named["name"].str().replace('/', "--") == template.name())
                };
                let events = objects
                    .all(TEMPLATE, namespace)
                    .filter(used)
                    .chain([workflow])
                    .flat_map(|of| of["spec"]["events"].items());
                for cronjob in events.filter_map(|event| event.get("cronjob")) {
                    // The same schedule may appear twice with different parameters.
                    let name = format!(
                        "{}{}/{}",
                        PREFIXES[1],
                        workflow.full_name(),
                        &digest(&json::to_string(cronjob))[..6]
                    );
                    tasks.insert(name.clone(), self.scheduled(name, workflow, cronjob, &objects));
                }
            }
        }

        let is_testkube_task = |component: &str| PREFIXES.iter().any(|prefix| component.starts_with(prefix));
        self.problems
            .borrow_mut()
            .retain(|component, _| !is_testkube_task(component) || tasks.contains_key(component));
        let too_many = EngineError::TooManyTasks { limit: TASKS_MAX };
        self.track_problem("Testkube", (tasks.len() <= TASKS_MAX).then_some(()).ok_or(too_many));

        tasks
            .into_iter()
            .take(TASKS_MAX)
            .filter_map(|(name, task)| self.track_problem(&name, task).map(Rc::new))
            .collect()
    }

    fn triggered(
        &self,
        name: String,
        object: &Value,
        objects: &TestkubeObjects,
    ) -> Result<Task, TestkubeError> {
        let spec = &object["spec"];
        let triggers = trigger::read(&name, object)?;
        let wanted = &spec["testSelector"];
        let namespace =
            wanted["namespace"].as_str().filter(|name| !name.is_empty()).unwrap_or(object.namespace());
        if !self.config.testkube.namespaces.iter().any(|taken| taken == namespace) {
            return Err(TestkubeError::NamespaceNotEnabled { namespace: namespace.to_owned() });
        }
        let pattern = trigger::pattern(wanted, "name")?;
        let selector = trigger::selector(&wanted["labelSelector"])?;
        let is_wanted = |workflow: &&Value| {
            pattern.as_ref().is_some_and(|pattern| pattern.is_match(workflow.name()))
                || !selector.is_everything() && selector.matches(workflow.labels())
        };
        let workflows: Vec<Value> = objects.all(WORKFLOW, namespace).filter(is_wanted).cloned().collect();
        if workflows.is_empty() {
            return Err(TestkubeError::NoWorkflow { namespace: namespace.to_owned() });
        }
        let concurrency = match spec["concurrencyPolicy"].str() {
            "" | "allow" => Concurrency::Queue,
            "forbid" => Concurrency::Forbid,
            "replace" => Concurrency::Replace,
            other => {
                return Err(TestkubeError::UnknownConcurrencyPolicy { policy: other.to_owned() });
            }
        };
        Ok(Task { triggers, concurrency, ..self.task_of(name, workflows, parameters::read(spec)?, objects) })
    }

    fn scheduled(
        &self,
        name: String,
        workflow: &Value,
        cronjob: &Value,
        objects: &TestkubeObjects,
    ) -> Result<Task, TestkubeError> {
        let cron = Cron::new(cronjob["cron"].str(), cronjob["timezone"].as_str().unwrap_or("UTC"), true)?;
        let given = cronjob["config"].entries().map(|(name, value)| {
            (name.as_str().to_owned(), vec![TemplatePart::Text(crate::trigger::plain(value))])
        });
        Ok(Task { cron: Some(cron), ..self.task_of(name, vec![workflow.clone()], given.collect(), objects) })
    }

    /// Creates a task that runs workflows of one namespace in sequence.
    fn task_of(
        &self,
        name: String,
        mut workflows: Vec<Value>,
        variables: Vec<(String, Vec<TemplatePart>)>,
        objects: &TestkubeObjects,
    ) -> Task {
        let namespace = workflows[0].namespace().to_owned();
        let mut command = vec!["workflow".to_owned(), "run".to_owned(), format!("--namespace={namespace}")];
        command.extend(self.config.testkube.options.iter().cloned());
        command.extend(workflows.iter().map(|workflow| format!("--only={}", workflow.name())));
        command.extend(variables.iter().map(|(name, _)| format!("--config={name}=$({name})")));
        let timeout = workflows.iter().map(|workflow| TIMEOUT + longest(&workflow["spec"])).sum();

        // Testkube also passes undeclared parameters, and exposes the event as environment variables.
        for workflow in &mut workflows {
            let names = variables
                .iter()
                .map(|(name, _)| name.as_str())
                .filter(|name| name.starts_with("WATCHER_EVENT_"));
            let added = names.map(|name| value!({"name": name, "value": format!("{{{{ config.{name} }}}}")}));
            let all: Value =
                added.chain(workflow["spec"]["container"]["env"].items().iter().cloned()).collect();
            workflow.set(&["spec", "container", "env"], all);
            for (name, _) in &variables {
                if workflow["spec"]["config"][name.as_str()].is_null() {
                    workflow.set(&["spec", "config", name], value!({"type": "string", "default": ""}));
                }
            }
        }

        // The list grows while it is read, because the objects that a workflow uses may use others.
        let mut done = 0;
        while let Some(next) = workflows.get(done).cloned() {
            objects.add_used(&next["spec"], &namespace, &mut workflows);
            done += 1;
        }

        Task {
            name,
            command,
            variables,
            workflows,
            cron: None,
            triggers: Vec::new(),
            thresholds: Thresholds::default(),
            notify: Notify::Incidents,
            concurrency: Concurrency::Queue,
            timeout,
            kill_on_low_memory: false,
        }
    }
}

/// Returns the longest duration that a workflow's own timeouts allow.
fn longest(spec: &Value) -> Duration {
    // A step's timeout applies to each attempt.
    let steps = spec["steps"].items().iter().filter_map(|step| {
        let attempts = step["retry"]["count"].int().clamp(0, u16::MAX.into()) as u32 + 1;
        Some(GoDuration::parse(step["timeout"].str()).ok()?.to_std() * attempts)
    });
    let deadline = spec["job"]["activeDeadlineSeconds"].int().clamp(0, i32::MAX.into());
    steps.sum::<Duration>().max(Duration::from_secs(deadline as u64))
}
