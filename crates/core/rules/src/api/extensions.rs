//! Extensions of the API: aggregated APIs and custom resources.

use object::{ObjectExt, Value};
use report::{Code, Evidence, ObjectRef};

use super::webhooks::unanswered;
use super::{GRACE, certificate};
use crate::condition;
use crate::look::Look;

pub(super) fn judge(look: &mut Look<'_>) {
    let view = look.view();
    for service in view.list("apiservices.apiregistration.k8s.io") {
        certificate::judge(look, service, "its extension", (&service["spec"]["caBundle"], "/spec/caBundle"));
        aggregated(look, service);
    }
    for definition in view.list("customresourcedefinitions.apiextensions.k8s.io") {
        let webhook = &definition["spec"]["conversion"]["webhook"]["clientConfig"];
        let pointer = "/spec/conversion/webhook/clientConfig/caBundle";
        certificate::judge(look, definition, "its conversion", (&webhook["caBundle"], pointer));
        self::definition(look, definition);
        if let Some(why) = unanswered(look, definition, &webhook["service"]) {
            let title = format!("objects in another version cannot be converted: {why}");
            let evidence = Evidence::new("/spec/conversion/webhook/clientConfig/service", why);
            look.find(look.finding(Code::DEFINITION_REFUSED, definition, title).evidence(evidence));
        }
    }
}

fn aggregated(look: &mut Look<'_>, service: &Value) {
    let condition = service.condition("Available");
    let lasted = look.since(condition::since(service, "Available"));
    if condition["status"] != "False" || lasted.is_within(look.duration(&GRACE)) {
        return;
    }
    let view = look.view();
    // The consequences: namespaces stuck in Terminating, and HPAs without metrics.
    let namespaces = view
        .list("namespaces")
        .filter(|namespace| namespace.condition("NamespaceDeletionDiscoveryFailure")["status"] == "True");
    let group = service["spec"]["group"].str();
    let autoscalers = view.list("horizontalpodautoscalers.autoscaling").filter(|autoscaler| {
        let message = autoscaler.condition("ScalingActive")["message"].str();
        group.ends_with("metrics.k8s.io") && message.contains(group)
    });
    let title = format!("does not answer {}: {}", lasted.lasted(), condition::said(condition));
    let finding = look
        .finding(Code::API_UNAVAILABLE, service, title)
        .affecting(namespaces.chain(autoscalers).map(ObjectRef::of))
        .evidence(condition::evidence(service, "Available", "status", "True"));
    look.find(finding);
}

fn definition(look: &mut Look<'_>, definition: &Value) {
    for kind in ["NamesAccepted", "Established"] {
        let condition = definition.condition(kind);
        let lasted = look.since(condition::since(definition, kind));
        if condition["status"] == "False" && !lasted.is_within(look.duration(&GRACE)) {
            let title = format!("not served {}: {}", lasted.lasted(), condition::said(condition));
            let evidence = condition::evidence(definition, kind, "status", "True");
            return look.find(look.finding(Code::DEFINITION_REFUSED, definition, title).evidence(evidence));
        }
    }
    let versions = definition["spec"]["versions"].items();
    let is_served =
        |name: &&Value| versions.iter().any(|version| version["name"] == **name && version["served"].bool());
    let stored = definition["status"]["storedVersions"].items();
    if let Some(lost) = stored.iter().find(|name| !is_served(name)) {
        let title = format!("objects may be stored as {}, which is not served", lost.str());
        let evidence = Evidence::new(
            "/status/storedVersions",
            object::json::to_string(&definition["status"]["storedVersions"]),
        );
        look.find(look.finding(Code::DEFINITION_VERSION_LOST, definition, title).evidence(evidence));
    }
}
