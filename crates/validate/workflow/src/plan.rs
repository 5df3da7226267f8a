//! The execution plan: a workflow with its templates and parameters expanded, as a tree of steps.

use crate::error::{FieldError, ParameterError, PlanError};
use crate::expression::{Expression, Scope};
use crate::fields::SPEC;
use crate::interpolate::interpolate;
use crate::library::{Library, Manifest};
use crate::merge::{TemplateExpander, merge};
use crate::parameters::{self, Arguments};
use object::{Value, value};
use std::collections::BTreeSet;

/// How many characters of a script's first line are used as the name of an unnamed step.
const TITLE_LENGTH: usize = 60;

#[derive(Clone, Debug, Default)]
pub struct Step {
    /// The identifier in `step.ID.…` variables.
    pub id: String,
    /// The display name, which may contain expressions.
    pub name: String,
    /// The condition for running. Without one, the step runs if the preceding steps passed.
    pub condition: Option<String>,
    /// The container settings, whose environment variables the conditions can use.
    pub container: Value,
    /// Whether the step is expected to fail.
    pub is_negative: bool,
    /// Whether a failure of the step is only a warning.
    pub is_optional: bool,
    /// Whether the step waits to be resumed before it starts.
    pub is_paused: bool,
    pub retry: Option<Retry>,
    /// A duration, which may contain expressions.
    pub timeout: Option<String>,
    /// The actions in execution order.
    pub actions: Vec<Action>,
}

/// The retry policy of a step.
#[derive(Clone, Debug)]
pub struct Retry {
    /// The number of attempts after the first.
    pub count: u32,
    /// The condition that ends the retries.
    pub until: String,
}

/// One action of a step.
#[derive(Clone, Debug)]
pub enum Action {
    Delay(String),
    /// Fetches content: `git`, `files` and `tarball`.
    Content(Value),
    /// Starts services, which are stopped when the step ends.
    Services(Value),
    /// Runs a command in a container.
    Run(Value),
    /// Runs other workflows.
    Execute(Value),
    /// Runs workers in parallel, each in its own sandbox.
    Parallel(Value),
    /// Runs nested steps.
    Steps(Vec<Step>),
    /// Saves artifacts.
    Artifacts(Value),
}

/// A workflow that is ready to run.
#[derive(Clone, Debug)]
pub struct Plan {
    pub name: String,
    /// The spec, with every expression evaluated that does not depend on the run.
    pub spec: Value,
    /// One step for `setup` and `steps`, and a second for `after` if there is any.
    pub root: Vec<Step>,
}

impl Plan {
    /// Binds the parameters, expands the templates and builds the steps. The values of `overrides` are
    /// literal text, even if they contain braces.
    pub fn new(
        library: &Library,
        workflow: &Manifest,
        overrides: &[(String, Value)],
        scope: &Scope,
    ) -> Result<Self, PlanError> {
        let declared: Vec<&str> =
            workflow.value["spec"]["config"].entries().map(|(name, _)| name.as_str()).collect();
        for (name, _) in overrides.iter().filter(|(name, _)| !workflow.takes_parameter(name)) {
            // A misspelled name would silently leave the default in effect.
            if document::nearest(name, &declared).is_some() {
                let known = declared.iter().map(|name| (*name).to_owned()).collect();
                return Err(PlanError::Parameters(vec![ParameterError::Unknown {
                    name: name.clone(),
                    known,
                }]));
            }
            tracing::warn!("workflow {} does not use the parameter {name}", workflow.name);
        }

        // Of several values for one name, the last wins.
        let mut arguments = Arguments::new();
        for (name, value) in overrides {
            arguments.insert(name, Expression::Value(value.clone()));
        }

        let mut scope = scope.clone();
        scope.require_parameters();
        Self::expand(library, workflow, arguments, scope)
    }

    /// Plans a workflow whose caller is not known, to find its errors. Parameters without a default stay open.
    pub fn check(library: &Library, workflow: &Manifest) -> Result<(), PlanError> {
        let required = workflow.value["spec"]["config"]
            .entries()
            .filter(|(_, parameter)| parameter["default"].is_null());
        let arguments = required
            .map(|(name, _)| (name.as_str(), Expression::Name(parameters::variable(name.as_str()))))
            .collect();
        Self::expand(library, workflow, arguments, Scope::default()).map(drop)
    }

