//! Which of the feasible nodes is best: the score plugins of the default profile with their weights
//! (`pkg/scheduler/apis/config/v1/default_plugins.go`).

use super::filter::PreFilter;
use super::node::NodeInfo;
use super::resources::Requests;
use super::spread;
use super::{matches_term, tolerated};
use object::{Selector, Value};

/// Returns the score of each feasible node. A plugin that gives every node the same score is left out.
pub fn scores(
    filter: &PreFilter<'_>,
    feasible: &[&NodeInfo],
    default_selector: impl FnOnce() -> Option<Selector>,
) -> Vec<i64> {
    let requested = &*filter.requests;
    // A pod without requests does not affect the balance.
    let balances = requested.stated.cpu > 0 || requested.stated.memory > 0;
    let by_resources = |node: &&NodeInfo| {
        least_allocated(node, requested) + if balances { balanced(node, requested) } else { 0 }
    };
    let mut total: Vec<i64> = feasible.iter().map(by_resources).collect();
    let mut add = |weight: i64, scores: Vec<i64>| {
        for (sum, score) in total.iter_mut().zip(scores) {
            *sum += weight * score;
        }
    };
    add(-3, scaled(feasible.iter().map(|node| intolerable(filter.tolerations, node)).collect()));
    let affinity = &filter.incoming.pod["spec"]["affinity"]["nodeAffinity"];
    let preferred = affinity["preferredDuringSchedulingIgnoredDuringExecution"].items();
    if !preferred.is_empty() {
        add(2, scaled(feasible.iter().map(|node| preferred_nodes(preferred, node)).collect()));
    }
    add(2, spread::scores(filter.incoming, feasible, default_selector));
    if !filter.affinity.weights.is_empty() {
        let raw: Vec<i64> = feasible.iter().map(|node| filter.affinity.weights.sum(node.id)).collect();
        let least = raw.iter().copied().min().unwrap_or(0);
        add(2, scaled(raw.into_iter().map(|score| score - least).collect()));
    }
    total
}

/// Scales to 0..100 by the largest (`DefaultNormalizeScore`).
fn scaled(raw: Vec<i64>) -> Vec<i64> {
    match raw.iter().copied().max().unwrap_or(0) {
        0 => Vec::new(),
        most => raw.into_iter().map(|score| score * 100 / most).collect(),
    }
}

fn intolerable(tolerations: &Value, node: &NodeInfo) -> i64 {
    let taints = node.taints.items().iter();
    taints.filter(|t| t["effect"] == "PreferNoSchedule" && !tolerated(tolerations, t)).count() as i64
}

fn preferred_nodes(terms: &[Value], node: &NodeInfo) -> i64 {
    let matching = terms.iter().filter(|term| matches_term(&term["preference"], &node.node));
    matching.map(|term| term["weight"].int()).sum()
}

fn least_allocated(node: &NodeInfo, requested: &Requests) -> i64 {
    let free = |capacity: i64, used: i64| {
        if capacity == 0 || used > capacity { 0 } else { (capacity - used) * 100 / capacity }
    };
    let (cpu, memory) = node.requested.non_zero;
    i64::midpoint(
        free(node.allocatable.cpu, cpu + requested.non_zero.0),
        free(node.allocatable.memory, memory + requested.non_zero.1),
    )
}

fn balanced(node: &NodeInfo, requested: &Requests) -> i64 {
    let fraction =
        |capacity: i64, used: i64| if capacity == 0 { 1.0 } else { (used as f64 / capacity as f64).min(1.0) };
    let has = &node.allocatable;
    let used = &node.requested.stated;
    let requested = &requested.stated;
    let difference =
        fraction(has.cpu, used.cpu + requested.cpu) - fraction(has.memory, used.memory + requested.memory);
    ((1.0 - (difference / 2.0).abs()) * 100.0) as i64
}
