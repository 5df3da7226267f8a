//! Gateway health: every Gateway is programmed, and every route leads to a Service with the right port.

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef, Outcome};
use view::{Backend, BackendPort, BackendTarget, Lookup, Route};

use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::context::CheckContext;
use crate::format::{kubectl, listed};
use crate::{Parameter, condition};

pub(crate) const CHECK: Check = Check {
    name: "gateway-health",
    source: "concepts/services-networking/gateway",
    layer: Layer::Networking,
    stages: &[Stage::Provisioning, Stage::Dependency, Stage::PostUpgrade],
    description: "every Gateway is programmed, and every route points to an existing Service and port",
    parameters: &[GRACE],
    reads: &[
        "gateways.gateway.networking.k8s.io",
        "gatewayclasses.gateway.networking.k8s.io",
        "grpcroutes.gateway.networking.k8s.io",
        "httproutes.gateway.networking.k8s.io",
        "referencegrants.gateway.networking.k8s.io",
        "tcproutes.gateway.networking.k8s.io",
        "tlsroutes.gateway.networking.k8s.io",
        "udproutes.gateway.networking.k8s.io",
        "services",
        "namespaces",
    ],
    explains: &[],
    rules: codes::gateways::RULES,
    evaluate,
};

const GRACE: Parameter = Parameter::duration(
    "grace",
    "5m",
    "how long a GatewayClass, Gateway or route may have a failing condition before it is reported",
);

const CLASSES: &str = "gatewayclasses.gateway.networking.k8s.io";
const GRANTS: &str = "referencegrants.gateway.networking.k8s.io";
pub(crate) const GATEWAYS: &str = "gateways.gateway.networking.k8s.io";
const ROUTES: [&str; 5] = [
    "grpcroutes.gateway.networking.k8s.io",
    "httproutes.gateway.networking.k8s.io",
    "tcproutes.gateway.networking.k8s.io",
    "tlsroutes.gateway.networking.k8s.io",
    "udproutes.gateway.networking.k8s.io",
];

fn evaluate(context: &mut CheckContext<'_>) {
    let classes = context.list_related(CLASSES);
    let gateways = context.subjects(GATEWAYS);
    let routes: Vec<&Value> = ROUTES.iter().flat_map(|resource| context.subjects(resource)).collect();
    let is_unused = gateways.is_empty() && routes.is_empty();
    if is_unused && context.list_cluster_scoped(CLASSES, |_, _| false).is_empty() {
        return context.skip("no Gateways found");
    }
    for class in classes {
        if let Some((what, evidence)) = failed_condition(context, class, class, &["Accepted"], "/status") {
            let mut finding = context.finding(codes::GATEWAY_CLASS_REFUSED, class, what).evidence(evidence);
            if is_unused {
                finding.outcome = Outcome::Warn;
            }
            context.report(finding);
        }
    }
    for gateway in gateways {
        self::gateway(context, gateway);
    }
    for route in routes {
        self::route(context, route);
    }
}

/// Returns whether an unlisted custom resource is known not to exist. For files this holds only in a full
/// dump.
fn knows_all(context: &CheckContext<'_>, resource: &str) -> bool {
    ["namespaces", "services", resource].iter().all(|resource| context.view().listed(*resource).is_ok())
}

/// Finds a condition that has been False for longer than the grace period.
fn failed_condition(
    context: &CheckContext<'_>,
    object: &Value,
    part: &Value,
    kinds: &[&str],
    pointer: &str,
) -> Option<(String, Evidence)> {
    let conditions = part.conditions().iter().chain(part["conditions"].items());
    let failing = conditions.filter(|condition| kinds.contains(&condition["type"].str()));
    let failing = failing.filter(|condition| {
        let is_old = condition["observedGeneration"].as_i64().is_some_and(|seen| seen < object.generation());
        let bad = if condition["type"] == "Conflicted" { "True" } else { "False" };
        condition["status"] == bad && !is_old
    });
    for condition in failing {
        let lasted = context.since(condition["lastTransitionTime"].as_time());
        if !lasted.is_within(context.duration(&GRACE)) {
            let kind = condition["type"].str();
            let reason = condition["reason"].str();
            let title = format!(
                "condition {kind} has been {} {} ({reason}): {}",
                condition["status"].str(),
                lasted.lasted(),
                condition::message(condition)
            );
            let evidence = Evidence::new(format!("{pointer}/conditions"), format!("{kind}: {reason}"));
            return Some((title, evidence));
        }
    }
    None
}

fn gateway(context: &mut CheckContext<'_>, gateway: &Value) {
    let class = gateway["spec"]["gatewayClassName"].str();
    if context.view().get(CLASSES, "", class).is_none() && knows_all(context, CLASSES) {
        let evidence = Evidence::new("/spec/gatewayClassName", class).expected("an existing GatewayClass");
        let title = format!("GatewayClass {class:?} not found");
        return context
            .report(context.finding(codes::GATEWAY_CLASS_MISSING, gateway, title).evidence(evidence));
    }
    if let Some((what, evidence)) =
        failed_condition(context, gateway, gateway, &["Accepted", "Programmed"], "/status")
    {
        let class = ObjectRef::new("gateway.networking.k8s.io/v1", "GatewayClass", "", class);
        let finding = context.finding(codes::GATEWAY_NOT_PROGRAMMED, gateway, what).affecting([class]);
        return context.report(finding.evidence(evidence));
    }
    let mut is_explained = false;
    for (at, listener) in gateway["status"]["listeners"].items().iter().enumerate() {
        let kinds = ["Accepted", "Conflicted", "Programmed", "ResolvedRefs"];
        if let Some((what, evidence)) =
            failed_condition(context, gateway, listener, &kinds, &format!("/status/listeners/{at}"))
        {
            let name = listener["name"].str();
            let finding = context
                .finding(codes::GATEWAY_LISTENER_BROKEN, gateway, format!("listener {name:?}: {what}"))
                .about(["Gateway", gateway.namespace(), gateway.name(), name])
                .evidence(evidence);
            context.report(finding);
            is_explained = true;
        }
    }
    // This condition sums up the listeners, and also covers the Gateway's own references.
    let unresolved = failed_condition(context, gateway, gateway, &["ResolvedRefs"], "/status");
    if let Some((what, evidence)) = unresolved.filter(|_| !is_explained) {
        context.report(context.finding(codes::GATEWAY_LISTENER_BROKEN, gateway, what).evidence(evidence));
    }
}

