//! Compares the latency of requests with SIG Scalability's SLOs
//! (kubernetes/community, `sig-scalability/slos/api_call_latency.md`).
//!
//! Upstream leaves out custom resources and the wait in a Priority and Fairness queue. Both count here, because a client
//! of an overloaded server spends most of its time in that queue.

use crate::format::{PropertySpec, RequestClass};
use crate::run::result::Latency;
use controlplane::World;
use object::OrderBy;
use report::{plural, quantity};
use rules::property::Verdict;
use schema::Verb;
use std::time::Duration;

const SINGLE_OBJECT_SLO_S: f64 = 1.0;
const LIST_SLO_S: f64 = 30.0;
/// The most other verbs and resources that a violation names.
const EVIDENCE_MAX: usize = 3;

/// Returns the class of a verb with its SLO; `None` if it has no SLO.
fn slo(verb: Verb) -> Option<(RequestClass, f64)> {
    match verb {
        Verb::Create | Verb::Update | Verb::Patch | Verb::Delete => {
            Some((RequestClass::Write, SINGLE_OBJECT_SLO_S))
        }
        Verb::Get => Some((RequestClass::Get, SINGLE_OBJECT_SLO_S)),
        Verb::List => Some((RequestClass::List, LIST_SLO_S)),
        Verb::Watch | Verb::DeleteCollection => None,
    }
}

pub(in crate::run) fn summary(world: &World) -> Vec<Latency> {
    let Some(log) = world.load_log() else { return Vec::new() };

    let rows = log.latencies().filter_map(|(verb, resource, latencies)| {
        let (class, slo_seconds) = slo(verb)?;
        Some(Latency {
            class,
            verb: verb.as_str(),
            resource: resource.to_owned(),
            requests: latencies.count(),
            p50_seconds: latencies.percentile(50).as_micros() as f64 / 1e6,
            p99_seconds: latencies.percentile(99).as_micros() as f64 / 1e6,
            slo_seconds,
        })
    });

    let mut rows: Vec<Latency> = rows.collect();
    rows.order_by(|one, other| {
        one.class.cmp(&other.class).then(other.p99_seconds.total_cmp(&one.p99_seconds))
    });
    rows
}

/// Returns the highest value among the verbs and resources of a class; `None` if it had no request.
pub(super) fn highest(world: &World, class: RequestClass, value: fn(&Latency) -> f64) -> Option<f64> {
    summary(world).iter().filter(|row| row.class == class).map(value).reduce(f64::max)
}

pub(in crate::run) fn meets_slos(property: &PropertySpec, world: &World, end: Duration) -> Verdict {
    let rows = summary(world);
    let describe = |row: &Latency| {
        let requests = plural(row.requests as usize, "request");
        format!(
            "the p99 latency of {} {} is {} in {requests}",
            row.verb,
            row.resource,
            quantity(row.p99_seconds, "s")
        )
    };

    let mut missed = rows.iter().filter(|row| !row.meets_slo());
    let violation = missed.next().map(|first| {
        let allowed = format!("at most {}", quantity(first.slo_seconds, "s"));
        let mut violation = super::violation(world, end, describe(first), allowed);
        violation.evidence = missed.take(EVIDENCE_MAX).map(describe).collect();
        violation
    });

    Verdict::of_run(&property.name, (!rows.is_empty()).then_some(violation))
}
