//! Expands templates into the workflows, steps and services that use them.

use crate::error::PlanError;
use crate::expression::Scope;
use crate::fields::{ObjectType, SERVICE, SPEC, STEP};
use crate::interpolate::interpolate;
use crate::library::Library;
use crate::parameters;
use object::{Value, value};

/// Lists that an overlay replaces. All other lists are concatenated.
const ATOMIC_LISTS: [&str; 3] = ["command", "args", "paths"];
/// Maps that an overlay replaces.
const ATOMIC_MAPS: [&str; 2] = ["git", "retry"];

/// Merges maps recursively and concatenates lists. For any other value, the overlay wins.
pub(crate) fn merge(base_value: &Value, overlay: &Value) -> Value {
    let (Value::Map(old), Value::Map(new)) = (base_value, overlay) else {
        return if overlay.is_null() { base_value.clone() } else { overlay.clone() };
    };
    let mut merged = base_value.clone();
    if new.contains("image") {
        // The command of one image does not apply to another.
        for name in ["command", "args"] {
            merged.remove(&[name]);
        }
    }
    for (key, overlay) in new.iter() {
        let name = key.as_str();
        let value = match (old.get(name), overlay) {
            (Some(Value::List(_)), Value::List(_)) if ATOMIC_LISTS.contains(&name) => overlay.clone(),
            (Some(Value::List(old)), Value::List(new)) if name == "env" => {
                merge_env(old.as_slice(), new.as_slice())
            }
            (Some(Value::List(old)), Value::List(new)) if name == "after" => {
                new.iter().chain(old.iter()).cloned().collect()
            }
            (Some(Value::List(old)), Value::List(new)) => old.iter().chain(new.iter()).cloned().collect(),
            (Some(Value::Map(_)), Value::Map(_)) if ATOMIC_MAPS.contains(&name) => overlay.clone(),
            (Some(old), overlay) => merge(old, overlay),
            (None, overlay) => overlay.clone(),
        };
        merged.set(&[name], value);
    }
    merged
}

/// Concatenates environment variables. A new variable replaces an old one of the same name.
fn merge_env(old: &[Value], new: &[Value]) -> Value {
    let is_retained = |variable: &&Value| !new.iter().any(|new| new["name"] == variable["name"]);
    old.iter().filter(is_retained).chain(new).cloned().collect()
}

pub(crate) struct TemplateExpander<'a> {
    pub library: &'a Library,
    /// The variables that every template can use.
    pub scope: &'a Scope,
}

impl TemplateExpander<'_> {
    /// Returns the spec of a referenced template, with its parameters substituted.
    fn template(&self, used: &Value) -> Result<Value, PlanError> {
        let name = used["name"].str();
        let spec = self.library.template(name)?.value["spec"].clone();

        self.instantiate(spec, &used["config"])
            .map_err(|error| PlanError::InTemplate { name: name.to_owned(), source: Box::new(error) })
    }

    fn instantiate(&self, mut spec: Value, arguments: &Value) -> Result<Value, PlanError> {
        // A template's parameters and events do not become those of the workflow.
        let config = spec.remove(&["config"]).unwrap_or_default();
        spec.remove(&["events"]);

        let scope = parameters::bind(&config, parameters::template_arguments(arguments)?, self.scope)?;
        Ok(interpolate(&spec, &SPEC, &scope)?)
    }

    /// Removes the `use` field and returns the merged specs of its templates.
    fn templates(&self, value: &mut Value) -> Result<Value, PlanError> {
        let used = value.remove(&["use"]).unwrap_or_default();
        let used = if used.as_map().is_some() { value!([used]) } else { used };
        used.items()
            .iter()
            .try_fold(Value::map(), |base_value, used| Ok(merge(&base_value, &self.template(used)?)))
    }

    /// Expands the templates in the spec of a workflow or of a `parallel` step.
    pub(crate) fn spec(&self, spec: &Value) -> Result<Value, PlanError> {
        let mut own = spec.clone();
        let base = self.templates(&mut own)?;
        self.expand_nested(merge(&base, &own))
    }

    /// Expands the templates in nested steps and services.
    fn expand_nested(&self, mut value: Value) -> Result<Value, PlanError> {
        for list in ["setup", "steps", "after"] {
            if value[list].as_list().is_some() {
                let steps =
                    value[list].items().iter().map(|step| self.step(step)).collect::<Result<Value, _>>()?;
                value.set(&[list], steps);
            }
        }
        if value["services"].as_map().is_some() {
            let services = value["services"].entries().map(|(name, service)| {
                let service = self.service(service).map_err(|error| PlanError::InService {
                    name: name.as_str().to_owned(),
                    source: Box::new(error),
                })?;
                Ok((name.clone(), service))
            });
            let services = services.collect::<Result<Value, PlanError>>()?;
            value.set(&["services"], services);
        }
        if let Some(used) = value.remove(&["template"]) {
            // The template runs as a separate group, before the step's other actions.
            let mut group = self.template(&used)?;
            let after = group.remove(&["after"]).unwrap_or_default();
            let steps = group["steps"].items().iter().chain(after.items()).cloned().collect::<Value>();
            group.set(&["steps"], steps);
            retain_step_fields(&mut group);
            let setup =
                value["setup"].items().iter().cloned().chain([self.expand_nested(group)?]).collect::<Value>();
            value.set(&["setup"], setup);
        }
        if value["parallel"].as_map().is_some() {
            let parallel = self.spec(&value["parallel"])?;
            value.set(&["parallel"], parallel);
        }
        Ok(value)
    }

    fn step(&self, step: &Value) -> Result<Value, PlanError> {
        let mut own = step.clone();
        let mut base = self.templates(&mut own).map_err(|error| in_step(step, error))?;
        // The template's `after` steps run after the step's own.
        let after = base.remove(&["after"]).unwrap_or_default();
        retain_step_fields(&mut base);
        let mut merged = merge(&base, &own);
        if !after.items().is_empty() {
            let steps = merged["steps"].items().iter().chain(after.items()).cloned().collect::<Value>();
            merged.set(&["steps"], steps);
        }
        self.expand_nested(merged).map_err(|error| in_step(step, error))
    }

    fn service(&self, service: &Value) -> Result<Value, PlanError> {
        let mut own = service.clone();
        let mut base = self.templates(&mut own)?;
        if let Some(field) =
            ["setup", "steps", "after", "services"].into_iter().find(|field| !base[*field].is_empty())
        {
            return Err(PlanError::UnsuitableServiceTemplate { field });
        }
        let container = merge(
            &base.remove(&["container"]).unwrap_or_default(),
            &own.remove(&["container"]).unwrap_or_default(),
        );
        retain_fields(&mut base, &SERVICE);
        Ok(merge(&merge(&base, &container), &own))
    }
}

/// Removes the fields that a step does not have, such as `pod`.
fn retain_step_fields(value: &mut Value) {
    retain_fields(value, &STEP);
}

fn retain_fields(value: &mut Value, object_type: &ObjectType) {
    let unknown: Vec<String> = value
        .entries()
        .map(|(key, _)| key.as_str().to_owned())
        .filter(|name| object_type.field_type(name).is_none())
        .collect();
    for name in unknown {
        value.remove(&[&name]);
    }
}

/// Adds the name of a step to an error, unless a nested step is already named.
fn in_step(step: &Value, error: PlanError) -> PlanError {
    match step["name"].as_str() {
        Some(name) if !matches!(error, PlanError::InNamedStep { .. }) => {
            PlanError::InNamedStep { name: name.to_owned(), source: Box::new(error) }
        }
        _ => error,
    }
}
