//! Computes what each finding breaks, so that a report can say what to fix first.
//!
//! The impact never changes an outcome or an exit code. Where the view does not show that something is down,
//! the impact is the lower one.

mod calls;
mod causes;
mod effect;
mod minor;
mod topology;

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, OrderBy, Time, Value};
use report::{CheckResult, Code, Finding, Impact, Note, ObjectRef, Outcome};
use view::View;

use crate::calls::Affected;
use crate::codes;
use crate::format::listed;
use crate::indexes::ViewIndexes;
pub(crate) use effect::stops_pods;
use report::Effect;
use topology::{Readiness, ServiceName, Topology};

/// A finding lists at most this many consequences and counts the rest.
const CONSEQUENCES_MAX: usize = 5;

/// Findings with these codes are symptoms if the Service behind them has no ready pods.
const NEEDS_ENDPOINTS: [Code; 5] = [
    codes::CALL_NO_ENDPOINTS,
    codes::ROUTE_NO_ENDPOINTS,
    codes::WEBHOOK_DOWN,
    codes::WEBHOOK_IDLE,
    codes::API_UNAVAILABLE,
];

/// Sets the impact, the consequences and the cause of every finding.
pub(crate) fn assess<'a>(view: &'a View, indexes: &ViewIndexes<'a>, results: &mut [CheckResult]) {
    calls::drop_explained_calls(results);
    drop_explained_outages(results);

    let topology = Topology::of(view, indexes);
    let mut findings: Vec<&mut Finding> =
        results.iter_mut().flat_map(|result| &mut result.findings).collect();
    // Nodes come first, so that a broken node is the cause of an outage rather than one of its pods.
    findings.order_by_key(|finding| finding.object.kind != "Node");
    let mut service_causes: BTreeMap<ServiceName<'a>, (String, Outcome)> = BTreeMap::new();
    for finding in &mut findings {
        let effect = Code::parse(&finding.code).map(|code| effect::of(code, finding.outcome));
        let floor = match effect.unwrap_or(Effect::Fixed(Impact::AtRisk)) {
            Effect::Fixed(impact) => {
                // A rule file may have set the impact.
                finding.impact.get_or_insert(impact);
                continue;
            }
            Effect::StopsPods(floor) => floor,
        };
        let workloads = topology.workloads_stopped_by(finding);
        let mut damages: Vec<Damage<'a>> =
            workloads.iter().filter_map(|owner| damage(&topology, indexes, owner)).collect();
        // Impacts are ordered from the worst to the mildest.
        damages.order_by_key(|damage| (damage.impact, std::cmp::Reverse(damage.sentences.len())));
        let impacts = damages.iter().map(|damage| damage.impact).chain([floor]);
        finding.impact = impacts.min();
        for service in damages.iter().flat_map(|damage| &damage.services) {
            service_causes.entry(*service).or_insert_with(|| (finding.identity.clone(), finding.outcome));
        }

        // A pod is part of its workload, but a node or a volume is a further step.
        let cause = Some(finding.object.to_string()).filter(|_| finding.object.kind != "Pod");
        for damage in &damages {
            let mut rest: Vec<String> =
                [damage.workload.to_string()].into_iter().chain(cause.clone()).collect();
            rest.dedup();
            damage.affected.add_paths(finding, &rest);
        }

        finding.consequences = shortened(damages.into_iter().flat_map(|damage| damage.sentences).collect());
    }

    for finding in findings.iter_mut().filter(|finding| finding.code == codes::SERVICE_UNAVAILABLE) {
        let Some(service) = view.get("services", &finding.object.namespace, &finding.object.name) else {
            continue;
        };
        let own = (finding.identity.clone(), finding.outcome);
        let (cause, outcome) = service_causes.entry((service.namespace(), service.name())).or_insert(own);

        if *cause != finding.identity && *outcome >= finding.outcome {
            finding.caused_by = Some(cause.clone());
        }
    }

    for finding in &mut findings {
        if NEEDS_ENDPOINTS.iter().any(|code| finding.code == *code) {
            let cause = topology
                .backend_of(finding)
                .and_then(|service| service_causes.get(&service))
                .map(|(cause, _)| cause.clone());
            if cause.is_some() && finding.code == codes::ROUTE_NO_ENDPOINTS {
                // The route is down even while a grace period keeps the finding a warning.
                finding.impact = Some(Impact::Outage);
            }
            finding.caused_by = cause;
        }
    }

    minor::clear(view, indexes, &mut findings);
    causes::link(view, indexes, &mut findings);
    calls::follow(indexes, &mut findings);
    calls::link(&mut findings);
}