fn route(context: &mut CheckContext<'_>, route: &Value) {
    if knows_all(context, GATEWAYS) {
        for parent in route["spec"]["parentRefs"].items() {
            parent_exists(context, route, parent);
        }
    }
    let mut is_explained = false;
    for backend in Route::all_of(route).iter().flat_map(Route::services) {
        is_explained |= !check_backend(context, route, backend);
    }
    for (at, parent) in route["status"]["parents"].items().iter().enumerate() {
        let pointer = format!("/status/parents/{at}");
        let failure = failed_condition(context, route, parent, &["Accepted", "ResolvedRefs"], &pointer);
        if let Some((what, evidence)) = failure.filter(|_| !is_explained) {
            let gateway = parent["parentRef"]["name"].str();
            let mut finding = context
                .finding(
                    codes::GATEWAY_ROUTE_REFUSED,
                    route,
                    format!("Gateway {gateway:?} reports a problem with this route: {what}"),
                )
                .about([route.kind(), route.namespace(), route.name(), gateway])
                .evidence(evidence);
            finding.remedy.insert(0, kubectl("describe", &ObjectRef::of(route)));
            context.report(finding);
        }
    }
}

fn parent_exists(context: &mut CheckContext<'_>, route: &Value, parent: &Value) {
    let namespace = parent["namespace"].as_str().unwrap_or(route.namespace());
    let name = parent["name"].str();
    let is_gateway = parent["kind"].as_str().unwrap_or("Gateway") == "Gateway";
    if !is_gateway || context.indexes().look_up(GATEWAYS, namespace, name) != Lookup::Absent {
        return;
    }
    let title = format!("parent Gateway {namespace}/{name} not found");
    let evidence = Evidence::new("/spec/parentRefs", name).expected("an existing Gateway");
    context.report(context.finding(codes::GATEWAY_PARENT_MISSING, route, title).evidence(evidence));
}

/// Checks one backend and returns whether it is healthy.
fn check_backend(context: &mut CheckContext<'_>, route: &Value, backend: &Backend<'_>) -> bool {
    let BackendTarget::Service(BackendPort::Number(port)) = backend.target else { return true };

    let Backend { namespace, name, .. } = *backend;
    let service = ObjectRef::new("v1", "Service", namespace, name);
    let consequence =
        || format!("cannot check that {service}, a backend of route {}, exists", route.full_name());
    let (code, title, expected) = match context.get("services", namespace, name, consequence) {
        Lookup::Unknown => return true,
        Lookup::Absent => (
            codes::GATEWAY_SERVICE_MISSING,
            format!("backend Service {name:?} not found"),
            "an existing Service".to_owned(),
        ),
        Lookup::Found(found) => {
            let ports = found["spec"]["ports"].items();
            if port != 0 && !ports.iter().any(|has| has["port"].int() == port) {
                let has: Vec<String> = ports.iter().map(|port| port["port"].int().to_string()).collect();
                let title = format!(
                    "backend Service {name:?} has no port {port} (available ports: {})",
                    if has.is_empty() { "none".to_owned() } else { listed(&has) }
                );
                (codes::GATEWAY_PORT_MISSING, title, format!("one of {}", has.join(", ")))
            } else if namespace != route.namespace()
                && knows_all(context, GRANTS)
                && !is_granted(context, route, &service)
            {
                let title = format!(
                    "no ReferenceGrant in namespace {namespace} allows this route to use Service {name:?}"
                );
                (codes::GATEWAY_GRANT_MISSING, title, "a ReferenceGrant".to_owned())
            } else {
                return true;
            }
        }
    };

    let observed = if port == 0 { name.to_owned() } else { format!("{name}:{port}") };
    let finding = context
        .finding(code, route, title)
        .about([route.kind(), route.namespace(), route.name(), &service.to_string()])
        .affecting([ObjectRef::of(route), service])
        .evidence(Evidence::new(&backend.pointer, observed).expected(expected));
    context.report(finding);
    false
}

fn is_granted(context: &CheckContext<'_>, route: &Value, service: &ObjectRef) -> bool {
    let mut grants = context.view().list_in(GRANTS, &service.namespace);
    grants.any(|grant| {
        let from = grant["spec"]["from"].items().iter();
        let mut from =
            from.filter(|from| from["kind"] == route.kind() && from["namespace"] == route.namespace());
        let mut to = grant["spec"]["to"].items().iter().filter(|to| to["kind"] == "Service");
        from.next().is_some() && to.any(|to| to["name"].is_null() || to["name"] == service.name.as_str())
    })
}
