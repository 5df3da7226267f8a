//! The objects that the cluster runner creates: Jobs, PVCs, and a Secret for a step that runs its image's entrypoint.

use super::super::agent::{
    ENTRYPOINT_MARK, FILES_VOLUME, HEARTBEAT_VARIABLE, LAUNCHER, LIMITS, MOUNTS_VARIABLE, TOOLS, VOLUMES,
};
use super::super::directories::SHARED_MOUNTS;
use super::super::sandbox::{ContainerTask, SandboxSpec};
use super::layout::{Layout, SHARED_RESOURCES};
use super::{AGENT_CONTAINER, HEARTBEAT_MARGIN, INIT_CONTAINER, LABEL, PROGRAM};
use crate::fields::POD;
use crate::merge::merge;
use object::{ObjectExt, Quantity, Value, json, value};
use std::time::Duration;
use steps::temporary_pod::{self, Mesh, RunAs, TemporaryPod};

const TOOLS_VOLUME: &str = "seaworthy-tools";
const LIMITS_VOLUME: &str = "seaworthy-limits";
/// The Job's `activeDeadlineSeconds` if the workflow sets none.
const DEFAULT_LIFETIME: Duration = Duration::from_hours(24);
/// How often the kubelet may restart a service's container. Kubernetes has the same default.
const RESTARTS_MAX: i64 = 6;
/// The agent's request and limit for each of [`SHARED_RESOURCES`].
const AGENT_RESOURCES: [(&str, &str); 3] = [("10m", "500m"), ("32Mi", "256Mi"), ("256Mi", "512Mi")];
/// Directories that the agent's container does not mount, because it needs its image's files there.
const SYSTEM_DIRECTORIES: [&str; 8] = ["/", "/etc", "/usr", "/usr/bin", "/usr/lib", "/bin", "/lib", "/lib64"];

/// Returns a valid Job name.
fn job_name(wanted: &str, run: &str) -> String {
    let sanitize = |character: char| {
        if character.is_ascii_alphanumeric() { character.to_ascii_lowercase() } else { '-' }
    };
    let characters: String = wanted.chars().map(sanitize).take(45).collect();
    let characters = characters.trim_matches('-');
    if characters.is_empty() { format!("workflow-{run}") } else { format!("{characters}-{run}") }
}

/// Converts the IDs in a security context, which expressions yield as strings.
fn with_numeric_ids(context: &Value) -> Value {
    let mut context = merge(&Value::map(), context);
    for field in ["runAsUser", "runAsGroup", "fsGroup"] {
        if let Ok(id) = context[field].str().parse::<i64>() {
            context.set(&[field], id);
        }
    }
    context
}

/// Returns the resources of a step container. Steps run one after another, so only the container with the largest
/// request for a resource keeps that request.
fn step_resources(layout: &Layout, at: usize) -> Value {
    let mut resources = merge(&Value::map(), &layout.containers[at].resources);
    for name in SHARED_RESOURCES {
        let request = |at: &usize| {
            let own = &layout.containers[*at].resources;
            let quantity = own["requests"].get(name).or(own["limits"].get(name));
            quantity.and_then(|quantity| Quantity::of(quantity).ok()).map(Quantity::nano_value)
        };
        if request(&at).is_some() && (0..layout.containers.len()).rev().max_by_key(request) != Some(at) {
            resources.set(&["requests", name], "0");
        }
    }
    resources
}

/// Returns the agent's resources. It names the same ones as the steps, because a ResourceQuota may require them.
fn agent_resources(layout: &Layout) -> Value {
    let mut resources = Value::map();
    for (name, (request, limit)) in SHARED_RESOURCES.into_iter().zip(AGENT_RESOURCES) {
        let of_steps = |kind: &str| layout.containers.iter().find_map(|step| step.resources[kind].get(name));
        if layout.copies_resources {
            for kind in ["requests", "limits"] {
                resources.set_or_omit(&[kind, name], of_steps(kind).cloned());
            }
        } else {
            resources.set_or_omit(
                &["requests", name],
                of_steps("requests").or(of_steps("limits")).map(|_| request),
            );
            resources.set_or_omit(&["limits", name], of_steps("limits").map(|_| limit));
        }
    }
    resources
}

