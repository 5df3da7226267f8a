//! The objects that are made in a cluster: a Job for each pod, and for each step a container with its Secret.

use super::super::directories::SHARED;
use super::super::sandbox::{Pod, Task};
use super::super::{IMAGE, shell};
use super::{KEEPER, LABEL, OWN, PROGRAM, SECONDS_MAX};
use crate::fields::POD;
use crate::merge::merge;
use active_checks::USER;
use object::{ObjectExt, Value, value};

/// Gives a name that a Job may have.
pub(super) fn name_of(wanted: &str, run: &str) -> String {
    let plain = |letter: char| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '-' };
    let letters: String = wanted.chars().map(plain).take(45).collect();
    let letters = letters.trim_matches('-');
    if letters.is_empty() { format!("workflow-{run}") } else { format!("{letters}-{run}") }
}

/// Gives the folders that files are brought to: a container that comes later can be given folders alone, and no single files.
fn folders_of(value: &Value, folders: &mut Vec<String>) {
    for (key, value) in value.entries() {
        if key.as_str() == "content" {
            let files = value["files"]
                .items()
                .iter()
                .filter_map(|file| Some(file["path"].as_str()?.rsplit_once('/')?.0));
            let whole = [&value["git"]["mountPath"]]
                .into_iter()
                .chain(value["tarball"].items().iter().map(|tarball| &tarball["path"]));
            folders.extend(files.chain(whole.filter_map(Value::as_str)).map(str::to_owned));
        } else if !["services", "parallel"].contains(&key.as_str()) {
            folders_of(value, folders);
        }
    }
    value.items().iter().for_each(|item| folders_of(item, folders));
}

/// Gives where all containers of a pod see its volumes.
pub(super) fn mounts(pod: &Pod) -> Vec<Value> {
    let own = SHARED.into_iter().enumerate();
    let mut mounts: Vec<Value> =
        own.map(|(at, path)| value!({"name": format!("{OWN}{at}"), "mountPath": path})).collect();
    for mount in &pod.shared {
        if !mounts.iter().any(|known| known["mountPath"] == mount["mountPath"]) {
            mounts.push(mount.clone());
        }
    }
    let mut folders = Vec::new();
    folders_of(&pod.settings, &mut folders);
    folders.sort();
    for folder in folders {
        let folder = folder.trim_end_matches('/');
        let is_below = |mount: &Value| {
            let rest = folder.strip_prefix(mount["mountPath"].str().trim_end_matches('/'));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        if folder.starts_with('/') && !folder.contains("{{") && !mounts.iter().any(is_below) {
            mounts.push(value!({"name": format!("{OWN}{}", mounts.len()), "mountPath": folder}));
        }
    }
    mounts
}

/// What the strictest level of pod security wants of a container.
fn restricted(own: &Value) -> Value {
    merge(&value!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}), own)
}

pub(super) fn job(pod: &Pod, name: &str, run: &str, image: &str) -> Value {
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
        // What a step has started can only be ended by who sees it.
        "shareProcessNamespace": true,
        "securityContext": merge(
            &value!({"runAsNonRoot": true, "runAsUser": USER, "fsGroup": USER, "seccompProfile": {"type": "RuntimeDefault"}}),
            &settings["securityContext"],
        ),
        "containers": [{
            "name": KEEPER, "image": image, "imagePullPolicy": "IfNotPresent",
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
    let folders = mounts.iter().filter(|mount| mount["name"].str().starts_with(OWN));
    let volumes = folders.map(|mount| value!({"name": mount["name"].clone(), "emptyDir": {}}));
    spec.set(&["volumes"], volumes.chain(settings["volumes"].items().iter().cloned()).collect::<Value>());
    let label = value!({LABEL: run});
    let seconds = pod.limit.and_then(|limit| i64::try_from(limit.as_secs()).ok()).unwrap_or(SECONDS_MAX);
    let about = |own: &Value| value!({"labels": merge(&own["labels"], &label), "annotations": merge(&Value::map(), &own["annotations"])});
    let mut job = value!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": about(&pod.settings["job"]),
        "spec": {
            "backoffLimit": 0, "ttlSecondsAfterFinished": 60, "activeDeadlineSeconds": seconds,
            "template": {"metadata": about(settings), "spec": spec},
        },
    });
    job.set(&["metadata", "name"], name);
    job
}

/// Gives the container of a step, and the Secret with all of its texts: who may read pods learns none of them.
pub(super) fn container(job: &Value, mounts: &[Value], task: &Task, name: &str) -> (Value, Value) {
    let own = &task.container;
    let secret_name = format!("{}-{name}", job.name());
    let (mut texts, mut env) = (Value::map(), Vec::new());
    let mut keep = |variable: &str, text: &str| {
        let key = format!("text-{}", env.len());
        texts.set(&[&key], text);
        env.push(value!({"name": variable, "valueFrom": {"secretKeyRef": {"name": secret_name.as_str(), "key": key}}}));
    };
    for (variable, text) in &task.env {
        keep(variable, text);
    }
    let mut words = |kind: &str, words: &[String]| -> Value {
        let word = |(at, word): (usize, &String)| {
            let variable = format!("SEAWORTHY_{kind}_{at}");
            keep(&variable, word);
            Value::from(format!("$({variable})"))
        };
        words.iter().enumerate().map(word).collect()
    };
    let mut container = value!({
        "name": name, "image": own["image"].as_str().unwrap_or(IMAGE),
        "securityContext": restricted(&own["securityContext"]), "terminationMessagePolicy": "FallbackToLogsOnError",
    });
    let script = task.shell.as_ref().map(|script| shell::words(script).to_vec());
    if let Some(command) = script.as_ref().or(task.command.as_ref()) {
        container.set(&["command"], words("COMMAND", command));
    }
    if let Some(given) = task.args.as_ref().filter(|_| script.is_none()) {
        container.set(&["args"], words("ARGS", given));
    }
    container.set(&["env"], env.into_iter().collect::<Value>());
    container.set(&["volumeMounts"], mounts.iter().cloned().collect::<Value>());
    container.set_or_omit(&["imagePullPolicy"], own["imagePullPolicy"].clone());
    if !task.folder.is_empty() {
        container.set(&["workingDir"], task.folder.as_str());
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

    /// Who may read pods must learn no text of a step, and the strictest level of pod security must let it in.
    #[test]
    fn pods_tell_nothing_and_may_do_little() {
        let settings = value!({"pod": {"nodeSelector": {"disk": "fast"}}, "content": {"files": [{"path": "/www/index.html"}]}});
        let pod = Pod { name: "Smoke Test-1".to_owned(), settings, ..Pod::default() };
        let job = job(&pod, &name_of(&pod.name, "0badf00d"), "0badf00d", "seaworthy:1");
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
            &Task {
                shell: Some("echo hunter2".to_owned()),
                env: vec![("TOKEN".to_owned(), "hunter3".to_owned())],
                ..Task::default()
            },
            "step-0",
        );
        assert!(!container.to_string().contains("hunter"), "{container}");
        assert_eq!(secret["stringData"]["text-0"], "hunter3");
        assert_eq!(container["securityContext"]["capabilities"]["drop"], value!(["ALL"]));
    }
}
