//! The check `route-probes`.

use super::plan::Plan;
use super::records::unverified_certificates;
use object::Value;
use probe::{RouteAddress, Routes, UnverifiedRoute};
use report::{CheckResult, Code, EdgeKind, Finding, Gap, GapKind, Impact, ObjectRef, ResourceCount, plural};
use rules::Layer;
use std::collections::BTreeSet;
use std::time::Duration;
use view::View;

pub(super) const NAME: &str = "route-probes";

const ROUTES_MAX: usize = 1500;
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// How long a failed route is requested again.
const PATIENCE: Duration = Duration::from_secs(12);

pub(super) fn find(view: &View, is_in_cluster: bool, is_covered: &dyn Fn(&Value) -> bool) -> Routes {
    let objects = Routes::RESOURCES.into_iter().flat_map(|resource| view.list(resource));
    let uncovered: BTreeSet<String> = objects
        .filter(|object| !is_covered(object))
        .map(|object| ObjectRef::of(object).to_string())
        .collect();

    let mut routes = Routes::find(view, view, RouteAddress::Status);
    if !is_in_cluster {
        routes.leave_out_internal(view);
    }
    routes.probes.retain(|route| !uncovered.contains(&route.object.to_string()));
    routes.unverified.retain(|route| !uncovered.contains(&route.name));

    if routes.probes.len() > ROUTES_MAX {
        let name = plural(routes.probes.split_off(ROUTES_MAX).len(), "route");
        let reason = format!("a run probes at most {ROUTES_MAX} routes; select fewer with --namespace");
        routes.unverified.push(UnverifiedRoute { name, object: None, reason, is_error: true });
    }

    // The CA may be a private one, and the requests have no credentials. An expired certificate is still a warning.
    routes.probes.iter_mut().for_each(|route| route.spec.insecure = true);
    routes
}

pub(super) fn gaps(routes: &Routes) -> impl Iterator<Item = Gap> {
    routes.unverified.iter().map(|route| {
        let kind = if route.is_error { GapKind::Unreadable } else { GapKind::Excluded };
        Gap::new(kind, format!("probes of {}", route.name), &route.reason)
    })
}

pub(super) async fn check(routes: &Routes, plan: &Plan<'_>) -> CheckResult {
    let mut check =
        super::new_check(NAME, Layer::Networking, "every route responds through its ingress controller");
    check.gaps.extend(gaps(routes));

    for (resource, kind) in Routes::RESOURCES.into_iter().zip(["Ingress", "HTTPRoute"]) {
        let objects = routes.probes.iter().map(|route| &route.object).filter(|object| object.kind == kind);
        check.looked_at.push(ResourceCount::new(resource, objects.collect::<BTreeSet<_>>().len()).judged());
    }

    if let Err(error) = routes.probe(TIMEOUT, PATIENCE, plan.memory.routes, plan.view.now(), &mut check).await
    {
        return check.with_errors([error.to_string()]);
    }

    check.gaps.extend(unverified_certificates(&check.probes));
    for finding in &mut check.findings {
        name_backends(plan, finding);
    }

    if routes.probes.is_empty() && check.errors.is_empty() {
        check.skipped = Some("no route can be probed".to_owned());
    }
    check.judge();
    check
}

/// Names the workloads behind a route that is down, unless the problem is in the ingress controller.
fn name_backends(plan: &Plan<'_>, finding: &mut Finding) {
    let is_of_backend =
        Code::parse(&finding.code).is_some_and(|code| code.rule().caused_through.contains(&EdgeKind::Calls));
    if !is_of_backend || finding.impact != Some(Impact::Outage) {
        return;
    }

    let named = finding.affected.iter().filter(|named| named.kind == "Service");
    let services: Vec<&Value> =
        named.filter_map(|of| plan.view.get("services", &of.namespace, &of.name)).collect();

    for backend in plan.graph.callers() {
        if services.iter().any(|service| backend.is_behind(service)) {
            finding.consequences.push(format!("users cannot reach {} through this route", backend.workload));
        }
    }
}
