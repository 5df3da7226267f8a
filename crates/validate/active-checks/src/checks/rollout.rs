//! Checks that a Deployment rolls out and scales.

use super::{Check, CheckResults};
use crate::codes;
use crate::pod::CanaryPod;
use crate::resources::{DEPLOYMENTS, TestResources};
use object::{Value, value};
use report::ObjectRef;
use std::time::Duration;
use view::{Workload, WorkloadKind};

pub(super) static CHECK: Check = Check {
    name: "rollout",
    layer: "compute",
    proves: "a Deployment becomes available, completes a rollout, and scales up and down",
    makes: "1 Deployment with 2 to 3 replicas",
    rules: codes::rollout::RULES,
    run: |resources, results| Box::pin(run(resources, results)),
};

const NAME: &str = "rollout";

/// How long a pod must keep running to count as available. A container is ready as soon as it starts, so without this
/// wait a rollout of pods that crash at once can complete. The controller rounds the start down to a whole second.
const MIN_READY_SECONDS: i64 = 3;
/// The longest that this delays a step, which does not count against the user's timeout. A rollout replaces two pods
/// in turn, and the controller may notice each a second late.
const MIN_READY_DELAY: Duration = Duration::from_secs(2 * (MIN_READY_SECONDS.unsigned_abs() + 1));

async fn run(resources: &TestResources<'_>, mut results: CheckResults) -> CheckResults {
    let template = resources.template(&CanaryPod::new(NAME, &["serve", NAME]));
    let deployment = value!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": NAME},
        "spec": {
            "replicas": 2, "minReadySeconds": MIN_READY_SECONDS,
            "selector": {"matchLabels": {"role": NAME}}, "template": template,
        },
    });
    if let Err(error) = resources.create_in_namespace(DEPLOYMENTS, deployment).await {
        return results.fail(&error);
    }

    let restart = value!({"spec": {"template": {"metadata": {"annotations": {"again": "yes"}}}}});
    let steps = [
        ("become available", Value::map(), 2),
        ("complete a rollout", restart, 2),
        ("scale up", value!({"spec": {"replicas": 3}}), 3),
        ("scale down", value!({"spec": {"replicas": 0}}), 0),
    ];

    for (step, patch, desired) in steps {
        if let Err(error) = resources.patch(DEPLOYMENTS, &resources.namespace, NAME, &patch).await {
            return results.fail(&error);
        }

        // A Deployment counts as rolled out before it has scaled down.
        let is_complete = |object: &Value| {
            let deployment = Workload { object, kind: WorkloadKind::Deployment };
            deployment.is_rolled_out() && deployment.replicas().current == desired
        };
        let target = (DEPLOYMENTS, resources.namespace.as_str(), NAME);
        if let Err(last) = resources.wait_for(target, MIN_READY_DELAY, is_complete).await {
            let conditions = last["status"]["conditions"].items().iter();
            let messages: Vec<&str> = conditions.map(|condition| condition["message"].str()).collect();
            let title = format!("the test Deployment did not {step} in time: {}", messages.join(" "));
            results.add_finding(
                codes::ACTIVE_ROLLOUT_STUCK,
                ObjectRef::new("apps/v1", "Deployment", "", NAME),
                title,
            );
            return results;
        }
    }

    results
}
