//! Settles the claim of each workload by its worst loss.

use super::Cluster;
use super::effect::Obstacle;
use super::findings::Damage;
use super::loss::Kind;
use super::search::{Basis, LossResult};
use super::workloads::WorkloadId;
use crate::codes::LOSS_CAUSES_OUTAGE;
use object::{ObjectExt, Value};
use report::claims::{Assumption, Claim, ClaimResult, Claims, Proof};
use report::codes::LOSS_NOT_SURVIVED;
use report::{Finding, ObjectRef, plural};
use rules::harm::{Harm, belongs_to_node, by_workload, is_serving, object_of, runs_continuously};
use scenario::simulation::new_node_assumption;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use view::Replicas;
use view::externally_managed::is_virtual_node;

const ALREADY_DOWN: &str = "it has no Ready pod, even without a loss";

/// Adds the evidence of the losses. The input must show the nodes.
pub(super) fn settle(
    claims: &mut Claims,
    cluster: &Cluster<'_>,
    results: &[LossResult<'_>],
    findings: &[Finding],
) {
    let mut reporting: BTreeMap<&ObjectRef, Vec<&Finding>> = BTreeMap::new();
    for finding in findings {
        for workload in &finding.affected {
            reporting.entry(workload).or_default().push(finding);
        }
    }

    for damage in worst_losses(cluster, results).values() {
        let name = &damage.workload.name;
        if let Some(claim) = claims.get_mut(name) {
            record(claim, damage, reporting.get(name).map_or(&[], Vec::as_slice));
        }
    }

    // Screening does not preempt, so it misses the workloads that would have to make room.
    for result in results.iter().filter(|result| result.basis == Basis::Screened) {
        if result.effects.iter().any(|effect| effect.obstacle == Some(Obstacle::Capacity)) {
            claims.assumptions.insert(Assumption::new("the pods of a lost node preempt no others", ""));
        }
    }

    settle_others(claims, cluster, results);
}

fn result_of(damage: &Damage<'_>) -> ClaimResult {
    match Harm::of(damage.effect.remaining, damage.workload.needed) {
        _ if damage.effect.stays_down(damage.workload) => ClaimResult::NeverRecovers,
        Some(Harm::Down) => ClaimResult::Down,
        Some(Harm::BelowMajority) => ClaimResult::BelowMajority,
        None => ClaimResult::StaysUp,
    }
}

fn worst_losses<'a>(
    cluster: &'a Cluster<'a>,
    results: &'a [LossResult<'a>],
) -> BTreeMap<WorkloadId, Damage<'a>> {
    // Among equal results, a node says more than the zone that contains it.
    let severity =
        |it: &Damage<'_>| (result_of(it), Reverse(it.effect.remaining), Reverse(it.result.loss.kind));
    let mut worst = BTreeMap::new();

    for result in results {
        for effect in &result.effects {
            let damage = Damage { result, effect, workload: &cluster.workloads.all[effect.workload] };
            // A webhook is down by the definition of its loss.
            if result.loss.kind == Kind::Webhook && !effect.stays_down(damage.workload) {
                continue;
            }

            let known = worst.entry(effect.workload).or_insert(damage);
            if severity(&damage) > severity(known) {
                *known = damage;
            }
        }
    }
    worst
}

fn record(claim: &mut Claim, damage: &Damage<'_>, findings: &[&Finding]) {
    let Damage { result: LossResult { loss, basis, .. }, effect, workload } = damage;
    let result = result_of(damage);

    if result == ClaimResult::StaysUp {
        let all = plural(workload.pods.len(), "Ready pod");
        let text = format!("it keeps {} of {all} in its worst loss, that of {loss}", effect.remaining);
        return claim.prove(Proof::KeepsPods(&text));
    }

    let code = if damage.is_lasting() { LOSS_NOT_SURVIVED } else { LOSS_CAUSES_OUTAGE };
    let of_code = findings.iter().copied().filter(|finding| finding.code == code);
    let finding = of_code.min_by_key(|finding| finding.object != loss.object);

    let duration = if damage.is_lasting() { "for good".to_owned() } else { damage.duration() };
    let text = format!(
        "if {loss} is lost, it {} {duration}: {} ({})",
        damage.state(),
        damage.cause(),
        basis.words()
    );
    claim.violate(result, &text, finding);

    if !result.is_lasting() && effect.unverified.is_none() {
        claim.for_up_to(effect.up_after);
        claim.assumptions.extend(effect.autoscaler.as_deref().map(new_node_assumption));
    }
}

/// Settles the workloads whose pods no tested loss moves.
fn settle_others(claims: &mut Claims, cluster: &Cluster<'_>, results: &[LossResult<'_>]) {
    let view = cluster.view;
    let machines: Vec<&Value> = view.list("nodes").filter(|node| !is_virtual_node(node)).collect();
    let is_virtual = |pod: &Value| view.get("nodes", "", pod.node_name()).is_some_and(is_virtual_node);

    // The nodes without which nothing is rescheduled.
    let stopping = results.iter().filter(|it| it.loss.kind == Kind::Node && it.control_plane.is_some());
    let mut vital: BTreeSet<&str> = stopping.map(|it| it.loss.name).collect();
    if let [only] = machines[..] {
        vital.extend(cluster.state.stand_ins().pool_of(only).is_none().then(|| only.name()));
    }

    let mut with_ready_pods = BTreeSet::new();
    for (name, mut pods) in by_workload(view, view.list("pods").filter(|pod| !pod.is_deleting())) {
        let Some(claim) = claims.get_mut(&name).filter(|claim| claim.result().is_none()) else { continue };
        if !pods.iter().copied().any(runs_continuously) {
            claim.prove(Proof::Untouched("its pods run to completion, so it need not stay up"));
            continue;
        }

        pods.retain(|pod| is_serving(view, pod));
        let Some(node) = pods.first().map(|pod| pod.node_name()) else {
            claim.violate(ClaimResult::Down, ALREADY_DOWN, None);
            continue;
        };

        if vital.contains(node) && pods.iter().all(|pod| pod.node_name() == node) {
            let text = format!("if node {node} is lost, no other node can take over its pods");
            claim.violate(ClaimResult::NeverRecovers, &text, None);
        } else if pods.iter().copied().all(belongs_to_node) {
            claim.prove(Proof::Untouched("each of its pods serves only its own node"));
        } else if pods.iter().copied().all(is_virtual) {
            claim.prove(Proof::Untouched("its pods run on virtual nodes"));
        }
        with_ready_pods.insert(claim.object.clone());
    }

    for claim in claims.iter_mut().filter(|it| it.result().is_none() && !with_ready_pods.contains(&it.object))
    {
        let Some(object) = object_of(view, &claim.object) else { continue };

        if scenario::simulation::claims::wants_no_pods(object) || Replicas::of(object).desired == 0 {
            claim.prove(Proof::Untouched("it runs no pods"));
        } else if view::Workload::of(object).is_none() || Replicas::of(object).ready > 0 {
            // The input does not show where its pods run.
        } else if object["status"].is_empty() {
            claim.prove(Proof::Untouched("it has no pods yet"));
        } else {
            claim.violate(ClaimResult::Down, ALREADY_DOWN, None);
        }
    }
}
