//! Replaces the pods of a Deployment, as `kubectl rollout restart` and `kubectl rollout status` do.

use crate::execute::{merge_patch, retry};
use crate::{Client, StepError, Target};
use api::Request;
use object::{ObjectExt, value};
use std::time::Duration;
use view::{Workload, WorkloadKind};

const ANNOTATION: &str = "seaworthy.dev/rolled-out";

pub(crate) async fn restart(
    client: &impl Client,
    target: &Target,
    timeout: Duration,
    retry_timeout: Duration,
) -> Result<(), StepError> {
    let get = async || client.request(Request::get(&target.resource, &target.namespace, &target.name)).await;

    // No earlier template can have this value, so the controller must create a new ReplicaSet.
    let change_template = async || {
        let generation = get().await?["metadata"]["generation"].int();
        let annotations = value!({ANNOTATION: format!("after-generation-{generation}")});
        let merge = value!({"spec": {"template": {"metadata": {"annotations": annotations}}}});
        client.request(merge_patch(target, "", merge)).await
    };
    retry(client, retry_timeout, change_template).await.map_err(|error| StepError::request(target, error))?;

    let deadline = client.elapsed() + timeout;
    let mut next_change = client.watch(target);

    loop {
        let (state, has_failed) = match get().await {
            Ok(object) => {
                let deployment = Workload { object: &object, kind: WorkloadKind::Deployment };
                if deployment.is_rolled_out() {
                    return Ok(());
                }
                (describe(deployment), deployment.has_exceeded_deadline())
            }
            Err(error) => (error.to_string(), false),
        };

        if has_failed || client.elapsed() >= deadline {
            return Err(StepError::RolloutIncomplete { target: Box::new(target.clone()), state });
        }
        next_change(deadline.saturating_sub(client.elapsed())).await;
    }
}

/// Says what a rollout is waiting for.
fn describe(deployment: Workload<'_>) -> String {
    let status = deployment.rollout_status();

    match deployment.object.condition("ReplicaFailure")["message"].as_str() {
        Some(cause) => format!("{status}: {cause}"),
        None => status.to_string(),
    }
}
