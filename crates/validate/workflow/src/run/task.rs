//! Resolves container specs into commands, environment variables and volumes.

use super::ConfigSource;
use super::config::ConfigError;
use super::error::StepError;
use super::sandbox::{ContainerTask, Sandbox, SandboxSpec};
use crate::expression::{EvalError, Scope, absolute_path, render, text};
use crate::fields::CONTAINER;
use crate::interpolate::interpolate;
use object::{Quantity, Value, value};

/// The variable that holds the result of [`Sandbox::describe`]. No expression can spell its name.
pub(crate) const POD_VARIABLE: &str = "<pod>";

/// The fields of an `EnvVarSource` that name a key, each with the kind of its object.
const KEY_REFERENCES: [(&str, &str); 2] = [("secretKeyRef", "Secret"), ("configMapKeyRef", "ConfigMap")];

/// Evaluates all expressions of a container and reads its environment variables.
pub(crate) fn task(
    container: &Value,
    scope: &Scope,
    config: &ConfigSource,
) -> Result<ContainerTask, StepError> {
    let mut scope = scope.clone();
    scope.close_prefix("env.");
    if scope.find(POD_VARIABLE).is_none_or(|pod| pod.is_null()) {
        scope.set(POD_VARIABLE, value!({"resources": container["resources"].clone()}));
    }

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
                let entries_of_source = entries(config, kind, name, from).map_err(StepError::EnvFrom)?;
                for (key, value) in entries_of_source.entries() {
                    set(&mut scope, source["prefix"].str().to_owned() + key.as_str(), text(value));
                }
            }
        }
    }

    for variable in container["env"].items() {
        let from = &variable["valueFrom"];
        let value = if from.is_null() {
            render(variable["value"].str(), &scope)?
        } else {
            // Unlike in a pod, Testkube makes a reference optional unless it says `optional: false`.
            let is_required =
                KEY_REFERENCES.iter().any(|(field, _)| from[*field]["optional"].as_bool() == Some(false));
            match value_from(from, config, &scope) {
                Ok(value) => value.unwrap_or_default(),
                Err(error) if error.is_absent() && !is_required => String::new(),
                Err(source) => {
                    return Err(StepError::Variable { name: variable["name"].str().to_owned(), source });
                }
            }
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
    let variables = container["env"].items();
    let mut container = render_all(&interpolate(&rest, &CONTAINER, &scope)?)?;

    // The kubelet expands `subPathExpr`, so the pod needs the variables that it names.
    let mounts = container["volumeMounts"].to_string();
    for (name, value) in env.iter().filter(|(name, _)| mounts.contains(&format!("$({name})"))) {
        let declared =
            variables.iter().find(|own| own["name"] == name.as_str() && !own["valueFrom"].is_null());
        let variable = match declared {
            Some(declared) => value!({"name": name.as_str(), "valueFrom": declared["valueFrom"].clone()}),
            None => value!({"name": name.as_str(), "value": value.as_str()}),
        };
        container.push(&["env"], variable);
    }

    let list = |name: &str| container[name].as_list().map(|list| list.iter().map(text).collect::<Vec<_>>());
    let shell = shell.map(|script| render(script, &scope)).transpose()?;
    let directory = working_directory(&container);
    Ok(ContainerTask {
        shell,
        command: list("command"),
        args: list("args"),
        env,
        directory,
        container,
        inspection: None,
    })
}

fn working_directory(container: &Value) -> String {
    let directory = container["workingDir"].as_str().filter(|directory| !directory.is_empty());
    directory.map(|directory| absolute_path(directory, "/data")).unwrap_or_default()
}

/// Returns a task without evaluating anything, from which a runner can tell what container it will need.
pub(crate) fn outline(container: &Value) -> ContainerTask {
    let list = |name: &str| container[name].as_list().map(|list| list.iter().map(text).collect::<Vec<_>>());
    let mut rest = Value::map();
    for (field, _) in CONTAINER.fields().filter(|(field, _)| !["env", "envFrom"].contains(field)) {
        rest.set_or_omit(&[field], container[*field].clone());
    }
    let shell = container["shell"].as_str().map(str::to_owned);
    let directory = working_directory(container);
    ContainerTask {
        shell,
        command: list("command"),
        args: list("args"),
        env: Vec::new(),
        directory,
        container: rest,
        inspection: None,
    }
}

/// Returns all values of a Secret or ConfigMap, or none if it is absent and `reference` is optional.
fn entries(config: &ConfigSource, kind: &str, name: &str, reference: &Value) -> Result<Value, ConfigError> {
    match config.get_all(kind, name) {
        Err(error) if error.is_absent() && reference["optional"].bool() => Ok(Value::map()),
        result => result,
    }
}

/// Resolves an `EnvVarSource`. Returns `None` for a field that the pod does not have.
pub(crate) fn value_from(
    from: &Value,
    config: &ConfigSource,
    scope: &Scope,
) -> Result<Option<String>, ConfigError> {
    for (field, kind) in KEY_REFERENCES {
        if let Some(name) = from[field]["name"].as_str() {
            return config.get(kind, name, from[field]["key"].str()).map(Some);
        }
    }

    let pod = scope.find(POD_VARIABLE).unwrap_or_default();
    let of_pod = || match from["fieldRef"]["fieldPath"].as_str()? {
        path if !pod["metadata"].is_null() => pod_field(&pod, path),
        "metadata.namespace" => Some(scope.text("namespace")),
        "metadata.name" => Some(scope.text("execution.name")),
        _ => None,
    };
    let of_resources = || resource_field(&pod["resources"], &from["resourceFieldRef"]);
    Ok(of_pod().or_else(of_resources))
}

/// Resolves a `fieldRef` as the kubelet does (`podFieldSelectorRuntimeValue` in Kubernetes).
fn pod_field(pod: &Value, path: &str) -> Option<String> {
    let (path, key) = path.strip_suffix("']").and_then(|rest| rest.split_once("['")).unwrap_or((path, ""));
    let parts: Vec<&str> = path.split('.').chain((!key.is_empty()).then_some(key)).collect();
    match pod.at(&parts) {
        Value::List(addresses) => {
            Some(addresses.iter().map(|address| address["ip"].str()).collect::<Vec<_>>().join(","))
        }
        field => field.as_str().map(str::to_owned),
    }
}

/// Resolves a `resourceFieldRef`, which is rounded up to a multiple of its divisor.
fn resource_field(resources: &Value, reference: &Value) -> Option<String> {
    let (kind, name) = reference["resource"].as_str()?.split_once('.')?;
    let amount = |value: &Value| Some(Quantity::of(value).ok()?.nano_value().unsigned_abs());
    let divisor =
        reference.get("divisor").and_then(amount).filter(|divisor| *divisor > 0).unwrap_or(1_000_000_000);
    let own = resources[kind].get(name).and_then(amount).or((kind == "requests").then_some(0))?;
    Some(own.div_ceil(divisor).to_string())
}

/// Returns the final text of every string.
pub(crate) fn render_all(value: &Value) -> Result<Value, EvalError> {
    match value {
        Value::Str(text) => render(text, &Scope::default()).map(Value::from),
        Value::List(list) => list.iter().map(render_all).collect(),
        Value::Map(map) => map.iter().map(|(key, value)| Ok((key.clone(), render_all(value)?))).collect(),
        other => Ok(other.clone()),
    }
}

/// Returns the `volumeMounts` of all containers. Fails if one refers to a volume that the pod does not have.
pub(crate) fn volumes(spec: &Value, evaluate: &dyn Fn(&Value) -> Value) -> Result<Vec<Value>, StepError> {
    let mut mounts = Vec::new();
    collect_mounts(spec, &mut mounts);
    for mount in &mut mounts {
        *mount = evaluate(mount);
        let path = absolute_path(mount["mountPath"].str(), "/data");
        mount.set(&["mountPath"], path);
    }
    let volumes = spec["pod"]["volumes"].items();
    for mount in &mounts {
        let name = &mount["name"];
        if !volumes.iter().any(|volume| volume["name"] == *name) {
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
    spec: &SandboxSpec,
    sandbox: &dyn Sandbox,
    config: &ConfigSource,
) -> Result<(), StepError> {
    if sandbox.has_volumes() {
        return Ok(());
    }
    for mount in &spec.shared {
        let volume =
            spec.settings["pod"]["volumes"].items().iter().find(|volume| volume["name"] == mount["name"]);
        let volume = volume.cloned().unwrap_or_else(|| value!({}));
        let named =
            [("Secret", &volume["secret"], "secretName"), ("ConfigMap", &volume["configMap"], "name")];
        for (kind, reference, field) in named {
            let Some(name) = reference[field].as_str() else { continue };
            for (key, value) in
                entries(config, kind, name, reference).map_err(StepError::VolumeSource)?.entries()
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