fn mount(name: &str, path: &str) -> Value {
    value!({"name": name, "mountPath": path})
}

fn shared_volume(path: &str) -> String {
    format!("seaworthy-{}", path.trim_start_matches('/'))
}

/// Returns the mounts that all steps of the pod have.
fn common_mounts(layout: &Layout) -> Vec<Value> {
    let own = &layout.common.mounts;
    let standard = SHARED_MOUNTS.into_iter().filter(|path| !own.iter().any(|own| own["mountPath"] == *path));
    standard.map(|path| mount(&shared_volume(path), path)).chain(own.iter().cloned()).collect()
}

fn step_container(layout: &Layout, at: usize, job: &str, security_context: &Value) -> Value {
    let step = &layout.containers[at];
    let name = layout.name(at);
    let mut mounts = common_mounts(layout);
    for path in &step.content {
        if !mounts.iter().any(|mount| mount["mountPath"] == path.as_str()) {
            mounts.push(mount(FILES_VOLUME, path).with(&["subPath"], path.trim_start_matches('/')));
        }
    }
    mounts.push(mount(TOOLS_VOLUME, TOOLS));
    let mut container = value!({
        "name": name.as_str(), "image": step.image.as_str(), "securityContext": security_context.clone(),
        "resources": step_resources(layout, at), "env": layout.common.env.clone(),
    });
    container.set_or_omit(&["imagePullPolicy"], step.pull_policy.clone());
    container.set_or_omit(&["workingDir"], step.directory.as_str());
    match step.entrypoint_args {
        None => container.set(&["command"], value!([LAUNCHER, "serve", name])),
        Some(count) => {
            let args: Value = (0..count).map(|at| Value::from(format!("$(SEAWORTHY_ARGS_{at})"))).collect();
            container.set_or_omit(&["args"], args);
            container.set(&["envFrom"], value!([{"secretRef": {"name": job}}]));
            mounts.push(mount(TOOLS_VOLUME, ENTRYPOINT_MARK));
        }
    }
    container.with(&["volumeMounts"], mounts)
}

/// Returns the agent's container without its name and command.
fn agent_container(layout: &Layout, volumes: &[Value], image: &str, security_context: &Value) -> Value {
    let mut mounts = common_mounts(layout);
    mounts.retain(|mount| !SYSTEM_DIRECTORIES.contains(&mount["mountPath"].str()));
    let paths: Value = mounts.iter().map(|mount| mount["mountPath"].clone()).collect();
    let mut env = layout.common.env.clone();
    env.push(value!({"name": MOUNTS_VARIABLE, "value": json::to_string(&paths)}));
    for volume in volumes {
        // A volume without a source is an emptyDir.
        let has_source =
            volume.entries().any(|(key, _)| !["name", "emptyDir", "ephemeral"].contains(&key.as_str()));
        if !has_source {
            mounts.push(mount(volume["name"].str(), &format!("{VOLUMES}/{}", volume["name"].str())));
        }
    }
    mounts.extend([mount(TOOLS_VOLUME, TOOLS), mount(LIMITS_VOLUME, LIMITS)]);
    value!({
        "image": image, "imagePullPolicy": "IfNotPresent", "env": env, "volumeMounts": mounts,
        "securityContext": security_context.clone(), "resources": agent_resources(layout),
        "terminationMessagePolicy": "FallbackToLogsOnError",
    })
}

/// Returns the volume with the effective limits. Only the kubelet knows them for a container without limits.
fn limits_volume(layout: &Layout) -> Value {
    let mut items = Vec::new();
    for container in (0..layout.containers.len()).map(|at| layout.name(at)) {
        items.extend(SHARED_RESOURCES.map(|name| {
            let divisor = if name == "cpu" { "1m" } else { "1" };
            let field = value!({"containerName": container.as_str(), "resource": format!("limits.{name}"), "divisor": divisor});
            value!({"path": format!("{container}/{name}"), "resourceFieldRef": field})
        }));
    }
    value!({"name": LIMITS_VOLUME, "downwardAPI": {"items": items}})
}

