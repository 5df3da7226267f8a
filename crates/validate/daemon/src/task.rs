//! Tasks and their configuration file.

use crate::incident::Thresholds;
use crate::notify::Receiver;
use crate::runner::RunError;
use crate::schedule::Cron;
use crate::testkube::TestkubeOptions;
use crate::trigger::{self, Trigger};
use document::{Document, Node, Read};
use object::JsonPath;
use object::{Key, Time, Value, json, names};
use regex::{Captures, Regex};
use report::Code;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::LazyLock;
use std::time::Duration;

pub(crate) const TASKS_MAX: usize = 10_000;
const KEEP_MAX: i64 = 10_000;
pub(crate) const TIMEOUT: Duration = Duration::from_hours(1);

/// The fields of the triggering object that a command may use as variables.
const VARIABLES: [(&str, &str); 3] =
    [("KIND", ".kind"), ("NAMESPACE", ".metadata.namespace"), ("NAME", ".metadata.name")];

static VARIABLE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\$\(([\w.-]+)\)").expect("it is a pattern"));

/// The server's tasks and notification receivers.
#[derive(Debug)]
pub struct Config {
    pub(crate) tasks: Vec<Rc<Task>>,
    pub(crate) receivers: Vec<Receiver>,
    /// The cluster's name in notifications and the web UI.
    pub(crate) cluster: String,
    /// The external URL of the web UI.
    pub(crate) url: String,
    /// The number of concurrent runs.
    pub(crate) parallel: usize,
    /// The number of runs that are kept per task.
    pub(crate) keep: i64,
    /// The age at which runs and resolved findings are deleted.
    pub(crate) keep_days: Option<i64>,
    /// The default for tasks that run frequently.
    pub(crate) thresholds: Thresholds,
    /// Whether receivers get a message when a firing incident has a new cause.
    pub(crate) sends_updates: bool,
    /// The codes whose warnings open no incident.
    pub(crate) quiet_warnings: Vec<Code>,
    pub testkube: TestkubeOptions,
}

/// The error of a callback in [`ParseContext`]. It is reported with its position in the file.
pub type CallbackError = Box<dyn std::error::Error>;

/// Callbacks that [`Config::parse`] needs from the command line.
#[derive(Clone, Copy)]
pub struct ParseContext<'a> {
    /// Validates a task's command and returns it as it will be run.
    pub check_command: &'a dyn Fn(Vec<String>) -> Result<Vec<String>, CallbackError>,
    /// Resolves `env:NAME` or `file:PATH`.
    pub resolve_secret: &'a dyn Fn(&str) -> Result<redact::Secret, CallbackError>,
}

/// A command with its schedule and triggers.
#[derive(Debug)]
pub(crate) struct Task {
    pub name: String,
    pub command: Vec<String>,
    /// The templates for `$(NAME)` in the command.
    pub variables: Vec<(String, Vec<TemplatePart>)>,
    /// Workflows and templates from the cluster.
    pub workflows: Vec<Value>,
    pub cron: Option<Cron>,
    pub triggers: Vec<Rc<Trigger>>,
    pub concurrency: Concurrency,
    pub timeout: Duration,
    pub kill_on_low_memory: bool,
    pub thresholds: Thresholds,
    pub notify: Notify,
}

/// What a task's results become, apart from its history in the web UI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notify {
    /// One incident for each object that has a problem.
    Incidents,
    /// One incident while the decision is not "Go".
    Decision,
    /// No incidents and no metrics.
    Never,
}

/// A part of a variable's value.
#[derive(Clone, Debug)]
pub(crate) enum TemplatePart {
    Text(String),
    Field(JsonPath),
    /// The object's kind in lowercase.
    Resource,
}

impl TemplatePart {
    /// Creates a part from a constant path, which must be valid.
    pub(crate) fn field(path: &str) -> Self {
        Self::Field(JsonPath::parse(path).expect("it is a path"))
    }
}

/// The policy for a task that becomes due while it is running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Concurrency {
    Queue,
    Forbid,
    Replace,
}

impl Task {
    /// Returns the variables' values for an object, as the JSON that is stored.
    pub(crate) fn variables_of(&self, object: &Value) -> String {
        if self.variables.is_empty() {
            return String::new();
        }
        let text = |piece: &TemplatePart| match piece {
            TemplatePart::Text(text) => text.clone(),
            TemplatePart::Resource => object["kind"].str().to_lowercase(),
            TemplatePart::Field(path) => trigger::text_at(path, object).unwrap_or_default(),
        };
        let values = self.variables.iter();
        let values = values
            .map(|(name, pieces)| (Key::new(name), Value::from(pieces.iter().map(text).collect::<String>())));
        json::to_string(&values.collect())
    }

