//! Addresses that a change introduces, and that lead to no Service.
//!
//! The checks leave most of these open, because an address may be unused. Here, the state before the change tells more.

use super::apply::Comparison;
use super::limitations::is_custom_version;
use super::plan::Plan;
use super::results::Results;
use object::{CollectMap, ObjectExt};
use report::{Finding, Gap, GapKind, ObjectRef, Outcome};
use rules::calls::{Call, CallGraph, IGNORE_CALLS, Origin, Server};
use std::collections::BTreeMap;

pub(super) fn check(plan: &Plan<'_>, comparison: &Comparison, results: &mut Results) {
    let graphs = [&comparison.before, &comparison.after].map(CallGraph::of);
    let [before, after] = graphs.each_ref().map(by_caller);

    for (caller, calls) in after {
        let earlier = before.get(caller).copied().unwrap_or_default();

        for call in calls.iter().filter(|call| matches!(call.server, Server::Missing { .. })) {
            // The removal of a Service that is still called is a finding of its own.
            if has_call_to(earlier, call) || is_reported(call, results) {
                continue;
            }

            let replaced = earlier.iter().find(|old| {
                old.origin == call.origin
                    && matches!(old.server, Server::Service(_))
                    && !has_call_to(calls, old)
            });
            match replaced.filter(|_| is_conclusive(call, plan, comparison)) {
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

/// A partial input may lack the Services of the server's namespace, an operator may name one after a new custom
/// resource, and two addresses in one file need not be related.
fn is_conclusive(call: &Call<'_>, plan: &Plan<'_>, comparison: &Comparison) -> bool {
    let ObjectRef { namespace, name, .. } = call.service().unwrap_or_default();
    let has_services = comparison.after.list_in("services", &namespace).next().is_some();
    let has_operator = plan.sent().any(|item| {
        is_custom_version(item.object.api_version())
            && item.object.namespace() == namespace
            && name.contains(item.object.name())
            && item.find(plan.cluster).is_none()
    });

    has_services && !has_operator && !matches!(call.origin, Origin::File { .. })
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
