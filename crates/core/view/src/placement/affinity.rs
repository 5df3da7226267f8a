//! Inter-pod affinity (`interpodaffinity`).

use super::cache::SchedulerCache;
use super::lookup::ObjectLookup;
use super::node::NodeId;
use super::profile::Behavior;
use super::rejection::Rejection;
use super::spread::Incoming;
use super::topology::{DomainCounts, Topology};
use crate::by_labels::{BySelector, LabelSet};
use crate::hashed::{Map, text};
use object::{ObjectExt, Selector, Text, Value};
use schema::KubernetesVersion;
use std::rc::Rc;

pub(super) const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
/// The weight of a required term of an existing pod (`hardPodAffinityWeight`).
const HARD_WEIGHT: i64 = 1;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    /// Required affinity.
    Joins,
    /// Required anti-affinity.
    Avoids,
    /// Preferred affinity, or anti-affinity with a negative weight.
    Prefers(i64),
}

/// A pod affinity term.
struct Term {
    effect: Effect,
    selector: Selector,
    /// Without duplicates; only `None` if the term applies to every namespace.
    namespaces: Vec<Option<Text>>,
    /// Selects more namespaces by their labels, until [`Self::resolve`] lists them.
    namespace_selector: Option<Selector>,
    topology_key: Text,
}

impl Term {
    fn read(term: &Value, effect: Effect, pod: &Value) -> Self {
        let mut namespaces: Vec<_> = term["namespaces"].items().iter().map(|name| Some(text(name))).collect();
        namespaces.sort_unstable();
        namespaces.dedup();
        let by_selector = &term["namespaceSelector"];
        let mut namespace_selector = None;
        // An empty selector matches every namespace.
        if by_selector.as_map().is_some_and(object::Map::is_empty) {
            namespaces = vec![None];
        } else if namespaces.is_empty() && by_selector.is_null() {
            namespaces.push(Some(text(&pod["metadata"]["namespace"])));
        } else if !by_selector.is_null() {
            namespace_selector = Selector::from_label_selector(by_selector).ok();
        }
        let selector = Selector::from_label_selector(&term["labelSelector"]);
        Self {
            effect,
            selector: selector.unwrap_or_else(|_| Selector::nothing()),
            namespaces,
            namespace_selector,
            topology_key: text(&term["topologyKey"]),
        }
    }

    fn lists(&self, namespace: &str) -> bool {
        self.namespaces.iter().any(|own| own.as_deref().is_none_or(|own| own == namespace))
    }

    /// Returns whether the term lists a namespace or selects it by its labels.
    fn covers(&self, namespace: &str, cache: &SchedulerCache, lookup: ObjectLookup<'_>) -> bool {
        let is_selected = |selector: &Selector| {
            lookup.view.get("namespaces", "", namespace).is_some_and(|it| selector.matches(it.labels()))
        };
        self.lists(namespace)
            || (self.namespace_selector.as_ref().is_some_and(is_selected)
                && cache.profile.has(Behavior::NamespaceSelector))
    }

    /// Lists the namespaces that the term selects by their labels.
    fn resolve(&mut self, cache: &SchedulerCache, lookup: ObjectLookup<'_>) {
        let Some(selector) = self.namespace_selector.take() else { return };

        // These versions also apply the selector to a namespace without labels, in place of each real one, because
        // `mergeAffinityTermNamespacesIfNotEmpty` clears it only in a copy of the term.
        let has_defect =
            (KubernetesVersion::V1_34..=KubernetesVersion::V1_36).contains(&cache.profile.version);
        if has_defect && selector.matches(&Value::map()) && cache.profile.has(Behavior::NamespaceSelector) {
            self.namespaces = vec![None];
            return;
        }

        for namespace in lookup.view.list("namespaces").filter(|it| selector.matches(it.labels())) {
            if !self.lists(namespace.name()) && cache.profile.has(Behavior::NamespaceSelector) {
                self.namespaces.push(Some(text(&namespace["metadata"]["name"])));
            }
        }
    }

    fn matches(&self, namespace: &str, labels: &Value) -> bool {
        self.lists(namespace) && self.selector.matches(labels)
    }

