//! Admission that works in a real cluster and cannot be evaluated in its copy.

use super::{Purpose, StandIn, StandIns};
use object::{ObjectExt, Selector, Value, value};
use view::View;

/// In a copy, every webhook that is called by URL allows the request.
const URL: &str = "https://stand-in.invalid/";
const POLICIES: &str = "validatingadmissionpolicies.admissionregistration.k8s.io";
const MUTATING_POLICIES: &str = "mutatingadmissionpolicies.admissionregistration.k8s.io";
const ENFORCE: &str = "pod-security.kubernetes.io/enforce";

impl StandIns {
    pub(super) fn adapt_admission(&mut self, dump: &View, objects: &mut Vec<Value>) {
        objects.retain_mut(|object| {
            match object.kind() {
                "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
                    for webhook in object.slot(&["webhooks"]).items_mut().unwrap_or_default() {
                        if !has_simulated_backend(dump, &webhook["clientConfig"]["service"]) {
                            webhook.set(&["clientConfig"], value!({"url": URL}));
                            self.note(StandIn::Admission, format!("webhook {}", webhook["name"].str()));
                        }
                    }
                }
                "CustomResourceDefinition" => {
                    let path = ["spec", "conversion", "webhook", "clientConfig"];
                    if !object.at(&path).is_null()
                        && !has_simulated_backend(dump, &object.at(&path)["service"])
                    {
                        object.set(&path, value!({"url": URL}));
                        self.note(StandIn::Admission, format!("conversion of {}", object.name()));
                    }
                }
                // A trial keeps its policies, and decides for each request whether it can evaluate them.
                "ValidatingAdmissionPolicyBinding" if self.purpose == Purpose::Scenario => {
                    let name = object["spec"]["policyName"].str();
                    if dump.get(POLICIES, "", name).is_some_and(needs_more_than_the_object) {
                        self.note(StandIn::Admission, format!("policy {name}"));
                        return false;
                    }
                }
                "MutatingAdmissionPolicyBinding" if self.purpose == Purpose::Scenario => {
                    let policy = dump.get(MUTATING_POLICIES, "", object["spec"]["policyName"].str());
                    if let Some(policy) =
                        policy.filter(|policy| needs_more_than_the_object(policy) || lacks_params(dump, policy, object))
                    {
                        self.note(StandIn::Admission, format!("policy {}", policy.name()));
                        // Removing the binding would shift all revisions, and so change released run keys.
                        let all = value!({"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*/*"]});
                        object.push(&["spec", "matchResources", "excludeResourceRules"], all);
                    }
                }
                // OpenShift sets the securityContext of a pod from an SCC before Pod Security admission checks it.
                "Namespace" if object.annotation("openshift.io/sa.scc.uid-range").is_some() => {
                    if matches!(object.label(ENFORCE), Some("baseline" | "restricted")) {
                        object.remove(&["metadata", "labels", ENFORCE]);
                        self.note(StandIn::Admission, "OpenShift SCCs");
                    }
                }
                _ => {}
            }
            true
        });
    }
}

/// Returns whether the dump shows the pods behind a webhook's Service, or shows that there are none.
fn has_simulated_backend(dump: &View, reference: &Value) -> bool {
    let namespace = reference["namespace"].str();
    let name = reference["name"].str();
    let Some(service) = dump.get("services", namespace, name) else {
        return !name.is_empty() && dump.readable_in("services", namespace).is_ok();
    };
    let labels = &service["spec"]["selector"];
    !labels.is_empty()
        && service["spec"]["type"] != "ExternalName"
        && (dump.readable_in("pods", namespace).is_ok()
            || dump.pods_matching(namespace, &Selector::from_map(labels)).next().is_some())
}

/// Returns whether a policy has parameters other than one ConfigMap whose data is in the dump.
fn lacks_params(dump: &View, policy: &Value, binding: &Value) -> bool {
    let kind = &policy["spec"]["paramKind"];
    let reference = &binding["spec"]["paramRef"];
    let params = dump.get("configmaps", reference["namespace"].str(), reference["name"].str());

    !kind.is_null() && (kind.kind() != "ConfigMap" || params.is_none_or(view::is_metadata_only))
}

/// Returns whether a policy reads custom resources as parameters, or the identity of the client. A scenario has neither.
fn needs_more_than_the_object(policy: &Value) -> bool {
    let spec = policy["spec"].to_string();
    !matches!(policy["spec"]["paramKind"]["apiVersion"].str(), "" | "v1")
        || spec.contains("userInfo")
        || spec.contains("authorizer")
}