    fn expand(
        library: &Library,
        workflow: &Manifest,
        arguments: Arguments<'_>,
        scope: Scope,
    ) -> Result<Self, PlanError> {
        let mut scope = scope
            .with("workflow.name", workflow.name.as_str())
            .with("workflow.labels", workflow.value["metadata"]["labels"].clone());
        for (label, text) in workflow.value["metadata"]["labels"].entries() {
            scope.set(format!("labels.{}", label.as_str().replace(['.', '-', '/'], "_")), text.clone());
        }

        let spec = &workflow.value["spec"];
        let own = parameters::bind(&spec["config"], arguments, &scope)?;
        let spec = interpolate(spec, &SPEC, &own)?;
        let spec = TemplateExpander { library, scope: &scope }.spec(&spec)?;
        let spec = with_tags(spec)?;
        let root = Self::build_steps(&spec, &Value::Null)?;
        Ok(Self { name: workflow.name.clone(), spec, root })
    }

    /// Builds the steps of a workflow spec. `container` holds the defaults for all its containers.
    pub fn build_steps(spec: &Value, container: &Value) -> Result<Vec<Step>, PlanError> {
        let mut builder = StepBuilder { ids: BTreeSet::new() };
        let main = value!({
            "name": "", "content": spec["content"].clone(), "services": spec["services"].clone(),
            "container": spec["container"].clone(), "setup": spec["setup"].clone(), "steps": spec["steps"].clone(),
        });
        let mut steps = vec![builder.step(&main, container)?];
        if !spec["after"].items().is_empty() {
            let after = value!({"condition": "always", "container": spec["container"].clone(), "steps": spec["after"].clone()});
            steps.push(builder.step(&after, container)?);
        }
        Ok(steps)
    }

    /// Builds the steps of one worker of a `parallel` step. Its own actions come first; the rest is as in a
    /// workflow.
    pub fn worker_steps(parallel: &Value) -> Result<Vec<Step>, PlanError> {
        let mut own = Value::map();
        for field in [
            "negative",
            "optional",
            "paused",
            "retry",
            "timeout",
            "delay",
            "shell",
            "run",
            "execute",
            "artifacts",
        ] {
            own.set_or_omit(&[field], parallel[field].clone());
        }

        let is_setting = |field: &str| ["optional", "retry", "timeout"].contains(&field);
        if own.entries().any(|(field, _)| !is_setting(field.as_str())) {
            let steps: Value = [own].into_iter().chain(parallel["steps"].items().iter().cloned()).collect();
            return Self::build_steps(&parallel.clone().with(&["steps"], steps), &Value::Null);
        }

        // Without an action of its own, the timeout limits the worker's steps, which would otherwise pass however long they take.
        let mut steps = Self::build_steps(parallel, &Value::Null)?;
        steps[0].timeout = own["timeout"].as_str().filter(|timeout| !timeout.is_empty()).map(str::to_owned);
        Ok(steps)
    }
}

/// Substitutes `execution.tags`, which templates can add to. A tag that is not set is empty.
fn with_tags(spec: Value) -> Result<Value, FieldError> {
    if !object::json::to_string(&spec).contains("execution.tags") {
        return Ok(spec);
    }
    let mut scope = Scope::default();
    let mut known = Value::map();
    for (name, tag) in spec["execution"]["tags"].entries() {
        match parameters::evaluate_field(tag, &Scope::default())? {
            Expression::Value(tag) => {
                known.set(&[name.as_str()], tag);
            }
            late => scope.set_expression(format!("execution.tags.{name}"), late),
        }
    }
    interpolate(&spec, &SPEC, &scope.with("execution.tags", known))
}

/// Builds steps and gives them unique IDs.
struct StepBuilder {
    ids: BTreeSet<String>,
}

impl StepBuilder {
    fn steps(&mut self, list: &Value, container: &Value) -> Result<Vec<Step>, PlanError> {
        let steps = list.items().iter().enumerate();
        steps
            .map(|(at, step)| {
                self.step(step, container)
                    .map_err(|error| PlanError::InStep { number: at + 1, source: Box::new(error) })
            })
            .collect()
    }

