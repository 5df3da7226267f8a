//! Addresses that lead to no Service or port after a change.
//!
//! The checks leave most of these open, because an address may be unused. Here, the state before the change tells more.

use super::apply::Comparison;
use super::references::References;
use super::results::Results;
use crate::references::Target;
use object::CollectMap;
use report::{Finding, Gap, GapKind, ObjectRef, Outcome};
use rules::calls::{Call, CallGraph, IGNORE_CALLS, Origin, Server};
use std::collections::BTreeMap;

pub(super) fn check(comparison: &Comparison, references: &References<'_>, results: &mut Results) {
    let views = references.views(comparison);
    let graphs = views.each_ref().map(CallGraph::of);
    let [before, after] = graphs.each_ref().map(by_caller);

    for (caller, calls) in after {
        let earlier = before.get(caller).copied().unwrap_or_default();

        // The checks see only the callers that are simulated.
        for call in calls.iter().filter(|call| has_port(call) == Some(false)) {
            let has_worked = earlier.iter().any(|old| {
                old.origin == call.origin && old.service() == call.service() && has_port(old) == Some(true)
            });
            let was_broken =
                earlier.iter().any(|old| old.service() == call.service() && has_port(old) == Some(false));

            if has_worked && !was_broken && !is_port_reported(caller, results) {
                results.findings.push(lost_port(call));
            }
        }

        for call in calls.iter().filter(|call| matches!(call.server, Server::Missing { .. })) {
            // The removal of a Service that is still called is a finding of its own.
            if has_call_to(earlier, call) || is_reported(call, results) {
                continue;
            }

            let service = call.service().unwrap_or_default();
            let service = Target::named("Service", &service.namespace, &service.name);
            if references.head_has(&service) {
                continue;
            }

            // A partial input may lack the Services of the server's namespace, and two addresses in one file need not be related.
            let is_conclusive = views[1].list_in("services", service.namespace).next().is_some()
                && references.possible_producer(&service).is_none()
                && !matches!(call.origin, Origin::File { .. });

            let replaced = earlier.iter().find(|old| {
                old.origin == call.origin
                    && matches!(old.server, Server::Service(_))
                    && !has_call_to(calls, old)
            });
            match replaced.filter(|_| is_conclusive) {
                Some(old) => results.findings.push(redirected(old, call)),
                None => results.gaps.push(not_verified(call)),
            }
        }
    }
}

fn by_caller<'a, 'g>(graph: &'g CallGraph<'a>) -> BTreeMap<&'g ObjectRef, &'g [Call<'a>]> {
    let groups = graph.calls().chunk_by(|one, next| one.caller.workload == next.caller.workload);
    groups.map(|calls| (&calls[0].caller.workload, calls)).collect_map()
}

/// Returns whether one of the calls has the same Service as another call.
fn has_call_to(calls: &[Call<'_>], other: &Call<'_>) -> bool {
    calls.iter().any(|call| call.service() == other.service())
}

fn is_reported(call: &Call<'_>, results: &Results) -> bool {
    let objects = [call.caller.workload.clone(), call.service().unwrap_or_default()];

    results.findings.iter().any(|finding| {
        finding.code == rules::codes::CALL_SERVICE_MISSING
            && objects.iter().all(|it| finding.affected.contains(it))
    })
}

/// Returns `None` if the ports of a Service do not decide whether a call works.
fn has_port(call: &Call<'_>) -> Option<bool> {
    let Server::Service(service) = call.server else { return None };
    let spec = &service["spec"];
    let called = i64::from(call.address.effective_port()?);

    let is_proxied = spec["clusterIP"] != "None" && spec["type"] != "ExternalName";
    is_proxied.then(|| spec["ports"].items().iter().any(|port| port["port"].int() == called))
}

fn is_port_reported(caller: &ObjectRef, results: &Results) -> bool {
    results
        .findings
        .iter()
        .any(|finding| finding.code == rules::codes::CALL_PORT_MISSING && finding.object == *caller)
}

fn lost_port(call: &Call<'_>) -> Finding {
    let caller = &call.caller.workload;
    let service = call.service().unwrap_or_default();
    let port = call.address.effective_port().unwrap_or_default();
    let title = format!("would call port {port} of {service}, which does not have it");

    Finding::new(rules::codes::CALL_PORT_MISSING, Outcome::Fail, caller.clone(), title)
        .about([&*caller.to_string(), &service.to_string()])
        .affecting([caller.clone(), service])
        .because("the address led to a port of the Service before the change")
        .remedy(format!("add the port to the Service, or correct the address in {}", call.origin))
        .remedy(format!("if the address is unused, list it in the annotation {IGNORE_CALLS}"))
}

fn redirected(old: &Call<'_>, new: &Call<'_>) -> Finding {
    let caller = &new.caller.workload;
    let service = new.service().unwrap_or_default();
    let title = format!("would call {service}, which does not exist, instead of {}", old.server_name());

    Finding::new(rules::codes::CALL_SERVICE_MISSING, Outcome::Fail, caller.clone(), title)
        .about([&*caller.to_string(), &service.to_string()])
        .affecting([caller.clone(), service])
        .because("the address led to a Service before the change")
        .remedy(format!("create the Service, or correct the address in {}", new.origin))
        .remedy(format!("if the address is unused, list it in the annotation {IGNORE_CALLS}"))
}

fn not_verified(call: &Call<'_>) -> Gap {
    let caller = &call.caller.workload;
    let subject = format!("call from {} to {}", caller.full_name(), call.server_name());
    let reason = "no Service has the name, but the new address may be unused or outside the input";

    Gap::new(GapKind::NotVerified, subject, reason).about(caller.clone())
}
