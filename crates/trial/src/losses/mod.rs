//! Finds the single points of failure of a cluster: the nodes, zones and webhooks whose loss takes something down.
//!
//! Every loss is screened with the scheduler's filters (`screening`). Equivalent losses form groups (`groups`), and one of
//! each is simulated on its own copy (`search`, `simulation`).

mod claims;
mod control_plane;
mod effect;
mod findings;
mod groups;
mod loss;
mod operators;
mod roles;
mod sample;
mod screening;
mod search;
mod simulation;
mod summary;
mod without_room;
mod workloads;

pub use search::LossSelection;

use control_plane::ControlPlane;
use findings::{Damage, Findings};
use loss::{Kind, Loss};
use object::{ObjectExt, Value};
use rehearse::Bystanders;
use report::{Chapter, Gap, GapKind, Impact, ObjectRef, Outcome, abbreviate};
use rules::Parameters;
use scenario::InitialState;
use scenario::simulation::{RuleComparison, check_entry, is_about_assumed, record_assumptions};
use search::{LossResult, Search};
use view::View;
use view::externally_managed::is_virtual_node;
use workloads::Workloads;

/// The cluster before a loss.
struct Cluster<'a> {
    state: &'a InitialState,
    view: &'a View,
    /// The Deployments that the simulation of a loss may leave out.
    bystanders: &'a Bystanders<'a>,
    workloads: Workloads<'a>,
    control_plane: ControlPlane<'a>,
}

/// The losses of one kind, or why there are none.
type Losses<'a> = Result<Vec<Loss<'a>>, &'static str>;

/// Adds the single points of failure to a chapter, with the evidence for its claims and the user's rules that a loss violates.
pub fn test_losses(
    chapter: &mut Chapter,
    state: &InitialState,
    bystanders: &Bystanders<'_>,
    parameters: &Parameters,
    selection: LossSelection,
    seed: u64,
) {
    let view = &state.view();
    let start_times = rehearse::start_times(view);
    let state = &state.clone().with_start_times(start_times.iter().copied());
    let workloads = Workloads::of(view, &start_times);

    let has_rules = !parameters.rules().is_empty();
    let cluster = &Cluster { state, view, bystanders, workloads, control_plane: ControlPlane::of(view) };

    let kinds = [
        (Kind::Node, nodes(cluster, &mut chapter.gaps)),
        (Kind::Zone, zones(cluster, &mut chapter.gaps)),
        (Kind::Webhook, webhooks(cluster, &mut chapter.gaps)),
    ];

    let mut losses = Vec::new();
    for (kind, found) in kinds {
        match found {
            Ok(found) => losses.extend(found),
            Err(reason) => chapter.checks.push(entry(kind).with_skipped(reason)),
        }
    }

    let node_check = chapter.checks.iter().find(|check| check.name == Kind::Node.check());
    let skipped = node_check.and_then(|check| check.skipped.clone());
    let has_nodes = state.made_nodes() == 0;
    if let Some(reason) = &skipped {
        // With a single node, or no pod to move, the result is evident.
        let gap = Gap::new(GapKind::NotSimulated, "node loss", reason);
        chapter.gaps.push(if has_nodes {
            gap.affecting_no_claim()
        } else {
            gap.remedy(view.missing_nodes().remedy)
        });
    }
    if losses.is_empty() {
        chapter.skipped = skipped;
    }

    let (mut results, control) = match Search::new(cluster, losses, selection, has_rules, seed).run() {
        Ok(found) => found,
        Err(error) => return chapter.errors.push(format!("a loss could not be simulated: {error}")),
    };
    for result in &mut results {
        operators::delay_failovers(cluster, result);
    }

    report_results(chapter, cluster, &results);
    if let Some(listed) = chapter.claims.as_mut().filter(|_| has_nodes) {
        claims::settle(listed, cluster, &results, &chapter.findings);
        if !results.is_empty() {
            listed.remarks.push(format!("losses tested: {}", summary::count(results.iter())));
        }

        let mut after = state.clone();
        for result in &results {
            after = after.with_rejected_writes(&result.rejected_writes);
        }
        record_assumptions(chapter, state, &after);
    }

    if let Some(control) = control.filter(|_| has_rules) {
        compare_rules(chapter, cluster, &results, RuleComparison::new(parameters, [view.clone(), control]));
    }
}

fn entry(kind: Kind) -> report::CheckResult {
    let what =
        if kind == Kind::Webhook { "a webhook's pods".to_owned() } else { format!("a {}", kind.noun()) };
    check_entry(&kind.check(), &format!("workloads survive the loss of {what}"))
}

/// Returns the Ready nodes that have a machine, if there are enough for a pod to move.
fn machines<'a>(cluster: &Cluster<'a>) -> Result<Vec<&'a Value>, &'static str> {
    let nodes: Vec<&Value> = cluster.view.list("nodes").filter(|node| !is_virtual_node(node)).collect();
    let is_autoscaled = |node: &&Value| cluster.state.stand_ins().pool_of(node).is_some();

    if cluster.state.made_nodes() > 0 {
        Err(cluster.view.missing_nodes().reason)
    } else if nodes.len() >= 2 || nodes.iter().any(is_autoscaled) {
        Ok(nodes.into_iter().filter(|node| node.is_ready()).collect())
    } else if nodes.len() < cluster.view.count("nodes") {
        Err(if nodes.is_empty() { "all nodes are virtual" } else { "all nodes but one are virtual" })
    } else {
        Err("the cluster has fewer than two nodes")
    }
}

