//! Traffic from outside the cluster that a NetworkPolicy blocks. Its last hop is not known, so only a closed port is a finding.

use std::collections::BTreeMap;

use object::{ObjectExt, Value};
use report::{Evidence, Gap, GapKind, ObjectRef};
use view::{BackendTarget, Route, View};

use super::network::backends;
use crate::codes;
use crate::context::CheckContext;
use crate::policies::{Exposure, Peer, Policies, RESOURCES};

pub(super) const ROUTES: [&str; 2] = ["ingresses.networking.k8s.io", "httproutes.gateway.networking.k8s.io"];

/// A port of a Service that gets traffic from outside.
struct ExposedPort<'a> {
    service: &'a Value,
    port: &'a Value,
    /// The first route that leads to it, or the type of the Service.
    through: String,
    has_route: bool,
}

pub(super) fn judge(context: &mut CheckContext<'_>) {
    // Other checks say which routes and policies could not be read.
    let unrecorded = context.view().recording();
    if RESOURCES.into_iter().all(|resource| unrecorded.count(resource) == 0) {
        return;
    }

    let policies = Policies::of(&unrecorded);
    for exposed in exposed_ports(&unrecorded) {
        judge_port(context, &policies, &exposed);
    }
}

fn exposed_ports(view: &View) -> Vec<ExposedPort<'_>> {
    let mut all = Vec::new();

    for route in ROUTES.into_iter().flat_map(|resource| view.list(resource)).flat_map(Route::all_of) {
        for backend in &route.backends {
            let BackendTarget::Service(wanted) = backend.target else { continue };
            let Some(service) = view.get("services", backend.namespace, backend.name) else { continue };

            if let Some(port) = service["spec"]["ports"].items().iter().find(|port| wanted.matches(port)) {
                let through = ObjectRef::of(route.object).to_string();
                all.push(ExposedPort { service, port, through, has_route: true });
            }
        }
    }

    for service in view.list("services") {
        let kind @ ("LoadBalancer" | "NodePort") = service["spec"]["type"].str() else { continue };

        for port in service["spec"]["ports"].items() {
            all.push(ExposedPort { service, port, through: format!("its {kind}"), has_route: false });
        }
    }

    let mut distinct = BTreeMap::new();
    for exposed in all {
        distinct.entry((exposed.service.full_name(), exposed.port["name"].str())).or_insert(exposed);
    }
    distinct.into_values().collect()
}

fn judge_port<'a: 'p, 'p>(
    context: &mut CheckContext<'a>,
    policies: &Policies<'p>,
    exposed: &ExposedPort<'_>,
) {
    let &ExposedPort { service, port, ref through, has_route } = exposed;
    let protocol = port["protocol"].as_str().unwrap_or("TCP");
    let name = ObjectRef::of(service);
    let subject = format!("traffic from outside to port {} of {name}", port["port"].int());

    let mut doubt = None;
    for pod in backends(context, service) {
        let Some(target) = crate::target_port(port, pod.spec) else { continue };

        match policies.exposure(&pod, target, protocol) {
            Exposure::Open => {}
            Exposure::NotVerified(reason) => doubt = Some(reason),
            // The type of a Service exposes all its ports, including those for metrics or administration.
            Exposure::Closed(policy) if !has_route && may_have_open_port(policies, service, &pod) => {
                doubt = Some(format!(
                    "{} closes this port but not all, which may be intended",
                    ObjectRef::of(policy)
                ));
            }
            Exposure::Closed(policy) => {
                let policy = ObjectRef::of(policy);
                let title = format!(
                    "{policy} blocks the traffic from {through}: no ingress rule allows port {target} of the pods"
                );

                let finding = context
                    .finding(codes::ROUTE_BLOCKED, service, title)
                    .about([subject.as_str(), protocol])
                    .evidence(Evidence::new("/spec/ports", format!("targetPort {target}")))
                    .remedy(format!("allow {protocol} port {target} in spec.ingress of {policy}"));
                return context.report(finding);
            }
        }
    }

    if let Some(reason) = doubt {
        context.not_covered(Gap::new(GapKind::NotVerified, subject, reason).about(name));
    }
}

fn may_have_open_port<'a>(policies: &Policies<'a>, service: &Value, pod: &Peer<'a>) -> bool {
    for port in service["spec"]["ports"].items() {
        let Some(target) = crate::target_port(port, pod.spec) else { continue };
        let protocol = port["protocol"].as_str().unwrap_or("TCP");

        if !matches!(policies.exposure(pod, target, protocol), Exposure::Closed(_)) {
            return true;
        }
    }
    false
}
