//! Decides which losses to simulate within a budget, and settles the effects of all.

use super::effect::{Effect, Obstacle};
use super::groups::{Examples, Screened};
use super::loss::{Kind, Loss};
use super::sample::Sample;
use super::screening::Screening;
use super::{Cluster, simulation};
use controlplane::RejectedWrites;
use object::OrderBy;
use report::ObjectRef;
use scenario::InitialState;
use scenario::simulation::{SimulationError, run_idle};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use view::View;

/// The budget, in the unit of [`size`], is this many runs of the whole copy plus [`BUDGET_BASE`].
const BUDGET_RUNS: usize = 3;
const BUDGET_BASE: usize = 12_000;
/// What it costs to replace a pod, and to start a simulated cluster.
const COST_PER_POD: usize = 10;
const COST_PER_RUN: usize = 300;
/// How many pairs of a Pending pod and a node cost as much as loading one pod.
const ATTEMPTS_PER_COST: usize = 10;
/// A cluster of at most this size is simulated so quickly that equivalent losses are also tried, up to a limit.
const SMALL_SIZE_MAX: usize = 600;
const SMALL_RUNS_MAX: usize = 8;

/// Which losses are simulated. All are screened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossSelection {
    /// One of each group within the budget, and in a small cluster a few more.
    WithinBudget,
    /// One of each group, and each whose result depends on the order of scheduling.
    OnePerGroup,
    /// Each loss, as a reference for the other two.
    Every,
}

/// How the effects of a loss are known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Basis {
    Simulated,
    /// The loss at this position was simulated, and is equivalent.
    Like(usize),
    /// There is nothing to simulate: no pod must move, or the control plane stops.
    Evident,
    /// It was screened, but the budget left it out.
    Screened,
}

impl Basis {
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::Simulated => "simulated",
            Self::Like(_) => "an equivalent loss was simulated",
            Self::Evident => "not simulated",
            Self::Screened => "screened, but not simulated",
        }
    }
}

pub(super) struct LossResult<'a> {
    pub(super) loss: Loss<'a>,
    pub(super) effects: Vec<Effect>,
    /// Why the control plane stops, if it does.
    pub(super) control_plane: Option<String>,
    pub(super) basis: Basis,
    /// The copy at the end of its simulation, if the user's rules need it.
    pub(super) end: Option<View>,
    pub(super) rejected_writes: RejectedWrites,
}

pub(super) struct Search<'a> {
    cluster: &'a Cluster<'a>,
    screened: Vec<Screened<'a>>,
    selection: LossSelection,
    keeps_ends: bool,
    seed: u64,
    budget: usize,
    examples: Examples,
    /// The effects of the simulated losses, by position.
    simulated: BTreeMap<usize, (Vec<Effect>, Option<View>)>,
    rejected_writes: BTreeMap<usize, RejectedWrites>,
    /// The copy after a run without a loss. It is only made when it is needed.
    control: Option<View>,
    /// The bystanders that this run had.
    in_control: BTreeSet<&'a ObjectRef>,
}

impl<'a> Search<'a> {
    /// Screens the losses.
    pub(super) fn new(
        cluster: &'a Cluster<'a>,
        losses: Vec<Loss<'a>>,
        selection: LossSelection,
        keeps_ends: bool,
        seed: u64,
    ) -> Self {
        let mut screening = Screening::new(cluster);
        let screened = losses.into_iter().map(|loss| {
            let prediction = screening.predict(&loss);
            Screened::new(cluster, loss, prediction)
        });

        let budget = match selection {
            LossSelection::WithinBudget => BUDGET_RUNS * size(cluster) + BUDGET_BASE,
            LossSelection::OnePerGroup | LossSelection::Every => usize::MAX,
        };
        Self {
            cluster,
            screened: screened.collect(),
            selection,
            keeps_ends,
            seed,
            budget,
            examples: Examples::default(),
            simulated: BTreeMap::new(),
            rejected_writes: BTreeMap::new(),
            control: None,
            in_control: BTreeSet::new(),
        }
    }

