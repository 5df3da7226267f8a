//! Extensions of the API: aggregated APIs and custom resources.

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef};

use super::webhooks::missing_backend;
use super::{GRACE, certificate};
use crate::codes;
use crate::condition;
use crate::context::CheckContext;

pub(super) fn judge(context: &mut CheckContext<'_>) {
    let view = context.view();
    for service in view.list("apiservices.apiregistration.k8s.io") {
        certificate::judge(
            context,
            service,
            "the APIService",
            (&service["spec"]["caBundle"], "/spec/caBundle"),
        );
        aggregated(context, service);
    }
    for definition in view.list("customresourcedefinitions.apiextensions.k8s.io") {
        let webhook = &definition["spec"]["conversion"]["webhook"]["clientConfig"];
        let pointer = "/spec/conversion/webhook/clientConfig/caBundle";
        certificate::judge(context, definition, "the conversion webhook", (&webhook["caBundle"], pointer));
        self::definition(context, definition);
        if let Some(reason) = missing_backend(context, definition, &webhook["service"]) {
            let title = format!("the conversion webhook is unreachable: {reason}");
            let evidence = Evidence::new("/spec/conversion/webhook/clientConfig/service", reason);
            context.report(context.finding(codes::DEFINITION_REFUSED, definition, title).evidence(evidence));
        }
    }
}

fn aggregated(context: &mut CheckContext<'_>, service: &Value) {
    let condition = service.condition("Available");
    let lasted = context.since(condition::since(service, "Available"));
    if condition["status"] != "False" || lasted.is_within(context.duration(&GRACE)) {
        return;
    }
    let view = context.view();
    // The consequences: namespaces stuck in Terminating, and HPAs without metrics.
    let namespaces = view
        .list("namespaces")
        .filter(|namespace| namespace.is_condition_true("NamespaceDeletionDiscoveryFailure"));
    let group = service["spec"]["group"].str();
    let autoscalers = view.list("horizontalpodautoscalers.autoscaling").filter(|autoscaler| {
        let message = autoscaler.condition("ScalingActive")["message"].str();
        group.ends_with("metrics.k8s.io") && message.contains(group)
    });
    let title = format!(
        "the aggregated API has been unavailable {}: {}",
        lasted.lasted(),
        condition::message(condition)
    );
    let finding = context
        .finding(codes::API_UNAVAILABLE, service, title)
        .affecting(namespaces.chain(autoscalers).map(ObjectRef::of))
        .evidence(condition::evidence(service, "Available", "status", "True"));
    context.report(finding);
}

fn definition(context: &mut CheckContext<'_>, definition: &Value) {
    for kind in ["NamesAccepted", "Established"] {
        let condition = definition.condition(kind);
        let lasted = context.since(condition::since(definition, kind));
        if condition["status"] == "False" && !lasted.is_within(context.duration(&GRACE)) {
            let title = format!(
                "condition {kind} has been False {}: {}",
                lasted.lasted(),
                condition::message(condition)
            );
            let evidence = condition::evidence(definition, kind, "status", "True");
            return context
                .report(context.finding(codes::DEFINITION_REFUSED, definition, title).evidence(evidence));
        }
    }
    let versions = definition["spec"]["versions"].items();
    let is_served =
        |name: &&Value| versions.iter().any(|version| version["name"] == **name && version["served"].bool());
    let stored = definition["status"]["storedVersions"].items();
    if let Some(lost) = stored.iter().find(|name| !is_served(name)) {
        let title =
            format!("status.storedVersions lists {}, but the CRD does not serve that version", lost.str());
        let evidence = Evidence::new(
            "/status/storedVersions",
            object::json::to_string(&definition["status"]["storedVersions"]),
        );
        context.report(context.finding(codes::DEFINITION_VERSION_LOST, definition, title).evidence(evidence));
    }
}