    /// Returns whether the command depends on the triggering object.
    pub(crate) fn needs_event(&self) -> bool {
        self.variables
            .iter()
            .flat_map(|(_, pieces)| pieces)
            .any(|piece| !matches!(piece, TemplatePart::Text(_)))
    }

    /// Returns the scope of a run. A run can resolve only findings of earlier runs with the same scope.
    pub(crate) fn scope(&self, variables: &str) -> String {
        if self.workflows.is_empty() {
            return variables.to_owned();
        }
        // Every TestTrigger passes its object, but that affects the scope only if the trigger's own
        // parameters use it.
        let own = self.variables.iter().filter(|(name, _)| !name.starts_with("WATCHER_EVENT_"));
        if !own.flat_map(|(_, pieces)| pieces).any(|piece| matches!(piece, TemplatePart::Field(_))) {
            return String::new();
        }
        let values = json::parse(variables.as_bytes()).unwrap_or_default();
        ["RESOURCE", "NAMESPACE", "NAME"]
            .map(|name| values[format!("WATCHER_EVENT_{name}").as_str()].str())
            .join("/")
    }

    /// Describes the schedule and the triggers.
    pub(crate) fn when(&self) -> Vec<String> {
        let schedule = self
            .cron
            .iter()
            .map(|cron| cron.text.clone() + if cron.runs_missed { "" } else { ", skipped if missed" });
        let triggers = self.triggers.iter().map(|trigger| match trigger.target.namespace.as_str() {
            _ if trigger.is_upgrade() => "cluster upgraded".to_owned(),
            _ if trigger.is_installation() => "task installed".to_owned(),
            "" => format!("{} {}", trigger.target.kind, trigger.event.name),
            namespace => format!("{} {} in {namespace}", trigger.target.kind, trigger.event.name),
        });
        let all: Vec<String> = schedule.chain(triggers).collect();
        if all.is_empty() { vec!["manual only".to_owned()] } else { all }
    }

    /// Returns the command with its variables substituted.
    pub(crate) fn command_with(&self, variables: &str) -> Result<Vec<String>, RunError> {
        let values = json::parse(variables.as_bytes()).unwrap_or_default();
        let fill = |word: &String| {
            let filled =
                VARIABLE.replace_all(word, |found: &Captures<'_>| values[&found[1]].str().to_owned());
            if filled.starts_with('-') && !word.starts_with('-') {
                return Err(RunError::ValueLooksLikeOption {
                    value: filled.into_owned(),
                    template: word.clone(),
                });
            }
            Ok(filled.into_owned())
        };
        self.command.iter().map(fill).collect()
    }

    fn read(node: &Node<'_>, context: ParseContext<'_>) -> Read<Self> {
        let mut fields = node.fields()?;
        let name = read_name(&fields.require("name")?)?;
        let run = fields.require("run")?;
        let command: Vec<String> = run.items()?.iter().map(trigger::scalar).collect::<Read<_>>()?;

        let used: BTreeSet<String> = command
            .iter()
            .flat_map(|word| VARIABLE.captures_iter(word))
            .map(|found| found[1].to_owned())
            .collect();
        let variable = |name: String| match VARIABLES.iter().find(|(known, _)| *known == name) {
            Some((_, path)) => Ok((name, vec![TemplatePart::field(path)])),
            None => Err(run.error(document::unknown("variable", &name, &VARIABLES.map(|(name, _)| name)))),
        };

        let mut triggers = Vec::new();
        for node in fields.or("triggers", Vec::new(), Node::items)? {
            triggers.extend(Trigger::read(&name, &node)?.into_iter().map(Rc::new));
        }

        let policies = [
            ("queue", Concurrency::Queue),
            ("forbid", Concurrency::Forbid),
            ("replace", Concurrency::Replace),
        ];
        let notified =
            [("incidents", Notify::Incidents), ("decision", Notify::Decision), ("never", Notify::Never)];
        let task = Self {
            name,
            command: (context.check_command)(command).map_err(|error| run.error(error.to_string()))?,
            variables: used.into_iter().map(variable).collect::<Read<_>>()?,
            workflows: Vec::new(),
            cron: Cron::read(&mut fields)?,
            triggers,
            concurrency: fields.or("concurrency", Concurrency::Queue, |node| node.word(&policies))?,
            timeout: fields.or("timeout", TIMEOUT, Node::duration)?,
            kill_on_low_memory: fields.or("killOnLowMemory", false, Node::bool)?,
            thresholds: Thresholds::read(&mut fields)?,
            notify: fields.or("notify", Notify::Incidents, |node| node.word(&notified))?,
        };
        fields.finish()?;

        let lacks_object =
            task.triggers.iter().any(|trigger| trigger.is_upgrade() || trigger.is_installation());
        if task.needs_event() && (task.cron.is_some() || lacks_object) {
            return Err(
                run.error("$(KIND), $(NAMESPACE) and $(NAME) need a triggering object, but a schedule, an upgrade or an installation has none; use a separate task for it")
            );
        }
        if task.timeout.is_zero() {
            return Err(node.error("timeout must be greater than 0"));
        }

        Ok(task)
    }
}

pub(crate) fn read_name(node: &Node<'_>) -> Read<String> {
    let name = node.text()?;
    if !names::dns1123_label_errors(name).is_empty() {
        return Err(
            node.error(format!("invalid name {name:?}; use up to 63 lowercase letters, digits and hyphens"))
        );
    }
    Ok(name.to_owned())
}

/// Reads a name in which `*` matches any text.
pub(crate) fn read_pattern(node: &Node<'_>) -> Read<Regex> {
    let pattern = regex::escape(node.text()?).replace(r"\*", ".*");
    Regex::new(&format!("^{pattern}$")).map_err(|error| node.error(error.to_string()))
}

fn read_codes(node: &Node<'_>) -> Read<Vec<Code>> {
    let mut codes = Vec::new();
    for item in node.items()? {
        let text = item.text()?;
        let unknown = || item.error(format!("unknown finding code {text:?}; `seaworthy codes` lists them"));
        codes.push(Code::parse(text).ok_or_else(unknown)?);
    }
    Ok(codes)
}

/// Reads a list whose items must have unique names.
fn named<T>(nodes: &[Node<'_>], read: impl Fn(&Node<'_>) -> Read<T>, name: fn(&T) -> &str) -> Read<Vec<T>> {
    if let Some(node) = nodes.get(TASKS_MAX) {
        return Err(node.error(format!(
            "the list has more than {TASKS_MAX} items; split the file among several servers"
        )));
    }
    let mut names = BTreeSet::new();
    let one = |node: &Node<'_>| {
        let item = read(node)?;
        if !names.insert(name(&item).to_owned()) {
            return Err(node.error(format!("duplicate name {:?}; names must be unique", name(&item))));
        }
        Ok(item)
    };
    nodes.iter().map(one).collect()
}

