//! The webhooks and admission policies that see the replacement of a pod, and the Deployments that each can concern.

use super::deployments::Deployment;
use object::{ObjectExt, Selector, Value};
use report::ObjectRef;
use rules::harm::has_ready_pod;
use view::View;
use view::operators::WEBHOOK_CONFIGURATIONS;

/// The resources that are written when the pod of a Deployment is replaced.
const WRITTEN: [&str; 7] =
    ["*", "deployments", "endpoints", "endpointslices", "poddisruptionbudgets", "pods", "replicasets"];
const WRITTEN_SUBRESOURCES: [&str; 5] = ["", "*", "binding", "eviction", "status"];

/// The selectors of a webhook, or of a policy and its binding. Their `matchConditions` may all be true.
pub(super) struct Scope {
    namespaces: Vec<Selector>,
    pods: Vec<Selector>,
}

/// A webhook that approves every replacement while its Service is up, and none while it is down.
pub(super) struct Webhook {
    pub(super) service: ObjectRef,
    pub(super) scope: Scope,
}

/// A kind of request that a rule matches.
struct Write<'a> {
    rule: &'a Value,
    /// The resource with its subresource, as in `pods/status`.
    name: &'a str,
}

impl Scope {
    fn of(rules: &Value, constraints: &[&Value]) -> Self {
        let selectors = |field: &str| -> Vec<Selector> {
            let given = constraints.iter().map(|it| &it[field]).filter(|selector| !selector.is_empty());
            given.filter_map(|selector| Selector::from_label_selector(selector).ok()).collect()
        };

        // Other objects, such as an Eviction, do not have the labels of the pod.
        let is_only_for_pods = writes(rules).iter().all(|write| write.name == "pods");
        let pods = if is_only_for_pods { selectors("objectSelector") } else { Vec::new() };
        Self { namespaces: selectors("namespaceSelector"), pods }
    }

    pub(super) fn covers(&self, whole: &View, deployment: &Deployment<'_>) -> bool {
        let select =
            |selectors: &[Selector], object: &Value| selectors.iter().all(|it| it.matches(object.labels()));

        let namespace = whole.get("namespaces", "", deployment.object.namespace());
        let mut pods = deployment.pods.iter().copied().chain([&deployment.object["spec"]["template"]]);
        namespace.is_none_or(|it| select(&self.namespaces, it)) && pods.any(|pod| select(&self.pods, pod))
    }
}

impl Write<'_> {
    /// Returns whether the dry runs of a replacement show what a validating policy does to it.
    fn is_tested(&self) -> bool {
        match self.name {
            "deployments" | "poddisruptionbudgets" | "replicasets" => true,
            "pods" => !self.rule["operations"].items().iter().any(|it| *it == "*" || *it == "DELETE"),
            _ => false,
        }
    }
}

pub(super) fn webhooks(whole: &View) -> Vec<Webhook> {
    let configurations = WEBHOOK_CONFIGURATIONS.into_iter().flat_map(|resource| whole.list(resource));

    let mut found = Vec::new();
    for webhook in configurations.flat_map(|configuration| configuration["webhooks"].items()) {
        let service = &webhook["clientConfig"]["service"];
        if webhook["failurePolicy"] == "Ignore" || service.is_null() || writes(&webhook["rules"]).is_empty() {
            continue;
        }

        found.push(Webhook {
            service: ObjectRef::new("v1", "Service", service["namespace"].str(), service["name"].str()),
            scope: Scope::of(&webhook["rules"], &[webhook]),
        });
    }
    found
}

/// Returns where only a simulation shows what admission does: a webhook is down, or no dry run covers a policy.
pub(super) fn untested(whole: &View) -> Vec<Scope> {
    let down = webhooks(whole).into_iter().filter(|webhook| !has_ready_pod(whole, &webhook.service));
    let mut scopes: Vec<Scope> = down.map(|webhook| webhook.scope).collect();

    for kind in ["mutating", "validating"] {
        let policies = format!("{kind}admissionpolicies.admissionregistration.k8s.io");
        let bindings = format!("{kind}admissionpolicybindings.admissionregistration.k8s.io");

        for binding in whole.list(bindings.as_str()).map(|binding| &binding["spec"]) {
            let Some(policy) = whole.get(policies.as_str(), "", binding["policyName"].str()) else {
                continue;
            };
            let constraints = &policy["spec"]["matchConstraints"];
            let rules = &constraints["resourceRules"];

            let denies = binding["validationActions"].items().iter().any(|action| *action == "Deny");
            if writes(rules).iter().any(|write| kind == "mutating" || denies && !write.is_tested()) {
                scopes.push(Scope::of(rules, &[constraints, &binding["matchResources"]]));
            }
        }
    }
    scopes
}

/// Returns the requests of a replacement that some rules match.
fn writes(rules: &Value) -> Vec<Write<'_>> {
    let is_built_in = |group: &Value| !group.str().contains('.') || *group == "discovery.k8s.io";

    let mut found = Vec::new();
    for rule in rules.items().iter().filter(|rule| rule["apiGroups"].items().iter().any(is_built_in)) {
        for name in rule["resources"].items().iter().map(Value::str) {
            let (resource, subresource) = name.split_once('/').unwrap_or((name, ""));
            if WRITTEN.contains(&resource) && WRITTEN_SUBRESOURCES.contains(&subresource) {
                found.push(Write { rule, name });
            }
        }
    }
    found
}
