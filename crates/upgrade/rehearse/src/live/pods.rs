//! Lists the pods of a live cluster, and says why one is not ready.

use super::{UpgradeError, retry};
use api::Request;
use object::{GroupVersionResource, ObjectExt, Value};
use steps::Client;
use view::View;

/// The waiting reasons that need only time. A registry's rate limit also ends by itself.
const TRANSIENT_REASONS: [&str; 4] =
    ["ContainerCreating", "PodInitializing", "ErrImagePull", "ImagePullBackOff"];

/// Lists the pods that are not terminating. An empty `namespace` means all.
pub(super) async fn list(cluster: &impl Client, namespace: &str) -> Result<Vec<Value>, UpgradeError> {
    let request = Request::list(&GroupVersionResource::new("", "v1", "pods"), namespace);
    let listed = retry(cluster, async || Ok(cluster.request(request.clone()).await?)).await?;

    Ok(listed["items"].items().iter().filter(|pod| !pod.is_deleting()).cloned().collect())
}

pub(super) fn container_statuses(pod: &Value) -> impl Iterator<Item = &Value> {
    ["initContainerStatuses", "containerStatuses"].into_iter().flat_map(|list| pod["status"][list].items())
}

/// Counts the pods in which a container has restarted between two snapshots.
pub(super) fn count_restarted(before: &View, after: &View) -> usize {
    let has_restarted = |pod: &&Value| {
        let earlier = before.get("pods", pod.namespace(), pod.name()).filter(|it| it.uid() == pod.uid());
        restarts(pod) > earlier.map_or(0, restarts)
    };
    after.list("pods").filter(has_restarted).count()
}

pub(super) fn restarts(pod: &Value) -> i64 {
    container_statuses(pod).map(|status| status["restartCount"].int()).sum()
}

/// Returns whether a container cannot be created, or waits to be restarted after a crash.
pub(super) fn is_stuck(pod: &Value) -> bool {
    let mut reasons =
        container_statuses(pod).filter_map(|status| status["state"]["waiting"]["reason"].as_str());
    reasons.any(|reason| !TRANSIENT_REASONS.contains(&reason))
}

/// Returns the scheduler's message for a pod that fits on no node.
pub(super) fn unschedulable(pod: &Value) -> Option<&str> {
    let condition = pod.condition("PodScheduled");
    (condition["status"] == "False").then(|| condition["message"].str())
}

/// Describes why a pod is not ready.
pub(super) fn problem(pod: &Value) -> String {
    let of_container = |status: &Value| {
        let name = status["name"].str();
        let exit = [&status["state"], &status["lastState"]].map(|state| &state["terminated"]);
        let exit = exit.into_iter().find(|exit| exit["exitCode"].int() != 0);

        match (exit, reason_and_message(&status["state"]["waiting"])) {
            (Some(exit), _) => {
                let cause = reason_and_message(exit).map(|cause| format!(" ({cause})")).unwrap_or_default();
                Some(format!("container {name} exited with code {}{cause}", exit["exitCode"].int()))
            }
            (None, waiting) => waiting.map(|waiting| format!("container {name}: {waiting}")),
        }
    };

    let problem = unschedulable(pod).map(str::to_owned).or_else(|| reason_and_message(&pod["status"]));
    let problem = problem.or_else(|| container_statuses(pod).find_map(of_container));
    problem.unwrap_or_else(|| match pod.phase() {
        "Running" => "it runs, but is not ready".to_owned(),
        phase => format!("it is in phase {phase}"),
    })
}

/// Only the first line of the message is kept, because a termination message can be the end of a log.
fn reason_and_message(status: &Value) -> Option<String> {
    let reason = status["reason"].as_str()?;
    Some(match status["message"].str().lines().next() {
        Some(message) => format!("{reason}: {}", redact::free_text(message)),
        None => reason.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{Time, value};

    #[test]
    fn only_restarts_since_the_earlier_snapshot_count() {
        let view = |uid: &str, count: i64| {
            let pod = value!({
                "apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "a", "name": "b", "uid": uid},
                "status": {"containerStatuses": [{"restartCount": count}]},
            });
            View::from_objects([pod], Time::default())
        };

        assert_eq!(count_restarted(&view("old", 3), &view("old", 3)), 0);
        assert_eq!(count_restarted(&view("old", 3), &view("old", 4)), 1);
        assert_eq!(count_restarted(&view("old", 3), &view("new", 1)), 1);
    }
}
