//! Route health: every path of every Ingress has a ready backend, and the certificates of Ingresses and
//! Gateways are valid.
//!
//! The check follows a route from the Ingress to the Service port, its EndpointSlices and their pods.
//! ExternalName and resource backends need no endpoints. Services without a route are not checked here.

mod address;
mod backend;
pub(crate) mod certificate;
mod class;
pub(crate) mod endpoints;
mod service;
mod tls;

use std::collections::BTreeMap;

use object::{ObjectExt, Value};
use report::{Code, Evidence, Finding, ObjectRef, Outcome};
use view::Route;

use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::gateways::GATEWAYS;
use crate::parameters::Parameter;
use crate::workload::with_templates;

pub(crate) const CHECK: Check = Check {
    name: "route-health",
    source: "concepts/services-networking/ingress",
    layer: Layer::Networking,
    stages: &[Stage::Dependency, Stage::PostUpgrade],
    description: "every Ingress path has a ready backend, and the TLS certificates of Ingresses and \
        Gateways are valid",
    parameters: &[ADDRESS_GRACE, ENDPOINT_GRACE, ISSUE_GRACE, EXPIRY_WARN],
    reads: &with_templates![
        "ingresses.networking.k8s.io",
        "ingressclasses.networking.k8s.io",
        "gateways.gateway.networking.k8s.io",
        "services",
        "endpointslices.discovery.k8s.io",
        "endpoints",
        "pods",
        "secrets",
        "events",
        "customresourcedefinitions.apiextensions.k8s.io",
    ],
    explains: &[
        codes::GATEWAY_LISTENER_BROKEN,
        codes::SERVICE_NO_ENDPOINTS,
        codes::SERVICE_PORT_UNSERVED,
        codes::SERVICE_SELECTS_NOTHING,
    ],
    rules: codes::routes::RULES,
    evaluate,
};

const ADDRESS_GRACE: Parameter =
    Parameter::duration("address-grace", "15m", "how long a new Ingress may wait for an address");
const ENDPOINT_GRACE: Parameter = Parameter::duration(
    "endpoint-grace",
    "5m",
    "how long a backend may have no ready endpoints before the warning becomes a failure",
);
const ISSUE_GRACE: Parameter = Parameter::duration(
    "issue-grace",
    "10m",
    "how long a new Ingress may wait for cert-manager to create its Secret before the warning becomes a \
     failure",
);
const EXPIRY_WARN: Parameter = Parameter::duration(
    "expiry-warn",
    "21d",
    "warn when a certificate expires within this time (at most a third of its lifetime)",
);

/// A problem behind a route. Routes with the same problem share one finding.
#[derive(Clone)]
struct RouteProblem {
    code: Code,
    outcome: Outcome,
    /// Stable between runs, such as `Service shop/gone`.
    subject: String,
    /// The part of the title after the routes.
    title: String,
    evidence: Vec<Evidence>,
    why: &'static str,
    remedy: Vec<String>,
    /// The objects that cause the problem, such as the Service.
    behind: Vec<ObjectRef>,
}

impl RouteProblem {
    fn new(code: Code, outcome: Outcome, subject: String, title: String) -> Self {
        Self {
            code,
            outcome,
            subject,
            title,
            evidence: Vec::new(),
            why: "",
            remedy: Vec::new(),
            behind: Vec::new(),
        }
    }

    fn evidence(mut self, evidence: Evidence) -> Self {
        self.evidence.push(evidence);
        self
    }

    fn because(mut self, why: &'static str) -> Self {
        self.why = why;
        self
    }

    fn remedy(mut self, step: impl Into<String>) -> Self {
        self.remedy.push(step.into());
        self
    }

    fn behind(mut self, object: ObjectRef) -> Self {
        self.behind.push(object);
        self
    }
}

/// An affected route: the Ingress, a description, and the JSON pointer.
struct AffectedRoute<'a> {
    ingress: &'a Value,
    route: String,
    evidence: Evidence,
}

/// Problems and the routes that they affect.
#[derive(Default)]
struct RouteProblems<'a> {
    found: BTreeMap<(Code, String), (RouteProblem, Vec<AffectedRoute<'a>>)>,
}

impl<'a> RouteProblems<'a> {
    fn add(&mut self, problem: RouteProblem, place: AffectedRoute<'a>) {
        let key = (problem.code, problem.subject.clone());
        self.found.entry(key).or_insert_with(|| (problem, Vec::new())).1.push(place);
    }

    fn into_findings(self) -> impl Iterator<Item = Finding> {
        self.found.into_values().filter_map(|(problem, places)| finding(problem, &places))
    }
}

fn finding(problem: RouteProblem, places: &[AffectedRoute<'_>]) -> Option<Finding> {
    let first = places.first()?;
    let mut routes: Vec<&str> = places.iter().map(|place| place.route.as_str()).collect();
    routes.dedup();
    let mut ingresses: Vec<ObjectRef> = places.iter().map(|place| ObjectRef::of(place.ingress)).collect();
    ingresses.dedup();
    let mut finding = Finding::new(
        problem.code,
        problem.outcome,
        ObjectRef::of(first.ingress),
        format!("{}: {}", listed(&routes), problem.title),
    )
    .about([problem.subject.as_str()])
    .affecting(ingresses)
    .affecting(problem.behind)
    .because(problem.why);
    finding.evidence.extend(places.iter().map(|place| {
        let mut evidence = place.evidence.clone();
        if !std::ptr::eq(place.ingress, first.ingress) {
            evidence.object = Some(ObjectRef::of(place.ingress));
        }
        evidence
    }));
    finding.evidence.extend(problem.evidence);
    finding.remedy = problem.remedy;

    if problem.code == codes::ROUTE_PORT_MISSING {
        finding = finding.at_field(format!("{}/port/number", first.evidence.path));
    }
    Some(finding)
}

fn evaluate(context: &mut CheckContext<'_>) {
    let ingresses = context.subjects("ingresses.networking.k8s.io");
    let ingresses: Vec<&Value> = ingresses.into_iter().filter(|ingress| !ingress.is_deleting()).collect();
    let gateways = context.subjects(GATEWAYS);
    if ingresses.is_empty() && gateways.is_empty() {
        return context.skip_without("ingresses.networking.k8s.io", "Ingresses");
    }
    for resource in ["services", "endpointslices.discovery.k8s.io"] {
        context.list_related(resource);
    }
    let mut problems = RouteProblems::default();
    let mut services = service::Services::default();
    for ingress in &ingresses {
        class::judge(context, ingress, &mut problems);
        for route in Route::all_of(ingress) {
            backend::judge(context, &route, &mut services, &mut problems);
        }
    }
    address::judge(context, &ingresses, &mut problems);
    tls::judge(context, &ingresses, &mut problems);
    for finding in problems.into_findings() {
        context.report(finding);
    }
}
