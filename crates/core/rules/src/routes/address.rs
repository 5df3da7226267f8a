//! Ingresses without an address.
//!
//! Many ingress controllers serve an Ingress without writing its status. A missing address is therefore reported
//! only if something shows that the controller writes addresses.

use std::collections::BTreeSet;

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef, Outcome};

use super::{ADDRESS_GRACE, AffectedRoute, RouteProblem, RouteProblems, class};
use crate::codes;
use crate::context::CheckContext;
use crate::events;
use crate::format::{cause, kubectl};

/// Controllers that create a cloud load balancer, and always write its address.
const CLOUD_CONTROLLERS: [&str; 3] =
    ["azure/application-gateway", "eks.amazonaws.com/alb", "ingress.k8s.aws/alb"];
/// The classes by which the annotation `kubernetes.io/ingress.class` selects such a controller.
const CLOUD_CLASSES: [&str; 4] = ["alb", "azure/application-gateway", "gce", "gce-internal"];
/// The reasons of Warning events with which the controllers of AWS and GKE report that they created no load balancer.
const FAILURES: [&str; 5] =
    ["FailedBuildModel", "FailedDeployModel", "FailedLoadGroupID", "Sync", "Translate"];
/// The reason of cert-manager's Warning events, which do not concern the address.
const CERT_MANAGER: &str = "BadConfig";

fn has_address(ingress: &Value) -> bool {
    !ingress["status"]["loadBalancer"]["ingress"].is_empty()
}

pub(super) fn judge<'a>(
    context: &CheckContext<'a>,
    ingresses: &[&'a Value],
    problems: &mut RouteProblems<'a>,
) {
    let with_address = ingresses.iter().filter(|ingress| has_address(ingress));
    let addressed: BTreeSet<&str> =
        with_address.map(|ingress| class::name(context.view(), ingress)).collect();

    // A manifest has no address yet.
    for &ingress in ingresses.iter().filter(|ingress| !has_address(ingress) && !ingress.uid().is_empty()) {
        let age = context.age(ingress);
        if age.is_within(context.duration(&ADDRESS_GRACE)) {
            continue;
        }

        let name = class::name(context.view(), ingress);
        let is_cloud = match context.view().get("ingressclasses.networking.k8s.io", "", name) {
            Some(class) => CLOUD_CONTROLLERS.contains(&class["spec"]["controller"].str()),
            None => ingress["spec"]["ingressClassName"].is_null() && CLOUD_CLASSES.contains(&name),
        };

        let is_warning = |event: &Value| events::is_warning(event) && event["reason"] != CERT_MANAGER;
        let is_failure = |event: &Value| is_warning(event) && FAILURES.contains(&event["reason"].str());
        let failure = events::most_informative(context, ingress, is_failure);
        // Some controllers never publish an address. Report only if this one is expected to, or has failed.
        if failure.is_none() && !is_cloud && !addressed.contains(name) {
            continue;
        }

        let event = failure.or_else(|| events::most_informative(context, ingress, is_warning));
        let detail = match event {
            Some(event) => format!(" ({}): {}", event["reason"].str(), cause(events::message(event))),
            None if is_cloud => String::new(),
            None => ", although other Ingresses of its class have one".to_owned(),
        };

        // Without an event the controller may only be slow, or absent from a copy of the cluster.
        let outcome = if event.is_some() { Outcome::Fail } else { Outcome::Warn };
        let title = format!("the Ingress was created {} and has no address{detail}", age.ago());
        let object = ObjectRef::of(ingress);
        let mut problem = RouteProblem::new(codes::ROUTE_NO_ADDRESS, outcome, object.to_string(), title)
            .because("no load balancer may serve this Ingress, and DNS records cannot point to it")
            .remedy(kubectl("describe", &object))
            .remedy("read the log of the ingress controller");
        problem.evidence.extend(event.map(events::evidence));
        let evidence = Evidence::new("/status/loadBalancer", "empty").expected("an IP address or hostname");
        problems.add(problem, AffectedRoute { ingress, route: "all routes".to_owned(), evidence });
    }
}
