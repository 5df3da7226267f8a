//! The objects that the cluster runner creates: a Job per sandbox, and an ephemeral container and a Secret
//! per step.

use super::super::directories::SHARED_MOUNTS;
use super::super::sandbox::{ContainerTask, SandboxSpec};
use super::super::{DEFAULT_IMAGE, shell};
use super::{AGENT_CONTAINER, DEFAULT_DEADLINE_SECONDS, LABEL, PROGRAM, VOLUME_PREFIX};
use crate::fields::POD;
use crate::merge::merge;
use active_checks::USER;
use object::{ObjectExt, Value, value};

/// Returns a valid Job name.
pub(super) fn job_name(wanted: &str, run: &str) -> String {
    let sanitize = |character: char| {
        if character.is_ascii_alphanumeric() { character.to_ascii_lowercase() } else { '-' }
    };
    let characters: String = wanted.chars().map(sanitize).take(45).collect();
    let characters = characters.trim_matches('-');
    if characters.is_empty() { format!("workflow-{run}") } else { format!("{characters}-{run}") }
}

/// Collects the directories that receive content. An ephemeral container can mount only whole directories,
/// not single files.
fn collect_content_directories(value: &Value, directories: &mut Vec<String>) {
    for (key, value) in value.entries() {
        if key.as_str() == "content" {
            let files = value["files"]
                .items()
                .iter()
                .filter_map(|file| Some(file["path"].as_str()?.rsplit_once('/')?.0));
            let whole = [&value["git"]["mountPath"]]
                .into_iter()
                .chain(value["tarball"].items().iter().map(|tarball| &tarball["path"]));
            directories.extend(files.chain(whole.filter_map(Value::as_str)).map(str::to_owned));
        } else if !["services", "parallel"].contains(&key.as_str()) {
            collect_content_directories(value, directories);
        }
    }
    value.items().iter().for_each(|item| collect_content_directories(item, directories));
}

/// Returns the volume mounts that all containers of the pod have.
pub(super) fn mounts(pod: &SandboxSpec) -> Vec<Value> {
    let own = SHARED_MOUNTS.into_iter().enumerate();
    let mut mounts: Vec<Value> =
        own.map(|(at, path)| value!({"name": format!("{VOLUME_PREFIX}{at}"), "mountPath": path})).collect();
    for mount in &pod.shared {
        if !mounts.iter().any(|known| known["mountPath"] == mount["mountPath"]) {
            mounts.push(mount.clone());
        }
    }
    let mut directories = Vec::new();
    collect_content_directories(&pod.settings, &mut directories);
    directories.sort();
    for directory in directories {
        let directory = directory.trim_end_matches('/');
        let is_below = |mount: &Value| {
            let rest = directory.strip_prefix(mount["mountPath"].str().trim_end_matches('/'));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        if directory.starts_with('/') && !directory.contains("{{") && !mounts.iter().any(is_below) {
            mounts.push(value!({"name": format!("{VOLUME_PREFIX}{}", mounts.len()), "mountPath": directory}));
        }
    }
    mounts
}

/// Adds the defaults that the `restricted` Pod Security Standard requires of a container.
fn restricted(own: &Value) -> Value {
    merge(&value!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}), own)
}

pub(super) fn job(pod: &SandboxSpec, name: &str, run: &str, image: &str) -> Value {
    let settings = &pod.settings["pod"];
    let own = [
        "labels",
        "annotations",
        "activeDeadlineSeconds",
        "disableFsGroupDefaulting",
        "volumes",
        "securityContext",
        "resources",
    ];
    let mut spec = value!({
        "restartPolicy": "Never", "terminationGracePeriodSeconds": 0, "enableServiceLinks": false,
        // The agent must see a step's processes in order to kill them.
        "shareProcessNamespace": true,
        "securityContext": merge(
            &value!({"runAsNonRoot": true, "runAsUser": USER, "fsGroup": USER, "seccompProfile": {"type": "RuntimeDefault"}}),
            &settings["securityContext"],
        ),
        "containers": [{
            "name": AGENT_CONTAINER, "image": image, "imagePullPolicy": "IfNotPresent",
            "command": [PROGRAM, "workflow", "inside", "hold"],
            "securityContext": restricted(&Value::Null), "volumeMounts": mounts(pod),
            "resources": merge(&pod.settings["container"]["resources"], &settings["resources"]),
        }],
    });
    for (field, _) in POD.fields() {
        if !own.contains(field) && !settings[*field].is_null() {
            spec.set(&[field], settings[*field].clone());
        }
    }
    let mounts = mounts(pod);
    let directories = mounts.iter().filter(|mount| mount["name"].str().starts_with(VOLUME_PREFIX));
    let volumes = directories.map(|mount| value!({"name": mount["name"].clone(), "emptyDir": {}}));
    spec.set(&["volumes"], volumes.chain(settings["volumes"].items().iter().cloned()).collect::<Value>());
    let label = value!({LABEL: run});
    let seconds =
        pod.limit.and_then(|limit| i64::try_from(limit.as_secs()).ok()).unwrap_or(DEFAULT_DEADLINE_SECONDS);
    let metadata = |own: &Value| value!({"labels": merge(&own["labels"], &label), "annotations": merge(&Value::map(), &own["annotations"])});
    let mut job = value!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": metadata(&pod.settings["job"]),
        "spec": {
            "backoffLimit": 0, "ttlSecondsAfterFinished": 60, "activeDeadlineSeconds": seconds,
            "template": {"metadata": metadata(settings), "spec": spec},
        },
    });
    job.set(&["metadata", "name"], name);
    job
}

