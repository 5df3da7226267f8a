//! Decides which pods find room during the drains, wherever the scheduler has put the others.
//!
//! Pods that need the same form a group (`groups`), whose filters leave it a set of nodes (`nodes`). A bound on the room that other
//! pods can take there (`spare`) shows whether a replacement may have to wait. If its wait could do harm (`waiting`), everything that
//! can use those nodes stays in the simulation. Otherwise it is enough to reserve the room of what is left out (`reservation`).

mod groups;
mod nodes;
pub(super) mod reservation;
mod spare;
mod waiting;

use super::deployments::{self, Deployment};
use super::waves::Waves;
use groups::Groups;
use nodes::{Nodes, SetId};
use object::{ObjectExt, Value, json, value};
use scenario::{InitialState, Run};
use spare::Spare;
use std::collections::BTreeSet;
use view::View;
use view::placement::tolerated;
use waiting::{Budgets, Waiting};

pub(super) const HOSTNAME: &str = "kubernetes.io/hostname";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

/// When the replacement of an evicted pod gets a node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fit {
    AtOnce,
    /// At the latest when the drained nodes are back.
    AfterWave,
    /// It can only count on the room that it left behind.
    OwnRoom,
    /// All its nodes are drained together, so it waits for them.
    Pinned,
    /// It has no node in the input, and may take one that was drained.
    Pending,
    /// It is not replaced, or not even an empty node would take it.
    Never,
}

pub(super) struct Room<'a> {
    whole: &'a View,
    nodes: Nodes<'a>,
    groups: Groups<'a>,
    budgets: Budgets<'a>,
    /// The fit of each group.
    fits: Vec<Fit>,
    /// The sets of nodes on which only a simulation of every pod shows who gets the room.
    contested: BTreeSet<SetId>,
    /// The nodes on which a simulated pod could miss the pods that are left out.
    reserved: BTreeSet<&'a str>,
}

impl<'a> Room<'a> {
    pub(super) fn of(copy: &InitialState, whole: &'a View, waves: &Waves<'_>) -> Self {
        let mut nodes = Nodes::of(whole, waves);
        let groups = Groups::of(whole, &mut nodes);

        let mut spare = Spare::new(&nodes, &groups);
        let fits: Vec<Fit> = groups.all.iter().map(|group| spare.fit(group)).collect();

        let budgets = Budgets::of(whole, &nodes, &groups, &fits);
        let waiting = Waiting::new(copy, &nodes, &groups, &fits, &budgets);

        let mut contested = BTreeSet::new();
        let mut scarce = BTreeSet::new();
        for (at, group) in groups.all.iter().enumerate() {
            if !contested.contains(&group.usable) && !waiting.is_harmless(at, &mut spare) {
                contested.insert(group.usable);
            }
            if matches!(fits[at], Fit::AfterWave | Fit::OwnRoom | Fit::Pending) {
                scarce.insert(group.usable);
            }
        }

        let contested = with_competitors(contested, &nodes, &groups);
        let reserved = scarce.difference(&contested).flat_map(|set| &nodes.sets[*set].members);
        let reserved = reserved.map(|at| nodes.all[*at].object.name()).collect();
        Self { whole, nodes, groups, budgets, fits, contested, reserved }
    }

