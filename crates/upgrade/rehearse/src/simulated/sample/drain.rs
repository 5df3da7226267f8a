//! Works out what the drains of a plan do to an unconstrained Deployment, where that needs no simulation.

use super::deployments::Deployment;
use super::replacement::Replacement;
use super::waves::Waves;
use crate::pod_times::WorkloadTimes;
use object::Value;
use report::ObjectRef;
use rules::desired_healthy;
use rules::harm::Subject;
use std::time::Duration;
use view::externally_managed::on_cordon;

/// What the controllers, the readiness probe and the retry of a refused eviction add to the replacement of a pod.
const OVERHEAD: Duration = Duration::from_secs(6);
/// The most evictions of one pod that a downtime allows for. Its replacement may land on a node that is drained later.
const EVICTIONS_MAX: usize = 3;

/// What the drains do to the availability of a Deployment.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    /// No wave evicts a pod of it.
    Untouched,
    /// A PDB, or a node that is not drained, keeps a pod running.
    StaysUp,
    /// It depends on where the new pods land, or on whether a preStop hook outlasts their start.
    MayGoDown,
    /// One wave evicts all its pods at once.
    GoesDown,
}

/// A Deployment that blocks no drain.
pub(super) struct Drained<'a> {
    pub(super) deployment: Deployment<'a>,
    pub(super) effect: Effect,
    /// Whether it has a pod in the wave that the rollbacks drain again.
    pub(super) is_on_canary: bool,
    /// How often a pod of it may be evicted in one upgrade.
    pub(super) evictions: u32,
    /// How long its pods are likely to hold up a drain while the controllers have nothing else to do.
    pub(super) time: Duration,
    /// How much longer its replacements may take before a drain times out.
    pub(super) slack: Duration,
}

impl<'a> Drained<'a> {
    /// Returns `None` if only a simulation shows whether its drains finish.
    pub(super) fn of(
        deployment: Deployment<'a>,
        replacement: &Replacement,
        waves: &Waves<'_>,
        times: &WorkloadTimes<'_>,
        timeout: Duration,
    ) -> Option<Self> {
        let pods = &deployment.pods;
        let replicas = i64::try_from(pods.len()).ok()?;
        let protected = match deployment.budgets[..] {
            [] => 0,
            [budget] if on_cordon(budget).is_none() => desired_healthy(budget, replicas)?,
            _ => return None,
        };

        let at_once = u32::try_from(replicas - protected).ok().filter(|allowed| *allowed > 0)?;
        let times = times.of(&ObjectRef::of(deployment.object), pods[0]);
        let counts = waves.count(pods);

        // Over several replacements, the simulated pulls and init containers take three fifths of their longest time.
        let cycle = replacement.preparation * 3 / 5 + times.start.shortest + OVERHEAD;
        let stop = times.stop.shortest;
        let time_for = |pods: u32| match pods {
            0 => Duration::ZERO,
            _ => stop + cycle * (pods.div_ceil(at_once) - 1),
        };

        let by_wave = counts.iter().filter(|(wave, _)| wave.is_some()).map(|(_, count)| *count);
        let evicted: u32 = by_wave.clone().sum();
        let time = time_for(by_wave.max().map_or(0, |most| evicted.min(most + 1)));

        // At worst, all pods meet in one wave. Only an eviction that waits for a replacement also waits for the controllers.
        let backlog = if evicted > at_once { waves.longest_backlog } else { Duration::ZERO };
        let slack = timeout.checked_sub(time_for(evicted) + backlog + 2 * OVERHEAD)?;

        let has_hook = |container: &Value| !container["lifecycle"]["preStop"].is_null();
        let may_be_bridged = pods[0]["spec"]["containers"].items().iter().any(has_hook)
            && stop + OVERHEAD > times.start.shortest;

        let first_wave = counts.keys().find_map(|wave| *wave);
        let effect = if first_wave.is_none() {
            Effect::Untouched
        } else if protected > 0 || counts.contains_key(&None) {
            Effect::StaysUp
        } else if counts.len() > 1 || may_be_bridged {
            Effect::MayGoDown
        } else {
            Effect::GoesDown
        };

        let evictions = first_wave.map_or(0, |wave| waves.left_from(wave).min(EVICTIONS_MAX)) as u32;
        let is_on_canary = counts.contains_key(&waves.canary);
        Some(Self { deployment, effect, is_on_canary, evictions, time, slack })
    }

    /// Returns what is reported if it goes down: its Services, or else the Deployment itself.
    pub(super) fn subjects(&self) -> Vec<Subject> {
        let Deployment { object, pods, services, .. } = &self.deployment;
        if services.is_empty() {
            let object = ObjectRef::of(object);
            return vec![Subject { object, needed: 1, is_single: pods.len() == 1, is_in_view: true }];
        }

        services.iter().map(|service| Subject::service(ObjectRef::of(service))).collect()
    }
}
