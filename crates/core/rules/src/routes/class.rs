//! The IngressClass of an Ingress. Without one, no controller may serve it.

use object::{ObjectExt, Value};
use report::{Code, Evidence, ObjectRef, Outcome};

use super::{AffectedRoute, RouteProblem, RouteProblems};
use crate::context::{CheckContext, Lookup};

const DEFAULT: &str = "ingressclass.kubernetes.io/is-default-class";
/// The predecessor of IngressClass. Controllers that support it need no object.
const ANNOTATION: &str = "kubernetes.io/ingress.class";

pub(super) fn judge<'a>(
    context: &mut CheckContext<'a>,
    ingress: &'a Value,
    problems: &mut RouteProblems<'a>,
) {
    let so = || format!("whether a controller serves Ingress {} is unknown", ingress.full_name());
    let route = "every route".to_owned();
    let Some(name) = ingress["spec"]["ingressClassName"].as_str() else {
        if ingress.annotation(ANNOTATION).is_none()
            && context.knows("ingressclasses.networking.k8s.io", "", so)
        {
            let has_default = context
                .view()
                .list("ingressclasses.networking.k8s.io")
                .any(|class| class.annotation(DEFAULT) == Some("true"));
            if !has_default {
                let evidence = Evidence::new("/spec/ingressClassName", "absent").expected("a class");
                problems.add(no_class(first(context, ingress)), AffectedRoute { ingress, route, evidence });
            }
        }
        return;
    };
    if matches!(context.get("ingressclasses.networking.k8s.io", "", name, so), Lookup::Absent) {
        let class = ObjectRef::new("networking.k8s.io/v1", "IngressClass", "", name);
        let title = format!("IngressClass {name} does not exist");
        let problem = RouteProblem::new(Code::ROUTE_CLASS_MISSING, Outcome::Fail, class.to_string(), title)
            .evidence(Evidence::new("", "absent").expected("present").on(class.clone()))
            .because("no controller takes the Ingress for its own, so no route of it is served")
            .remedy("kubectl get ingressclasses")
            .remedy("install the controller with its class, or name one that exists")
            .behind(class);
        let evidence = Evidence::new("/spec/ingressClassName", name);
        problems.add(problem, AffectedRoute { ingress, route, evidence });
    }
}

/// Returns the first Ingress without a class, so that all of them share one finding.
fn first<'a>(context: &CheckContext<'a>, ingress: &'a Value) -> &'a Value {
    let lacks = |other: &&Value| {
        other["spec"]["ingressClassName"].is_null()
            && other.annotation(ANNOTATION).is_none()
            && !other.is_deleting()
    };
    context.view().list("ingresses.networking.k8s.io").find(lacks).unwrap_or(ingress)
}

fn no_class(ingress: &Value) -> RouteProblem {
    RouteProblem::new(
        Code::ROUTE_NO_CLASS,
        Outcome::Warn,
        ObjectRef::of(ingress).to_string(),
        "it names no class, and no IngressClass is the default".to_owned(),
    )
    .because("whether a controller serves it depends on the controller's own settings")
    .remedy("set spec.ingressClassName")
}
