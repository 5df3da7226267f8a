//! The nodes and steps of an upgrade that its rehearsal did not cover.

use super::stages::Cluster;
use super::{Emulation, new_nodes, node_launch, provider_gaps};
use crate::waves::waves;
use crate::{ClusterPart, Forecast, Plan, PlanStep, Release};
use object::{ObjectExt, Value};
use report::{Chapter, Gap, GapKind};
use rules::{NodeUpgrade, Pauses, Pool, codes};
use std::collections::BTreeSet;
use view::View;
use view::externally_managed::{is_fargate_node, is_virtual_node};
use view::node_autoscalers::karpenter_pool;

pub(super) fn gaps(
    cluster: &Cluster<'_>,
    has_stages: bool,
    chapters: &[Chapter],
    forecast: &Forecast,
) -> Vec<Gap> {
    let Cluster { view, plan, .. } = *cluster;

    let mut gaps = of_input(view, plan);

    // A plan that stays at its version is still an upgrade if it brings old kubelets to that version.
    let to = plan.target();
    let is_idle =
        to.is(&plan.from.to_string()) && view.list("nodes").all(|node| to.is(kubelet_version(node)));
    if plan.upgrades_only_add_ons() && to.is(&plan.from.to_string()) {
        gaps.extend(of_steps(plan, forecast));
    } else if has_stages && !is_idle {
        gaps.extend(of_steps(plan, forecast));
        gaps.extend(of_nodes(view, plan));
        gaps.extend(of_platform(cluster, chapters));
        gaps.extend(new_nodes::gaps(view, plan));

        for pool in cluster.platforms.pools() {
            gaps.extend(of_karpenter(view, pool));
            gaps.extend(node_launch::gaps(view, plan, pool));
            gaps.extend(of_parallelism(plan, pool));
            gaps.extend(provider_gaps::of_pool(view, plan, pool));
        }
    } else {
        gaps.push(Gap::new(GapKind::NotSimulated, "an upgrade", "the plan does not change the version"));
    }

    gaps
}

pub(super) fn kubelet_version(node: &Value) -> &str {
    node["status"]["nodeInfo"]["kubeletVersion"].str()
}

fn incomplete(plan: &Plan) -> String {
    format!("the plan needs more steps to bring the whole cluster to {}", plan.target())
}

fn of_input(view: &View, plan: &Plan) -> Vec<Gap> {
    let mut gaps = Vec::new();

    if view.count("nodes") == 0 {
        let missing = view.missing_nodes();
        gaps.push(Gap::new(GapKind::NotSimulated, "node drains", missing.reason).remedy(missing.remedy));
    }

    if let Some(runs) =
        rules::cluster_version(view).filter(|runs| !Release::from(plan.from.minor).is(&runs.to_string()))
    {
        let reason =
            format!("the cluster runs Kubernetes {runs}, but the rehearsal started from {}", plan.from);
        gaps.push(Gap::new(GapKind::NotSimulated, format!("the upgrade from {runs}"), reason));
    }
    gaps
}

/// Returns where the platform may not do what was simulated.
fn of_platform(cluster: &Cluster<'_>, chapters: &[Chapter]) -> Vec<Gap> {
    let mut gaps = Vec::new();

    let losses = [codes::UPGRADE_LOCAL_DATA_LOST, codes::UPGRADE_POD_PINNED, codes::UPGRADE_NODE_LABEL_LOST];
    let mut findings = chapters.iter().flat_map(Chapter::unranked_findings);
    let is_unknown = cluster.platforms.pools().iter().any(|pool| pool.upgrade() == NodeUpgrade::Unknown);
    if is_unknown && findings.any(|finding| losses.iter().any(|code| finding.code == *code)) {
        let reason = "the platform is unknown; name it with --platform";
        gaps.push(Gap::new(GapKind::NotSimulated, "replacement of nodes", reason));
    }

    let emulates = cluster.plan.steps.iter().any(|step| step.emulate.is_some());
    if emulates && cluster.control_plane.emulation == Emulation::Unavailable {
        let reason = "the plan sets `emulate`, which the provider does not offer";
        gaps.push(Gap::new(GapKind::NotSimulated, "the upgrade without emulation", reason));
    }
    gaps
}

