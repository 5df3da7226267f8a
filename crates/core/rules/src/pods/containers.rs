//! Scheduled pods whose containers are waiting, not ready, or restarting.

use object::{ObjectExt, Value};
use report::{Code, Evidence, ObjectRef, Outcome};

use super::container::{ContainerRef, unready};
use super::restarts;
use super::symptom::Symptom;
use super::{CREATING_GRACE, NOT_READY_GRACE, START_GRACE, WAITING_GRACE, condition_evidence, is_of_job};
use crate::codes;
use crate::container::{Container, ContainerRole, containers, exit_status, unready_since};
use crate::context::CheckContext;
use crate::events;
use crate::format::{cause, quoted_names};

pub(crate) const STUCK_CREATING: Code = codes::POD_STUCK_CREATING;

/// Waiting reasons about the image. The first two are permanent.
const IMAGE_REASONS: [&str; 7] = [
    "InvalidImageName",
    "ErrImageNeverPull",
    "ErrImagePull",
    "ImagePullBackOff",
    "ImageInspectError",
    "RegistryUnavailable",
    "SignatureValidationFailed",
];
/// Reasons for a failure to create or start a container (`kubelet/container/sync_result.go`, `kuberuntime`).
const START_REASONS: [&str; 8] = [
    "CreateContainerConfigError",
    "CreateContainerError",
    "PreCreateHookError",
    "PreStartHookError",
    "PostStartHookError",
    "RunContainerError",
    "StartError",
    "CreatePodSandboxError",
];
/// Checks each container of a scheduled pod, and the pod as a whole only if no container has a problem.
pub(super) fn judge<'a>(
    context: &mut CheckContext<'a>,
    pod: &'a Value,
    owner: &ObjectRef,
) -> Vec<Symptom<'a>> {
    let all = containers(pod);
    if let Some(blocking) = blocking_init(pod, &all) {
        let place = ContainerRef { pod, owner, container: &blocking };
        return of_container(context, place).or_else(|| stuck_init(context, place)).into_iter().collect();
    }
    let running = all.iter().filter(|container| container.role != ContainerRole::Init);
    let symptoms: Vec<Symptom<'a>> = running
        .filter_map(|container| of_container(context, ContainerRef { pod, owner, container }))
        .collect();
    if symptoms.is_empty() { of_pod(context, pod, owner, &all).into_iter().collect() } else { symptoms }
}

/// Returns the init container or sidecar that blocks the pod's start.
fn blocking_init<'a>(pod: &Value, all: &[Container<'a>]) -> Option<Container<'a>> {
    if pod.is_condition_true("Initialized") {
        return None;
    }
    all.iter().copied().find(|container| match container.role {
        ContainerRole::Init => container.status["state"]["terminated"]["exitCode"].as_i64() != Some(0),
        ContainerRole::Sidecar => !container.status["started"].bool(),
        ContainerRole::Main => false,
    })
}

fn of_container<'a>(context: &mut CheckContext<'a>, place: ContainerRef<'_, 'a>) -> Option<Symptom<'a>> {
    let ContainerRef { pod, container, .. } = place;
    if container.is_done(pod) {
        return None;
    }
    restarts::judge(context, place)
        .or_else(|| waiting(context, place))
        .or_else(|| not_ready(context, place))
        .or_else(|| not_restarted(context, place))
        .or_else(|| restarts::judge_rate(context, place))
}

