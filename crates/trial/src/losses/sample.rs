//! Chooses the Deployments that the simulation of a loss leaves out of a large cluster.

use super::Cluster;
use super::effect::{Effect, Obstacle};
use super::groups::Screened;
use super::loss::Kind;
use super::workloads::WorkloadId;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Sample {
    /// The effect on these is what screening predicts, if any.
    pub(super) left_out: BTreeSet<WorkloadId>,
    /// The predicted effects on the Deployments that stand for others.
    expected: BTreeMap<WorkloadId, Effect>,
    /// The workloads for which screening found no room.
    short_of_room: BTreeSet<WorkloadId>,
}

impl Sample {
    /// Leaves out the unconstrained Deployments that lose no pod. Of those that lose pods with a zone, one of each kind stays.
    pub(super) fn of(cluster: &Cluster<'_>, screened: &Screened<'_>) -> Self {
        let Screened { loss, prediction, patterns, is_unique } = screened;
        let workloads = &cluster.workloads.all;
        let mut sample = Self::default();

        // Who gets the last room depends on every pod. The budget admits such a zone only if the cluster has a few thousand.
        if prediction.is_contended || loss.kind == Kind::Zone && (prediction.is_tight || *is_unique) {
            return sample;
        }

        let short = prediction.effects.iter().filter(|effect| effect.obstacle == Some(Obstacle::Capacity));
        sample.short_of_room = short.map(|effect| effect.workload).collect();

        // A reservation cannot be preempted.
        let priority = |id: &WorkloadId| workloads[*id].pods[0]["spec"]["priority"].int();
        let preempting = sample.short_of_room.iter().map(priority).max().unwrap_or(i64::MIN);

        let untouched =
            (0..workloads.len()).filter(|id| !loss.pods.contains_key(id) && priority(id) >= preempting);
        sample.left_out.extend(untouched.filter(|id| cluster.bystanders.contains(&workloads[*id].name)));
        if loss.kind != Kind::Zone {
            return sample;
        }

        let classes = cluster.bystanders.classes(cluster.state, cluster.view);
        let mut seen = BTreeSet::new();
        for (effect, pattern) in prediction.effects.iter().zip(patterns) {
            let Some(class) = classes.get(&workloads[effect.workload].name) else { continue };

            // Whether an autoscaler has a node for a pod depends on all that the pod demands.
            let may_get_node = effect.obstacle == Some(Obstacle::NoOtherNode);
            if may_get_node && !cluster.state.stand_ins().node_delay().is_zero() {
                continue;
            }

            if seen.insert((class, pattern, effect.remaining == 0)) {
                sample.expected.insert(effect.workload, effect.clone());
            } else {
                sample.left_out.insert(effect.workload);
            }
        }
        sample
    }

    /// Returns whether no pod lacked room unexpectedly, and the Deployments that stand for others have fared as predicted.
    pub(super) fn is_confirmed_by(&self, observed: &[Effect]) -> bool {
        let is_as_predicted = |effect: &Effect| {
            if effect.obstacle == Some(Obstacle::Capacity) && !self.short_of_room.contains(&effect.workload) {
                return false;
            }

            self.expected.get(&effect.workload).is_none_or(|expected| {
                expected.obstacle == effect.obstacle
                    && expected.in_the_end == effect.in_the_end
                    && expected.unverified == effect.unverified
                    && expected.autoscaler == effect.autoscaler
            })
        };
        self.left_out.is_empty() || observed.iter().all(is_as_predicted)
    }
}
