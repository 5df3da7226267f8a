//! Changes to workloads that cause no outage in the simulation, which does not show that they are harmless.

use super::apply::Comparison;
use super::plan::Plan;
use super::results::Results;
use super::rollouts::WITH_PODS;
use object::{ObjectExt, Value};
use report::{Gap, GapKind, ObjectRef};
use rules::harm::{Harm, RunningWorkload};
use std::collections::BTreeMap;
use view::{PodTemplate, Replicas};

/// Adds a gap for each such change. `started` has the workloads that got new pods.
pub(super) fn record(
    plan: &Plan<'_>,
    comparison: &Comparison,
    started: &BTreeMap<ObjectRef, usize>,
    results: &mut Results,
) {
    let mut needed = BTreeMap::new();
    for workload in RunningWorkload::all(&comparison.before) {
        needed.insert(workload.name, workload.needed);
    }

    for item in plan.objects.iter().filter(|item| WITH_PODS.contains(&item.object.kind())) {
        let name = item.name();
        let Some(old) = item.find(&comparison.before) else { continue };
        let Some(new) = item.find(&comparison.after) else { continue };
        if results.explained.contains(&name) || old["spec"] == new["spec"] {
            continue;
        }

        // The observer of harm takes a scale-down as intended, but only the user knows what depends on those pods.
        let remaining = Replicas::of(new).desired.max(0) as usize;
        let reason = match Harm::of(remaining, needed.get(&name).copied().unwrap_or_default()) {
            Some(Harm::Down) => "the change leaves it without pods",
            Some(Harm::BelowMajority) => {
                "the change removes most of its members, so it may lose its majority"
            }
            None if pod_spec(old) != pod_spec(new) && !started.contains_key(&name) => {
                "no pod starts from its new template"
            }
            None => continue,
        };
        results
            .gaps
            .push(Gap::new(GapKind::NotVerified, name.to_string(), reason).about(name).preventing_go());
    }
}

fn pod_spec(workload: &Value) -> &Value {
    PodTemplate::in_spec(&workload["spec"]).spec().value
}
