//! Reads the status of a temporary pod. Containers are found by name, because a webhook may inject others.

use object::{ObjectExt, Value};

const IMAGE_ERRORS: [&str; 4] = ["ErrImageNeverPull", "ErrImagePull", "ImagePullBackOff", "InvalidImageName"];

pub(super) fn container_statuses(pod: &Value) -> impl Iterator<Item = &Value> {
    let status = &pod["status"];
    status["initContainerStatuses"].items().iter().chain(status["containerStatuses"].items())
}

/// Returns the status of a container or init container.
pub fn container_status<'a>(pod: &'a Value, name: &str) -> &'a Value {
    container_statuses(pod).find(|status| status["name"] == name).unwrap_or(&Value::Null)
}

/// Returns whether one of a pod's images cannot be pulled.
pub fn lacks_image(pod: &Value) -> bool {
    container_statuses(pod).any(|status| IMAGE_ERRORS.contains(&status["state"]["waiting"]["reason"].str()))
}

/// Returns whether the kubelet has failed to start a container.
pub(super) fn cannot_start(status: &Value) -> bool {
    let waiting = &status["state"]["waiting"];
    let reason = waiting["reason"].str();

    // A busy kubelet reports this until its cache has a Secret or ConfigMap (pkg/kubelet/util/manager).
    let is_transient = waiting["message"].str().starts_with("failed to sync");
    IMAGE_ERRORS.contains(&reason) || reason.ends_with("Error") && !is_transient
}

/// Describes why a container has terminated or cannot start.
pub fn failure(status: &Value) -> Option<String> {
    let state = status["state"].get(if cannot_start(status) { "waiting" } else { "terminated" })?;
    Some(describe(state).unwrap_or_default())
}

/// Describes why a pod is stuck: the reason from its status, or else its phase.
pub fn status_summary(pod: &Value) -> String {
    status_reason(pod).unwrap_or_else(|| match pod["status"]["phase"].as_str() {
        Some(phase) => format!("the pod is in phase {phase}"),
        None => "the pod has no status".to_owned(),
    })
}

/// Returns whether a pod is running and its status reports no problem.
pub fn is_running_normally(pod: &Value) -> bool {
    pod.phase() == "Running" && status_reason(pod).is_none()
}

fn status_reason(pod: &Value) -> Option<String> {
    let scheduled = pod.condition("PodScheduled");
    if scheduled["status"] == "False" {
        return describe(scheduled);
    }

    // Other containers may only be waiting for the one that cannot start.
    let mut statuses =
        container_statuses(pod).filter(|status| cannot_start(status)).chain(container_statuses(pod));
    describe(&pod["status"]).or_else(|| statuses.find_map(|status| describe(&status["state"]["waiting"])))
}

/// Joins the `reason` and `message` of a part of a status.
fn describe(part: &Value) -> Option<String> {
    match (part["reason"].str(), part["message"].str().trim()) {
        ("", "") => None,
        (text, "") | ("", text) => Some(text.to_owned()),
        (reason, message) => Some(format!("{reason}: {message}")),
    }
}