impl Config {
    /// Parses a file with `kind: Tasks`.
    pub fn parse(file: &str, text: &str, context: ParseContext<'_>) -> Read<Self> {
        let (document, value) = Document::parse(file, text)?;
        let mut fields = document.root(&value).fields()?;
        fields.header("Tasks")?;
        let tasks = fields.require("tasks")?.items()?;
        let receivers = fields.or("notifications", Vec::new(), Node::items)?;
        let tasks = named(&tasks, |node| Task::read(node, context).map(Rc::new), |task| &task.name)?;
        let names: Vec<&str> = tasks.iter().map(|task| task.name.as_str()).collect();
        let keep_days = fields.maybe("keepDays", |node| node.int(1, 3_650))?;
        let config = Self {
            receivers: named(
                &receivers,
                |node| Receiver::read(node, context, &names),
                |receiver| &receiver.name,
            )?,
            tasks,
            keep_days,
            cluster: fields.or("cluster", "", Node::text)?.to_owned(),
            url: fields.or("url", "", Node::text)?.trim_end_matches('/').to_owned(),
            parallel: fields.or("parallel", 4, |node| node.int(1, 256))? as usize,
            keep: fields.or("keep", keep_days.map_or(20, |_| KEEP_MAX), |node| node.int(1, KEEP_MAX))?,
            thresholds: Thresholds::read(&mut fields)?,
            sends_updates: fields.or("updates", false, Node::bool)?,
            quiet_warnings: fields.or("quietWarnings", Vec::new(), read_codes)?,
            testkube: TestkubeOptions::default(),
        };
        fields.finish()?;
        Ok(config)
    }

    /// Describes when each task would run, for `--dry-run`.
    pub fn describe(&self, now: Time) -> String {
        let line = |task: &Rc<Task>| {
            let first = task.cron.as_ref().and_then(|cron| {
                Some(cron.zone.rfc3339(Time::from_unix_seconds(cron.first(now.unix_seconds())?)))
            });
            format!(
                "{}: {}{}\n",
                task.name,
                task.when().join("; "),
                first.map(|time| format!("; next run at {time}")).unwrap_or_default()
            )
        };
        self.tasks.iter().map(line).collect()
    }

    /// Returns whether any task needs a watch.
    pub(crate) fn watches(&self) -> bool {
        let mut triggers = self.tasks.iter().flat_map(|task| &task.triggers);
        !self.testkube.namespaces.is_empty() || triggers.any(|trigger| !trigger.is_installation())
    }
}
