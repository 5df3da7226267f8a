//! Topology spread constraints (`podtopologyspread`).

use super::cache::SchedulerCache;
use super::node::{NodeId, NodeInfo};
use super::profile::Behavior;
use super::rejection::Rejection;
use super::repels;
use super::topology::Topology;
use object::{ObjectExt, Selector, Value};
use std::rc::Rc;

const HOSTNAME: &str = "kubernetes.io/hostname";
/// The constraints that a pod without any gets for scoring (`plugin.go`, `systemDefaultConstraints`).
const DEFAULTS: [(&str, i64); 2] = [(HOSTNAME, 3), ("topology.kubernetes.io/zone", 5)];

struct Constraint {
    topology: Rc<Topology>,
    is_by_host: bool,
    max_skew: i64,
    min_domains: i64,
    selector: Selector,
    honours_affinity: bool,
    honours_taints: bool,
}

impl Constraint {
    fn new(cache: &SchedulerCache, key: &str, max_skew: i64, selector: Selector) -> Self {
        Self {
            topology: cache.topology(key),
            is_by_host: key == HOSTNAME,
            max_skew,
            min_domains: 1,
            selector,
            honours_affinity: true,
            honours_taints: false,
        }
    }

    fn read(constraint: &Value, pod: &Value, cache: &SchedulerCache) -> Self {
        let mut selector = constraint["labelSelector"].clone();
        for key in constraint["matchLabelKeys"].items() {
            if let Some(value) = pod.label(key.str()) {
                selector.set(&["matchLabels", key.str()], value);
            }
        }

        // An empty selector counts no pods (`countPodsMatchSelector`).
        let counts_none = |selector: &Selector| {
            selector.is_everything() && cache.profile.has(Behavior::EmptySpreadSelector)
        };
        let selector =
            Selector::from_label_selector(&selector).ok().filter(|selector| !counts_none(selector));
        let selector = selector.unwrap_or_else(Selector::nothing);
        Self {
            min_domains: constraint["minDomains"].as_i64().unwrap_or(1),
            honours_affinity: constraint["nodeAffinityPolicy"] != "Ignore",
            honours_taints: constraint["nodeTaintsPolicy"] == "Honor",
            ..Self::new(cache, constraint["topologyKey"].str(), constraint["maxSkew"].int(), selector)
        }
    }
}

/// The pod that is being scheduled, and what decides which nodes count for its constraints.
#[derive(Clone, Copy)]
pub(super) struct Incoming<'a> {
    pub(super) pod: &'a Value,
    pub(super) cache: &'a SchedulerCache,
    /// Which nodes satisfy the pod's node affinity.
    pub(super) matching: &'a [bool],
}

impl Incoming<'_> {
    fn constraints(&self, when: &str) -> Vec<Constraint> {
        let all = self.pod["spec"]["topologySpreadConstraints"].items().iter();
        all.filter(|c| c["whenUnsatisfiable"] == when)
            .map(|c| Constraint::read(c, self.pod, self.cache))
            .collect()
    }

    /// Returns the domain of a node that counts for a constraint and has the labels of all `required` ones.
    fn domain(&self, constraint: &Constraint, required: &[Constraint], node: NodeId) -> Option<usize> {
        let is_tolerated = |taint: &Value| !repels(taint, &self.pod["spec"]["tolerations"]);
        constraint.topology.domain(node).filter(|_| {
            (!constraint.honours_affinity || self.matching[node])
                && has_labels(required, node)
                && (!constraint.honours_taints
                    || self.cache.entries()[node].taints.items().iter().all(is_tolerated))
        })
    }

    /// Counts the matching, non-terminating pods in each of `size` places.
    fn count(
        &self,
        constraint: &Constraint,
        size: usize,
        place: impl Fn(NodeId) -> Option<usize>,
    ) -> Vec<i64> {
        let mut counts = vec![0; size];
        self.cache.each_count(Some(self.pod.namespace()), &constraint.selector, |_, node, count| {
            if let Some(place) = place(node) {
                counts[place] += count.staying;
            }
        });
        counts
    }
}

fn has_labels(constraints: &[Constraint], node: NodeId) -> bool {
    constraints.iter().all(|constraint| constraint.topology.domain(node).is_some())
}

/// The pods that one DoNotSchedule constraint matches.
struct Skew {
    by_domain: Vec<i64>,
    /// Which domains have a node that counts.
    is_eligible: Vec<bool>,
    /// The global minimum; zero with fewer than `minDomains` domains.
    least: i64,
    matches_itself: bool,
}

impl Skew {
    fn find_least(&mut self, min_domains: i64) {
        let eligible = self.by_domain.iter().zip(&self.is_eligible).filter(|(_, is_eligible)| **is_eligible);
        let (domains, least) =
            eligible.fold((0, i64::MAX), |(n, least), (count, _)| (n + 1, least.min(*count)));
        self.least = if domains >= min_domains.max(1) { least } else { 0 };
    }
}