fn waiting<'a>(context: &mut CheckContext<'a>, place: ContainerRef<'_, 'a>) -> Option<Symptom<'a>> {
    let ContainerRef { pod, container, .. } = place;
    let reason = container.waiting_reason();
    let waited = unready(context, pod)?;

    let is_image = IMAGE_REASONS.contains(&reason);
    let grace = match reason {
        // CrashLoopBackOff is checked with the restarts, and creation with the pod.
        "" | "ContainerCreating" | "PodInitializing" | "CrashLoopBackOff" => return None,
        "InvalidImageName" | "ErrImageNeverPull" => context.duration(&START_GRACE),
        _ if START_REASONS.contains(&reason) => context.duration(&START_GRACE),
        _ if is_image => context.duration(&WAITING_GRACE),
        _ => context.duration(&NOT_READY_GRACE),
    };

    if waited.is_within(grace) {
        let name = pod.full_name();
        let what = place.named();
        context.note_unsettled(
            pod,
            format!(
                "Pod {name}: {what} has been in {reason} {}, which is within the grace period",
                waited.lasted()
            ),
        );
        return None;
    }

    let code = match reason {
        _ if is_image => codes::POD_IMAGE_PULL,
        _ if START_REASONS.contains(&reason) => codes::POD_START_ERROR,
        _ => codes::POD_WAITING,
    };
    let message = container.waiting()["message"].str();
    let image = container.spec["image"].str();
    let what = if is_image { format!(" (image {image:?})") } else { String::new() };

    // During back-off only the kubelet's Events still have the cause.
    let event = events::most_informative(context, pod, events::is_warning);
    let event = event
        .filter(|event| !events::names_a_cause(message) && events::names_a_cause(events::message(event)));
    let error = event.map_or(message, events::message);
    let detail = if events::names_a_cause(error) { format!(": {}", cause(error)) } else { String::new() };

    let title = format!("{} has been in {reason} {}", place.named(), waited.lasted());
    let mut symptom = place
        .symptom(code, Outcome::Fail, title)
        .detail(format!("{what}{detail}"))
        .since(unready_since(pod))
        .evidence(Evidence::new(container.pointer("state/waiting/reason"), reason).expected("running"));
    if !message.is_empty() {
        symptom = symptom.evidence(Evidence::new(container.pointer("state/waiting/message"), message));
    }
    symptom.evidence.extend(event.map(events::evidence));

    Some(if is_image {
        symptom
            .because(
                "the container cannot start without its image, and a rollout that includes this pod \
                 stalls",
            )
            .command("describe pod", "")
            .remedy(format!(
                "check that image {image:?} exists for the node's architecture, and that \
                 imagePullSecrets gives access to it"
            ))
    } else {
        symptom
            .because(
                "the kubelet cannot start the container as specified, and each retry fails in the same \
                 way",
            )
            .command("describe pod", "")
    })
}

fn not_ready<'a>(context: &mut CheckContext<'a>, place: ContainerRef<'_, 'a>) -> Option<Symptom<'a>> {
    let ContainerRef { pod, container, .. } = place;
    if container.role == ContainerRole::Init
        || container.is_ready()
        || !container.is_running()
        || is_of_job(pod)
    {
        return None;
    }

    unready(context, pod)?;
    let since = unready_since(pod).max(container.running_since());
    let waited = context.since(since);
    if waited.is_within(context.duration(&NOT_READY_GRACE)) {
        return None;
    }

    let failing = events::most_informative(context, pod, |event| event["reason"] == "Unhealthy");
    let detail = failing.map_or(String::new(), |event| format!(": {}", cause(events::message(event))));
    let title = if unready_since(pod) <= container.running_since() {
        format!("{} has been running {} without becoming Ready", place.named(), waited.lasted())
    } else {
        format!("{} has not been Ready {}", place.named(), waited.lasted())
    };
    // The readiness probe does not run until the startup probe has succeeded.
    let probe = if container.status["started"] == false { "startupProbe" } else { "readinessProbe" };
    let observed = &container.spec[probe];

    let mut symptom = place
        .symptom(codes::POD_NOT_READY, Outcome::Fail, title)
        .detail(detail)
        .since(since)
        .because("the pod receives no traffic from Services, and it can block a rollout or a drain")
        .evidence(Evidence::new(container.pointer("ready"), "false").expected("true"))
        .evidence(condition_evidence(pod, "Ready", "lastTransitionTime", "Ready=True"));
    if !observed.is_null() {
        let pointer = container.spec_pointer(probe);
        let shown = redact::format_field(observed, &[], observed, object::json::to_string);
        symptom = symptom.evidence(Evidence::new(pointer, shown));
    }
    symptom.evidence.extend(failing.map(events::evidence));

    Some(
        symptom
            .command("describe pod", "")
            .command("logs", &format!(" -c {}", redact::shell_word(container.name))),
    )
}

