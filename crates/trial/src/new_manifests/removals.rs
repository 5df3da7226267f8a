//! What is missed once a change has deleted it: a Service, a volume, a permission, or the files of a restarted pod.

use super::apply::Comparison;
use super::effects::replaced_pods;
use super::plan::Plan;
use super::pruning::Pruning;
use super::references::References;
use super::results::{Doubt, Results};
use crate::codes;
use crate::references::Target;
use object::{ObjectExt, Selector, Value};
use rehearse::LossyEviction;
use report::{Finding, Impact, ObjectRef, Outcome};
use rules::calls::{Call, CallGraph};
use scenario::simulation::abbreviate;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use view::View;

pub(super) fn check(
    plan: &Plan<'_>,
    comparison: &Comparison,
    references: &References<'_>,
    results: &mut Results,
) {
    let Comparison { before, after, reached, .. } = comparison;
    let views = LazyCell::new(|| references.views(comparison));
    let graphs = LazyCell::new(|| views.each_ref().map(CallGraph::of));

    let deleted = plan.pruned().filter(|item| reached.contains(&item.name()));
    for object in deleted.filter_map(|item| item.find(before)) {
        let pruning = plan.pruning(&ObjectRef::of(object));

        match object.kind() {
            "Service" => match references.possible_producer(&Target::named(
                "Service",
                object.namespace(),
                object.name(),
            )) {
                Some(producer) => {
                    let reason =
                        format!("it is deleted, and {} may create it again", ObjectRef::of(producer));
                    results.doubt(Doubt::NotSimulated, ObjectRef::of(object), reason);
                }
                None => results.findings.extend(of_service(object, &pruning, after, &graphs)),
            },
            "PersistentVolumeClaim" => report_pruned(object, &pruning, before, results),
            "Namespace" => {
                for claim in before.list_in("persistentvolumeclaims", object.name()) {
                    report_pruned(claim, &pruning, before, results);
                }
            }
            "RoleBinding" | "ClusterRoleBinding" => {
                if let Some(workload) = loses_permissions(object, plan, after) {
                    let reason = format!("{workload} loses these permissions, and may need them");
                    results.doubt(Doubt::NotSimulated, ObjectRef::of(object), reason);
                }
            }
            _ => {}
        }
    }

    report_collected(comparison, results);
    results.findings.extend(of_empty_dirs(comparison));
}

/// `graphs` has the calls before and after the change.
fn of_service(
    service: &Value,
    pruning: &Pruning,
    after: &View,
    graphs: &[CallGraph<'_>; 2],
) -> Option<Finding> {
    let name = ObjectRef::of(service);
    let [old_calls, new_calls] = graphs.each_ref().map(CallGraph::calls);

    let is_still_made = |old: &&Call<'_>| {
        new_calls
            .iter()
            .any(|new| new.caller.workload == old.caller.workload && new.address.host == old.address.host)
    };
    let calls = old_calls.iter().filter(|call| call.service().as_ref() == Some(&name)).filter(is_still_made);
    let callers: BTreeSet<&ObjectRef> = calls.map(|call| &call.caller.workload).collect();

    let has_dns = || after.list("services").any(|other| rules::is_cluster_dns(&ObjectRef::of(other)));
    let (outcome, title) = if !callers.is_empty() {
        (Outcome::Fail, format!("would be deleted, but is still called by {}", abbreviate(callers.iter())))
    } else if rules::is_cluster_dns(&name) && !has_dns() {
        (Outcome::Fail, "would be deleted, which leaves the cluster without DNS".to_owned())
    } else if still_has_pods(service, after) {
        (
            Outcome::Warn,
            "would be deleted while its pods keep running, so their clients cannot reach them".to_owned(),
        )
    } else {
        return None;
    };

    let mut finding = Finding::new(codes::ARRIVAL_DOWNTIME, outcome, name, title)
        .because(format!("{}, and the name of a deleted Service stops resolving", pruning.reason))
        .remedy("keep the Service in the manifests until its clients use another");
    finding.impact = Some(if outcome == Outcome::Fail { Impact::Outage } else { Impact::AtRisk });
    Some(finding)
}

fn still_has_pods(service: &Value, after: &View) -> bool {
    let labels = &service["spec"]["selector"];
    !labels.is_empty()
        && after.pods_matching(service.namespace(), &Selector::from_map(labels)).next().is_some()
}