/// The DoNotSchedule constraints, with pod counts by topology domain.
pub(super) struct HardConstraints {
    constraints: Vec<Constraint>,
    skews: Vec<Skew>,
}

impl HardConstraints {
    pub(super) fn new(incoming: Incoming<'_>) -> Self {
        let constraints = incoming.constraints("DoNotSchedule");
        let skew = |constraint: &Constraint| {
            let domains = constraint.topology.domains;
            let domain = |node| incoming.domain(constraint, &constraints, node);
            let mut skew = Skew {
                by_domain: incoming.count(constraint, domains, domain),
                is_eligible: vec![false; domains],
                least: 0,
                matches_itself: constraint.selector.matches(incoming.pod.labels()),
            };
            let mut unseen = domains;
            for domain in (0..incoming.matching.len()).filter_map(domain) {
                unseen -= usize::from(!std::mem::replace(&mut skew.is_eligible[domain], true));
                if unseen == 0 {
                    break;
                }
            }
            skew.find_least(constraint.min_domains);
            skew
        };
        Self { skews: constraints.iter().map(skew).collect(), constraints }
    }

    /// Changes the counts as if `other` were added to a node, or removed if `times` is negative.
    pub(super) fn suppose(&mut self, incoming: Incoming<'_>, other: &Value, node: NodeId, times: i64) {
        for (constraint, skew) in self.constraints.iter().zip(&mut self.skews) {
            if other.namespace() == incoming.pod.namespace()
                && !other.is_deleting()
                && constraint.selector.matches(other.labels())
                && let Some(domain) = incoming.domain(constraint, &self.constraints, node)
            {
                skew.by_domain[domain] += times;
                skew.find_least(constraint.min_domains);
            }
        }
    }

    pub(super) fn check(&self, node: NodeId) -> Result<(), Rejection> {
        for (at, (constraint, skew)) in self.constraints.iter().zip(&self.skews).enumerate() {
            let Some(domain) = constraint.topology.domain(node) else {
                return Err(Rejection::SpreadLabel(at));
            };
            if skew.by_domain[domain] + i64::from(skew.matches_itself) - skew.least > constraint.max_skew {
                return Err(Rejection::Spread(at));
            }
        }
        Ok(())
    }
}

/// Scores nodes by how evenly pods would be spread over them: higher is better, 0 to 100; none if all are equal.
/// `default_selector` is that of the services and workloads the pod belongs to, for pods without constraints of their own.
pub(super) fn scores(
    incoming: Incoming<'_>,
    feasible: &[&NodeInfo],
    default_selector: impl FnOnce() -> Option<Selector>,
) -> Vec<i64> {
    let mut constraints = incoming.constraints("ScheduleAnyway");
    let is_default = incoming.pod["spec"]["topologySpreadConstraints"].is_empty();
    if is_default {
        let defaults = DEFAULTS.iter().filter(|(key, _)| incoming.cache.topology(key).domains > 0);
        if let Some(selector) = defaults.clone().next().and_then(|_| default_selector()) {
            constraints.extend(
                defaults.map(|(key, skew)| Constraint::new(incoming.cache, key, *skew, selector.clone())),
            );
        }
    }
    if constraints.is_empty() {
        return Vec::new();
    }

    let required = if is_default { &[][..] } else { &constraints };
    let mut raw: Vec<(NodeId, Option<f64>)> =
        feasible.iter().map(|node| (node.id, has_labels(required, node.id).then_some(0.0))).collect();
    for constraint in &constraints {
        let topology = &constraint.topology;
        let scored = raw.iter().filter(|(_, score)| score.is_some()).map(|(node, _)| *node);
        let (size, counts) = if constraint.is_by_host {
            (scored.count(), incoming.count(constraint, incoming.cache.entries().len(), Some))
        } else {
            let mut is_seen = vec![false; topology.domains];
            scored.filter_map(|node| topology.domain(node)).for_each(|domain| is_seen[domain] = true);
            let domain = |node| incoming.domain(constraint, required, node);
            (
                is_seen.iter().filter(|is_seen| **is_seen).count(),
                incoming.count(constraint, topology.domains, domain),
            )
        };

        // The weight grows with the number of domains (`topologyNormalizingWeight`).
        let weight = ((size + 2) as f64).ln();
        for (node, score) in &mut raw {
            if let Some((score, domain)) = score.as_mut().zip(topology.domain(*node)) {
                let count = counts[if constraint.is_by_host { *node } else { domain }];
                *score += count as f64 * weight + (constraint.max_skew - 1) as f64;
            }
        }
    }

    // The node with the fewest matching pods gets the highest score.
    let rounded: Vec<Option<i64>> =
        raw.iter().map(|(_, score)| score.map(|score| score.round() as i64)).collect();
    let lowest = rounded.iter().flatten().copied().min().unwrap_or(0);
    let highest = rounded.iter().flatten().copied().max().unwrap_or(0);
    rounded
        .into_iter()
        .map(|score| match score {
            None => 0,
            Some(score) if highest == 0 || score == lowest => 100,
            Some(score) => 100 * (highest + lowest - score) / highest,
        })
        .collect()
}
