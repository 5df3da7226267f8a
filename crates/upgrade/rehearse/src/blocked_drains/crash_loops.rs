//! Predicts the drains that a PDB blocks because some of its pods are in a crash loop.
//!
//! A simulated container is ready between its crashes, so a simulated drain finds a moment in which the PDB allows the
//! eviction. A real drain does not, if the pod crashes before it becomes Ready.

use super::{Blockage, blocked};
use crate::PlanStep;
use object::{ObjectExt, Selector, Value};
use report::{Chapter, Finding, ObjectRef};
use rules::NodePlatforms;
use view::View;

/// Adds a finding for each such PDB to the chapter of a simulated upgrade, unless the simulation has found it.
pub(crate) fn predict(chapter: &mut Chapter, view: &View, steps: &[PlanStep], platforms: &NodePlatforms<'_>) {
    let mut nodes: Vec<&str> = steps.iter().flat_map(PlanStep::nodes).map(String::as_str).collect();
    nodes.retain(|node| platforms.of_simulated(node).platform.facts.drains);

    for budget in view.list("poddisruptionbudgets.policy") {
        let Some(finding) = blocked_by(view, budget, &nodes) else { continue };

        if !chapter.findings.iter().any(|known| known.code == finding.code && known.object == finding.object)
        {
            chapter.findings.push(super::with_effect(finding, platforms));
        }
    }
}

fn blocked_by(view: &View, budget: &Value, nodes: &[&str]) -> Option<Finding> {
    let selector = Selector::from_label_selector(&budget["spec"]["selector"]).ok()?;
    let selected = view.pods_matching(budget.namespace(), &selector);
    let pods: Vec<&Value> = selected.filter(|pod| !pod.is_finished() && !pod.is_deleting()).collect();

    let crashing: Vec<&Value> = pods.iter().copied().filter(|pod| crashes_before_ready(pod)).collect();
    let first = crashing.first()?;
    let node = first_blocked_node(budget, &pods, nodes)?;

    let name = budget.name();
    let failure = format!(
        "the PDB {name} allows no eviction while {} of its {} pods are in a crash loop and never Ready",
        crashing.len(),
        pods.len()
    );
    let blockage = Blockage { nodes: vec![ObjectRef::new("v1", "Node", "", node)], ..Blockage::default() };

    let mut finding = blocked(rules::workload_of(view, first), &failure, blockage);
    finding.remedy = vec![format!(
        "fix the crash loop or scale the workload to zero; unhealthyPodEvictionPolicy: AlwaysAllow in the PDB {name} lets a \
         drain evict the crashing pods"
    )];
    Some(finding)
}

/// Follows the drains in their order, with the rules of the eviction API (`pkg/registry/core/pod/storage/eviction.go`).
fn first_blocked_node<'n>(budget: &Value, pods: &[&Value], nodes: &[&'n str]) -> Option<&'n str> {
    let spec = &budget["spec"];
    let expected = i64::try_from(pods.len()).ok()?;
    let desired = rules::desired_healthy(budget, expected)?;

    // A pod that is not Ready for another reason may still become Ready.
    let mut healthy = pods.iter().map(|pod| i64::from(!crashes_before_ready(pod))).sum::<i64>();

    for node in nodes {
        let evicted =
            pods.iter().copied().filter(|pod| pod.node_name() == *node && steps::is_evicted_by_drain(pod));
        let (crashing, others): (Vec<&Value>, Vec<&Value>) =
            evicted.partition(|pod| crashes_before_ready(pod));

        let allows_unhealthy =
            spec["unhealthyPodEvictionPolicy"] == "AlwaysAllow" || healthy >= desired.max(1);
        if !crashing.is_empty() && !allows_unhealthy {
            return Some(*node);
        }

        // If other pods of the workload run, the replacement of a crashing pod may run too.
        if healthy > 0 {
            healthy += i64::try_from(crashing.len()).ok()?;
        }

        // Without crashing pods, the simulation decides.
        if !others.is_empty() && healthy <= desired && healthy < expected {
            return Some(*node);
        }
    }

    None
}

/// Returns whether a pod waits for the restart of a container, and has not been Ready during that container's last run.
fn crashes_before_ready(pod: &Value) -> bool {
    // The eviction API ignores PDBs for pods in the other phases.
    if pod.phase() != "Running" || pod.is_ready() {
        return false;
    }

    let mut conditions = pod["status"]["conditions"].items().iter();
    let not_ready_since =
        conditions.find(|of| of["type"] == "Ready").and_then(|of| of["lastTransitionTime"].as_time());

    pod["status"]["containerStatuses"].items().iter().any(|status| {
        let last_run = &status["lastState"]["terminated"];
        let is_down = status["state"]["waiting"]["reason"] == "CrashLoopBackOff"
            || !status["state"]["terminated"].is_null() && !last_run.is_null();

        is_down
            && not_ready_since
                .zip(last_run["startedAt"].as_time())
                .is_none_or(|(since, started)| since <= started)
    })
}
