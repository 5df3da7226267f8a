//! A lower bound for the room on the emptiest node of a set.
//!
//! With one unit for each resource, a pod *weighs* its largest request, and the *size* of a node is its smallest capacity. A node that
//! lacks any resource for a pod then holds more weight than its size minus that of the pod. So if all pods together weigh too little to
//! do that to every node, one node has room, in whatever order and by whatever scores they were placed.
//!
//! The bound relies on the default scores in two ways. `LeastAllocated` prefers the emptier nodes, so pods that can also use nodes
//! outside the set count with their present or their even share, whichever is larger, unless they have preferences of their own.
//! `BalancedAllocation` mixes pods that need different resources, so a part of what that saves in the input is counted on.

use super::Fit;
use super::groups::{Group, Groups};
use super::nodes::{NodeSet, Nodes, SetId};
use object::{Key, ObjectExt};
use std::collections::BTreeMap;
use view::placement::Resources;

/// Each bound takes a pass over all pods. Beyond this many, a pod counts as having no spare room.
const BOUNDS_MAX: usize = 512;
/// The part of the weight that mixed pods save in the input, and that they are taken to save after any wave.
const MIXING_KEPT: f64 = 0.75;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Units {
    /// The capacity of the set, which suits pods of different proportions.
    Capacity,
    /// Smaller for a resource that is in little demand, which suits nodes of different proportions.
    Demand,
}

pub(super) struct Spare<'r> {
    nodes: &'r Nodes<'r>,
    groups: &'r Groups<'r>,
    /// By set, units and requested resources.
    bounds: BTreeMap<(SetId, Units, Vec<Key>), Bound>,
}

/// The unit of each resource.
struct Scale(Vec<(Key, f64)>);

/// The number and the total size of some nodes.
#[derive(Clone, Copy)]
struct Extent {
    count: usize,
    size: f64,
}

struct Bound {
    scale: Scale,
    all: Extent,
    /// What remains in each wave that leaves a node. In another wave, a pod waits whatever else runs.
    remaining: Vec<Extent>,
    largest: f64,
    /// The least that a node has free in the input.
    least_free: f64,
    /// The weight on the set between the waves.
    load: f64,
    /// The weight on the set while it also takes pods from a wave outside it.
    peak: f64,
}

/// The weight of the pods that can use the same nodes.
#[derive(Default)]
struct Weights {
    total: f64,
    /// Of those that are on the set in the input.
    present: f64,
    /// Of those outside the set that may prefer it.
    attracted: f64,
}

impl<'r> Spare<'r> {
    pub(super) fn new(nodes: &'r Nodes<'r>, groups: &'r Groups<'r>) -> Self {
        Self { nodes, groups, bounds: BTreeMap::new() }
    }

    pub(super) fn fit(&mut self, group: &Group<'_>) -> Fit {
        let nodes = self.nodes;
        let usable = &nodes.sets[group.usable];

        if !usable.members.iter().any(|at| nodes.all[*at].could_hold(&group.request)) {
            Fit::Never
        } else if group.nodes.is_empty() {
            Fit::Pending
        } else if group.pod.owners().next().is_none() {
            Fit::Never
        } else if usable.remaining == 0 {
            Fit::Pinned
        } else if usable.by_wave.is_empty() && group.nodes.iter().all(|at| usable.contains(*at))
            || self.holds(group, |bound| bound.fits_at_once(group))
        {
            Fit::AtOnce
        } else if self.fits_after_wave(group, 0) {
            Fit::AfterWave
        } else {
            Fit::OwnRoom
        }
    }

    /// Returns whether a replacement has room once all drained nodes but `held` of them are back.
    pub(super) fn fits_after_wave(&mut self, group: &Group<'_>, held: usize) -> bool {
        self.holds(group, |bound| {
            bound.free(bound.all, bound.load, group.avoided + held) >= bound.scale.weight(&group.request)
        })
    }

    /// Returns whether each set of a group has a bound that passes a test. Any units give a valid bound.
    fn holds(&mut self, group: &Group<'_>, test: impl Fn(&Bound) -> bool) -> bool {
        let Self { nodes, groups, bounds } = self;

        group.sets().filter(|set| !nodes.sets[*set].members.is_empty()).all(|set| {
            [Units::Capacity, Units::Demand].into_iter().any(|units| {
                let key = (set, units, group.request.0.keys().cloned().collect());
                if bounds.len() >= BOUNDS_MAX && !bounds.contains_key(&key) {
                    return false;
                }

                let set = &nodes.sets[set];
                let new =
                    || Bound::of(nodes, groups, set, Scale::of(nodes, groups, set, units, &group.request));
                test(bounds.entry(key).or_insert_with(new))
            })
        })
    }
}

impl Scale {
    /// Has only the resources of a request, because no other can keep it from a node.
    fn of(nodes: &Nodes<'_>, groups: &Groups<'_>, set: &NodeSet, units: Units, request: &Resources) -> Self {
        let unit = |name: &str| {
            let capacity = capacity(nodes, &set.members, name).max(1.0);
            if units == Units::Capacity {
                return capacity;
            }

            let mut demand = request.get(name) as f64;
            for group in &groups.all {
                let present = group.nodes.iter().filter(|node| set.contains(**node)).count();
                demand += present as f64 * group.request.get(name) as f64;
            }
            (capacity * demand).sqrt()
        };
        Self(request.0.keys().map(|name| (name.clone(), unit(name.as_str()))).collect())
    }