    /// Returns whether the pods of a Deployment find room, and no other result depends on where.
    pub(super) fn can_omit(&self, deployment: &Deployment<'_>) -> bool {
        // Such a pod can return to a node that is still being drained.
        let spec = &deployment.object["spec"]["template"]["spec"];
        if tolerated(
            &spec["tolerations"],
            &value!({"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}),
        ) {
            return false;
        }

        // A pod that avoids the nodes of the others needs more nodes to choose from.
        let avoids_nodes = hard_constraints(spec).any(|term| term["topologyKey"] == HOSTNAME);
        let needed = if avoids_nodes { 2 * deployment.pods.len() } else { 1 };

        deployment.pods.iter().all(|pod| {
            let Some(at) = self.groups.position(pod) else { return false };
            let group = &self.groups.all[at];

            // Under a PDB, the next eviction would wait too.
            let may_wait = self.fits[at] == Fit::AfterWave && deployment.budgets.is_empty();
            (self.fits[at] == Fit::AtOnce || may_wait)
                && !self.contested.contains(&group.usable)
                && group.sets().all(|set| self.nodes.sets[set].remaining >= needed)
        })
    }

    /// Returns whether the replacement of a pod may be Pending until drained nodes are back.
    pub(super) fn may_wait(&self, pod: &Value) -> bool {
        self.groups.position(pod).is_some_and(|at| self.fits[at].waits())
    }

    pub(super) fn has_shortage(&self) -> bool {
        !self.contested.is_empty() || self.fits.iter().any(|fit| matches!(fit, Fit::AfterWave | Fit::OwnRoom))
    }

    /// Returns the copy without some Deployments.
    pub(super) fn leave_out<'d>(
        &self,
        copy: &InitialState,
        omitted: impl Iterator<Item = &'d Deployment<'a>>,
    ) -> InitialState
    where
        'a: 'd,
    {
        let objects: Vec<&Value> = omitted.flat_map(|deployment| deployment.objects(self.whole)).collect();
        let missed = objects.iter().copied().filter(|object| self.reserved.contains(object.node_name()));

        reservation::reserve(deployments::without(copy, objects.iter().copied()), missed)
    }

    /// Returns why every pod must be simulated, if a pod lacks room in the `end`. Unlike pods, a reservation never makes way.
    pub(super) fn refutation(&self, end: &View) -> Option<String> {
        if self.reserved.is_empty() {
            return None;
        }

        let lacks_room = |pod: &&Value| {
            let message = pod.condition("PodScheduled")["message"].str();
            let before = self.whole.get("pods", pod.namespace(), pod.name());

            (message.contains("Insufficient") || message.contains("Too many pods"))
                && before.is_none_or(|before| !before.node_name().is_empty())
        };
        let pod = end.list("pods").filter(|pod| pod.node_name().is_empty()).find(lacks_room)?;
        Some(format!("{} lacked room", rules::workload_of(end, pod)))
    }

    /// Returns why every pod must be simulated, if a lack of room could be the cause or the effect of a blocked drain.
    pub(super) fn refutation_by_drains(&self, run: &Run) -> Option<String> {
        let mut protected = self.budgets.protected.iter();
        if !protected
            .any(|at| self.fits[*at] != Fit::Pinned && !self.contested.contains(&self.groups.all[*at].usable))
        {
            return None;
        }

        for blocker in run.steps.iter().flat_map(|step| &step.drain_blockers) {
            let pod = self.whole.get("pods", blocker.namespace.as_str(), blocker.name.as_str());
            if pod.is_none_or(|pod| !self.budgets.never_evicted.contains(pod.uid())) {
                return Some("a drain was blocked while pods had little room".to_owned());
            }
        }
        None
    }
}

impl Fit {
    fn waits(self) -> bool {
        matches!(self, Self::AfterWave | Self::OwnRoom | Self::Pinned)
    }
}

/// Adds the sets that share a node with a contested one, because their pods compete for that room.
fn with_competitors(
    mut contested: BTreeSet<SetId>,
    nodes: &Nodes<'_>,
    groups: &Groups<'_>,
) -> BTreeSet<SetId> {
    let used: BTreeSet<SetId> = groups.all.iter().map(|group| group.usable).collect();

    loop {
        let members = |set: &SetId| nodes.sets[*set].members.iter();
        let taken: BTreeSet<&usize> = contested.iter().flat_map(members).collect();

        let before = contested.len();
        contested.extend(used.iter().filter(|set| members(set).any(|node| taken.contains(node))));
        if contested.len() == before {
            return contested;
        }
    }
}

/// Returns what a pod demands of the labels of nodes, as text.
pub(super) fn placement(pod: &Value) -> String {
    let spec = &pod["spec"];
    let keys: Value = domain_keys(pod).into_iter().map(Value::from).collect();

    json::to_string(&value!([&spec["nodeSelector"], &spec["affinity"]["nodeAffinity"][REQUIRED], keys]))
}

/// Returns the affinity terms and spread constraints that can keep a pod from being scheduled.
pub(in crate::simulated) fn hard_constraints(spec: &Value) -> impl Iterator<Item = &Value> {
    let terms = ["podAffinity", "podAntiAffinity"]
        .into_iter()
        .flat_map(|kind| spec["affinity"][kind][REQUIRED].items());
    let spread = spec["topologySpreadConstraints"].items().iter();

    terms.chain(spread.filter(|constraint| constraint["whenUnsatisfiable"] != "ScheduleAnyway"))
}

/// Returns the labels whose value the other pods may dictate to a replacement, such as its zone.
fn domain_keys(pod: &Value) -> BTreeSet<&str> {
    let keys = hard_constraints(&pod["spec"]).map(|term| term["topologyKey"].str());
    keys.filter(|key| *key != HOSTNAME).collect()
}
