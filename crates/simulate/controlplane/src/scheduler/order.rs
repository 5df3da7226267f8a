//! The search for feasible nodes, and tie-breaking between the best (`pkg/scheduler/schedule_one.go`).

use crate::constants::{
    SCHEDULER_FEASIBLE_MIN, SCHEDULER_FEASIBLE_PERCENT_MAX, SCHEDULER_FEASIBLE_PERCENT_MIN,
    SCHEDULER_NODES_PER_PERCENT,
};
use view::placement::{NodeInfo, SchedulerCache};

/// Returns how many feasible nodes are enough (`numFeasibleNodesToFind`).
pub(super) fn feasible_enough(nodes: usize) -> usize {
    if nodes < SCHEDULER_FEASIBLE_MIN {
        return nodes;
    }
    let percent = SCHEDULER_FEASIBLE_PERCENT_MAX
        .saturating_sub(nodes / SCHEDULER_NODES_PER_PERCENT)
        .max(SCHEDULER_FEASIBLE_PERCENT_MIN);
    (nodes * percent / 100).max(SCHEDULER_FEASIBLE_MIN)
}

/// Returns the first feasible nodes from `start` on, and moves `start` past the evaluated ones, so that every node gets the
/// same chance.
pub(super) fn search<'a>(
    cache: &'a SchedulerCache,
    start: &mut usize,
    enough: usize,
    is_feasible: impl Fn(&NodeInfo) -> bool,
) -> Vec<&'a NodeInfo> {
    let all = cache.in_order();
    let first = *start % all.len().max(1);
    let mut feasible = Vec::with_capacity(enough);
    let mut evaluated = 0;

    for &id in all[first..].iter().chain(&all[..first]) {
        if feasible.len() == enough {
            break;
        }
        evaluated += 1;
        if is_feasible(&cache.entries()[id]) {
            feasible.push(&cache.entries()[id]);
        }
    }

    *start = (first + evaluated) % all.len().max(1);
    feasible
}

/// Returns the index of the score at the top of a heap built from all, which breaks ties deterministically.
/// Since 1.35 this decides; the earlier random choice remains only with extenders.
pub(super) fn top(scores: &[i64]) -> usize {
    let mut heap: Vec<usize> = (0..scores.len()).collect();
    for root in (0..heap.len() / 2).rev() {
        let mut at = root;
        loop {
            let left = 2 * at + 1;
            let Some(&first) = heap.get(left) else { break };
            let right = heap.get(left + 1).filter(|&&second| scores[second] > scores[first]);
            let child = if right.is_some() { left + 1 } else { left };
            if scores[heap[child]] <= scores[heap[at]] {
                break;
            }
            heap.swap(at, child);
            at = child;
        }
    }
    heap[0]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heap_breaks_ties_between_equal_nodes() {
        for (scores, expected) in [
            (&[7, 7, 7][..], 0),
            (&[5, 7, 7], 1),
            (&[5, 6, 7], 2),
            (&[5, 6, 7, 7], 3),
            (&[7, 6, 7, 7], 0),
            (&[1, 1, 7, 1, 7, 7], 4),
        ] {
            assert_eq!(top(scores), expected, "{scores:?}");
        }
    }

    #[test]
    fn in_large_clusters_a_share_of_the_nodes_is_enough() {
        for (nodes, expected) in [(3, 3), (99, 99), (100, 100), (250, 120), (1_000, 420), (5_000, 500)] {
            assert_eq!(feasible_enough(nodes), expected, "{nodes} nodes");
        }
    }
}
