//! The pod status that a kubelet reports (`pkg/kubelet/kubelet_pods.go`, `status/generate.go`).

use super::container::{Container, ContainerState, ShownStatus};
use object::{Map, ObjectExt, Time, Value, value};
use sim::Instant;

/// The conditions that a kubelet owns; all others are left as they are.
const OWNED: [&str; 4] = ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady"];

/// The inputs for a pod's status.
pub(super) struct StatusInputs<'a> {
    pub(super) pod: &'a Value,
    pub(super) containers: &'a [Container],
    pub(super) phase: &'a str,
    /// The `podIPs`, `hostIPs` and `startTime`, which never change.
    pub(super) pod_ips: &'a Value,
    pub(super) host_ips: &'a Value,
    pub(super) start_time: &'a Value,
    pub(super) sandbox: bool,
    pub(super) now: Instant,
    pub(super) wall: Time,
}

fn container_status(container: &Container, now: Instant) -> Value {
    container.shown_status(now).unwrap_or_else(|| {
        let status = describe(container, now);
        let state = container.state.clone();
        let restarts = container.restarts;
        let is_ready = container.is_ready(now);
        container.shown.replace(Some(ShownStatus { status: status.clone(), state, restarts, is_ready }));
        status
    })
}

fn describe(container: &Container, now: Instant) -> Value {
    if let ContainerState::Frozen(status, _) = &container.state {
        return status.clone();
    }
    let (state, started) = match &container.state {
        ContainerState::Waiting { reason: "CrashLoopBackOff", .. } => {
            let message = format!("back-off restarting failed container={}", container.name);
            (value!({"waiting": {"reason": "CrashLoopBackOff", "message": message}}), false)
        }
        ContainerState::Waiting { reason, .. } => (value!({"waiting": {"reason": *reason}}), false),
        ContainerState::Running { since, .. } => (value!({"running": {"startedAt": *since}}), true),
        ContainerState::Ended(terminated) => (value!({"terminated": terminated}), false),
        ContainerState::Frozen(..) => unreachable!("returned above"),
    };
    let image_id = if started || container.restarts > 0 { container.image.clone() } else { "".into() };
    let mut status = value!({
        "name": &container.name, "state": state, "lastState": &container.last, "ready": container.is_ready(now),
        "restartCount": container.restarts, "image": &container.image, "imageID": image_id, "started": started,
    });
    status.set_or_omit(&["containerID"], &container.id);
    // An adopted container keeps the fields that are not simulated: image digest, mounts and user.
    for (key, known) in container.found.entries() {
        let keeps_adopted = matches!(key.as_str(), "image" | "imageID") && !known.is_empty();
        if keeps_adopted || status.get(key.as_str()).is_none() {
            status.set(&[key.as_str()], known);
        }
    }
    status
}

/// Returns the status of an adopted pod that has not changed since. Only readiness is corrected, if another
/// component changed it.
pub(super) fn as_found(found: &Value, pod: &Value, wall: Time) -> Value {
    let corrected = |condition: &Value| {
        let is_same = |known: &&Value| known["type"] == condition["type"];
        let known = found["conditions"].items().iter().find(is_same);
        match known.filter(|known| OWNED.iter().any(|kind| known["type"] == *kind)) {
            Some(known) if known["status"] != condition["status"] => {
                known.clone().with(&["lastTransitionTime"], wall)
            }
            _ => condition.clone(),
        }
    };
    let mut status = Value::map();
    status.set_or_omit(&["conditions"], pod.conditions().iter().map(corrected).collect::<Value>());
    status
}

/// Returns whether a condition has exactly the fields that the kubelet would give it.
fn is_condition(condition: &Value, [status, reason, message]: [&str; 3], generation: i64) -> bool {
    let optional = usize::from(!reason.is_empty()) + usize::from(!message.is_empty());
    condition["status"] == status
        && condition["reason"].str() == reason
        && condition["message"].str() == message
        && condition["observedGeneration"] == generation
        && condition.get("lastProbeTime").is_some_and(Value::is_null)
        && condition.get("lastTransitionTime").is_some()
        && condition.entries().count() == 5 + optional
}