/// Returns why Karpenter may never replace the nodes of a pool.
fn of_karpenter(view: &View, pool: &Pool<'_>) -> Option<Gap> {
    let is_provisioned = |name: &&str| view.get("nodes", "", name).and_then(karpenter_pool).is_some();
    let lacks_own_label = pool.label.is_some() && pool.name.is_empty() && !pool.is("karpenter");

    let (reason, remedy) = match pool.pauses {
        Pauses::Unknown => (
            "its NodePool was not read, and may have a disruption budget of 0 nodes",
            "add the output of `kubectl get nodepools,nodeclaims -o yaml` to the input, or get permission to list them",
        ),
        Pauses::Lasting => (
            "its scheduled disruption budgets allow 0 nodes for at least the next month",
            "during the upgrade, allow at least one node for the reason Drifted in spec.disruption.budgets",
        ),
        Pauses::Invalid => (
            "a disruption budget of 0 nodes has an invalid schedule or duration",
            "correct spec.disruption.budgets in the NodePool",
        ),
        _ if lacks_own_label && pool.nodes.iter().any(is_provisioned) => (
            "its nodes belong to Karpenter, whose budgets and annotations were not checked",
            "omit --platform and the plan's `platform`, and migrate any Provisioners to NodePools",
        ),
        _ => return None,
    };
    Some(Gap::new(GapKind::NotVerified, format!("the upgrade of pool {}", pool.id()), reason).remedy(remedy))
}

/// Returns a gap if a pool is known to take more nodes at a time than any step of the plan.
fn of_parallelism(plan: &Plan, pool: &Pool<'_>) -> Option<Gap> {
    let at_once = pool.at_once.value.filter(|_| !pool.at_once.is_assumed)?;

    let own: BTreeSet<&str> = pool.nodes.iter().copied().collect();
    let in_step = |step: &PlanStep| step.nodes().iter().filter(|node| own.contains(node.as_str())).count();
    let simulated = plan.steps.iter().map(in_step).max().filter(|most| (1..at_once).contains(most))?;

    let subject = format!("{at_once} nodes of pool {} at a time", pool.id());
    let reason = format!("the plan takes at most {simulated}, so there may be more downtime");
    let gap = Gap::new(GapKind::NotSimulated, subject, reason)
        .remedy(format!("list {at_once} of its nodes in one step of the plan"));

    // With surge nodes and evictions, every pod has room and PDBs hold. A short downtime does not change the decision.
    Some(if pool.surge.value && pool.platform.facts.drains { gap.affecting_no_claim() } else { gap })
}

fn of_steps(plan: &Plan, forecast: &Forecast) -> Vec<Gap> {
    let mut gaps = Vec::new();

    for (at, step) in plan.steps.iter().enumerate() {
        let has_commands =
            step.run.is_some() || step.steps.items().iter().any(|action| !action["run"].is_null());
        let reason = match forecast.steps.get(at) {
            None => "the simulation ended before it",
            Some(_) if step.part == ClusterPart::AddOns && has_commands && step.change.is_none() => {
                "its shell commands run only with --live"
            }
            Some(_) => continue,
        };
        gaps.push(Gap::new(GapKind::NotSimulated, format!("step {}", at + 1), reason));
    }

    let to = plan.target();
    for part in [ClusterPart::ApiServers, ClusterPart::Controllers] {
        let is_upgraded = plan.steps.iter().any(|step| step.part == part && step.to.minor == to.minor);
        if to.minor != plan.from.minor && !is_upgraded {
            gaps.push(Gap::new(GapKind::NotPlanned, part.name(), incomplete(plan)));
        }
    }
    gaps
}

fn of_nodes(view: &View, plan: &Plan) -> Vec<Gap> {
    let to = plan.target();
    let last_steps = plan.steps.iter().filter(|step| step.to.minor == to.minor);
    let upgraded: BTreeSet<&str> = last_steps.flat_map(PlanStep::nodes).map(String::as_str).collect();
    let drainable: BTreeSet<String> = waves(view).into_iter().flatten().collect();

    let mut gaps = Vec::new();
    for node in view.list("nodes").filter(|node| !upgraded.contains(node.name())) {
        // The pods of a virtual node are replaced by an ordinary rollout, which needs no drain.
        if is_virtual_node(node) || is_fargate_node(node) {
            continue;
        }
        // A plan that only finishes an earlier upgrade need not repeat the nodes that are done.
        if to.is(kubelet_version(node)) {
            continue;
        }

        let subject = format!("node {}", node.name());
        gaps.push(match drainable.contains(node.name()) {
            true if plan.upgrades_nodes() => Gap::new(GapKind::NotPlanned, subject, incomplete(plan)),
            true => Gap::new(GapKind::NotPlanned, subject, "the plan upgrades only the control plane"),
            false if node.is_ready() => Gap::new(
                GapKind::NotSimulated,
                subject,
                "the only Ready node cannot be drained without downtime",
            ),
            false => {
                Gap::new(GapKind::NotSimulated, subject, "a node that is not Ready needs a repair first")
            }
        });
    }
    gaps
}