/// Returns the ephemeral container of a step, and a Secret with its command, arguments and environment.
/// Permission to read pods therefore reveals none of them.
pub(super) fn container(job: &Value, mounts: &[Value], task: &ContainerTask, name: &str) -> (Value, Value) {
    let own = &task.container;
    let secret_name = format!("{}-{name}", job.name());
    let (mut texts, mut env) = (Value::map(), Vec::new());
    let mut add_env = |variable: &str, text: &str| {
        let key = format!("text-{}", env.len());
        texts.set(&[&key], text);
        env.push(value!({"name": variable, "valueFrom": {"secretKeyRef": {"name": secret_name.as_str(), "key": key}}}));
    };
    for (variable, text) in &task.env {
        add_env(variable, text);
    }
    let mut words = |kind: &str, words: &[String]| -> Value {
        let word = |(at, word): (usize, &String)| {
            let variable = format!("SEAWORTHY_{kind}_{at}");
            add_env(&variable, word);
            Value::from(format!("$({variable})"))
        };
        words.iter().enumerate().map(word).collect()
    };
    let mut container = value!({
        "name": name, "image": own["image"].as_str().unwrap_or(DEFAULT_IMAGE),
        "securityContext": restricted(&own["securityContext"]), "terminationMessagePolicy": "FallbackToLogsOnError",
    });
    let script = task.shell.as_ref().map(|script| shell::argv(script).to_vec());
    if let Some(command) = script.as_ref().or(task.command.as_ref()) {
        container.set(&["command"], words("COMMAND", command));
    }
    if let Some(given) = task.args.as_ref().filter(|_| script.is_none()) {
        container.set(&["args"], words("ARGS", given));
    }
    container.set(&["env"], env.into_iter().collect::<Value>());
    container.set(&["volumeMounts"], mounts.iter().cloned().collect::<Value>());
    container.set_or_omit(&["imagePullPolicy"], own["imagePullPolicy"].clone());
    if !task.directory.is_empty() {
        container.set(&["workingDir"], task.directory.as_str());
    }
    let owner = value!({"apiVersion": "batch/v1", "kind": "Job", "name": job.name(), "uid": job.uid()});
    let secret = value!({
        "apiVersion": "v1", "kind": "Secret", "stringData": texts,
        "metadata": {"name": secret_name, "labels": {LABEL: job["metadata"]["labels"][LABEL].clone()}, "ownerReferences": [owner]},
    });
    (container, secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pod spec must not reveal a step's script or environment, and must meet the `restricted` Pod
    /// Security Standard.
    #[test]
    fn pods_tell_nothing_and_may_do_little() {
        let settings = value!({"pod": {"nodeSelector": {"disk": "fast"}}, "content": {"files": [{"path": "/www/index.html"}]}});
        let pod = SandboxSpec { name: "Smoke Test-1".to_owned(), settings, ..SandboxSpec::default() };
        let job = job(&pod, &job_name(&pod.name, "0badf00d"), "0badf00d", "seaworthy:1");
        let spec = &job["spec"]["template"]["spec"];
        assert_eq!(job.name(), "smoke-test-1-0badf00d");
        assert_eq!(
            (&spec["nodeSelector"]["disk"], &spec["securityContext"]["runAsNonRoot"]),
            (&"fast".into(), &true.into())
        );
        assert!(mounts(&pod).iter().any(|mount| mount["mountPath"] == "/www"));
        let (container, secret) = container(
            &job,
            &mounts(&pod),
            &ContainerTask {
                shell: Some("echo hunter2".to_owned()),
                env: vec![("TOKEN".to_owned(), "hunter3".to_owned())],
                ..ContainerTask::default()
            },
            "step-0",
        );
        assert!(!container.to_string().contains("hunter"), "{container}");
        assert_eq!(secret["stringData"]["text-0"], "hunter3");
        assert_eq!(container["securityContext"]["capabilities"]["drop"], value!(["ALL"]));
    }
}