/// Checks a container that terminated without completing and was not restarted.
fn not_restarted<'a>(context: &mut CheckContext<'a>, place: ContainerRef<'_, 'a>) -> Option<Symptom<'a>> {
    let ContainerRef { pod, container, .. } = place;
    let end = &container.status["state"]["terminated"];
    if end.is_null() || container.role == ContainerRole::Init || is_of_job(pod) {
        return None;
    }
    let since = end["finishedAt"].as_time().or_else(|| unready_since(pod));
    let ended = context.since(since);
    if ended.is_within(context.duration(&NOT_READY_GRACE)) {
        return None;
    }
    let never = container.restart_policy(pod) == "Never" && container.role == ContainerRole::Main;
    let (explanation, remedy) = if never {
        ("restartPolicy is Never", "recreate the pod if it cannot work without this container")
    } else {
        ("the kubelet has not restarted it", "check the kubelet and container runtime logs on the pod's node")
    };
    let title = format!("{} exited with {} {}", place.named(), exit_status(end), ended.ago());
    Some(
        place
            .symptom(codes::POD_NOT_READY, Outcome::Fail, title)
            .detail(format!(", and {explanation}"))
            .since(since)
            .because("the pod is in phase Running, but one of its containers has stopped")
            .evidence(
                Evidence::new(container.pointer("state/terminated/reason"), end["reason"].str())
                    .expected("running"),
            )
            .evidence(Evidence::new(
                container.pointer("state/terminated/finishedAt"),
                end["finishedAt"].str(),
            ))
            .command("logs", &format!(" -c {}", redact::shell_word(container.name)))
            .remedy(remedy),
    )
}

/// Checks an init container that does not finish.
fn stuck_init<'a>(context: &mut CheckContext<'a>, place: ContainerRef<'_, 'a>) -> Option<Symptom<'a>> {
    let ContainerRef { pod, owner, container } = place;
    if !container.is_running() {
        return stuck_creating(context, pod, owner);
    }
    let started = container.running_since();
    let ran = context.since(started);
    if ran.is_within(context.duration(&NOT_READY_GRACE)) || is_of_job(pod) {
        return None;
    }
    let title = format!("{} has been running {}", place.named(), ran.lasted());
    Some(
        place
            .symptom(codes::POD_INIT_STUCK, Outcome::Fail, title)
            .detail(", so the pod is stuck in Init")
            .since(started)
            .because(
                "the app containers cannot start yet; the init container may be waiting for a \
                 dependency that is down",
            )
            .evidence(
                Evidence::new(container.pointer("state/running"), "present")
                    .expected("terminated, or started for a sidecar"),
            )
            .command("logs", &format!(" -c {}", redact::shell_word(container.name))),
    )
}

/// Checks pod-level problems: a stuck ContainerCreating, and readiness gates.
fn of_pod<'a>(
    context: &mut CheckContext<'a>,
    pod: &'a Value,
    owner: &ObjectRef,
    all: &[Container<'a>],
) -> Option<Symptom<'a>> {
    let is_creating =
        |c: &&Container<'_>| matches!(c.waiting_reason(), "ContainerCreating" | "PodInitializing");
    if all.iter().any(|container| is_creating(&container)) || all.is_empty() {
        return stuck_creating(context, pod, owner);
    }
    gates(context, pod, owner, all)
}

