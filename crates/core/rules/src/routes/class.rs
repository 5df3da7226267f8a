//! The IngressClass of an Ingress. Without one, no controller may serve it.

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef, Outcome};
use view::{Lookup, View};

use super::{AffectedRoute, RouteProblem, RouteProblems};
use crate::codes;
use crate::context::CheckContext;

const DEFAULT: &str = "ingressclass.kubernetes.io/is-default-class";
/// The predecessor of IngressClass. Controllers that support it need no object.
const ANNOTATION: &str = "kubernetes.io/ingress.class";

/// Returns the class that an Ingress names, or else the default class, or else an empty string.
pub(super) fn name<'a>(view: &'a View, ingress: &'a Value) -> &'a str {
    let named = ingress["spec"]["ingressClassName"].as_str().or(ingress.annotation(ANNOTATION));
    named.or_else(|| default(view)).unwrap_or_default()
}

fn default(view: &View) -> Option<&str> {
    let mut classes = view.list("ingressclasses.networking.k8s.io");
    classes.find(|class| class.annotation(DEFAULT) == Some("true")).map(|class| class.name())
}

pub(super) fn judge<'a>(
    context: &mut CheckContext<'a>,
    ingress: &'a Value,
    problems: &mut RouteProblems<'a>,
) {
    let consequence = || format!("cannot check the IngressClass of Ingress {}", ingress.full_name());
    let route = "all routes".to_owned();
    let Some(name) = ingress["spec"]["ingressClassName"].as_str() else {
        if ingress.annotation(ANNOTATION).is_none()
            && context.knows("ingressclasses.networking.k8s.io", "", consequence)
            && default(context.view()).is_none()
        {
            let evidence =
                Evidence::new("/spec/ingressClassName", "absent").expected("the name of an IngressClass");
            problems.add(no_class(first(context, ingress)), AffectedRoute { ingress, route, evidence });
        }
        return;
    };
    if matches!(context.get("ingressclasses.networking.k8s.io", "", name, consequence), Lookup::Absent) {
        let class = ObjectRef::new("networking.k8s.io/v1", "IngressClass", "", name);
        let title = format!("IngressClass {name:?} not found");
        let problem = RouteProblem::new(codes::ROUTE_CLASS_MISSING, Outcome::Fail, class.to_string(), title)
            .evidence(Evidence::new("", "absent").expected("present").on(class.clone()))
            .because("no ingress controller handles this Ingress, so none of its routes is served")
            .remedy("kubectl get ingressclasses")
            .remedy(
                "set spec.ingressClassName to an existing IngressClass, or install the ingress controller \
                 for this one",
            )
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
        codes::ROUTE_NO_CLASS,
        Outcome::Warn,
        ObjectRef::of(ingress).to_string(),
        "spec.ingressClassName is not set, and the cluster has no default IngressClass".to_owned(),
    )
    .because("an ingress controller may ignore an Ingress without a class, depending on its configuration")
    .remedy("set spec.ingressClassName")
}