/// Replaces the finding of a Service with a note if other failures cover its pods. Their consequences name the Service.
fn drop_explained_outages(results: &mut [CheckResult]) {
    let findings = || results.iter().flat_map(|result| &result.findings);
    if !findings().any(|finding| finding.code == codes::SERVICE_UNAVAILABLE) {
        return;
    }

    let failures = findings().filter(|finding| finding.outcome == Outcome::Fail && stops_pods(finding));
    let named = failures.flat_map(|finding| finding.affected.iter().chain([&finding.object]));
    let explained: BTreeSet<ObjectRef> = named.cloned().collect();

    for result in results {
        let is_explained = |finding: &mut Finding| {
            finding.code == codes::SERVICE_UNAVAILABLE
                && finding.affected.iter().all(|object| explained.contains(object))
        };
        let dropped: Vec<Finding> = result.findings.extract_if(.., is_explained).collect();

        for Finding { object, title, .. } in dropped {
            let text = format!("{object} {title} (another check reports the cause)");
            result.notes.push(Note::unsettled(object, text));
            result.judge();
        }
    }
}

/// Returns the pods that a finding names. The pod that is its object may come twice.
pub(crate) fn pods_of<'a>(view: &'a View, finding: &Finding) -> impl Iterator<Item = &'a Value> {
    let pods = finding.affected.iter().chain([&finding.object]).filter(|named| named.kind == "Pod");
    pods.filter_map(|pod| view.get("pods", &pod.namespace, &pod.name))
}

pub(crate) fn since(finding: &Finding) -> Option<Time> {
    Time::parse(finding.since.as_deref()?).ok()
}

/// What the missing pods of one workload break.
struct Damage<'a> {
    workload: ObjectRef,
    impact: Impact,
    /// The most important one first.
    sentences: Vec<String>,
    /// The Services that have no ready endpoints as a result.
    services: Vec<ServiceName<'a>>,
    /// What depends on those Services.
    affected: Affected,
}

/// Returns `None` if the workload has all the pods that it desires.
fn damage<'a>(
    topology: &Topology<'a, '_>,
    indexes: &ViewIndexes<'a>,
    owner: &ObjectRef,
) -> Option<Damage<'a>> {
    let contained = |impact, sentences| {
        Some(Damage {
            workload: owner.clone(),
            impact,
            sentences,
            services: Vec::new(),
            affected: Affected::default(),
        })
    };
    let readiness = topology.readiness(owner);
    match readiness {
        Readiness::Reported { ready, desired } if ready >= desired => return None,
        Readiness::Reported { ready: ready @ 1.., desired } => {
            return contained(Impact::Degraded, vec![format!("{owner} has {ready} of {desired} pods ready")]);
        }
        Readiness::Batch | Readiness::Observed { has_ready_pod: true } => {
            return contained(Impact::Degraded, Vec::new());
        }
        Readiness::Reported { .. } | Readiness::Observed { .. } => {}
    }
    let is_reported = matches!(readiness, Readiness::Reported { .. });
    let state =
        if is_reported { format!("{owner} has no ready pods") } else { format!("{owner} is not ready") };
    let services = topology.services_down(owner);
    if services.is_empty() {
        return contained(Impact::Unavailable, is_reported.then_some(state).into_iter().collect());
    }
    let names: Vec<String> = services.iter().map(|(namespace, name)| format!("{namespace}/{name}")).collect();
    let no_endpoints = match &names[..] {
        [one] => format!("Service {one} has no ready endpoints"),
        many => {
            let many: Vec<&str> = many.iter().map(String::as_str).collect();
            format!("Services {} have no ready endpoints", listed(&many))
        }
    };

    let graph = indexes.calls();
    let routes: BTreeSet<&str> = services.iter().flat_map(|service| graph.routes_to(*service)).collect();
    let mut sentences = match routes.iter().copied().collect::<Vec<_>>()[..] {
        [] => vec![format!("{state}, so {no_endpoints}")],
        [route] => vec![format!("{state}, so {route} is down"), no_endpoints],
        ref routes => vec![format!("{state}, so {} are down", listed(routes)), no_endpoints],
    };

    let down: Vec<ObjectRef> =
        services.iter().map(|(namespace, name)| ObjectRef::new("v1", "Service", namespace, name)).collect();
    let mut affected = graph.affected_by_services(&down);
    affected.routes.retain(|route| !routes.contains(route.as_str()));
    if let Some(names) = affected.names(&owner.namespace) {
        sentences[0].push_str(&format!(", which affects {names}"));
    }

    Some(Damage { workload: owner.clone(), impact: Impact::Outage, sentences, services, affected })
}

fn shortened(mut sentences: Vec<String>) -> Vec<String> {
    if sentences.len() > CONSEQUENCES_MAX + 1 {
        let omitted = sentences.split_off(CONSEQUENCES_MAX).len();
        sentences.push(format!("{omitted} more workloads and Services are affected"));
    }
    sentences
}