fn nodes<'a>(cluster: &Cluster<'a>, gaps: &mut Vec<Gap>) -> Losses<'a> {
    let nodes = machines(cluster)?;
    if cluster.control_plane.has_unknown_quorum() {
        let reason =
            "the cluster has several control plane nodes, but the input does not show where etcd runs";
        // The pods that a workload keeps run without a control plane.
        gaps.push(Gap::new(GapKind::NotVerified, "the quorum of etcd", reason).affecting_no_claim());
    }

    let losses: Vec<Loss<'_>> =
        nodes.into_iter().map(|node| Loss::of_node(node, &cluster.workloads)).collect();
    let matters =
        |loss: &Loss<'_>| !loss.pods.is_empty() || cluster.control_plane.stops_without(&loss.nodes).is_some();
    if losses.iter().any(matters) {
        Ok(losses)
    } else {
        Err("no node has Ready pods that could be rescheduled")
    }
}

fn zones<'a>(cluster: &Cluster<'a>, gaps: &mut Vec<Gap>) -> Losses<'a> {
    let zones = loss::zones(&machines(cluster)?);
    if zones.len() < 2 {
        let gap =
            |zone| Gap::new(GapKind::NotSimulated, "zone loss", format!("all nodes are in zone {zone}"));
        // The claims are about the loss of a part of the cluster, and this zone is all of it.
        gaps.extend(zones.keys().map(gap).map(Gap::affecting_no_claim));
        return Err("the nodes are in fewer than two zones");
    }

    // An autoscaler replaces a lost node, but not in a lost zone.
    let differs =
        |nodes: &Vec<&Value>| nodes.len() > 1 || cluster.state.stand_ins().pool_of(nodes[0]).is_some();
    if !zones.values().any(differs) {
        return Err("each zone has one node, so its loss is the loss of that node");
    }
    if cluster.workloads.all.is_empty() {
        return Err("no node has Ready pods that could be rescheduled");
    }

    Ok(zones
        .into_iter()
        .map(|(name, nodes)| Loss::of_nodes(Kind::Zone, name, nodes, &cluster.workloads))
        .collect())
}

fn webhooks<'a>(cluster: &Cluster<'a>, gaps: &mut Vec<Gap>) -> Losses<'a> {
    let (losses, unknown) = Loss::of_webhooks(cluster.view, &cluster.workloads);
    if !unknown.is_empty() {
        let subject = format!("the loss of webhook {}", abbreviate(unknown, 1));
        // The loss of a webhook stops no pod of another workload.
        gaps.push(
            Gap::new(GapKind::NotSimulated, subject, "the input has no Ready pod that serves it")
                .affecting_no_claim(),
        );
    }

    if losses.is_empty() { Err("no blocking webhook runs in the cluster's pods") } else { Ok(losses) }
}

fn report_results(chapter: &mut Chapter, cluster: &Cluster<'_>, results: &[LossResult<'_>]) {
    let harms = findings::harms(cluster, results);
    chapter.findings.extend(Findings::of(cluster, results, &harms));
    chapter.gaps.extend(summary::gaps(cluster, results));

    let tables = [summary::single_points(results, &harms), summary::groups(cluster, results)];
    chapter.tables.splice(..0, tables.into_iter().filter(|table| !table.rows.is_empty()));

    // A kind of loss passes only if it takes nothing down, even if its finding is reported for a single node.
    for kind in [Kind::Node, Kind::Zone, Kind::Webhook] {
        let of_kind = || results.iter().zip(&harms).filter(|(result, _)| result.loss.kind == kind);
        let is_harmful = |(result, harms): (&LossResult<'_>, &Vec<Damage<'_>>)| {
            let goes_down = result.effects.iter().any(|effect| {
                let workload = &cluster.workloads.all[effect.workload];
                effect.goes_down(workload) && !workload.may_be_down
            });
            let has_harm = harms.iter().any(|harm| harm.is_lasting() || !harm.workload.may_be_down);
            result.control_plane.is_some() || has_harm || goes_down && kind != Kind::Webhook
        };
        if of_kind().next().is_none() || of_kind().any(is_harmful) {
            continue;
        }

        let mut effects = of_kind().flat_map(|(result, _)| &result.effects);
        chapter.checks.push(match effects.find_map(|effect| effect.unverified.as_ref()) {
            Some(reason) => {
                entry(kind).with_skipped(format!("a workload's recovery is not verified: {reason}"))
            }
            None => entry(kind),
        });
    }
}

/// Reports the user's rules that only hold without a loss.
fn compare_rules(
    chapter: &mut Chapter,
    cluster: &Cluster<'_>,
    results: &[LossResult<'_>],
    mut comparison: RuleComparison<'_>,
) {
    for LossResult { loss, end, .. } in results {
        let Some(end) = end else { continue };

        let found = comparison.caused(|| end.clone(), &loss.kind.check(), &format!("if {loss} is lost"));
        for mut finding in found {
            if is_about_assumed(cluster.state, &finding) || is_lost(loss, end, &finding.object) {
                continue;
            }

            // Like every result of a loss, this is a risk and not a present failure.
            finding.outcome = Outcome::Warn;
            finding.impact = Some(Impact::AtRisk);
            chapter.findings.push(finding);
        }
    }
    chapter.errors.extend(comparison.take_errors());
}

/// Returns whether an object is a lost node or a pod on one. Such an object is unhealthy by the definition of the loss.
fn is_lost(loss: &Loss<'_>, end: &View, object: &ObjectRef) -> bool {
    let node = match object.kind.as_str() {
        "Node" => Some(object.name.as_str()),
        "Pod" => end.get("pods", &object.namespace, &object.name).map(ObjectExt::node_name),
        _ => None,
    };
    loss.nodes.iter().any(|lost| node == Some(lost.name()))
}