/// Computes the status, keeping the transition times of conditions that do not change.
pub(super) fn compute(report: &StatusInputs<'_>) -> Value {
    let StatusInputs { pod, containers, phase, now, .. } = report;
    let (ephemeral, regular): (Vec<&Container>, Vec<&Container>) =
        containers.iter().partition(|c| c.is_ephemeral);
    let (init, main): (Vec<&Container>, Vec<&Container>) = regular.into_iter().partition(|c| c.is_init);
    let unready: Vec<&str> = main.iter().filter(|c| !c.is_ready(*now)).map(|c| &*c.name).collect();
    let uninitialised: Vec<&str> = init
        .iter()
        .filter(|c| {
            if c.is_sidecar() {
                !matches!(c.state, ContainerState::Running { .. })
            } else {
                !c.is_ready(*now)
            }
        })
        .map(|c| &*c.name)
        .collect();

    let is_terminal = matches!(*phase, "Succeeded" | "Failed");
    let gates = pod["spec"]["readinessGates"].items();
    let gated = gates.iter().any(|gate| pod.condition(gate["conditionType"].str())["status"] != "True");
    let ready = |blocked: bool| match () {
        () if *phase == "Succeeded" => ("False", Some(("PodCompleted", String::new()))),
        () if *phase == "Failed" => ("False", Some(("PodFailed", String::new()))),
        () if !unready.is_empty() => {
            let message = format!("containers with unready status: [{}]", unready.join(" "));
            ("False", Some(("ContainersNotReady", message)))
        }
        () if blocked => {
            ("False", Some(("ReadinessGatesNotReady", "corresponding condition is not true".to_owned())))
        }
        () => ("True", None),
    };

    let initialised = if uninitialised.is_empty() || is_terminal {
        ("True", None)
    } else {
        let message = format!("containers with incomplete status: [{}]", uninitialised.join(" "));
        ("False", Some(("ContainersNotInitialized", message)))
    };

    let sandbox = if report.sandbox && !is_terminal { "True" } else { "False" };
    let states = [(sandbox, None), initialised, ready(gated), ready(false)];
    let generation = pod.generation();
    let conditions = OWNED.iter().zip(states).map(|(kind, (status, cause))| {
        let (reason, message) =
            cause.as_ref().map_or(("", ""), |(reason, message)| (*reason, message.as_str()));
        pod_condition(report, kind, [status, reason, message])
    });

    let foreign = pod.conditions().iter().filter(|c| !OWNED.iter().any(|kind| c["type"] == *kind));
    let statuses = |of: &[&Container]| of.iter().map(|c| container_status(c, *now)).collect::<Value>();
    let optional = |of: &[&Container]| (!of.is_empty()).then(|| statuses(of));
    let host = report.host_ips.items().first();
    map_of([
        ("conditions", Some(conditions.chain(foreign.cloned()).collect())),
        ("containerStatuses", Some(statuses(&main))),
        ("ephemeralContainerStatuses", optional(&ephemeral)),
        ("hostIP", host.map(|first| first["ip"].clone())),
        ("hostIPs", host.map(|_| report.host_ips.clone())),
        ("initContainerStatuses", optional(&init)),
        ("observedGeneration", Some(generation.into())),
        ("phase", Some((*phase).into())),
        ("podIP", report.sandbox.then(|| report.pod_ips[0]["ip"].clone())),
        ("podIPs", report.sandbox.then(|| report.pod_ips.clone())),
        ("startTime", Some(report.start_time.clone())),
    ])
}

/// Builds one of the kubelet's conditions, reusing the pod's own if it is the same.
fn pod_condition(report: &StatusInputs<'_>, kind: &str, [status, reason, message]: [&str; 3]) -> Value {
    let generation = report.pod.generation();
    let before = report.pod.condition(kind);
    if is_condition(before, [status, reason, message], generation) {
        return before.clone();
    }

    let since: Value =
        if before["status"] == status { before["lastTransitionTime"].clone() } else { report.wall.into() };
    let text = |text: &str| (!text.is_empty()).then(|| Value::from(text));
    let fields = [
        ("lastProbeTime", Some(Value::Null)),
        ("lastTransitionTime", Some(since)),
        ("message", text(message)),
        ("observedGeneration", Some(generation.into())),
        ("reason", text(reason)),
        ("status", text(status)),
        ("type", text(kind)),
    ];
    map_of(fields)
}

/// Builds a map of the fields that are present.
fn map_of<const N: usize>(fields: [(&str, Option<Value>); N]) -> Value {
    let mut present = Vec::with_capacity(N);
    present.extend(fields.into_iter().filter_map(|(key, value)| Some((key, value?))));
    Map::from_fields(&mut present).into()
}