    /// Visits the number of matching pods on each node.
    fn each_count(&self, cache: &SchedulerCache, mut visit: impl FnMut(&LabelSet, NodeId, i64)) {
        for namespace in &self.namespaces {
            cache.each_count(namespace.as_deref(), &self.selector, |set, node, count| {
                visit(set, node, count.all)
            });
        }
    }

    /// Returns the namespaces under which the term is indexed, with `*` for all.
    fn scopes(&self) -> impl Iterator<Item = &str> {
        let listed = self.namespaces.iter().filter(|_| self.namespace_selector.is_none());
        let listed = listed.map(|namespace| namespace.as_deref().unwrap_or("*"));
        listed.chain(self.namespace_selector.is_some().then_some("*"))
    }
}

fn terms(pod: &Value) -> Vec<Term> {
    let mut terms = Vec::new();
    for (kind, effect, sign) in [("podAffinity", Effect::Joins, 1), ("podAntiAffinity", Effect::Avoids, -1)] {
        let of_kind = &pod["spec"]["affinity"][kind];
        terms.extend(of_kind[REQUIRED].items().iter().map(|term| Term::read(term, effect, pod)));
        terms.extend(of_kind[PREFERRED].items().iter().map(|term| {
            Term::read(&term["podAffinityTerm"], Effect::Prefers(sign * term["weight"].int()), pod)
        }));
    }
    terms
}

/// The terms of the pods on nodes, to be found by the pod that they match.
#[derive(Default)]
pub(super) struct PlacedTerms {
    /// The terms and how many pods have them on each node, by their namespace and text.
    groups: Map<Text, (Vec<Term>, Map<NodeId, i64>)>,
    /// Each term as its group and its position there.
    index: BySelector<(Text, usize)>,
    /// The pod that was counted last and its group. The next one is often of the same workload.
    last: (Value, Text),
}

impl PlacedTerms {
    /// Adds the terms of a pod on a node, or removes them if `times` is negative.
    pub(super) fn count(&mut self, pod: &Value, node: NodeId, times: i64) {
        let affinity = &pod["spec"]["affinity"];
        let near = &affinity["podAffinity"];
        let far = &affinity["podAntiAffinity"];
        if near.is_null() && far.is_null() {
            return;
        }
        if self.last.0["spec"]["affinity"] != *affinity || self.last.0.namespace() != pod.namespace() {
            self.last = (pod.clone(), format!("{} {near} {far}", pod.namespace()).into());
        }
        let name = &self.last.1;
        let (terms, on_nodes) =
            self.groups.entry(name.clone()).or_insert_with(|| (terms(pod), Map::default()));
        let was_unused = on_nodes.is_empty();
        let count = on_nodes.entry(node).or_default();
        *count += times;
        if *count == 0 {
            on_nodes.swap_remove(&node);
        }
        for (at, term) in terms.iter().enumerate() {
            for scope in term.scopes() {
                if was_unused {
                    self.index.insert(scope, &term.selector, &(name.clone(), at));
                } else if on_nodes.is_empty() {
                    self.index.remove(scope, &term.selector, &(name.clone(), at));
                }
            }
        }
        if on_nodes.is_empty() {
            self.groups.swap_remove(name);
        }
    }

    /// Returns the terms that match the labels of a pod and may cover its namespace, each with the number of its pods by node.
    fn matching(&self, pod: &Value) -> impl Iterator<Item = (&Term, &Map<NodeId, i64>)> {
        let found =
            [pod.namespace(), "*"].into_iter().flat_map(|scope| self.index.matching(scope, pod.labels()));
        found.map(|(name, at)| (&self.groups[name].0[*at], &self.groups[name].1))
    }
}

/// The affinity of a pod and that of other pods to it, counted over all nodes.
#[derive(Default)]
pub(super) struct PodAffinity {
    joins: Vec<(Term, Rc<Topology>)>,
    avoids: Vec<(Term, Rc<Topology>)>,
    wanted: DomainCounts,
    repelled: DomainCounts,
    /// The domains in which the anti-affinity of existing pods excludes this one.
    refused: DomainCounts,
    matches_itself: bool,
    /// The weights of preferred affinity, of the pod's own terms and of those of the pods already there.
    pub(super) weights: DomainCounts,
}

