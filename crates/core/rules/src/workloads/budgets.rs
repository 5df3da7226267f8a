//! PDBs that block drains.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Selector, Value};
use report::{Evidence, Gap, GapKind, ObjectRef, Outcome, count_of};
use view::externally_managed::{OnCordon, known_operator, on_cordon};
use view::operators::{OperatorSearch, Presence};

use super::planned_budgets;
use crate::codes;
use crate::context::CheckContext;
use crate::format::{kubectl, quoted_names};

pub(super) fn judge(context: &mut CheckContext<'_>) {
    // Only an operator that is seen to be stopped counts, so the resources that were not read are no gap of this check.
    let unrecorded = context.view().recording();
    let mut operators = OperatorSearch::new(unrecorded.snapshot(), Vec::new());
    let mut autoscalers = None;

    let mut by_namespace: BTreeMap<&str, Vec<(&Value, Selector)>> = BTreeMap::new();
    for budget in context.view().list("poddisruptionbudgets.policy") {
        if planned_budgets::is_manifest(budget) {
            let autoscalers = autoscalers.get_or_insert_with(|| planned_budgets::autoscalers(&unrecorded));
            planned_budgets::judge(context, budget, autoscalers);
        } else {
            blocks(context, budget, &mut operators);
        }

        if let Ok(selector) = Selector::from_label_selector(&budget["spec"]["selector"]) {
            by_namespace.entry(budget.namespace()).or_default().push((budget, selector));
        }
    }
    for (namespace, budgets) in by_namespace.into_iter().filter(|(_, budgets)| budgets.len() > 1) {
        overlap(context, namespace, &budgets);
    }
}

fn blocks(context: &mut CheckContext<'_>, budget: &Value, operators: &mut OperatorSearch<'_>) {
    let status = &budget["status"];
    let healthy = status["currentHealthy"].int();
    let desired = status["desiredHealthy"].int();
    let is_observed = status["observedGeneration"].int() >= budget.generation();
    let pods = status["expectedPods"].int();
    if !is_observed || status.is_empty() {
        let budget = ObjectRef::of(budget);
        let reason = "it has no status for its current spec";
        return context.not_covered(Gap::new(GapKind::NotVerified, budget.to_string(), reason).about(budget));
    }
    if pods == 0 || status["disruptionsAllowed"].int() > 0 {
        return;
    }

    if healthy < pods || healthy < desired {
        // The PDB is protecting an unhealthy workload, as intended.
        return context.note_on(
            budget,
            format!(
                "PodDisruptionBudget {} allows 0 disruptions because it has too few healthy pods \
             ({healthy} of {pods})",
                budget.full_name()
            ),
        );
    }

    let operator = known_operator(budget).map(|known| operators.find(known.group, budget.namespace()));
    let stopped = operator.filter(|operator| operator.presence == Presence::Stopped);

    if stopped.is_none() && is_unblocked_by_operator(context, budget) {
        let name = budget.full_name();
        return context.note_on(
            budget,
            format!(
                "PodDisruptionBudget {name} allows 0 disruptions, but its operator unblocks the drain \
             when the node is cordoned"
            ),
        );
    }

    let title = format!(
        "PDB allows 0 disruptions ({}, {desired} required), so a node drain will hang",
        count_of(healthy.unsigned_abs(), "healthy pod")
    );
    let mut finding = context
        .finding(codes::BUDGET_BLOCKS_DRAIN, budget, title)
        .evidence(Evidence::new("/status/disruptionsAllowed", "0").expected("1 or more"))
        .evidence(
            Evidence::new("/status/desiredHealthy", desired.to_string())
                .expected(format!("less than {pods}")),
        );
    if let Some(remedy) = operator_remedy(budget) {
        finding.remedy = remedy;
        finding.last_resorts.clear();
    }
    if let Some(workload) = stopped.and_then(|operator| operator.workload_names().next()) {
        finding.remedy.insert(0, format!("start the operator of this PDB: {workload} has no Ready pod"));
    }
    context.report(finding);
}

/// Returns the fix for a PDB that an operator manages. The operator would revert a change to the PDB or its pods.
fn operator_remedy(budget: &Value) -> Option<Vec<String>> {
    let is_custom = |api_version: &str| {
        api_version
            .split_once('/')
            .is_some_and(|(group, _)| group.contains('.') && !group.ends_with(".k8s.io"))
    };
    let owner = budget.owners().find(|owner| is_custom(owner.api_version));
    let resource = match &owner {
        Some(owner) => format!("{} {:?}", owner.kind, owner.name),
        None if budget.owners().next().is_none() && view::managed_by::operator(budget).is_some() => {
            "the operator's custom resource".to_owned()
        }
        None => return None,
    };
    let mut remedy = vec![
        "do not edit the PDB, because an operator manages it and reverts changes".to_owned(),
        format!(
            "change the PDB settings or the number of instances in {resource}, or follow the operator's \
             procedure for node maintenance"
        ),
    ];
    remedy.extend(owner.map(|owner| {
        let group = owner.api_version.split('/').next().unwrap_or_default();
        kubectl(
            "describe",
            &ObjectRef::new(
                owner.api_version,
                &format!("{}.{group}", owner.kind),
                budget.namespace(),
                owner.name,
            ),
        )
    }));
    Some(remedy)
}