fn stuck_creating<'a>(
    context: &mut CheckContext<'a>,
    pod: &'a Value,
    owner: &ObjectRef,
) -> Option<Symptom<'a>> {
    let waited = unready(context, pod)?;
    if waited.is_within(context.duration(&CREATING_GRACE)) {
        return None;
    }
    let is_young = waited.is_within(context.duration(&NOT_READY_GRACE));
    let outcome = if is_young { Outcome::Warn } else { Outcome::Fail };
    let event = events::most_informative(context, pod, events::is_warning);
    let detail = event.map_or(String::new(), |event| format!(": {}", cause(events::message(event))));
    let title = if containers(pod).is_empty() {
        let node = pod.node_name();
        format!("the kubelet on node {node} has not reported any container of this pod {}", waited.lasted())
    } else {
        format!("pod has been in ContainerCreating {}", waited.lasted())
    };
    if event.is_none() {
        context.suggest_input("events", "", "");
    }
    let mut symptom = Symptom::new(pod, STUCK_CREATING, outcome, owner, title)
        .detail(detail)
        .since(unready_since(pod))
        .because(
            "the pod is scheduled but cannot start, usually because of a volume mount, the CNI \
             plugin or the container runtime",
        )
        .evidence(condition_evidence(pod, "Ready", "lastTransitionTime", "Ready=True"));
    if let Some(container) = containers(pod).iter().find(|container| !container.waiting_reason().is_empty()) {
        let pointer = container.pointer("state/waiting/reason");
        symptom = symptom.evidence(Evidence::new(pointer, container.waiting_reason()).expected("running"));
    }
    symptom.evidence.extend(event.map(events::evidence));
    Some(symptom.command("describe pod", ""))
}

fn gates<'a>(
    context: &mut CheckContext<'a>,
    pod: &'a Value,
    owner: &ObjectRef,
    all: &[Container<'a>],
) -> Option<Symptom<'a>> {
    let ready = pod.condition("Ready");
    let is_up = |c: &Container<'_>| c.role == ContainerRole::Init || c.is_ready();
    // A completed container makes the pod not Ready by design. A completed init container is normal.
    let has_completed = |c: &Container<'_>| c.role != ContainerRole::Init && c.is_done(pod);
    if ready["status"] != "False" || is_of_job(pod) || all.iter().any(has_completed) {
        return None;
    }

    let waited = unready(context, pod)?;
    if waited.is_within(context.duration(&NOT_READY_GRACE)) || !all.iter().all(is_up) {
        return None;
    }

    let is_unmet = |gate: &&str| !pod.is_condition_true(gate);
    let gates = pod["spec"]["readinessGates"].items().iter().map(|gate| gate["conditionType"].str());
    let unmet: Vec<&str> = gates.filter(is_unmet).collect();
    let title = format!("pod has not been Ready {}", waited.lasted());
    let (code, detail, why, remedy) = if unmet.is_empty() {
        (
            codes::POD_NOT_READY,
            ", although all its containers are ready".to_owned(),
            "the pod receives no traffic from Services until the kubelet updates its Ready condition",
            "check the kubelet logs on the pod's node, or recreate the pod",
        )
    } else {
        (
            codes::POD_READINESS_GATE,
            format!(": waiting for {}", quoted_names("readiness gate", &unmet)),
            "the pod receives no traffic from Services until every readiness gate is True",
            "check the controller that sets the conditions in spec.readinessGates, which is often \
             a load balancer controller",
        )
    };

    let evidence = unmet.iter().map(|gate| condition_evidence(pod, gate, "status", "True"));
    let mut symptom = Symptom::new(pod, code, Outcome::Fail, owner, title)
        .detail(detail)
        .subject(unmet.join(" "))
        .since(unready_since(pod))
        .because(why)
        .evidence(condition_evidence(pod, "Ready", "status", "True"));
    symptom.evidence.extend(evidence);
    Some(symptom.command("describe pod", "").remedy(remedy))
}