impl PodAffinity {
    pub(super) fn new(pod: &Value, cache: &SchedulerCache, lookup: ObjectLookup<'_>) -> Self {
        let mut counted = Self::default();
        for mut term in terms(pod) {
            term.resolve(cache, lookup);
            let topology = cache.topology(&term.topology_key);
            match term.effect {
                Effect::Joins => counted.joins.push((term, topology)),
                Effect::Avoids => {
                    term.each_count(cache, |_, node, count| counted.repelled.add(&topology, node, count));
                    counted.avoids.push((term, topology));
                }
                Effect::Prefers(weight) => {
                    term.each_count(cache, |_, node, count| {
                        counted.weights.add(&topology, node, weight * count)
                    });
                }
            }
        }
        let Self { joins, wanted, .. } = &mut counted;
        if let Some((first, _)) = joins.first() {
            first.each_count(cache, |set, node, count| {
                count_joined(joins, wanted, (set.namespace(), set.labels()), node, count);
            });
        }
        counted.matches_itself = joins.iter().all(|(term, _)| term.matches(pod.namespace(), pod.labels()));
        for (term, on_nodes) in
            cache.terms.matching(pod).filter(|(term, _)| term.covers(pod.namespace(), cache, lookup))
        {
            let topology = cache.topology(&term.topology_key);
            let (counts, weight) = match term.effect {
                Effect::Joins => (&mut counted.weights, HARD_WEIGHT),
                Effect::Avoids => (&mut counted.refused, 1),
                Effect::Prefers(weight) => (&mut counted.weights, weight),
            };
            on_nodes.iter().for_each(|(node, count)| counts.add(&topology, *node, weight * count));
        }
        counted
    }

    /// Changes the required terms' counts as if `other` were added to a node, or removed if `times` is negative.
    pub(super) fn suppose(
        &mut self,
        Incoming { pod, cache, .. }: Incoming<'_>,
        lookup: ObjectLookup<'_>,
        other: &Value,
        node: NodeId,
        times: i64,
    ) {
        count_joined(&self.joins, &mut self.wanted, (other.namespace(), other.labels()), node, times);
        for (_, topology) in
            self.avoids.iter().filter(|(term, _)| term.matches(other.namespace(), other.labels()))
        {
            self.repelled.add(topology, node, times);
        }
        for term in other["spec"]["affinity"]["podAntiAffinity"][REQUIRED].items() {
            let term = Term::read(term, Effect::Avoids, other);
            if term.selector.matches(pod.labels()) && term.covers(pod.namespace(), cache, lookup) {
                self.refused.add(&cache.topology(&term.topology_key), node, times);
            }
        }
    }

    /// Counts the matching pods separately for each term of the required anti-affinity.
    pub(super) fn avoided_by_term(&self, cache: &SchedulerCache) -> Vec<DomainCounts> {
        let mut by_term = Vec::new();
        for (term, topology) in &self.avoids {
            let mut counts = DomainCounts::default();
            term.each_count(cache, |_, node, count| counts.add(topology, node, count));
            by_term.push(counts);
        }
        by_term
    }

    pub(super) fn check(&self, node: NodeId) -> Result<(), Rejection> {
        // The first pod of a group with affinity to itself has no pod to join.
        let may_be_first = self.wanted.total == 0 && self.matches_itself;
        let is_met = |(_, topology): &(Term, Rc<Topology>)| {
            topology.domain(node).is_some() && (may_be_first || self.wanted.get(topology, node) > 0)
        };
        if let Some(at) = self.joins.iter().position(|join| !is_met(join)) {
            return Err(Rejection::PodAffinity(at));
        }
        if self.repelled.sum(node) > 0 {
            return Err(Rejection::PodAntiAffinity);
        }
        if self.refused.sum(node) > 0 {
            return Err(Rejection::ExistingAntiAffinity);
        }
        Ok(())
    }
}

/// Counts pods for the required affinity, which they match only if they match all its terms.
fn count_joined(
    joins: &[(Term, Rc<Topology>)],
    wanted: &mut DomainCounts,
    (namespace, labels): (&str, &Value),
    node: NodeId,
    count: i64,
) {
    if joins.iter().all(|(term, _)| term.matches(namespace, labels)) {
        for (_, topology) in joins {
            wanted.add(topology, node, count);
        }
    }
}
