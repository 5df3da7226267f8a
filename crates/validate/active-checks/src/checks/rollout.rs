//! Whether a Deployment is rolled out and scaled.

use super::{Check, Look};
use crate::pod::Pod;
use crate::resources::{DEPLOYMENTS, Scratch};
use object::{Value, value};
use probe::fails;
use report::ObjectRef;

pub(super) static CHECK: Check = Check {
    name: "rollout",
    layer: "compute",
    proves: "a Deployment becomes available, is rolled out again and scaled",
    makes: "a Deployment of two pods, later three",
    rules: &[fails(
        "ACTIVE_ROLLOUT_STUCK",
        "a Deployment does not get where it must",
        "releases, repairs and autoscaling all wait in the same place",
        "look at the controller manager and the scheduler, and at quotas and webhooks that refuse pods",
    )],
    run: |scratch, look| Box::pin(run(scratch, look)),
};

const NAME: &str = "rollout";

async fn run(scratch: &Scratch<'_>, mut look: Look) -> Look {
    let template = scratch.template(&Pod::new(NAME, &["serve", NAME]));
    let deployment = value!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": NAME},
        "spec": {"replicas": 2, "selector": {"matchLabels": {"role": NAME}}, "template": template},
    });
    if let Err(reason) = scratch.make(DEPLOYMENTS, deployment).await {
        return look.miss(reason);
    }
    let again = value!({"spec": {"template": {"metadata": {"annotations": {"again": "yes"}}}}});
    let steps = [
        ("become available", Value::map(), 2),
        ("be rolled out again", again, 2),
        ("be scaled up", value!({"spec": {"replicas": 3}}), 3),
        ("be scaled down", value!({"spec": {"replicas": 0}}), 0),
    ];
    for (step, patch, wanted) in steps {
        if let Err(reason) = scratch.change(DEPLOYMENTS, &scratch.namespace, NAME, &patch).await {
            return look.miss(reason);
        }
        let is_there = |deployment: &Value| {
            let (status, number) = (&deployment["status"], |name: &str| deployment["status"][name].int());
            let is_seen = status["observedGeneration"] == deployment["metadata"]["generation"];
            let counts = ["replicas", "updatedReplicas", "availableReplicas"];
            (is_seen && counts.iter().all(|name| number(name) == wanted)).then_some(())
        };
        if let Err(last) = scratch.wait((DEPLOYMENTS, &scratch.namespace, NAME), is_there).await {
            let conditions = last["status"]["conditions"].items().iter();
            let said: Vec<&str> = conditions.map(|condition| condition["message"].str()).collect();
            let title = format!("a Deployment does not {step}: {}", said.join(" "));
            look.find("ACTIVE_ROLLOUT_STUCK", ObjectRef::new("apps/v1", "Deployment", "", NAME), title);
            return look;
        }
    }
    look
}
