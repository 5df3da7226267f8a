//! The controllers for nodes and the pods on them.

mod eviction;
mod lifecycle;
mod podgc;
mod roster;
mod ttl;
mod zones;

pub(super) use eviction::run as run_taint_eviction;
pub(super) use lifecycle::run as run_lifecycle;
pub(super) use podgc::run as run_pod_garbage;
pub(super) use ttl::run as run_ttl;

use crate::kinds::PODS;
use crate::machinery::{ApiError, Client, DeleteOptions, with_condition};
use object::{ObjectExt, Time, Value, value};

/// Adds a `DisruptionTarget` condition to a pod and deletes it.
async fn disrupt(
    client: &Client,
    pod: &Value,
    (reason, message): (&str, &str),
    now: Time,
) -> Result<(), ApiError> {
    let condition = value!({
        "type": "DisruptionTarget", "observedGeneration": pod.generation(), "status": "True", "lastProbeTime": null,
        "lastTransitionTime": now, "reason": reason, "message": message,
    });
    let conditions = with_condition(&pod["status"]["conditions"], &condition);
    let patch = value!({"metadata": {"uid": pod.uid()}, "status": {"conditions": conditions}});
    client.merge_patch(&PODS, pod.namespace(), pod.name(), "status", patch).await?;
    client.delete(&PODS, pod.namespace(), pod.name(), &DeleteOptions::default()).await.map(|_| ())
}
