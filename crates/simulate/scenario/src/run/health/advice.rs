//! The wording of problems, and the line of scenario that fixes each.

use super::{Problem, ProblemKind};
use crate::format::Scenario;
use controlplane::{ErrorCause, ProgramError};
use object::{ObjectExt, Value, json};
use report::duration::approximate;
use std::time::Duration;
use store::Snapshot;

const OUTSIDE: &str = "a simulation has no hosts outside the cluster; turn this feature off with the `args` or `env` of the \
                       component, or point it at a Service that has an `http` rule under `behaviours`";

/// Returns a text as a string in a scenario file.
pub(super) fn quoted(text: &str) -> String {
    json::to_string(&Value::from(text)).replace("${", "$${")
}

/// Describes an error of a program.
pub(super) fn of_error(
    scenario: &Scenario,
    state: &Snapshot,
    cause: &ErrorCause,
    error: &ProgramError,
) -> Problem {
    let ProgramError { process, detail, .. } = error;
    let (kind, key, what, fix) = match cause {
        ErrorCause::Denied { verb, group, resource, namespace } => (
            ProblemKind::Denied,
            format!("denied {verb} {resource}"),
            format!("RBAC does not allow {process} to {verb} {resource}"),
            format!(
                "add `- {}` to the rules of {}",
                rbac_rule(verb, group, resource),
                role_for(scenario, state, process, namespace)
            ),
        ),
        ErrorCause::Rejected { verb, resource, .. } => (
            ProblemKind::Rejected,
            format!("rejected {} {resource}", verb.as_str()),
            format!(
                "the API server rejects the request of {process} to {} {resource}: {detail}",
                verb.as_str()
            ),
            for_rejection(scenario, detail).to_owned(),
        ),
        ErrorCause::NotServed { api_version, resource } => (
            ProblemKind::NotServed,
            format!("not-served {api_version} {resource}"),
            format!("{process} requests {resource} in {api_version}, which the API server does not serve"),
            for_missing_kind(scenario),
        ),
        ErrorCause::Exec { program, prefix, container } => (
            ProblemKind::Exec,
            format!("exec {program}"),
            format!(
                "{process} runs {program} in Pod {detail}, which fails because no rule says what it prints"
            ),
            add_rule(
                scenario,
                &format!(
                    "pods: {{container: {}}}, exec: [{{command: {}, output: \"\"}}]",
                    quoted(container),
                    quoted(prefix)
                ),
            ),
        ),
        ErrorCause::Http { port, path } => (
            ProblemKind::Connection,
            format!("http {port} {path}"),
            format!(
                "{process} requests {detail} on port {port} of a pod, and gets 404 because no rule has a response"
            ),
            add_rule(scenario, &format!("http: [{{path: {}, output: \"{{}}\"}}]", quoted(path))),
        ),
        ErrorCause::Connection { host: Some(host), port } => (
            ProblemKind::Connection,
            format!("connect {host}:{port}"),
            format!("{process} cannot connect to {host}:{port}"),
            OUTSIDE.to_owned(),
        ),
        ErrorCause::Connection { host: None, port } => (
            ProblemKind::Connection,
            format!("connect port {port}"),
            format!("{process} cannot connect to a pod or Service: {detail}"),
            if scenario.topology.pod_programs.is_empty() {
                format!(
                    "create the Service under `objects`, with a Ready pod that has `containerPort: {port}`"
                )
            } else {
                format!("make the program that plays the pod listen on port {port}")
            },
        ),
        ErrorCause::Unanswered { host, port, is_connected } => (
            ProblemKind::Unanswered,
            format!("{} port {port}", super::UNANSWERED),
            format!("{process} gets no response: its request to {host}:{port} {detail}"),
            for_unanswered(*is_connected).to_owned(),
        ),
        ErrorCause::NoProgram { container, port } => (
            ProblemKind::Connection,
            format!("connect port {port}"),
            format!(
                "{process} connects to port {port} of container {container} in Pod {detail}, which no program plays"
            ),
            format!(
                "run `seaworthy guest new --skeleton {container}:{port}`, which writes a Go program for you to complete"
            ),
        ),
        ErrorCause::PodProgram { container } => (
            ProblemKind::PodProgram,
            format!("pod-program {container}"),
            format!("the program {process} crashes: {detail}"),
            "correct the program; `seaworthy replay` shows its log with --trace".to_owned(),
        ),
        ErrorCause::Log(pattern) => {
            let (kind, fix) = for_log(scenario, error);
            (kind, format!("log {pattern}"), format!("{process} keeps logging an error: {detail}"), fix)
        }
    };

    let [first, last] = [error.first, error.last].map(approximate);
    let when = match error.count {
        1 => format!("once, at {first}"),
        count if first == last => format!("{count} times, at {first}"),
        count => format!("{count} times, from {first} to {last}"),
    };
    Problem {
        kind,
        key,
        message: format!("{what} ({when})"),
        rejection: matches!(cause, ErrorCause::Rejected { .. }).then(|| detail.clone()),
        fix,
        first_seen: error.first,
        last_seen: error.last,
    }
}