    /// Returns the result of every loss, and the control run if the user's rules need it.
    pub(super) fn run(mut self) -> Result<(Vec<LossResult<'a>>, Option<View>), SimulationError> {
        // Each round may show that a group is not reliable.
        let mut round = self.representatives();
        while !round.is_empty() {
            self.simulate(&round)?;
            round = self.remaining();
        }

        let results = self.screened.into_iter().enumerate().map(|(at, screened)| {
            let (basis, effects, end) = match self.simulated.remove(&at) {
                Some((effects, end)) => (Basis::Simulated, effects, end),
                None if is_evident(&screened) => (Basis::Evident, screened.prediction.effects.clone(), None),
                None => {
                    let basis = self.examples.group_of(&screened).map_or(Basis::Screened, Basis::Like);
                    (basis, self.examples.infer(self.cluster, &screened), None)
                }
            };
            LossResult {
                loss: screened.loss,
                effects,
                control_plane: screened.prediction.control_plane,
                basis,
                end,
                rejected_writes: self.rejected_writes.remove(&at).unwrap_or_default(),
            }
        });
        Ok((results.collect(), self.control))
    }

    /// Returns the positions of the losses that could still be simulated, the most instructive first.
    fn candidates(&self) -> Vec<usize> {
        let is_open = |at: &usize| !self.simulated.contains_key(at) && !is_evident(&self.screened[*at]);
        let mut candidates: Vec<usize> = (0..self.screened.len()).filter(is_open).collect();

        candidates.order_by_key(|at| {
            let Screened { loss, prediction, patterns, is_unique } = &self.screened[*at];
            let goes_down = |effect: &Effect| effect.goes_down(&self.cluster.workloads.all[effect.workload]);
            let variety = patterns.iter().collect::<BTreeSet<_>>().len();
            Reverse((*is_unique, variety, prediction.effects.iter().any(goes_down), loss.pod_count()))
        });
        candidates
    }

    /// Chooses losses until each pattern occurs in one of them.
    fn representatives(&mut self) -> Vec<usize> {
        let mut candidates = self.candidates();

        // One loss of each kind comes before a second of any, and a zone must not take the budget of the first node.
        let mut kinds = BTreeSet::new();
        candidates.order_by_key(|at| {
            let kind = self.screened[*at].loss.kind;
            if kinds.insert(kind) { (false, kind == Kind::Zone) } else { (true, false) }
        });

        let mut covered = BTreeSet::new();
        let mut chosen = Vec::new();
        for at in candidates {
            let Screened { patterns, is_unique, .. } = &self.screened[at];
            let is_new = *is_unique || patterns.iter().any(|pattern| !covered.contains(pattern));
            let Some(budget) = self.budget.checked_sub(self.cost(at)).filter(|_| is_new) else { continue };

            covered.extend(patterns.iter().filter(|_| !is_unique));
            chosen.push(at);
            self.budget = budget;
        }
        chosen
    }

    /// Chooses the losses that no example explains, and then those that are worth a run of their own.
    fn remaining(&mut self) -> Vec<usize> {
        let is_explained = |at: &usize| self.examples.group_of(&self.screened[*at]).is_some();
        let (mut explained, mut wanted): (Vec<usize>, Vec<usize>) =
            self.candidates().into_iter().partition(is_explained);

        let is_tight = |at: &usize| self.screened[*at].prediction.is_tight;
        match self.selection {
            LossSelection::Every => {}
            LossSelection::OnePerGroup => explained.retain(is_tight),
            LossSelection::WithinBudget if size(self.cluster) > SMALL_SIZE_MAX => explained.clear(),
            LossSelection::WithinBudget => {
                // Only moving a pod shows whether its replacement can start.
                let simulated = self.simulated.keys().flat_map(|at| self.screened[*at].loss.pods.keys());
                let mut moved: BTreeSet<usize> = simulated.copied().collect();
                explained.retain(|at| {
                    let before = moved.len();
                    moved.extend(self.screened[*at].loss.pods.keys());
                    is_tight(at) || moved.len() > before
                });
                explained.truncate(SMALL_RUNS_MAX.saturating_sub(self.simulated.len() + wanted.len()));
            }
        }

        wanted.append(&mut explained);
        wanted.retain(|at| {
            let left = self.budget.checked_sub(self.cost(*at));
            self.budget = left.unwrap_or(self.budget);
            left.is_some()
        });
        wanted
    }

