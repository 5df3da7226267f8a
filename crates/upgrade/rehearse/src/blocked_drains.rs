//! Builds the findings for nodes that cannot be drained.

pub(crate) mod crash_loops;

use crate::codes;
use crate::platform::after_blocked_drain;
use crate::simulated::runner::drain_of;
use object::{ObjectExt, Value};
use redact::shell_word;
use report::{Finding, Impact, ObjectRef, Outcome};
use rules::{NodePlatforms, desired_healthy};
use scenario::Run;
use std::collections::{BTreeMap, BTreeSet};
use steps::DrainBlocker;
use view::View;

/// The nodes that could not be drained, by the blocking workload and the reason.
#[derive(Default)]
pub(crate) struct BlockedDrains(BTreeMap<(ObjectRef, String), Blockage>);

#[derive(Default)]
struct Blockage {
    nodes: Vec<ObjectRef>,
    /// The PDBs that select the blocking pods, by name.
    budgets: BTreeMap<String, Value>,
}

impl BlockedDrains {
    /// Records the failed drains of a run, and returns their number.
    pub(crate) fn note(&mut self, run: &Run, [start, end]: [&View; 2], nodes: &[String]) -> usize {
        let mut stuck = 0;
        for node in nodes {
            let step = drain_of(run, node);
            let Some((step, failure)) = step.and_then(|step| Some((step, step.failure.as_deref()?))) else {
                continue;
            };
            stuck += 1;
            // A platform may have deleted the blocking pods since.
            self.record(failure, &step.drain_blockers, [start, end], node);
        }
        stuck
    }

    /// Records one failed drain. `failure` is its error message.
    pub(crate) fn add(&mut self, failure: &str, blockers: &[DrainBlocker], end: &View, node: &str) {
        self.record(failure, blockers, [end, end], node);
    }

    fn record(&mut self, failure: &str, blockers: &[DrainBlocker], [start, end]: [&View; 2], node: &str) {
        let node = ObjectRef::new("v1", "Node", "", node);
        for (subject, failure, pod) in blocking_workloads(failure, blockers, [start, end], &node) {
            let Blockage { nodes, budgets } = self.0.entry((subject, failure.to_owned())).or_default();
            let selecting = pod.into_iter().flat_map(|pod| budgets_of(end, pod));
            budgets.extend(selecting.map(|budget| (budget.name().to_owned(), budget.clone())));
            if nodes.last() != Some(&node) {
                nodes.push(node.clone());
            }
        }
    }

    pub(crate) fn findings(self) -> impl Iterator<Item = Finding> {
        self.0.into_iter().map(|((subject, failure), blockage)| blocked(subject, &failure, blockage))
    }
}

/// Returns the workloads that block a drain, each with the reason and its pod. Without blocking pods, returns the node
/// itself.
fn blocking_workloads<'a>(
    failure: &'a str,
    blockers: &'a [DrainBlocker],
    views: [&'a View; 2],
    node: &ObjectRef,
) -> Vec<(ObjectRef, &'a str, Option<&'a Value>)> {
    if blockers.is_empty() {
        return vec![(node.clone(), failure, None)];
    }
    let of = |blocker: &'a DrainBlocker| {
        let DrainBlocker { namespace, name, .. } = blocker;
        let found = views.into_iter().find_map(|view| Some((view, view.get("pods", namespace, name)?)));
        match found {
            Some((view, pod)) => (rules::workload_of(view, pod), blocker.reason(), Some(pod)),
            None => (ObjectRef::new("v1", "Pod", namespace, name), blocker.reason(), None),
        }
    };
    blockers.iter().map(of).collect()
}

fn blocked(subject: ObjectRef, failure: &str, Blockage { nodes, budgets }: Blockage) -> Finding {
    let title = match nodes.as_slice() {
        [node] if *node == subject => format!("cannot be drained: {failure}"),
        [node] => format!("blocks the drain of node {}: {failure}", node.name),
        nodes => format!("blocks the drain of {} nodes: {failure}", nodes.len()),
    };
    let list_budgets = format!("kubectl get pdb -n {}", shell_word(&subject.namespace));
    let named: String = budgets.keys().map(|name| format!(" {name}")).collect::<Vec<_>>().join(",");
    let remedy = if subject.kind == "Node" {
        vec![format!("kubectl describe node {}", redact::name_argument(&subject.name))]
    } else if failure.contains("more than one PodDisruptionBudget") {
        vec![format!("change or delete the PDBs{named} until only one selects these pods"), list_budgets]
    } else if failure.contains("disruption budget") {
        budgets.values().map(budget_remedy).chain([list_budgets]).collect()
    } else {
        let advice = "check the finalizers and terminationGracePeriodSeconds of the pods, or raise drainTimeout in the plan";
        vec![advice.to_owned()]
    };
    let mut finding = Finding::new(codes::UPGRADE_DRAIN_BLOCKED, Outcome::Fail, subject, title)
        .because("a node must be drained before it is upgraded, so the upgrade hangs at this node or removes the pods by force")
        .affecting(nodes);
    finding.remedy = remedy;
    finding.impact = Some(Impact::AtRisk);
    finding
}

/// Makes the finding of a blocked drain say what the pools of its nodes do about it.
pub(crate) fn with_effect(finding: Finding, platforms: &NodePlatforms<'_>) -> Finding {
    let pools = finding.affected.iter().map(|node| platforms.of_simulated(&node.name));
    let effects: BTreeSet<String> = pools.map(after_blocked_drain).collect();

    finding.because(Vec::from_iter(effects).join("; "))
}

/// Returns what makes a PDB allow an eviction.
fn budget_remedy(budget: &Value) -> String {
    let name = budget.name();
    let spec = &budget["spec"];
    let status = &budget["status"];
    if spec["maxUnavailable"] == 0 || spec["maxUnavailable"] == "0%" || spec["minAvailable"] == "100%" {
        format!(
            "set maxUnavailable: 1 in the PDB {name}, which allows no eviction with any number of replicas"
        )
    } else if status["expectedPods"].int() > status["desiredHealthy"].int() {
        format!(
            "the PDB {name} allows an eviction once its other pods are Ready; check why they do not start, or start slowly"
        )
    } else {
        let setting = format!("set maxUnavailable: 1 in the PDB {name}");
        match missing_replicas(budget) {
            Some(1) => format!("add a replica, or {setting}"),
            Some(count) => format!("add {count} replicas, or {setting}"),
            None => setting,
        }
    }
}

/// Returns how many more replicas make a PDB allow an eviction.
fn missing_replicas(budget: &Value) -> Option<i64> {
    // This is enough for a `minAvailable` of 99%.
    const ADDED_MAX: i64 = 100;

    let expected = budget["status"]["expectedPods"].int();
    (1..=ADDED_MAX).find(|added| {
        let replicas = expected + added;
        desired_healthy(budget, replicas).is_some_and(|desired| desired < replicas)
    })
}

/// Returns the PDBs that select a pod.
pub(crate) fn budgets_of<'a>(view: &'a View, pod: &'a Value) -> impl Iterator<Item = &'a Value> {
    view.budgets_selecting(pod.namespace(), pod.labels()).into_iter()
}