fn is_retained(volume: &str, before: &View) -> bool {
    before
        .get("persistentvolumes", "", volume)
        .is_some_and(|it| it["spec"]["persistentVolumeReclaimPolicy"] == "Retain")
}

fn report_pruned(claim: &Value, pruning: &Pruning, before: &View, results: &mut Results) {
    let Some(name) = claim["spec"]["volumeName"].as_str() else { return };

    let (outcome, fate) = if is_retained(name, before) {
        (Outcome::Warn, "is retained, but no longer used")
    } else {
        (Outcome::Fail, "is deleted with its data")
    };
    let title = format!("would be deleted, and PersistentVolume {name} {fate}");

    let finding = Finding::new(codes::ARRIVAL_DATA_LOST, outcome, ObjectRef::of(claim), title)
        .because(pruning.reason)
        .remedy(pruning.how_to_keep);

    results.seen.lost_data.extend((outcome == Outcome::Fail).then(|| finding.identity.clone()));
    results.findings.push(finding);
}

/// Reports the PVCs that are deleted with their owner, as when a StatefulSet with such a retention policy is scaled down.
fn report_collected(comparison: &Comparison, results: &mut Results) {
    let Comparison { before, control, after, .. } = comparison;

    for claim in before.snapshot().list("persistentvolumeclaims", None) {
        let Some(volume) = claim["spec"]["volumeName"].as_str() else { continue };
        let is_in = |view: &View| {
            let found = view.get("persistentvolumeclaims", claim.namespace(), claim.name());
            found.is_some_and(|same| same.uid() == claim.uid() && !same.is_deleting())
        };

        // An ephemeral volume is meant to end with its pod.
        if is_in(after)
            || !is_in(control)
            || view::is_controlled_by(claim, "Pod")
            || is_retained(volume, before)
        {
            continue;
        }

        let title = format!("would be deleted with its owner, and PersistentVolume {volume} with its data");
        let mut finding = Finding::new(codes::ARRIVAL_DATA_LOST, Outcome::Warn, ObjectRef::of(claim), title)
            .because("the garbage collector deletes a PVC whose owner is gone")
            .remedy("back the data up first, or set the reclaim policy of the PersistentVolume to Retain");
        finding.impact = Some(Impact::AtRisk);

        if results.seen.lost_data.insert(finding.identity.clone()) {
            results.findings.push(finding);
        }
    }
}

/// Returns a workload that still runs with a ServiceAccount of a deleted binding, unless the change binds that account again.
fn loses_permissions(binding: &Value, plan: &Plan<'_>, after: &View) -> Option<ObjectRef> {
    let is_bound_again = |subject: &Value| {
        let mut new = plan.sent().filter(|item| item.find(plan.cluster).is_none());
        new.any(|item| item.object["subjects"].items().iter().any(|other| other["name"] == subject["name"]))
    };

    let accounts = binding["subjects"].items().iter().filter(|subject| subject["kind"] == "ServiceAccount");
    accounts.filter(|subject| !is_bound_again(subject)).find_map(|subject| {
        let namespace = subject["namespace"].as_str().unwrap_or(binding.namespace());
        let mut pods = after.list_in("pods", namespace).filter(|pod| !pod.is_finished());
        pods.find(|pod| pod["spec"]["serviceAccountName"] == subject["name"])
            .map(|pod| rules::workload_of(after, pod))
    })
}

/// Reports the workloads that restart and keep data in emptyDir volumes.
fn of_empty_dirs(comparison: &Comparison) -> Vec<Finding> {
    let Comparison { before, after, .. } = comparison;
    let mut restarted = replaced_pods(comparison);

    // What is removed on purpose does not need its data.
    let running: BTreeSet<ObjectRef> = after.list("pods").map(|pod| rules::workload_of(after, pod)).collect();
    restarted.retain(|workload, _| running.contains(workload));

    let findings = before.list("pods").filter_map(|pod| {
        let volume = LossyEviction::data_volume(pod)?;
        let (workload, _) = restarted.remove_entry(&rules::workload_of(before, pod))?;

        let title = format!("would restart and lose the files in its emptyDir volume {volume}");
        let mut finding = Finding::new(codes::ARRIVAL_DATA_LOST, Outcome::Warn, workload, title)
            .because("an emptyDir volume is deleted with its pod")
            .remedy("back the data up first, or move it to a PVC");
        finding.impact = Some(Impact::AtRisk);
        Some(finding)
    });
    findings.collect()
}
