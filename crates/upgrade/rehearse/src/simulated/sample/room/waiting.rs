//! Decides whether a pod that waits for drained nodes only loses time, or whether the other pods decide its fate.

use super::groups::{Group, Groups};
use super::nodes::{Nodes, SetId};
use super::spare::{Spare, capacity};
use super::{Fit, REQUIRED, domain_keys};
use object::{ObjectExt, Selector, Value};
use rules::desired_healthy;
use scenario::InitialState;
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::placement::Resources;

/// The ReplicaSet controller replaces this many pods before the first node of a wave is back.
const PROMPT_PODS_MAX: i64 = 40;
/// Of this many pods in several zones, preemptions could take all that a wave leaves.
const FEW_PODS_MAX: usize = 5;

/// How the PDBs tie the return of nodes to pods that wait.
#[derive(Default)]
pub(super) struct Budgets<'a> {
    /// The groups that have a PDB.
    covered: BTreeSet<usize>,
    /// The UIDs of the pods whose PDB allows no eviction.
    pub(super) never_evicted: BTreeSet<&'a str>,
    /// The groups that wait under any other PDB.
    pub(super) protected: BTreeSet<usize>,
    /// For each of those, the nodes on which an eviction may have to wait for an earlier replacement.
    queued: BTreeMap<usize, Vec<usize>>,
    /// How many pods can hold up each node in one of these two ways, by wave.
    holders: BTreeMap<Option<usize>, BTreeMap<usize, usize>>,
}

impl<'a> Budgets<'a> {
    pub(super) fn of(whole: &'a View, nodes: &Nodes<'_>, groups: &Groups<'_>, fits: &[Fit]) -> Self {
        let mut budgets = Self::default();
        if !fits.iter().any(|fit| fit.waits()) {
            return budgets;
        }

        for budget in whole.list("poddisruptionbudgets.policy") {
            let Ok(selector) = Selector::from_label_selector(&budget["spec"]["selector"]) else { continue };
            let pods: Vec<&Value> =
                whole.pods_matching(budget.namespace(), &selector).filter(|pod| !pod.is_finished()).collect();

            let ready = pods.iter().filter(|pod| pod.is_ready()).count() as i64;
            let allowed = ready - desired_healthy(budget, pods.len() as i64).unwrap_or(ready);

            let mut by_wave: BTreeMap<Option<usize>, i64> = BTreeMap::new();
            for node in pods.iter().filter_map(|pod| nodes.position(pod.node_name())) {
                *by_wave.entry(nodes.all[node].wave).or_default() += 1;
            }

            for pod in pods {
                let Some(node) = nodes.position(pod.node_name()) else { continue };
                let Some(group) = groups.position(pod) else { continue };
                let wave = nodes.all[node].wave;

                budgets.covered.insert(group);
                if allowed <= 0 {
                    budgets.never_evicted.insert(pod.uid());
                    budgets.hold(wave, node);
                } else if fits[group].waits() {
                    budgets.protected.insert(group);

                    if wave.is_some() && by_wave[&wave] > allowed {
                        budgets.queued.entry(group).or_default().push(node);
                        budgets.hold(wave, node);
                    }
                }
            }
        }
        budgets
    }

    fn hold(&mut self, wave: Option<usize>, node: usize) {
        *self.holders.entry(wave).or_default().entry(node).or_default() += 1;
    }
}

/// The pods that want a node when those of a wave are back.
#[derive(Default)]
struct Wave {
    nodes: Vec<usize>,
    evicted: Resources,
    /// The requests of those that may be Pending by then, by the nodes that they can use.
    pending: BTreeMap<SetId, Resources>,
}

pub(super) struct Waiting<'r> {
    nodes: &'r Nodes<'r>,
    groups: &'r Groups<'r>,
    fits: &'r [Fit],
    budgets: &'r Budgets<'r>,
    waves: BTreeMap<usize, Wave>,
    lowest_priority: i64,
    /// The lowest priority of a group that a preemption could harm.
    lowest_vulnerable: i64,
    has_autoscaler: bool,
}

