//! Templates, put into what uses them.

use crate::expression::Names;
use crate::fields::{SERVICE, SPEC, STEP, Shape};
use crate::interpolate::fill;
use crate::library::Library;
use crate::parameters::settle;
use object::{Value, value};

/// Lists of which only the newer one counts; all others are put one after the other.
const REPLACED: [&str; 3] = ["command", "args", "paths"];
/// Maps of which only the newer one counts.
const WHOLE: [&str; 2] = ["git", "retry"];

/// Lays one value over another: maps are merged, lists follow each other, of all else the upper one counts.
pub(crate) fn merge(below: &Value, above: &Value) -> Value {
    let (Value::Map(old), Value::Map(new)) = (below, above) else {
        return if above.is_null() { below.clone() } else { above.clone() };
    };
    let mut merged = below.clone();
    if new.contains("image") {
        // Another image has other programs in it.
        for name in ["command", "args"] {
            merged.remove(&[name]);
        }
    }
    for (key, above) in new.iter() {
        let name = key.as_str();
        let value = match (old.get(name), above) {
            (Some(Value::List(_)), Value::List(_)) if REPLACED.contains(&name) => above.clone(),
            (Some(Value::List(old)), Value::List(new)) if name == "env" => {
                variables(old.as_slice(), new.as_slice())
            }
            (Some(Value::List(old)), Value::List(new)) if name == "after" => {
                new.iter().chain(old.iter()).cloned().collect()
            }
            (Some(Value::List(old)), Value::List(new)) => old.iter().chain(new.iter()).cloned().collect(),
            (Some(Value::Map(_)), Value::Map(_)) if WHOLE.contains(&name) => above.clone(),
            (Some(old), above) => merge(old, above),
            (None, above) => above.clone(),
        };
        merged.set(&[name], value);
    }
    merged
}

/// Puts variables one after the other; of equal names the last one counts.
fn variables(old: &[Value], new: &[Value]) -> Value {
    let is_renewed = |variable: &&Value| !new.iter().any(|new| new["name"] == variable["name"]);
    old.iter().filter(is_renewed).chain(new).cloned().collect()
}

/// Puts templates in.
pub(crate) struct Merger<'a> {
    pub library: &'a Library,
    /// What holds in every template.
    pub names: &'a Names,
}

impl Merger<'_> {
    /// Gives what a template says, with its parameters.
    fn template(&self, used: &Value) -> Result<Value, String> {
        let name = used["name"].str();
        let written = self.library.template(name)?;
        let spec = &written.value["spec"];
        let given: Vec<(String, Value)> =
            used["config"].entries().map(|(name, value)| (name.as_str().to_owned(), value.clone())).collect();
        let names = settle(&spec["config"], &given, self.names)
            .map_err(|error| format!("template {name}: {error}"))?;
        let mut spec = fill(spec, &SPEC, &names).map_err(|error| format!("template {name}: spec{error}"))?;
        spec.remove(&["config"]);
        spec.remove(&["events"]);
        Ok(spec)
    }

    /// Gives what several templates say together.
    fn templates(&self, value: &mut Value) -> Result<Value, String> {
        let used = value.remove(&["use"]).unwrap_or_default();
        let used = if used.as_map().is_some() { value!([used]) } else { used };
        used.items().iter().try_fold(Value::map(), |below, used| Ok(merge(&below, &self.template(used)?)))
    }

    /// Puts templates into a workflow, or into what runs in parallel like one.
    pub(crate) fn spec(&self, spec: &Value) -> Result<Value, String> {
        let mut own = spec.clone();
        let base = self.templates(&mut own)?;
        self.inner(merge(&base, &own))
    }

    /// Looks into steps and services.
    fn inner(&self, mut value: Value) -> Result<Value, String> {
        for list in ["setup", "steps", "after"] {
            if value[list].as_list().is_some() {
                let steps =
                    value[list].items().iter().map(|step| self.step(step)).collect::<Result<Value, _>>()?;
                value.set(&[list], steps);
            }
        }
        if value["services"].as_map().is_some() {
            let services = value["services"].entries().map(|(name, service)| {
                let service =
                    self.service(service).map_err(|error| format!("service {}: {error}", name.as_str()))?;
                Ok((name.clone(), service))
            });
            let services = services.collect::<Result<Value, String>>()?;
            value.set(&["services"], services);
        }
        if let Some(used) = value.remove(&["template"]) {
            // It runs by itself, before whatever else there is.
            let mut group = self.template(&used)?;
            let after = group.remove(&["after"]).unwrap_or_default();
            let steps = group["steps"].items().iter().chain(after.items()).cloned().collect::<Value>();
            group.set(&["steps"], steps);
            keep_step(&mut group);
            let setup = value["setup"].items().iter().cloned().chain([self.inner(group)?]).collect::<Value>();
            value.set(&["setup"], setup);
        }
        if value["parallel"].as_map().is_some() {
            let parallel = self.spec(&value["parallel"])?;
            value.set(&["parallel"], parallel);
        }
        Ok(value)
    }

    fn step(&self, step: &Value) -> Result<Value, String> {
        let mut own = step.clone();
        let mut base = self.templates(&mut own).map_err(|error| told(step, &error))?;
        // What would come after a workflow comes after the step's own.
        let after = base.remove(&["after"]).unwrap_or_default();
        keep_step(&mut base);
        let mut merged = merge(&base, &own);
        if !after.items().is_empty() {
            let steps = merged["steps"].items().iter().chain(after.items()).cloned().collect::<Value>();
            merged.set(&["steps"], steps);
        }
        self.inner(merged).map_err(|error| told(step, &error))
    }

    fn service(&self, service: &Value) -> Result<Value, String> {
        let mut own = service.clone();
        let mut base = self.templates(&mut own)?;
        if let Some(list) =
            ["setup", "steps", "after", "services"].iter().find(|list| !base[**list].is_empty())
        {
            return Err(format!("a service cannot use a template that has {list}"));
        }
        let container = merge(
            &base.remove(&["container"]).unwrap_or_default(),
            &own.remove(&["container"]).unwrap_or_default(),
        );
        keep(&mut base, &SERVICE);
        Ok(merge(&merge(&base, &container), &own))
    }
}

/// Leaves out what a step has not, such as the settings of the pod.
fn keep_step(value: &mut Value) {
    keep(value, &STEP);
}

fn keep(value: &mut Value, shape: &Shape) {
    let strange: Vec<String> = value
        .entries()
        .map(|(key, _)| key.as_str().to_owned())
        .filter(|name| shape.kind(name).is_none())
        .collect();
    for name in strange {
        value.remove(&[&name]);
    }
}

fn told(step: &Value, error: &str) -> String {
    match step["name"].as_str() {
        Some(name) if !error.starts_with("step ") => format!("step {name:?}: {error}"),
        _ => error.to_owned(),
    }
}