    fn step(&mut self, step: &Value, container: &Value) -> Result<Step, PlanError> {
        let text = |name: &str| step[name].as_str().map(str::to_owned);
        let mut container = merge(container, &step["container"]);
        if let Some(directory) = text("workingDir") {
            container.set(&["workingDir"], directory);
        }

        // Relative content is stored in /data, so the commands must start there and not in the image's directory.
        let is_relative = |file: &Value| !file["path"].str().starts_with(['/', '{']);
        if container["workingDir"].is_null() && step["content"]["files"].items().iter().any(is_relative) {
            container.set(&["workingDir"], "/data");
        }

        if !step["testCases"].is_null() {
            return Err(PlanError::TestCasesUnsupported);
        }

        let actions = self.actions(step, &container)?;
        let only_saves_artifacts = matches!(actions.as_slice(), [Action::Artifacts(_)]);
        let retry = &step["retry"];
        let name = text("name").unwrap_or_else(|| title(&actions));
        Ok(Step {
            id: self.id(text("id"), &name),
            condition: text("condition").or_else(|| only_saves_artifacts.then(|| "always".to_owned())),
            is_negative: step["negative"].bool(),
            is_optional: step["optional"].bool(),
            is_paused: step["paused"].bool(),
            retry: retry["count"].as_i64().map(|count| Retry {
                count: count as u32,
                until: retry["until"].as_str().unwrap_or("passed").to_owned(),
            }),
            timeout: text("timeout").filter(|timeout| !timeout.is_empty()),
            name,
            container,
            actions,
        })
    }

    /// Returns the actions of a step in execution order, which does not depend on the order of its fields.
    fn actions(&mut self, step: &Value, container: &Value) -> Result<Vec<Action>, PlanError> {
        let text = |name: &str| step[name].as_str().map(str::to_owned);
        let mut actions = Vec::new();
        actions.extend(text("delay").map(Action::Delay));
        let mut add = |name: &str, make: fn(Value) -> Action| {
            if !step[name].is_empty() {
                actions.push(make(step[name].clone()));
            }
        };
        add("content", Action::Content);
        add("services", Action::Services);
        if let Some(Action::Content(content)) =
            actions.iter_mut().find(|action| matches!(action, Action::Content(_)))
        {
            content.set(&["container"], container.clone());
        }

        let setup = self.steps(&step["setup"], container)?;
        actions.extend((!setup.is_empty()).then_some(Action::Steps(setup)));
        if step["run"].as_map().is_some() {
            actions.push(Action::Run(merge(container, &step["run"])));
        }
        if let Some(script) = text("shell") {
            actions.push(Action::Run(merge(container, &value!({"shell": script}))));
        }
        if step["execute"].as_map().is_some() {
            actions.push(Action::Execute(step["execute"].clone()));
        }
        if step["parallel"].as_map().is_some() {
            let mut parallel = step["parallel"].clone();
            parallel.set(&["container"], merge(container, &parallel["container"]));
            actions.push(Action::Parallel(parallel));
        }

        let steps = self.steps(&step["steps"], container)?;
        actions.extend((!steps.is_empty()).then_some(Action::Steps(steps)));
        if step["artifacts"].as_map().is_some() {
            let mut artifacts = step["artifacts"].clone();
            if artifacts["workingDir"].is_null() {
                artifacts.set(&["workingDir"], container["workingDir"].clone());
            }
            actions.push(Action::Artifacts(artifacts));
        }

        Ok(actions)
    }

    fn id(&mut self, own: Option<String>, name: &str) -> String {
        let derive = || {
            let characters = name.to_lowercase();
            let characters = characters
                .chars()
                .map(|character| if character.is_ascii_alphanumeric() { character } else { '_' });
            characters.collect::<String>().trim_matches('_').to_owned()
        };
        let id = own.unwrap_or_else(derive);
        let numbered = (0..).map(|at| if at == 0 { id.clone() } else { format!("{id}_{at}") });
        let free = numbered.into_iter().find(|id| !self.ids.contains(id)).unwrap_or_default();
        self.ids.insert(free.clone());
        free
    }
}

/// Derives the name of an unnamed step from its actions.
fn title(actions: &[Action]) -> String {
    let of = |action: &Action| match action {
        Action::Delay(time) => format!("wait {time}"),
        Action::Content(_) => "fetch content".to_owned(),
        Action::Services(_) => "start services".to_owned(),
        Action::Run(container) => match container["shell"].as_str() {
            Some(script) => truncate(script.trim().lines().next().unwrap_or_default()),
            None => container["image"].str().to_owned(),
        },
        Action::Execute(_) => "run workflows".to_owned(),
        Action::Parallel(_) => "run in parallel".to_owned(),
        Action::Steps(_) => String::new(),
        Action::Artifacts(_) => "save artifacts".to_owned(),
    };
    // A delay names the step only if no other action does.
    let (waits, others): (Vec<&Action>, Vec<&Action>) =
        actions.iter().partition(|action| matches!(action, Action::Delay(_)));
    others.into_iter().chain(waits).map(of).find(|title| !title.is_empty()).unwrap_or_default()
}

fn truncate(line: &str) -> String {
    let line = redact::text(line);
    let cut: String = line.chars().take(TITLE_LENGTH).collect();
    if cut.len() < line.len() { cut + "…" } else { cut }
}