pub(super) fn not_ready_key(object: &Value) -> String {
    format!("not-ready {} {}", object.kind(), object.full_name())
}

/// Describes a custom resource that is not ready. `why` quotes its status.
pub(super) fn of_resource(
    scenario: &Scenario,
    state: &Snapshot,
    object: &Value,
    reason: &str,
    (first_seen, last_seen): (Duration, Duration),
) -> Problem {
    let name = format!("{} {}", object.kind(), object.full_name());
    // A pod with the name of a program is only a placeholder for it.
    let is_unready = |pod: &&Value| {
        !pod.is_finished() && !pod.is_ready() && !scenario.topology.places.contains_key(pod.name())
    };
    let fix = match state.list("pods", Some(object.namespace())).find(is_unready) {
        Some(pod) => for_pod(scenario, pod),
        None => "add what the status asks for to `objects`, or the output that the controller expects from its pods to \
                 `behaviours`; if the controller needs more time, increase `deadlines.runLength`"
            .to_owned(),
    };
    let message = format!("{name} is not ready at {}: {reason}", approximate(last_seen));
    Problem {
        kind: ProblemKind::NotReady,
        key: not_ready_key(object),
        message,
        rejection: None,
        fix,
        first_seen,
        last_seen,
    }
}

/// Returns the fix for a pod that is not Ready.
fn for_pod(scenario: &Scenario, pod: &Value) -> String {
    let name = pod.full_name();
    let status = &pod["status"];
    let scheduled = pod.condition("PodScheduled");
    if scheduled["status"] == "False" {
        return format!(
            "Pod {name} is unschedulable ({}); add nodes or capacity, as in `topology.nodes: {{count: 5, capacity: {{cpu: 64, \
             memory: 256Gi}}}}`",
            scheduled["message"].str()
        );
    }
    if !scenario.topology.pod_programs.is_empty() && pod.phase() == "Running" {
        return format!(
            "Pod {name} is not Ready; if a program plays its container, the program must answer the readiness probe"
        );
    }

    let is_initializing =
        status["initContainerStatuses"].items().iter().any(|it| !it["state"]["running"].is_null());
    let has_replacing_rules = !scenario.behaviours.is_empty() && !scenario.topology.merge_behaviours;
    if is_initializing && has_replacing_rules && !pod.is_condition_true("Initialized") {
        return format!(
            "an init container of Pod {name} does not exit; set `topology.mergeBehaviours: true`"
        );
    }

    let containers =
        ["initContainerStatuses", "containerStatuses"].iter().flat_map(|list| status[*list].items());
    if let Some(container) =
        containers.clone().find(|it| it["state"]["waiting"]["reason"] == "InvalidImageName")
    {
        return format!(
            "Pod {name} has the invalid image {}; replace it where it comes from, in the sample or in the operator's `args` or \
             `env`",
            quoted(container["image"].str())
        );
    }

    match containers.map(|it| &it["state"]["waiting"]).find(|waiting| !waiting["message"].is_null()) {
        Some(waiting) => format!(
            "Pod {name} is in {} ({}); add what it needs to `objects`, or change its rule under `behaviours`",
            waiting["reason"].str(),
            waiting["message"].str()
        ),
        None => format!(
            "Pod {name} is not Ready; add the Secrets, ConfigMaps and PVCs that it mounts to `objects`, or increase \
             `deadlines.runLength` if it is still starting"
        ),
    }
}

fn rbac_rule(verb: &str, group: &str, resource: &str) -> String {
    if resource.starts_with('/') {
        return format!("{{nonResourceURLs: [{}], verbs: [{verb}]}}", quoted(resource));
    }
    // An informer needs both verbs.
    let verbs = if matches!(verb, "list" | "watch") { "list, watch" } else { verb };
    format!("{{apiGroups: [{}], resources: [{}], verbs: [{verbs}]}}", quoted(group), quoted(resource))
}