/// Returns whether the kubelet restarts the pod's entrypoint, which keeps the IP address of a service.
pub(super) fn restarts(sandbox: &SandboxSpec, layout: &Layout) -> bool {
    sandbox.settings["restartPolicy"] == "OnFailure" && has_entrypoint(layout)
}

fn has_entrypoint(layout: &Layout) -> bool {
    layout.containers.iter().any(|step| step.entrypoint_args.is_some())
}

pub(super) fn job(sandbox: &SandboxSpec, layout: &Layout, run: &str, image: &str, run_as: RunAs) -> Value {
    let settings = &sandbox.settings["pod"];
    let name = job_name(&sandbox.name, run);
    let context = with_numeric_ids(&layout.common.security_context);

    let empty = |name: &str| value!({"name": name, "emptyDir": {}});
    let mut volumes: Vec<Value> = SHARED_MOUNTS.iter().map(|path| empty(&shared_volume(path))).collect();
    volumes.push(empty(FILES_VOLUME));
    volumes.extend(settings["volumes"].items().iter().cloned());

    let mut agent = agent_container(layout, &volumes, image, &context);
    let heartbeat_timeout = (sandbox.patience + HEARTBEAT_MARGIN).as_secs().to_string();
    agent.push(&["env"], value!({"name": HEARTBEAT_VARIABLE, "value": heartbeat_timeout}));
    let agent = |name: &str, command: &str| {
        agent
            .clone()
            .with(&["name"], name)
            .with(&["command"], value!([PROGRAM, "workflow", "inside", command]))
    };
    volumes.extend([empty(TOOLS_VOLUME), limits_volume(layout)]);

    let steps = (0..layout.containers.len()).map(|at| step_container(layout, at, &name, &context));
    let containers: Value = [agent(AGENT_CONTAINER, "guard")].into_iter().chain(steps).collect();

    let (policy, restarts_max) =
        if restarts(sandbox, layout) { ("OnFailure", RESTARTS_MAX) } else { ("Never", 0) };
    let mut spec = value!({
        "restartPolicy": policy, "securityContext": with_numeric_ids(&settings["securityContext"]), "volumes": volumes,
        "initContainers": [agent(INIT_CONTAINER, "prepare")], "containers": containers,
    });
    // The agent must see the entrypoint's processes in order to kill them.
    spec.set_or_omit(&["shareProcessNamespace"], has_entrypoint(layout) && !settings["hostPID"].bool());

    let handled_fields = [
        "labels",
        "annotations",
        "activeDeadlineSeconds",
        "disableFsGroupDefaulting",
        "volumes",
        "securityContext",
        "resources",
    ];
    for (field, _) in POD.fields() {
        if !handled_fields.contains(field) && !settings[*field].is_null() {
            spec.set(&[field], settings[*field].clone());
        }
    }

    let label = value!({LABEL: run});
    let metadata = |own: &Value| value!({"labels": merge(&own["labels"], &label), "annotations": merge(&Value::map(), &own["annotations"])});
    let writes_volumes = !settings["disableFsGroupDefaulting"].bool();
    let pod = TemporaryPod { run_as, mesh: Mesh::Inside, writes_volumes, uses_api: true, lifetime: None };
    let template = pod.build(value!({"metadata": metadata(settings), "spec": spec}));

    let metadata = metadata(&sandbox.settings["job"]).with(&["name"], name);
    temporary_pod::job(metadata, template, restarts_max, sandbox.limit.unwrap_or(DEFAULT_LIFETIME))
}

/// Returns the metadata of an object that is deleted together with a Job.
pub(super) fn owned_by(job: &Value, name: &str) -> Value {
    let owner = value!({"apiVersion": "batch/v1", "kind": "Job", "name": job.name(), "uid": job.uid()});
    value!({"name": name, "labels": {LABEL: job["metadata"]["labels"][LABEL].clone()}, "ownerReferences": [owner]})
}

/// Returns the Secret with the arguments and environment of an entrypoint. Permission to read pods therefore
/// reveals neither.
pub(super) fn secret(job: &Value, task: &ContainerTask) -> Value {
    let mut texts = Value::map();
    for (name, text) in &task.env {
        texts.set(&[name.as_str()], text);
    }
    for (at, word) in task.args.iter().flatten().enumerate() {
        texts.set(&[format!("SEAWORTHY_ARGS_{at}").as_str()], word);
    }
    value!({"apiVersion": "v1", "kind": "Secret", "metadata": owned_by(job, job.name()), "stringData": texts})
}

