//! Table rows of Pods.

use super::cells::{Cells, cells, joined, or_none};
use crate::age::{age, since};
use object::{ObjectExt, Time, Value, value};

/// Returns the cells of a Pod.
///
/// Upstream: `printPod` in `pkg/printers/internalversion/printers.go`.
pub(super) fn pod(pod: &Value, now: Time) -> Cells {
    let spec = &pod["spec"];
    let status = &pod["status"];
    let seen = ContainerSummary::of(spec, status);
    let deleting = !pod["metadata"]["deletionTimestamp"].is_null();
    let reason = match status["phase"].str() {
        _ if deleting && status["reason"] == "NodeLost" => "Unknown".to_owned(),
        "Succeeded" | "Failed" => seen.reason,
        _ if deleting => "Terminating".to_owned(),
        _ => seen.reason,
    };
    let restarts = match seen.restarts.last {
        Some(last) if seen.restarts.count != 0 => {
            format!("{} ({} ago)", seen.restarts.count, since(&Value::from(last), now))
        }
        _ => seen.restarts.count.to_string(),
    };
    cells![
        pod["metadata"]["name"].str(),
        format!("{}/{}", seen.ready, seen.containers),
        reason,
        restarts,
        age(pod, now),
        or_none(status["podIPs"].items().first().map_or("", |ip| ip["ip"].str())),
        or_none(spec["nodeName"].str()),
        or_none(status["nominatedNodeName"].str()),
        readiness_gates(spec, status),
    ]
}

/// Returns the row condition that marks a finished pod, so that clients can hide it.
pub(super) fn pod_conditions(pod: &Value) -> Option<Value> {
    let (reason, message) = match pod.phase() {
        "Succeeded" => ("Succeeded", "The pod has completed successfully."),
        "Failed" => ("Failed", "The pod failed."),
        _ => return None,
    };
    Some(value!([{"type": "Completed", "status": "True", "reason": reason, "message": message}]))
}

pub(super) fn pod_template(object: &Value, _: Time) -> Cells {
    let template = &object["template"];
    let containers = &template["spec"]["containers"];
    cells![
        object["metadata"]["name"].str(),
        joined(containers, "name"),
        joined(containers, "image"),
        super::cells::labels(&template["metadata"]["labels"]),
    ]
}

/// The aggregated state of a pod's containers.
struct ContainerSummary {
    reason: String,
    ready: usize,
    containers: usize,
    restarts: Restarts,
}

#[derive(Clone, Copy, Default)]
struct Restarts {
    count: i64,
    last: Option<Time>,
}

impl Restarts {
    fn add(&mut self, container: &Value) {
        self.count += container["restartCount"].int();
        self.last = self.last.max(container["lastState"]["terminated"]["finishedAt"].as_time());
    }
}

impl ContainerSummary {
    fn of(spec: &Value, status: &Value) -> Self {
        let sidecars =
            spec["initContainers"].items().iter().filter(|container| is_sidecar(container)).count();
        let mut seen = Self {
            reason: first_reason(status),
            ready: 0,
            containers: spec["containers"].items().len() + sidecars,
            restarts: Restarts::default(),
        };
        let sidecar_restarts = seen.add_init_containers(spec, status);
        if let Some(restarts) = sidecar_restarts {
            seen.restarts = restarts;
            seen.add_containers(status);
        }
        seen
    }

    /// Adds init containers up to the one that blocks the pod. Returns the sidecars' restarts if the regular
    /// containers count as well.
    fn add_init_containers(&mut self, spec: &Value, status: &Value) -> Option<Restarts> {
        let declared = spec["initContainers"].items();
        let mut of_sidecars = Restarts::default();
        for (at, container) in status["initContainerStatuses"].items().iter().enumerate() {
            let sidecar =
                declared.iter().any(|other| other["name"] == container["name"] && is_sidecar(other));
            self.restarts.add(container);
            if sidecar {
                of_sidecars.add(container);
            }
            let terminated = &container["state"]["terminated"];
            let waiting = &container["state"]["waiting"];
            if !terminated.is_null() && terminated["exitCode"].int() == 0 {
                continue;
            }
            if sidecar && container["started"].bool() {
                self.ready += usize::from(container["ready"].bool());
                continue;
            }
            self.reason = if !terminated.is_null() {
                format!("Init:{}", ending(terminated))
            } else if !matches!(waiting["reason"].str(), "" | "PodInitializing") {
                format!("Init:{}", waiting["reason"].str())
            } else {
                format!("Init:{at}/{}", declared.len())
            };
            return has_condition(status, "Initialized").then_some(of_sidecars);
        }
        Some(of_sidecars)
    }

    /// Adds containers from last to first, so that the first container's reason wins.
    fn add_containers(&mut self, status: &Value) {
        let mut has_running = false;
        let mut failure = None;
        for container in status["containerStatuses"].items().iter().rev() {
            self.restarts.add(container);
            let state = &container["state"];
            if !state["waiting"]["reason"].str().is_empty() {
                self.reason = state["waiting"]["reason"].str().to_owned();
            } else if !state["terminated"].is_null() {
                self.reason = ending(&state["terminated"]);
                if state["terminated"]["exitCode"].int() != 0 {
                    failure = Some(self.reason.clone());
                }
            } else if container["ready"].bool() && !state["running"].is_null() {
                has_running = true;
                self.ready += 1;
            }
        }
        if self.reason == "Completed" {
            if has_running && has_condition(status, "Ready") {
                self.reason = "Running".to_owned();
            } else if let Some(failure) = failure {
                self.reason = failure;
            } else if has_running {
                self.reason = "NotReady".to_owned();
            }
        }
    }
}

/// Returns the status text before containers are considered.
fn first_reason(status: &Value) -> String {
    const GATED: &str = "SchedulingGated";
    let gated = status["conditions"]
        .items()
        .iter()
        .any(|condition| condition["type"] == "PodScheduled" && condition["reason"] == GATED);
    let reason = if gated { GATED } else { status["reason"].str() };
    if reason.is_empty() { status["phase"].str().to_owned() } else { reason.to_owned() }
}

/// Describes how a container terminated.
fn ending(terminated: &Value) -> String {
    match (terminated["reason"].str(), terminated["signal"].int()) {
        ("", 0) => format!("ExitCode:{}", terminated["exitCode"].int()),
        ("", signal) => format!("Signal:{signal}"),
        (reason, _) => reason.to_owned(),
    }
}

fn is_sidecar(container: &Value) -> bool {
    container["restartPolicy"] == "Always"
}

/// Returns whether the first condition of a type is true.
fn has_condition(status: &Value, name: &str) -> bool {
    let found = status["conditions"].items().iter().find(|condition| condition["type"] == name);
    found.is_some_and(|condition| condition["status"] == "True")
}

fn readiness_gates(spec: &Value, status: &Value) -> String {
    let gates = spec["readinessGates"].items();
    let open = gates.iter().filter(|gate| has_condition(status, gate["conditionType"].str())).count();
    if gates.is_empty() { "<none>".to_owned() } else { format!("{open}/{}", gates.len()) }
}
