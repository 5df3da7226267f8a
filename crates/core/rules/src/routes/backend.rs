//! The routes of an Ingress and their backends.

use object::{GroupResource, ObjectExt, Value, value};
use report::{Evidence, ObjectRef, Outcome};
use view::Lookup;
use view::Plurals;

use super::service::Services;
use super::{AffectedRoute, RouteProblem, RouteProblems};
use crate::codes;
use crate::context::CheckContext;

const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// With this port name, the AWS Load Balancer Controller uses the annotation
/// `alb.ingress.kubernetes.io/actions.NAME` instead of a Service.
const ANNOTATED: &str = "use-annotation";

/// A host and path, or the default backend.
pub(super) struct Route<'a> {
    ingress: &'a Value,
    name: String,
    backend: &'a Value,
    pointer: String,
}

/// Returns a route for each path of an Ingress, and one for the default backend.
pub(super) fn routes(ingress: &Value) -> Vec<Route<'_>> {
    let mut routes = Vec::new();
    // v1beta1 calls the default backend `backend`.
    for field in ["defaultBackend", "backend"] {
        let default = &ingress["spec"][field];
        if !default.is_null() {
            let name = "default backend".to_owned();
            let pointer = format!("/spec/{field}");
            routes.push(Route { ingress, name, backend: default, pointer });
        }
    }
    for (at, rule) in ingress["spec"]["rules"].items().iter().enumerate() {
        let host = rule["host"].as_str().unwrap_or("*");
        for (index, path) in rule["http"]["paths"].items().iter().enumerate() {
            routes.push(Route {
                ingress,
                name: format!("{host}{}", path["path"].as_str().unwrap_or("/")),
                backend: &path["backend"],
                pointer: format!("/spec/rules/{at}/http/paths/{index}/backend"),
            });
        }
    }
    routes
}

/// Checks the backend of a route.
pub(super) fn judge<'a>(
    context: &mut CheckContext<'a>,
    route: Route<'a>,
    services: &mut Services,
    problems: &mut RouteProblems<'a>,
) {
    let namespace = route.ingress.namespace();
    let (problem, evidence) = if route.backend["resource"].is_null() {
        let (name, port, field) = service_of(route.backend);
        if port["name"] == ANNOTATED {
            let ingress = route.ingress.full_name();
            context.note_on(
                route.ingress,
                format!(
                    "Ingress {ingress}: backend {name:?} is a load balancer action defined in an \
                     annotation, so it needs no Service"
                ),
            );
            return;
        }
        let port_text = port["name"].as_str().map_or_else(|| port["number"].int().to_string(), str::to_owned);
        let evidence = Evidence::new(format!("{}/{field}", route.pointer), format!("{name}:{port_text}"));
        (services.judge(context, namespace, name, &port), evidence)
    } else {
        let resource = &route.backend["resource"];
        let pointer = format!("{}/resource", route.pointer);
        let observed = format!("{} {}", resource["kind"].str(), resource["name"].str());
        (resource_backend(context, namespace, resource), Evidence::new(pointer, observed))
    };
    if let Some(problem) = problem {
        problems.add(problem, AffectedRoute { ingress: route.ingress, route: route.name, evidence });
    }
}

/// Returns a backend's Service, port and JSON pointer, for v1 and v1beta1.
fn service_of(backend: &Value) -> (&str, Value, &'static str) {
    let old = &backend["servicePort"];
    match backend["serviceName"].as_str() {
        Some(name) => {
            let by_name = old.as_str().filter(|text| text.parse::<i64>().is_err());
            let number = old.as_i64().or_else(|| old.as_str()?.parse().ok()).unwrap_or_default();
            let port = by_name.map_or_else(|| value!({"number": number}), |name| value!({"name": name}));
            (name, port, "serviceName")
        }
        None => (backend["service"]["name"].str(), backend["service"]["port"].clone(), "service"),
    }
}

/// Checks that a resource backend, such as a bucket, exists.
fn resource_backend(
    context: &mut CheckContext<'_>,
    namespace: &str,
    backend: &Value,
) -> Option<RouteProblem> {
    let group = backend["apiGroup"].str();
    let kind = backend["kind"].str();
    let name = backend["name"].str();
    let resource = resource_of(context, group, kind);
    let consequence = || format!("cannot check that backend {kind} {namespace}/{name} exists");
    let text = resource.to_string();
    if !matches!(context.get(&text, namespace, name, consequence), Lookup::Absent) {
        return None;
    }
    // If the input has no object of a custom kind, the kind may not have been exported.
    if context.view().count(&*text) == 0 && !context.knows(DEFINITIONS, "", consequence) {
        return None;
    }
    let object = ObjectRef::new("", kind, namespace, name);
    let title = format!("backend {kind} {name:?} not found");
    Some(
        RouteProblem::new(codes::ROUTE_RESOURCE_MISSING, Outcome::Fail, object.to_string(), title)
            .evidence(Evidence::new("", "absent").expected("present").on(object.clone()))
            .because("the route has no backend, so requests to it fail")
            .remedy(format!(
                "kubectl -n {} get {} {}",
                redact::shell_word(namespace),
                redact::shell_word(&text),
                redact::name_argument(name)
            ))
            .remedy(format!("create the {kind}, or correct backend.resource in the Ingress"))
            .behind(object),
    )
}

/// Returns the resource of a kind, using the cluster's CRDs where possible.
fn resource_of(context: &CheckContext<'_>, group: &str, kind: &str) -> GroupResource {
    let mut plurals = Plurals::new();
    for definition in context.view().list(DEFINITIONS) {
        plurals.learn(definition);
    }
    plurals.resource(group, kind)
}