#[cfg(test)]
mod tests {
    use super::super::layout::{Common, StepContainer};
    use super::*;

    fn check(tasks: &[ContainerTask]) -> Value {
        check_with(Value::Null, tasks)
    }

    fn check_with(settings: Value, tasks: &[ContainerTask]) -> Value {
        let step_image = "mirror.test/busybox:1".to_owned();
        let spec =
            SandboxSpec { name: "Smoke Test-1".to_owned(), step_image, settings, ..SandboxSpec::default() };
        let mut needs =
            tasks.iter().map(|task| (Common::of(&spec, task), StepContainer::of(&spec, task, Vec::new())));
        let (common, first) = needs.next().unwrap();
        job(&spec, &Layout::new(common, first, needs), "0badf00d", "seaworthy:1", RunAs::default())
    }

    fn script(container: Value) -> ContainerTask {
        ContainerTask { container, shell: Some("echo hunter2".to_owned()), ..ContainerTask::default() }
    }

    #[test]
    fn a_pod_is_restricted_and_reveals_no_script_argument_or_variable() {
        let args = Some(vec!["hunter3".to_owned()]);
        let env = vec![("TOKEN".to_owned(), "hunter4".to_owned())];
        let entrypoint = ContainerTask { args, env, ..ContainerTask::default() };
        let job = check(&[entrypoint.clone(), script(Value::Null)]);
        assert_eq!(job.name(), "smoke-test-1-0badf00d");
        assert!(!job.to_string().contains("hunter"), "{job}");
        assert_eq!(
            secret(&job, &entrypoint)["stringData"],
            value!({"TOKEN": "hunter4", "SEAWORTHY_ARGS_0": "hunter3"})
        );
        let spec = &job["spec"]["template"]["spec"];
        assert_eq!(spec["securityContext"]["runAsNonRoot"], true);
        for container in spec["containers"].items().iter().chain(spec["initContainers"].items()) {
            assert_eq!(container["securityContext"]["capabilities"]["drop"], value!(["ALL"]));
        }
    }

    #[test]
    fn a_pod_selects_linux_and_keeps_what_the_workflow_sets() {
        let pod = value!({
            "nodeSelector": {"pool": "tests"}, "securityContext": {"runAsUser": "7"}, "disableFsGroupDefaulting": true,
            "annotations": {"proxy.istio.io/config": "concurrency: 1"},
        });
        let job = check_with(value!({"pod": &pod}), &[script(Value::Null)]);
        let template = &job["spec"]["template"];
        let spec = &template["spec"];

        assert_eq!(template["metadata"]["annotations"], pod["annotations"]);
        assert_eq!(spec["nodeSelector"], value!({"pool": "tests", "kubernetes.io/os": "linux"}));
        assert_eq!(spec["securityContext"]["runAsUser"].int(), 7);
        assert!(
            spec["securityContext"]["fsGroup"].is_null() && spec["automountServiceAccountToken"].is_null()
        );
    }

    #[test]
    fn only_a_step_without_an_image_gets_the_configured_one() {
        let job = check(&[script(Value::Null), script(value!({"image": "alpine:3"}))]);
        let containers = job["spec"]["template"]["spec"]["containers"].items().iter();
        let images: Vec<&str> = containers.map(|container| container["image"].str()).collect();
        assert_eq!(images, ["seaworthy:1", "mirror.test/busybox:1", "alpine:3"]);
    }

    #[test]
    fn a_pod_requests_the_largest_step_and_not_the_sum() {
        let job = check(
            &["1Gi", "3Gi", "2Gi"].map(|size| script(value!({"resources": {"limits": {"memory": size}}}))),
        );
        let containers = job["spec"]["template"]["spec"]["containers"].items().iter();
        let requests: Value =
            containers.map(|container| container["resources"]["requests"]["memory"].clone()).collect();
        // Without a request, Kubernetes requests the limit.
        assert_eq!(requests, value!(["32Mi", "0", (Value::Null), "0"]));
    }
}