impl<'r> Waiting<'r> {
    pub(super) fn new(
        copy: &InitialState,
        nodes: &'r Nodes<'r>,
        groups: &'r Groups<'r>,
        fits: &'r [Fit],
        budgets: &'r Budgets<'r>,
    ) -> Self {
        let mut waves: BTreeMap<usize, Wave> = BTreeMap::new();
        for (at, node) in nodes.all.iter().enumerate() {
            if let Some(wave) = node.wave {
                waves.entry(wave).or_default().nodes.push(at);
            }
        }

        for (group, fit) in groups.all.iter().zip(fits) {
            if *fit == Fit::Pending {
                for wave in waves.values_mut() {
                    wave.pending.entry(group.usable).or_default().add(&group.request);
                }
            }

            for wave in group.nodes.iter().filter_map(|at| nodes.all[*at].wave) {
                let wave = waves.entry(wave).or_default();
                wave.evicted.add(&group.request);
                if *fit == Fit::AfterWave {
                    wave.pending.entry(group.usable).or_default().add(&group.request);
                }
            }
        }

        let mut lowest_priority = i64::MAX;
        let mut lowest_vulnerable = i64::MAX;
        for (at, group) in groups.all.iter().enumerate() {
            let priority = group.pod["spec"]["priority"].int();
            lowest_priority = lowest_priority.min(priority);

            if is_vulnerable(nodes, group, fits[at], budgets.covered.contains(&at)) {
                lowest_vulnerable = lowest_vulnerable.min(priority);
            }
        }

        let has_autoscaler = !copy.stand_ins().node_delay().is_zero();
        Self { nodes, groups, fits, budgets, waves, lowest_priority, lowest_vulnerable, has_autoscaler }
    }

    /// Returns whether the group at a position fares the same if other pods are left out, and leaves those alone.
    pub(super) fn is_harmless(&self, at: usize, spare: &mut Spare<'_>) -> bool {
        let group = &self.groups.all[at];
        let spec = &group.pod["spec"];

        // A pod that needs most of a node could take several pods of any workload at once.
        let harmed =
            if self.fits[at] == Fit::AfterWave { self.lowest_vulnerable } else { self.lowest_priority };
        let preempts = spec["priority"].int() > harmed && spec["preemptionPolicy"] != "Never";
        let only_waits = !preempts && !self.has_autoscaler;
        let regains_room = || group.nodes.iter().all(|node| self.regains_room(group, *node));

        let mut queued = self.budgets.queued.get(&at).into_iter().flatten();
        let holders = |node: &usize| &self.budgets.holders[&self.nodes.all[*node].wave];

        match self.fits[at] {
            // What a Pending pod does to others, it also does without an upgrade.
            Fit::AtOnce | Fit::Never | Fit::Pending => true,
            Fit::Pinned => regains_room(),
            Fit::AfterWave => {
                only_waits && queued.all(|node| spare.fits_after_wave(group, holders(node).len()))
            }
            Fit::OwnRoom => {
                // Its own room is of no use if it must follow another pod, or if its node waits for it.
                only_waits
                    && spec["affinity"]["podAffinity"][REQUIRED].is_empty()
                    && queued.all(|node| holders(node)[node] == 1)
                    && regains_room()
            }
        }
    }

    /// Returns whether the other pods leave room for the pod of a node, when that node and the rest of its wave are back.
    fn regains_room(&self, group: &Group<'_>, node: usize) -> bool {
        let Some(number) = self.nodes.all[node].wave else { return true };
        let wave = &self.waves[&number];
        let usable = &self.nodes.sets[group.usable];

        let suits = |at: &usize| self.nodes.all[*at].could_hold(&group.request);
        let returning: Vec<usize> =
            usable.by_wave.get(&number).into_iter().flatten().copied().filter(suits).collect();

        // Pending pods take the first nodes that return, until those are full.
        let mut rivals = Resources::default();
        for (set, requests) in &wave.pending {
            if returning.iter().any(|at| self.nodes.sets[*set].contains(*at)) {
                rivals.add(requests);
            }
        }
        let fits_beside = |others: &dyn Fn(&str, f64) -> f64| {
            group.request.0.iter().all(|(name, amount)| {
                let room = capacity(self.nodes, &returning, name.as_str());
                others(name.as_str(), room) + *amount as f64 * returning.len() as f64 <= room
            })
        };
        if returning.is_empty() || !fits_beside(&|name, _| rivals.get(name) as f64) {
            return false;
        }

        // A replacement at the end of the controller's queue finds the nodes evenly refilled, and may need those of the next wave.
        let may_be_late =
            view::is_controlled_by(group.pod, "ReplicaSet") && wave.evicted.get("pods") > PROMPT_PODS_MAX;
        let refilled = |name: &str, room: f64| {
            (wave.evicted.get(name) - group.request.get(name)) as f64 * room
                / capacity(self.nodes, &wave.nodes, name)
        };
        !may_be_late
            || usable.by_wave.range(number + 1..).flat_map(|(_, later)| later).any(suits)
            || fits_beside(&refilled)
    }
}

/// Returns whether a preemption could do more to a group than the drains can. The scheduler spares pods whose PDB is used up.
fn is_vulnerable(nodes: &Nodes<'_>, group: &Group<'_>, fit: Fit, has_budget: bool) -> bool {
    let relies_on_spread = !has_budget && group.count() <= FEW_PODS_MAX && !domain_keys(group.pod).is_empty();
    let is_never_drained = group.nodes.iter().any(|at| nodes.all[*at].wave.is_none());

    matches!(fit, Fit::OwnRoom | Fit::Pinned) || relies_on_spread || is_never_drained
}
