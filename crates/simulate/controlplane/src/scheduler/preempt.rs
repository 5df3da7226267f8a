//! Preemption: evicts lower-priority pods so that a pod fits (`pkg/scheduler/framework/preemption`).

use super::Nominated;
use crate::machinery::Lister;
use object::{ObjectExt, OrderBy, Value};
use std::cmp::Reverse;
use std::rc::Rc;
use view::placement::{NodeInfo, PodInfo, PreFilter, Reasons};

pub(super) const NOT_HELPFUL: &str = "Preemption is not helpful for scheduling";

/// A node on which the pod could run, and the victims there.
pub(super) struct Candidate {
    pub(super) node: String,
    pub(super) victims: Vec<Value>,
    violations: usize,
}

/// Finds the best of the `nodes` on which preemption may help, or else returns why it does not. Capacity
/// `claimed` by other nominated pods is not available: two pods that counted on the same capacity would wait
/// for each other.
pub(super) fn find(
    filter: &mut PreFilter<'_>,
    nodes: &[&NodeInfo],
    budgets: &Lister,
    claimed: &Nominated,
) -> Result<Candidate, Reasons> {
    let mut reasons = Reasons::default();
    let unresolvable = filter.cache().in_order().len() - nodes.len();
    if unresolvable > 0 {
        reasons.add(NOT_HELPFUL, unresolvable);
    }
    let priority = filter.pod()["spec"]["priority"].int();
    let mut candidates = Vec::new();
    for node in nodes {
        let lower: Vec<_> = node.pods.iter().filter(|info| info.priority < priority).collect();
        if lower.is_empty() {
            reasons.add("No preemption victims found for incoming pod", 1);
            continue;
        }
        let others = claimed.get(&node.id).map_or(&[][..], Vec::as_slice);
        filter.suppose(others, node.id, 1);
        let fuller = node.with(others, &filter.cache().profile);
        candidates.extend(victims(filter, fuller, lower, budgets, &mut reasons));
        filter.suppose(others, node.id, -1);
    }
    let best = candidates.into_iter().min_by(|a, b| rank(a).cmp(&rank(b)).then_with(|| a.node.cmp(&b.node)));
    best.ok_or(reasons)
}

/// Orders candidates: fewer violated budgets, a lower highest priority, a lower sum, fewer victims, younger victims.
fn rank(candidate: &Candidate) -> (usize, i64, i64, usize, Reverse<&str>) {
    let priorities = || candidate.victims.iter().map(|pod| pod["spec"]["priority"].int());
    let important = priorities().max().unwrap_or(i64::MIN);
    let started = candidate
        .victims
        .iter()
        .filter(|pod| pod["spec"]["priority"].int() == important)
        .map(|pod| pod["status"]["startTime"].str())
        .min()
        .unwrap_or_default();
    // Upstream shifts each priority so that more victims never sum to less.
    let sum = priorities().map(|p| p + i64::from(i32::MAX) + 1).sum();
    (candidate.violations, important, sum, candidate.victims.len(), Reverse(started))
}

/// Chooses the victims among the `lower` pods of a node. It leaves the counts of the filter as they were.
fn victims(
    filter: &mut PreFilter<'_>,
    mut node: NodeInfo,
    lower: Vec<&Rc<PodInfo>>,
    budgets: &Lister,
    reasons: &mut Reasons,
) -> Option<Candidate> {
    let lower: Vec<_> = lower.into_iter().map(|info| (info, info.pod())).collect();
    for (info, pod) in &lower {
        node.remove(info);
        filter.suppose([pod], node.id, -1);
    }
    if let Err(rejection) = filter.check(&node) {
        filter.explain(&node, rejection, reasons);
        filter.suppose(lower.iter().map(|(_, pod)| pod), node.id, 1);
        return None;
    }
    let mut lower: Vec<_> = lower.iter().map(|(info, pod)| (*info, pod, is_guarded(pod, budgets))).collect();
    // Those that a PDB guards, the more important and the longer running are spared first.
    lower.order_by_key(|&(info, pod, is_guarded)| {
        (!is_guarded, Reverse(info.priority), pod["status"]["startTime"].str(), pod.uid())
    });
    let mut victims = Vec::new();
    let mut violations = 0;
    for (info, pod, is_guarded) in lower {
        node.add(info);
        filter.suppose([pod], node.id, 1);
        if filter.check(&node).is_err() {
            node.remove(info);
            filter.suppose([pod], node.id, -1);
            violations += usize::from(is_guarded);
            victims.push(pod.clone());
        }
    }
    filter.suppose(&victims, node.id, 1);
    Some(Candidate { node: node.name().to_owned(), victims, violations })
}

/// Returns whether a PDB allows no disruption of a pod. A PDB with an empty selector is ignored.
fn is_guarded(pod: &Value, budgets: &Lister) -> bool {
    budgets.keys_selecting(pod).iter().filter_map(|key| budgets.get_key(key)).any(|budget| {
        let selector = &budget["spec"]["selector"];
        !(selector["matchLabels"].is_empty() && selector["matchExpressions"].is_empty())
            && budget["status"]["disruptionsAllowed"].int() <= 0
    })
}
