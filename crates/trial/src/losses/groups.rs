//! Groups equivalent losses, so that one simulation stands for many.
//!
//! Screening describes what a loss does to each workload as a *pattern*. A loss needs no simulation of its own once each
//! of its patterns has occurred in a simulated loss, because that shows whether and how soon such a workload recovers.

use super::Cluster;
use super::effect::{Effect, Obstacle};
use super::loss::{Kind, Loss, is_in_cloud};
use super::roles::Role;
use super::screening::{Prediction, has_exclusive_attachment};
use super::workloads::WorkloadId;
use object::ObjectExt;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use view::PodSpec;

/// What decides the recovery of a workload, apart from its timers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pattern {
    kind: Kind,
    is_node_deleted: bool,
    is_tight: bool,
    owner: String,
    has_quota: bool,
    has_claims: bool,
    is_attached: bool,
    is_judged: bool,
    obstacle: Option<Obstacle>,
    /// The autoscaled pool, if a new node could remove the obstacle.
    pool: Option<String>,
    /// The workload itself, if only a simulation shows whether its other pods take over.
    workload: Option<WorkloadId>,
}

/// A loss with what screening expects of it.
pub(super) struct Screened<'a> {
    pub(super) loss: Loss<'a>,
    pub(super) prediction: Prediction,
    /// The pattern of each predicted effect.
    pub(super) patterns: Vec<Pattern>,
    /// Whether it takes down an operator or a webhook that must approve pods, which can hold back any other workload.
    pub(super) is_unique: bool,
}

impl<'a> Screened<'a> {
    pub(super) fn new(cluster: &Cluster<'a>, loss: Loss<'a>, prediction: Prediction) -> Self {
        let patterns =
            prediction.effects.iter().map(|effect| pattern(cluster, &loss, &prediction, effect)).collect();

        let is_unique = prediction.effects.iter().any(|effect| {
            let workload = &cluster.workloads.all[effect.workload];
            let guards_pods = matches!(workload.role, Some(Role::Webhook { guards_pods: true, .. }));
            effect.remaining == 0 && (guards_pods || cluster.state.stand_ins().is_operator(workload.pods[0]))
        });
        Self { loss, prediction, patterns, is_unique }
    }
}

fn pattern(cluster: &Cluster<'_>, loss: &Loss<'_>, prediction: &Prediction, effect: &Effect) -> Pattern {
    let workload = &cluster.workloads.all[effect.workload];
    let pod = loss.pods[&effect.workload][0];
    let node = cluster.view.get("nodes", "", pod.node_name());
    let pool = node.and_then(|node| cluster.state.stand_ins().pool_of(node));

    Pattern {
        kind: loss.kind,
        is_node_deleted: node.is_some_and(is_in_cloud),
        is_tight: prediction.is_tight,
        owner: pod.controller_of().map(|owner| owner.kind.to_owned()).unwrap_or_default(),
        has_quota: workload.has_quota(cluster.view),
        has_claims: PodSpec::of_pod(pod).claims().next().is_some(),
        is_attached: has_exclusive_attachment(cluster.view, pod),
        is_judged: effect.unverified.is_none(),
        obstacle: effect.obstacle.clone(),
        pool: pool.filter(|_| effect.obstacle.is_some()).map(str::to_owned),
        workload: (workload.has_unready_pods && effect.stays_down(workload)).then_some(effect.workload),
    }
}

/// How a pattern turned out in a simulation.
struct Example {
    /// The position of the simulated loss.
    loss: usize,
    predicted: Effect,
    observed: Effect,
    start: Duration,
}

/// The patterns that simulations have shown so far.
#[derive(Default)]
pub(super) struct Examples {
    by_pattern: BTreeMap<Pattern, Example>,
    /// The patterns whose outcome screening cannot tell, so that each loss with one needs its own simulation.
    unreliable: BTreeSet<Pattern>,
}

impl Examples {
    /// Compares a simulated loss, at position `at`, with its prediction.
    pub(super) fn learn(
        &mut self,
        cluster: &Cluster<'_>,
        at: usize,
        screened: &Screened<'_>,
        observed: &[Effect],
    ) {
        if screened.is_unique {
            return;
        }

        // Other workloads suffer if the lost pods preempt theirs.
        if observed.len() > screened.prediction.effects.len() {
            return self.unreliable.extend(screened.patterns.iter().cloned());
        }

        for ((pattern, predicted), observed) in
            screened.patterns.iter().zip(&screened.prediction.effects).zip(observed)
        {
            let start = cluster.workloads.all[predicted.workload].start;
            let new =
                || Example { loss: at, predicted: predicted.clone(), observed: observed.clone(), start };
            let example = self.by_pattern.entry(pattern.clone()).or_insert_with(new);

            let is_surprise = predicted.obstacle.is_none() && observed.obstacle.is_some();
            if is_surprise || example.observed.obstacle != observed.obstacle {
                self.unreliable.insert(pattern.clone());
            }
        }
    }

    fn get(&self, pattern: &Pattern) -> Option<&Example> {
        self.by_pattern.get(pattern).filter(|_| !self.unreliable.contains(pattern))
    }

    /// Returns the position of a simulated loss that stands for this one, if all its patterns have examples.
    pub(super) fn group_of(&self, screened: &Screened<'_>) -> Option<usize> {
        let examples: Option<Vec<&Example>> =
            screened.patterns.iter().map(|pattern| self.get(pattern)).collect();
        examples.filter(|_| !screened.is_unique)?.iter().map(|example| example.loss).max()
    }

    /// Returns the effects of a loss that was not simulated: its prediction, corrected by the examples.
    pub(super) fn infer(&self, cluster: &Cluster<'_>, screened: &Screened<'_>) -> Vec<Effect> {
        let mut effects = screened.prediction.effects.clone();

        for (effect, pattern) in effects.iter_mut().zip(&screened.patterns) {
            match self.get(pattern) {
                Some(example) => example.apply(cluster, &screened.loss, effect),
                None if pattern.pool.is_some()
                    && effect.obstacle.as_ref().is_some_and(Obstacle::needs_node) =>
                {
                    effect.unverified =
                        Some("it needs a new node, and this loss was not simulated".to_owned());
                }
                None => {}
            }
        }
        effects
    }
}

impl Example {
    fn apply(&self, cluster: &Cluster<'_>, loss: &Loss<'_>, effect: &mut Effect) {
        let workload = &cluster.workloads.all[effect.workload];
        effect.unverified.clone_from(&self.observed.unverified);
        effect.autoscaler.clone_from(&self.observed.autoscaler);
        if self.observed.obstacle.is_some() {
            return;
        }

        // The timers differ between workloads, but the error of screening is the same, unless it comes from the order in
        // which the nodes of a zone were tainted.
        if effect.obstacle.take().is_none() {
            let correct = |time: Duration| {
                (time + self.observed.settled_after).saturating_sub(self.predicted.settled_after)
            };
            if loss.eviction_spread().is_zero() {
                effect.up_after = correct(effect.up_after);
                effect.settled_after = correct(effect.settled_after);
            }
            return;
        }

        // Something that screening does not see, such as an autoscaler, removes the obstacle.
        effect.settled_after = self.observed.settled_after.saturating_sub(self.start) + workload.start;
        if effect.in_the_end < workload.needed {
            effect.up_after = effect.settled_after;
        }
        effect.in_the_end = workload.pods.len();
    }
}