/// A switchover needs a Ready replica: a pod of the same owner that the PDB does not select.
fn is_unblocked_by_operator(context: &CheckContext<'_>, budget: &Value) -> bool {
    let view = context.view();
    let has_replica = || {
        let selector = Selector::from_label_selector(&budget["spec"]["selector"]).ok()?;
        let owner = view.pods_matching(budget.namespace(), &selector).next()?.controller_of()?;
        let mut others =
            view.owned_by(owner.uid).map(|(_, pod)| pod).filter(|pod| !selector.matches(pod.labels()));
        Some(others.any(|pod| pod.kind() == "Pod" && pod.is_ready()))
    };
    on_cordon(budget).is_some_and(|action| action == OnCordon::Release || has_replica() == Some(true))
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Selected<'a> {
    Pod(&'a str),
    /// The future pods of a workload.
    Template(ObjectRef),
}

/// The API server refuses to evict a pod that two PDBs select (`pkg/registry/core/pod/storage/eviction.go`).
fn overlap(context: &mut CheckContext<'_>, namespace: &str, budgets: &[(&Value, Selector)]) {
    let consequence =
        || format!("could not check whether two PDBs in namespace {namespace} select the same pod");
    let has_pods = context.knows("pods", namespace, consequence);

    let mut selecting: BTreeMap<Selected<'_>, Vec<&str>> = BTreeMap::new();
    let mut uncertain = BTreeSet::new();
    for (budget, selector) in budgets {
        for pod in context.indexes().pods(namespace, selector) {
            selecting.entry(Selected::Pod(pod.name())).or_default().push(budget.name());
        }
        if has_pods || !planned_budgets::is_manifest(budget) {
            continue;
        }

        for template in planned_budgets::templates(context, budget, selector) {
            let workload = ObjectRef::of(template.workload);
            selecting.entry(Selected::Template(workload)).or_default().push(budget.name());

            // A label that the selector excludes may be set at run time.
            if selector.requirements().iter().any(|it| template.labels[it.key()].is_null()) {
                uncertain.insert(budget.name());
            }
        }
    }

    let mut found: BTreeMap<Vec<&str>, Selected<'_>> = BTreeMap::new();
    for (selected, names) in selecting.into_iter().filter(|(_, names)| names.len() > 1) {
        found.entry(names).or_insert(selected);
    }

    for (names, selected) in found {
        let Some((budget, _)) = budgets.iter().find(|(budget, _)| budget.name() == names[0]) else {
            continue;
        };
        let all =
            names.iter().map(|name| ObjectRef::new("policy/v1", "PodDisruptionBudget", namespace, name));
        let quoted = quoted_names("PDB", &names);
        let title = match selected {
            Selected::Pod(pod) => format!("{quoted} select the same pod, {pod}, so it cannot be evicted"),
            Selected::Template(workload) => {
                format!("{quoted} select the pods of {workload}, so they cannot be evicted")
            }
        };

        let mut finding = context
            .finding(codes::BUDGETS_OVERLAP, budget, title)
            .affecting(all)
            .evidence(Evidence::new("/spec/selector", object::json::to_string(&budget["spec"]["selector"])));
        if names.iter().filter(|name| !uncertain.contains(**name)).count() < 2 {
            finding.outcome = Outcome::Warn;
        }
        context.report(finding);
    }
}

#[cfg(test)]
mod tests {
    use object::value;

    use super::*;

    #[test]
    fn an_operators_budget_is_changed_through_its_custom_resource() {
        let remedy = |api_version: &str, kind: &str| {
            let owner = value!({"apiVersion": api_version, "kind": kind, "name": "logs"});
            operator_remedy(&value!({"metadata": {"namespace": "shop", "ownerReferences": [owner]}}))
        };
        let steps = remedy("kafka.strimzi.io/v1beta2", "Kafka").unwrap();
        assert_eq!(steps.last().unwrap(), "kubectl -n shop describe kafka.kafka.strimzi.io logs");
        assert_eq!(remedy("apps/v1", "Deployment"), None);
    }
}
