//! Chooses the Deployments that the simulation of a loss leaves out of a large cluster.

use super::Cluster;
use super::effect::Effect;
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
}

impl Sample {
    /// Leaves out the unconstrained Deployments that lose no pod. Of those that lose pods with a zone, one of each kind stays.
    pub(super) fn of(cluster: &Cluster<'_>, screened: &Screened<'_>) -> Self {
        let Screened { loss, prediction, patterns, is_unique } = screened;
        let mut sample = Self::default();

        // Bystanders leave ample room if one node is down. For a zone, only screening knows.
        let is_simple_zone = loss.kind == Kind::Zone && !prediction.is_tight && !is_unique;
        if loss.kind != Kind::Node && !is_simple_zone {
            return sample;
        }

        let class_of = |id: WorkloadId| cluster.bystanders.class_of(&cluster.workloads.all[id].name);
        let untouched = (0..cluster.workloads.all.len()).filter(|id| !loss.pods.contains_key(id));
        sample.left_out.extend(untouched.filter(|id| class_of(*id).is_some()));
        if !is_simple_zone {
            return sample;
        }

        let mut seen = BTreeSet::new();
        for (effect, pattern) in prediction.effects.iter().zip(patterns) {
            let Some(class) = class_of(effect.workload) else { continue };

            if seen.insert((class, pattern, effect.remaining == 0)) {
                sample.expected.insert(effect.workload, effect.clone());
            } else {
                sample.left_out.insert(effect.workload);
            }
        }
        sample
    }

    /// Returns whether the Deployments that stand for others have fared as predicted.
    pub(super) fn is_confirmed_by(&self, observed: &[Effect]) -> bool {
        observed.iter().all(|effect| {
            self.expected.get(&effect.workload).is_none_or(|expected| {
                expected.obstacle == effect.obstacle
                    && expected.in_the_end == effect.in_the_end
                    && expected.unverified == effect.unverified
                    && expected.autoscaler == effect.autoscaler
            })
        })
    }
}