    fn cost(&self, at: usize) -> usize {
        let Screened { loss, prediction, .. } = &self.screened[at];
        let missing =
            |effect: &Effect| self.cluster.workloads.all[effect.workload].pods.len() - effect.in_the_end;

        // The scheduler tries every node for a Pending pod, in each of its retries.
        let is_pending = |effect: &&Effect| effect.obstacle.as_ref().is_some_and(Obstacle::needs_node);
        let pending: usize = prediction.effects.iter().filter(is_pending).map(missing).sum();
        let attempts = pending * self.cluster.state.stored().count("nodes");

        COST_PER_RUN + size(self.cluster) + COST_PER_POD * loss.pod_count() + attempts / ATTEMPTS_PER_COST
    }

    fn simulate(&mut self, positions: &[usize]) -> Result<(), SimulationError> {
        let Self { cluster, screened, keeps_ends, seed, .. } = &*self;

        let runs = scenario::for_each(positions, |at| {
            let Screened { loss, prediction, .. } = &screened[*at];
            let length = simulation::length(cluster, &screened[*at]);
            let run = |sample: &Sample| -> Result<(Vec<Effect>, InitialState), SimulationError> {
                let end = simulation::run(cluster, loss, sample, length, *seed)?;
                Ok((simulation::observe(cluster, loss, prediction, sample, &end), end))
            };

            let sample = Sample::of(cluster, &screened[*at]);
            let (mut effects, mut end) = run(&sample)?;
            if !sample.is_confirmed_by(&effects) {
                (effects, end) = run(&Sample::default())?;
            }
            Ok::<_, SimulationError>((
                effects,
                keeps_ends.then(|| end.view()),
                end.rejected_writes().unresolved(),
                length,
            ))
        });

        for (at, run) in positions.iter().zip(runs) {
            let (mut effects, end, rejected_writes, length) = run?;
            self.discount_control(*at, &mut effects, length)?;

            self.examples.learn(self.cluster, *at, &self.screened[*at], &effects);
            self.rejected_writes.insert(*at, rejected_writes);
            self.simulated.insert(*at, (effects, end));
        }
        Ok(())
    }

    /// Drops the missing pods that screening did not expect, if a run without the loss lacks them too.
    fn discount_control(
        &mut self,
        at: usize,
        effects: &mut Vec<Effect>,
        length: Duration,
    ) -> Result<(), SimulationError> {
        let Screened { loss, prediction, .. } = &self.screened[at];
        let expected: BTreeSet<usize> =
            prediction.effects.iter().filter(|it| it.obstacle.is_some()).map(|it| it.workload).collect();
        let is_unexpected =
            |effect: &Effect| effect.obstacle.is_some() && !expected.contains(&effect.workload);
        if !self.keeps_ends && !effects.iter().any(is_unexpected) {
            return Ok(());
        }

        let Cluster { state, bystanders, workloads, .. } = self.cluster;
        for effect in effects.iter().filter(|effect| is_unexpected(effect)) {
            let name = &workloads.all[effect.workload].name;
            if bystanders.contains(name) && self.in_control.insert(name) {
                self.control = None;
            }
        }

        let control = match &mut self.control {
            Some(control) => control,
            none => {
                let state = bystanders.leave_out(state, |name| self.in_control.contains(name));
                none.insert(run_idle(&state, length, self.seed)?.view())
            }
        };
        let ready = simulation::count_ready(self.cluster, control);

        effects.retain_mut(|effect| {
            let without_loss = ready.get(&effect.workload).copied().unwrap_or_default();
            if !is_unexpected(effect) || effect.in_the_end < without_loss {
                return true;
            }

            if without_loss == 0 {
                effect.unverified =
                    Some("it has no Ready pod in the simulation, even without a loss".to_owned());
            }
            effect.obstacle = None;
            loss.pods.contains_key(&effect.workload)
        });
        Ok(())
    }
}

fn is_evident(screened: &Screened<'_>) -> bool {
    screened.prediction.control_plane.is_some() || screened.loss.pods.is_empty()
}

/// Returns what it costs to load a copy, counted in pods. Most other objects need no controller.
fn size(cluster: &Cluster<'_>) -> usize {
    let stored = cluster.state.stored();
    stored.count("pods") + stored.count("nodes") + stored.len() / 4
}
