//! What makes a plan or a cluster treat each Deployment in its own way, so that none can stand for another.

use crate::{Plan, PlanStep, SmokeTest, TestKind, smoke_tests};
use object::{ObjectExt, Value};
use report::ObjectRef;
use rules::harm::has_ready_pod;
use std::collections::BTreeSet;
use view::View;

const ADMISSION: &str = "admissionregistration.k8s.io";
/// The resources that are written when the pod of a Deployment is replaced.
const WRITTEN: [&str; 7] =
    ["*", "deployments", "endpoints", "endpointslices", "poddisruptionbudgets", "pods", "replicasets"];

/// Returns whether the user has written rules, tests, steps or faults, which can be about any object.
pub(super) fn has_own_content(plan: &Plan, input: &View) -> bool {
    let generated = smoke_tests::tests(input);
    let is_harmless =
        |test: &SmokeTest| !matches!(test.kind, TestKind::Steps(_)) || test.is_among(&generated);

    // The generated steps only change the images of add-ons, which always stay in the copy.
    let changes_only_add_ons = |step: &PlanStep| {
        let mut actions = step.steps.items().iter().chain(step.back.items());
        step.faults.is_empty() && actions.all(|action| action["apply"].namespace() == "kube-system")
    };

    !plan.parameters.rules().is_empty()
        || !plan.tests.iter().all(is_harmless)
        || !plan.steps.iter().all(changes_only_add_ons)
}

/// Returns the Services of the webhooks that must approve the replacement of a pod. While they are up, they approve every one.
///
/// Fails with the reason if one is already down, or if an admission policy judges the replacements.
pub(super) fn admission_services(whole: &View) -> Result<BTreeSet<ObjectRef>, &'static str> {
    let list =
        |resource: &str| whole.list(format!("{resource}.{ADMISSION}").as_str()).collect::<Vec<&Value>>();

    let mut policies =
        ["validatingadmissionpolicies", "mutatingadmissionpolicies"].into_iter().flat_map(list);
    if policies.any(|policy| intercepts(&policy["spec"]["matchConstraints"]["resourceRules"])) {
        return Err("an admission policy applies to pods or their owners");
    }

    let configurations =
        ["validatingwebhookconfigurations", "mutatingwebhookconfigurations"].into_iter().flat_map(list);
    let services: BTreeSet<ObjectRef> = configurations
        .flat_map(|configuration| configuration["webhooks"].items())
        .filter(|webhook| webhook["failurePolicy"] != "Ignore" && intercepts(&webhook["rules"]))
        .map(|webhook| &webhook["clientConfig"]["service"])
        .filter(|service| !service.is_null())
        .map(|service| ObjectRef::new("v1", "Service", service["namespace"].str(), service["name"].str()))
        .collect();

    let are_up = services.iter().all(|service| has_ready_pod(whole, service));
    are_up.then_some(services).ok_or("the input has no Ready pod of a webhook that pods need")
}

fn intercepts(rules: &Value) -> bool {
    let is_written =
        |resource: &Value| WRITTEN.contains(&resource.str().split('/').next().unwrap_or_default());
    let is_built_in = |group: &Value| !group.str().contains('.') || *group == "discovery.k8s.io";

    rules.items().iter().any(|rule| {
        rule["apiGroups"].items().iter().any(is_built_in) && rule["resources"].items().iter().any(is_written)
    })
}