/// Names a role of a program's ServiceAccount that applies in a namespace, or in all if that is empty.
fn role_for(scenario: &Scenario, state: &Snapshot, process: &str, namespace: &str) -> String {
    let account = scenario.topology.places.get(process).and_then(|place| place.account.clone());
    let (home, name) = account.unwrap_or_default();
    let binds = |binding: &&Value| {
        let is_account = |it: &Value| it["kind"] == "ServiceAccount" && it["name"] == *name;
        binding["subjects"].items().iter().any(is_account)
    };
    let everywhere = state.list("clusterrolebindings.rbac.authorization.k8s.io", None);
    let local =
        state.list("rolebindings.rbac.authorization.k8s.io", None).filter(|it| it.namespace() == namespace);
    // Operators have small roles for metrics and leader election beside their main one.
    let size = |binding: &&Value| {
        let (resource, namespace) = match binding["roleRef"]["kind"].str() {
            "Role" => ("roles.rbac.authorization.k8s.io", binding.namespace()),
            _ => ("clusterroles.rbac.authorization.k8s.io", ""),
        };
        state
            .get(resource, namespace, binding["roleRef"]["name"].str())
            .map(|role| role["rules"].items().len())
    };
    let is_aggregated = |role: &Value| {
        let found = state.get("clusterroles.rbac.authorization.k8s.io", "", role["name"].str());
        role["kind"] == "ClusterRole" && found.is_some_and(|it| it.get("aggregationRule").is_some())
    };
    match everywhere.chain(local).filter(binds).max_by_key(size).map(|binding| &binding["roleRef"]) {
        // Kubernetes overwrites the rules of an aggregated role.
        Some(role) if is_aggregated(role) => {
            format!("one of the ClusterRoles that {} aggregates", role["name"].str())
        }
        Some(role) => format!("{} {}", role["kind"].str(), role["name"].str()),
        None => format!("a ClusterRole under `objects`, and bind it to ServiceAccount {home}/{name}"),
    }
}

fn for_rejection(scenario: &Scenario, message: &str) -> &'static str {
    match () {
        () if message.contains("must support resize") && scenario.topology.volume_expansion => {
            "add `allowVolumeExpansion: true` to the StorageClass of the PVC"
        }
        () if message.contains("must support resize") => {
            "set `topology.volumeExpansion: true`; a StorageClass under `objects` also needs `allowVolumeExpansion: true`"
        }
        () if message.contains("not currently held") => {
            "add the permissions that the controller grants to the rules of its own role"
        }
        () if message.contains("failed calling webhook") => {
            "set `service: NAMESPACE/NAME` on the component that serves the webhook, or remove the webhook from `objects`"
        }
        () if message.contains("not found") => "add the missing object to `objects`",
        () => {
            "change the object under `steps` or `objects` that causes this request; if it is valid, the controller has a bug"
        }
    }
}

fn for_unanswered(is_connected: bool) -> &'static str {
    if is_connected {
        "make the program that plays the pod respond, unless this is a long poll or needs no response"
    } else {
        "give the controller the address of a running pod or of a Service, because nothing accepts this connection"
    }
}

fn for_missing_kind(scenario: &Scenario) -> String {
    format!(
        "add its CRD to `crds`; if Kubernetes {} has removed the API version, set an older `kubernetesVersion`",
        scenario.version
    )
}

/// Classifies the errors that only a log shows, because no request reaches the simulation.
fn for_log(scenario: &Scenario, error: &ProgramError) -> (ProblemKind, String) {
    if let Some(prefix) = &error.after_guess {
        let rule = format!("exec: [{{command: {}, output: \"{{}}\"}}]", quoted(prefix));
        let fix = format!("{}, with the output that the controller expects", add_rule(scenario, &rule));
        return (
            ProblemKind::Log,
            format!("the error follows a command that only `command: \"*\"` answers; {fix}"),
        );
    }
    let error = &error.detail;
    if ["no matches for kind", "if kind is a CRD"].iter().any(|text| error.contains(text)) {
        return (ProblemKind::NotServed, for_missing_kind(scenario));
    }
    if ["dial tcp", "dial udp", "write udp", "no such host"].iter().any(|text| error.contains(text)) {
        let fix = "only TCP connections to pods that a program plays succeed; add such a program, or turn off the feature that \
                   opens this connection, in the custom resource or with the `args` or `env` of the component";
        return (ProblemKind::Connection, fix.to_owned());
    }
    let fix = "add what the controller needs to `objects` or to its `args`, `env` and `files`, or the output that it expects \
               from its pods to `behaviours`";
    (ProblemKind::Log, fix.to_owned())
}

fn add_rule(scenario: &Scenario, fields: &str) -> String {
    let option =
        if scenario.topology.merge_behaviours { "" } else { ", and set `topology.mergeBehaviours: true`" };
    format!("add `- {{{fields}}}` to `behaviours`{option}")
}
