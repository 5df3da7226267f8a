//! Frees a PVC that an earlier run has filled, by deleting the workloads that this run creates again.

use super::cluster::Cluster;
use super::error::{SelectionError, VolumeError};
use crate::load::consumer::Consumer;
use crate::load::{POLL, object_path, objects, ready};
use kubeclient::pods;
use object::{ObjectExt, Value};
use std::ops::ControlFlow;
use view::View;

/// Returns the API paths to delete so that the users of a PVC in the target cluster go away, unless that would lose something.
pub(super) fn paths_to_delete(
    copy: &View,
    claim: &Value,
    users: &[Consumer],
) -> Result<Vec<String>, SelectionError> {
    let mut paths = Vec::new();

    for user in users {
        let object = &user.object;
        let refusal =
            |reason| SelectionError::NotRefreshable { claim: claim.full_name(), user: user.name(), reason };

        if object.controller_of().is_some() {
            if !users.iter().any(|workload| is_pod_of(object, &workload.object)) {
                return Err(refusal("its controller would create it again"));
            }
            continue;
        }

        if object["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete" {
            return Err(refusal("its PVCs would be deleted with it"));
        }

        let in_copy = copy.snapshot().iter().find(|(resource, original)| {
            original.kind() == object.kind()
                && original.full_name() == object.full_name()
                && objects::skipped(copy, resource, original).is_none()
        });
        let (resource, original) = in_copy.ok_or_else(|| refusal("it is not in the archive"))?;
        paths.push(object_path(resource, original));
    }
    Ok(paths)
}

/// Returns whether a pod belongs to a workload, directly or through a ReplicaSet or Job that is named after it.
fn is_pod_of(pod: &Value, workload: &Value) -> bool {
    let Some(owner) = pod.controller_of() else { return false };

    match (owner.kind, workload.kind()) {
        ("ReplicaSet", "Deployment") | ("Job", "CronJob") => {
            owner.name.rsplit_once('-').is_some_and(|(name, _)| name == workload.name())
        }
        (kind, expected) => kind == expected && owner.name == workload.name(),
    }
}

/// Deletes the users of a PVC, and waits until no pod has it mounted.
pub(super) async fn release(target: &Cluster, claim: &Value, paths: &[String]) -> Result<(), VolumeError> {
    for path in paths {
        target.delete(path).await?;
    }

    let is_free = async || match ready::list(&target.client, &pods::collection(claim.namespace())).await {
        Ok(list) => match Consumer::find(list["items"].items(), claim.name()) {
            Some(user) => ControlFlow::Continue(VolumeError::StillInUse(user.name())),
            None => ControlFlow::Break(()),
        },
        Err(error) => ControlFlow::Continue(target.error("list pods", error)),
    };
    kubeclient::wait(target.timeout, POLL, is_free).await
}