    fn weight(&self, request: &Resources) -> f64 {
        self.0.iter().map(|(name, unit)| request.get(name.as_str()) as f64 / unit).fold(0.0, f64::max)
    }

    fn size(&self, capacity: &Resources) -> f64 {
        self.0.iter().map(|(name, unit)| capacity.get(name.as_str()) as f64 / unit).fold(f64::MAX, f64::min)
    }
}

impl Bound {
    fn of(nodes: &Nodes<'_>, groups: &Groups<'_>, set: &NodeSet, scale: Scale) -> Self {
        // A pod that can use no other node makes that one smaller, and weighs on no other.
        let mut smaller: BTreeMap<usize, Resources> = BTreeMap::new();
        for group in groups.all.iter().filter(|group| group.has_one_node(nodes)) {
            for at in &group.nodes {
                smaller
                    .entry(*at)
                    .or_insert_with(|| nodes.all[*at].capacity.clone())
                    .subtract(&group.request);
            }
        }

        let size = |at: &usize| scale.size(smaller.get(at).unwrap_or(&nodes.all[*at].capacity));
        let all = Extent { count: set.members.len(), size: set.members.iter().map(size).sum() };
        let largest = set.members.iter().map(size).fold(0.0, f64::max);

        let mut remaining = vec![all];
        for drained in set.by_wave.values().filter(|drained| drained.len() < all.count) {
            let lost: f64 = drained.iter().map(size).sum();
            remaining.push(Extent { count: all.count - drained.len(), size: all.size - lost });
        }

        let mut free: Vec<f64> = set.members.iter().map(size).collect();
        let mut requested = vec![Resources::default(); all.count];
        let mut saved = 0.0;
        let mut by_usable: BTreeMap<SetId, Weights> = BTreeMap::new();
        for group in groups.all.iter().filter(|group| !group.has_one_node(nodes)) {
            // One pod fills at most one node.
            let weight = scale.weight(&group.request).min(largest);
            let weights = by_usable.entry(group.usable).or_default();
            weights.total += weight * group.count() as f64;

            for node in &group.nodes {
                if let Ok(at) = set.members.binary_search(node) {
                    free[at] -= weight;
                    weights.present += weight;

                    // A preference can outweigh the scores that mix pods.
                    if !group.has_preference && weight < largest {
                        requested[at].add(&group.request);
                        saved += weight;
                    }
                } else if group.has_preference {
                    weights.attracted += weight;
                }
            }
        }

        saved -= requested.iter().map(|together| scale.weight(together)).sum::<f64>();
        let credit = MIXING_KEPT * saved;

        let least_free = free.into_iter().fold(f64::MAX, f64::min);
        let mut bound = Self { scale, all, remaining, largest, least_free, load: -credit, peak: -credit };
        for (usable, weights) in by_usable {
            bound.add(nodes, set, &nodes.sets[usable], &weights);
        }
        bound
    }

    /// Adds what the pods that can use the nodes of `usable` put on `set`.
    fn add(&mut self, nodes: &Nodes<'_>, set: &NodeSet, usable: &NodeSet, weights: &Weights) {
        let shared: Vec<usize> = usable.members.iter().copied().filter(|node| set.contains(*node)).collect();
        if shared.is_empty() {
            self.load += weights.present;
            self.peak += weights.present;
            return;
        }

        let processors = |members: &[usize]| capacity(nodes, members, "cpu").max(1.0);
        let all = processors(&usable.members);
        let drained = usable.by_wave.values().map(|wave| processors(wave)).fold(0.0, f64::max);

        let share = weights.present.max(weights.total * processors(&shared) / all) + weights.attracted;
        self.load += share.min(weights.total);
        self.peak += (share * all / (all - drained).max(1.0)).min(weights.total);
    }

    fn fits_at_once(&self, group: &Group<'_>) -> bool {
        let weight = self.scale.weight(&group.request);
        let fits =
            |load, avoided| self.remaining.iter().all(|nodes| self.free(*nodes, load, avoided) >= weight);

        // Where every node has room and half of all is free, it does not matter which nodes a pod must avoid.
        fits(self.peak, group.avoided) || self.least_free >= weight && fits(2.0 * self.peak, 0)
    }

    /// Returns the average room on some nodes, if the `closed` ones among them are the largest and are empty.
    fn free(&self, nodes: Extent, load: f64, closed: usize) -> f64 {
        if nodes.count <= closed {
            return 0.0;
        }
        (nodes.size - closed as f64 * self.largest - load) / (nodes.count - closed) as f64
    }
}

pub(super) fn capacity(nodes: &Nodes<'_>, members: &[usize], resource: &str) -> f64 {
    members.iter().map(|at| nodes.all[*at].capacity.get(resource).max(0) as f64).sum()
}
