//! Drains a node as kubectl does (`k8s.io/kubectl/pkg/drain`): cordons it, evicts its pods one by one, and
//! retries evictions until the PDBs allow them.

use crate::execute::eviction;
use crate::{Client, DrainBlocker, StepError};
use api::{PatchType, Request};
use object::{GroupVersionResource, ObjectExt, Value, value};
use std::collections::BTreeSet;
use std::time::Duration;

/// The delay before kubectl retries an eviction that a PDB rejected.
const RETRY: Duration = Duration::from_secs(5);
/// How often to check whether the pods are gone.
const POLL: Duration = Duration::from_secs(1);
/// The annotation that marks the mirror pod of a static pod.
const MIRROR: &str = "kubernetes.io/config.mirror";

pub(crate) async fn drain(client: &impl Client, node: &str, timeout: Duration) -> Result<(), StepError> {
    let deadline = client.elapsed() + timeout;
    let pods = GroupVersionResource::new("", "v1", "pods");
    let nodes = GroupVersionResource::new("", "v1", "nodes");

    let cordon = value!({"spec": {"unschedulable": true}});
    let cordoned = client.request(Request::patch(&nodes, "", node, PatchType::Merge, cordon)).await;
    cordoned.map_err(|error| StepError::Node { node: node.to_owned(), source: Box::new(error) })?;

    // kubectl lists the pods once, so a replacement that tolerates the cordon does not block it.
    let mut listed: Option<BTreeSet<String>> = None;
    loop {
        let mut remaining = pods_on(client, &pods, node).await;
        if let (Ok(remaining), false) = (&mut remaining, client.drain_waits_for_new_pods()) {
            let listed =
                listed.get_or_insert_with(|| remaining.iter().map(|pod| pod.uid().to_owned()).collect());
            remaining.retain(|pod| listed.contains(pod.uid()));
        }
        let remaining = match remaining {
            Ok(remaining) if remaining.is_empty() => return Ok(()),
            Ok(remaining) => remaining,
            // The API server may be unavailable for a while.
            Err(_) if client.elapsed() < deadline => {
                client.sleep(POLL).await;
                continue;
            }
            Err(error) => return Err(error),
        };

        let mut refusals = Vec::new();
        for pod in remaining.iter().filter(|pod| !pod.is_deleting()) {
            let request = eviction(&pods, pod.namespace(), pod.name());
            if let Err(error) = client.request(request).await
                && !error.is_not_found()
            {
                refusals.push(blocker(pod, Some(error.to_string())));
            }
        }

        if client.elapsed() >= deadline {
            let mut blockers = refusals;
            let terminating = remaining.iter().filter(|pod| pod.is_deleting());
            blockers.extend(terminating.map(|pod| blocker(pod, None)));
            return Err(StepError::DrainTimedOut { timeout, blockers });
        }

        client.sleep(if refusals.is_empty() { POLL } else { RETRY }).await;
    }
}

fn blocker(pod: &Value, eviction_error: Option<String>) -> DrainBlocker {
    DrainBlocker { namespace: pod.namespace().to_owned(), name: pod.name().to_owned(), eviction_error }
}

/// Returns the pods on a node that a drain evicts.
async fn pods_on(
    client: &impl Client,
    pods: &GroupVersionResource,
    node: &str,
) -> Result<Vec<Value>, StepError> {
    let on_node = Request::list(pods, "")
        .with(|options| options.field_selector = format!("spec.nodeName={node}").into());
    let listed = client
        .request(on_node)
        .await
        .map_err(|error| StepError::Node { node: node.to_owned(), source: Box::new(error) })?;
    Ok(listed["items"].items().iter().filter(|pod| is_evicted_by_drain(pod)).cloned().collect())
}

/// Returns whether a drain evicts a pod. DaemonSet pods, static pods and pods that have terminated stay.
pub fn is_evicted_by_drain(pod: &Value) -> bool {
    pod.controller_of().is_none_or(|owner| owner.kind != "DaemonSet")
        && pod.annotation(MIRROR).is_none()
        && !pod.is_finished()
}
