//! The outages that last until an operator is back, because only it can promote a replica.

use super::Cluster;
use super::effect::{Effect, Obstacle};
use super::search::LossResult;
use controlplane::Operator;
use report::ObjectRef;

/// Takes down each workload that loses its primary together with its operator, however many replicas it keeps.
pub(super) fn delay_failovers(cluster: &Cluster<'_>, result: &mut LossResult<'_>) {
    for at in 0..result.effects.len() {
        let id = result.effects[at].workload;
        let mut lost = result.loss.pods.get(&id).into_iter().flatten();
        let Some(operator) = lost.find_map(|pod| cluster.state.stand_ins().promoter_of(pod)) else {
            continue;
        };
        let Some(name) = operator.workloads.first().map(ObjectRef::of) else { continue };
        let Some(outages) = outages(cluster, operator, &result.effects) else { continue };

        let effect = &mut result.effects[at];
        if effect.stays_down(&cluster.workloads.all[id]) {
            continue;
        }

        let returning = outages.iter().filter(|it| it.in_the_end > 0 || it.unverified.is_some());
        if let Some(first) = returning.min_by_key(|it| it.up_after) {
            let own = effect.goes_down(&cluster.workloads.all[id]).then_some(effect.up_after);
            effect.up_after = first.up_after.max(own.unwrap_or_default());
            effect.unverified = effect.unverified.take().or_else(|| first.unverified.clone());
        } else {
            effect.in_the_end = 0;
            effect.unverified = None;
            effect.obstacle = Some(Obstacle::Operator(name.clone()));
        }
        effect.remaining = 0;
        effect.waits_for = Some(name);
    }
}

/// Returns the effects on those workloads of an operator that ran before the loss; `None` if one of them keeps a pod.
fn outages(cluster: &Cluster<'_>, operator: &Operator, effects: &[Effect]) -> Option<Vec<Effect>> {
    let mut outages = Vec::new();

    for workload in &operator.workloads {
        match cluster.workloads.find(&ObjectRef::of(workload)) {
            Some(id) => {
                outages.push(effects.iter().find(|it| it.workload == id && it.remaining == 0)?.clone())
            }
            // Losses do not follow the pods of most DaemonSets.
            None if view::Replicas::of(workload).ready > 0 => return None,
            None => {}
        }
    }
    Some(outages)
}
