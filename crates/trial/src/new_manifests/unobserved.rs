//! Changes that cause no outage in the simulation, which does not show that they are harmless.

use super::apply::Comparison;
use super::plan::Plan;
use super::results::Results;
use super::rollouts::WITH_PODS;
use object::{ObjectExt, Selector, Value};
use report::{Gap, GapKind, ObjectRef};
use rules::harm::{Harm, RunningWorkload};
use std::collections::BTreeMap;
use view::placement::accepts;
use view::{PodTemplate, Replicas, View};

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

    for item in &plan.objects {
        let name = item.name();
        let old = item.find(&comparison.before).unwrap_or(&Value::Null);
        let Some(new) = item.find(&comparison.after) else { continue };
        if results.explained.contains(&name) {
            continue;
        }

        let has_new_spec = old["spec"] != new["spec"];
        let reason = match new.kind() {
            "Node" if !old.is_null() && (has_new_spec || old.labels() != new.labels()) => {
                Some("whether its pods could be scheduled again was not tested")
            }
            "NetworkPolicy" if has_new_spec && selects_pods(new, &comparison.before) => {
                Some("it applies to existing pods, and only the calls in their configuration were checked")
            }
            _ if has_new_spec && is_confined_to_one_node(old, new, &comparison.after) => {
                Some("only one node accepts its new pods, and the loss or drain of that node was not tested")
            }
            kind if WITH_PODS.contains(&kind) && !old.is_null() && has_new_spec => of_workload(
                old,
                new,
                needed.get(&name).copied().unwrap_or_default(),
                started.contains_key(&name),
            ),
            _ => None,
        };

        if let Some(reason) = reason {
            results.gaps.push(Gap::new(GapKind::NotVerified, name.to_string(), reason).about(name));
        }
    }
}

/// The observer of harm takes a scale-down as intended, but only the user knows what depends on those pods.
fn of_workload(old: &Value, new: &Value, needed: usize, has_new_pods: bool) -> Option<&'static str> {
    match Harm::of(Replicas::of(new).desired.max(0) as usize, needed) {
        Some(Harm::Down) => Some("the change leaves it without pods"),
        Some(Harm::BelowMajority) => Some("the members that remain are no majority of the present ones"),
        None if pod_spec(old) != pod_spec(new) && !has_new_pods => {
            Some("no pod starts from its new template")
        }
        None => None,
    }
}

/// Returns whether several nodes accept the old pods of a workload, and only one accepts the new ones.
fn is_confined_to_one_node(old: &Value, new: &Value, view: &View) -> bool {
    let (Some(old), Some(new)) = (PodTemplate::of(old), PodTemplate::of(new)) else { return false };
    let nodes = |pod: &Value| view.list("nodes").filter(|node| accepts(node, pod)).take(2).count();

    nodes(old.value) > 1 && nodes(new.value) == 1
}

fn selects_pods(policy: &Value, view: &View) -> bool {
    // A NetworkPolicy without a selector applies to its whole namespace.
    let selector = &policy["spec"]["podSelector"];
    match Selector::from_label_selector(selector) {
        Ok(parsed) if !selector.is_null() => view.pods_matching(policy.namespace(), &parsed).next().is_some(),
        _ => view.list_in("pods", policy.namespace()).next().is_some(),
    }
}

fn pod_spec(workload: &Value) -> &Value {
    PodTemplate::in_spec(&workload["spec"]).spec().value
}
