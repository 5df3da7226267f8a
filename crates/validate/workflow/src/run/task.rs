//! Resolves container specs into commands, environment variables and volumes.

use super::ConfigSource;
use super::error::StepError;
use super::sandbox::{ContainerTask, Sandbox};
use crate::expression::{EvalError, Scope, render, text};
use crate::fields::CONTAINER;
use crate::interpolate::interpolate;
use object::{Value, value};

/// Evaluates all expressions of a container and reads its environment variables.
pub(crate) fn task(
    container: &Value,
    scope: &Scope,
    config: &ConfigSource,
) -> Result<ContainerTask, StepError> {
    let mut scope = scope.clone();
    scope.close_prefix("env.");
    let mut env = Vec::new();
    let mut set = |scope: &mut Scope, name: String, value: String| {
        scope.set(format!("env.{name}"), value.as_str());
        env.retain(|(known, _)| *known != name);
        env.push((name, value));
    };
    for source in container["envFrom"].items() {
        for (field, kind) in [("secretRef", "Secret"), ("configMapRef", "ConfigMap")] {
            let from = &source[field];
            if let Some(name) = from["name"].as_str() {
                let whole = config.get_all(kind, name);
                let whole = whole
                    .or(from["optional"].bool().then(Value::map))
                    .ok_or_else(|| StepError::EnvSourceUnreadable { kind, name: name.to_owned() })?;
                for (key, value) in whole.entries() {
                    set(&mut scope, source["prefix"].str().to_owned() + key.as_str(), text(value));
                }
            }
        }
    }
    for variable in container["env"].items() {
        let value = match &variable["valueFrom"] {
            Value::Null => render(variable["value"].str(), &scope)?,
            // As in Testkube, a missing source yields an empty value.
            from => value_from(from, config, &scope).unwrap_or_default(),
        };
        redact::learn_variable(variable["name"].str(), &value);
        set(&mut scope, variable["name"].str().to_owned(), value);
    }
    scope.set("workingDir", container["workingDir"].str());
    let mut rest = Value::map();
    for (field, _) in CONTAINER.fields().filter(|(field, _)| !["env", "envFrom"].contains(field)) {
        rest.set_or_omit(&[field], container[*field].clone());
    }
    let shell = container["shell"].as_str();
    let container = render_all(&interpolate(&rest, &CONTAINER, &scope)?)?;
    let list = |name: &str| container[name].as_list().map(|list| list.iter().map(text).collect::<Vec<_>>());
    let shell = shell.map(|script| render(script, &scope)).transpose()?;
    let directory = container["workingDir"].str().to_owned();
    Ok(ContainerTask { shell, command: list("command"), args: list("args"), env, directory, container })
}

/// Resolves an `EnvVarSource`.
pub(crate) fn value_from(from: &Value, config: &ConfigSource, scope: &Scope) -> Option<String> {
    let at = |field: &str, kind: &str| {
        let reference = &from[field];
        config.get(kind, reference["name"].as_str()?, reference["key"].str())
    };
    let of_pod = || match from["fieldRef"]["fieldPath"].as_str()? {
        "metadata.namespace" => Some(scope.text("namespace")),
        "metadata.name" => Some(scope.text("execution.name")),
        _ => None,
    };
    at("secretKeyRef", "Secret").or_else(|| at("configMapKeyRef", "ConfigMap")).or_else(of_pod)
}

fn render_all(value: &Value) -> Result<Value, EvalError> {
    match value {
        Value::Str(text) => render(text, &Scope::default()).map(Value::from),
        Value::List(list) => list.iter().map(render_all).collect(),
        Value::Map(map) => map.iter().map(|(key, value)| Ok((key.clone(), render_all(value)?))).collect(),
        other => Ok(other.clone()),
    }
}

/// Returns the `volumeMounts` of all containers. Fails if one refers to a volume that the pod does not have.
pub(crate) fn volumes(spec: &Value) -> Result<Vec<Value>, StepError> {
    let mut mounts = Vec::new();
    collect_mounts(spec, &mut mounts);
    let volumes = spec["pod"]["volumes"].items();
    for mount in &mounts {
        let name = &mount["name"];
        if !volumes.iter().any(|volume| volume["name"] == *name)
            && !spec["pvcs"].entries().any(|_| name.str().contains("pvcs."))
        {
            return Err(StepError::UnknownVolume { name: name.clone() });
        }
    }
    Ok(mounts)
}

fn collect_mounts(value: &Value, mounts: &mut Vec<Value>) {
    for (key, value) in value.entries() {
        if key.as_str() == "volumeMounts" {
            mounts.extend(value.items().iter().cloned());
        } else if !["services", "parallel"].contains(&key.as_str()) {
            collect_mounts(value, mounts);
        }
    }
    value.items().iter().for_each(|item| collect_mounts(item, mounts));
}

/// Writes the files of Secret and ConfigMap volumes, unless the sandbox mounts real volumes.
pub(crate) fn populate_volumes(
    spec: &Value,
    sandbox: &dyn Sandbox,
    config: &ConfigSource,
) -> Result<(), StepError> {
    if sandbox.has_volumes() {
        return Ok(());
    }
    let mut mounts = Vec::new();
    collect_mounts(spec, &mut mounts);
    for mount in mounts {
        let volume = spec["pod"]["volumes"].items().iter().find(|volume| volume["name"] == mount["name"]);
        let volume = volume.cloned().unwrap_or_else(|| value!({}));
        let named = [
            ("Secret", volume["secret"]["secretName"].as_str()),
            ("ConfigMap", volume["configMap"]["name"].as_str()),
        ];
        for (kind, name) in named {
            let Some(name) = name else { continue };
            let whole = config.get_all(kind, name);
            for (key, value) in whole
                .ok_or_else(|| StepError::VolumeSourceUnreadable { kind, name: name.to_owned() })?
                .entries()
            {
                sandbox.files().write(
                    &format!("{}/{}", mount["mountPath"].str(), key.as_str()),
                    text(value).as_bytes(),
                    0o644,
                )?;
            }
        }
    }
    Ok(())
}
