//! The backends of an Ingress.

use object::{GroupResource, ObjectExt};
use report::{Evidence, ObjectRef, Outcome};
use view::{BackendPort, BackendTarget, Lookup, Plurals, Route};

use super::service::Services;
use super::{AffectedRoute, RouteProblem, RouteProblems};
use crate::codes;
use crate::context::CheckContext;

const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// With this port name, the AWS Load Balancer Controller uses the annotation
/// `alb.ingress.kubernetes.io/actions.NAME` instead of a Service.
const ANNOTATED: &str = "use-annotation";

/// Checks the backend of a route.
pub(super) fn judge<'a>(
    context: &mut CheckContext<'a>,
    route: &Route<'a>,
    services: &mut Services<'a>,
    problems: &mut RouteProblems<'a>,
) {
    let ingress = route.object;
    let backend = &route.backends[0];
    let name = backend.name;

    let (problem, observed) = match backend.target {
        BackendTarget::Service(BackendPort::Name(ANNOTATED)) => {
            let note = format!(
                "Ingress {}: backend {name:?} is a load balancer action defined in an annotation, so it \
                 needs no Service",
                ingress.full_name()
            );
            return context.note_on(ingress, note);
        }
        BackendTarget::Service(port) => {
            (services.judge(context, backend.namespace, name, port), format!("{name}:{port}"))
        }
        BackendTarget::Resource { group, kind } => {
            (resource_backend(context, group, kind, backend.namespace, name), format!("{kind} {name}"))
        }
    };
    let Some(problem) = problem else { return };

    let route = match route.rule {
        Some(_) => format!("{}{}", route.host.unwrap_or("*"), route.path.unwrap_or("/")),
        None => "default backend".to_owned(),
    };
    let evidence = Evidence::new(&backend.pointer, observed);
    problems.add(problem, AffectedRoute { ingress, route, evidence });
}

/// Checks that a resource backend, such as a bucket, exists.
fn resource_backend(
    context: &mut CheckContext<'_>,
    group: &str,
    kind: &str,
    namespace: &str,
    name: &str,
) -> Option<RouteProblem> {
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
