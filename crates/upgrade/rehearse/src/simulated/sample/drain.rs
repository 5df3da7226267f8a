//! Works out what the drains of a plan do to an unconstrained Deployment, where that needs no simulation.

use super::deployments::Deployment;
use super::waves::Waves;
use crate::blocked_drains::desired_healthy;
use crate::pod_times::WorkloadTimes;
use object::Value;
use report::ObjectRef;
use rules::harm::Subject;
use std::time::Duration;
use view::externally_managed::on_cordon;

/// What the controllers, the kubelets and the retry of a refused eviction add to the replacement of a pod.
const OVERHEAD: Duration = Duration::from_secs(10);
/// Without a PDB, pods in fewer waves than this can end up in one wave by chance, and then all be evicted at once.
const SAFE_WAVES_MIN: usize = 4;
/// The most evictions of one pod that a downtime allows for. Its replacement may land on a node that is drained later.
const EVICTIONS_MAX: usize = 3;

/// A Deployment that blocks no drain.
pub(super) struct Drained<'a> {
    pub(super) deployment: Deployment<'a>,
    /// Whether one wave evicts all its pods at once.
    pub(super) goes_down: bool,
    /// How often a pod of it may be evicted in one upgrade.
    pub(super) evictions: u32,
    /// How long its pods can hold up a drain while the controllers have nothing else to do.
    pub(super) time: Duration,
}

impl<'a> Drained<'a> {
    /// Returns `None` if only a simulation shows whether its drains finish, or whether it stays up.
    pub(super) fn of(
        deployment: Deployment<'a>,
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

        let mut time = Duration::ZERO;
        for (wave, count) in counts.iter().filter_map(|(wave, count)| Some(((*wave)?, *count))) {
            // An earlier wave may have moved one more pod here.
            let waits = if protected > 0 { (count + 1).div_ceil(at_once) - 1 } else { 0 };
            let own = times.stop.shortest + (times.start.shortest + times.stop.shortest + OVERHEAD) * waits;

            // Only an eviction that waits for a replacement also waits for the controllers.
            let backlog = if protected > 0 { waves.backlog(wave) } else { Duration::ZERO };
            if own + backlog + OVERHEAD > timeout {
                return None;
            }
            time = time.max(own);
        }

        let is_exposed = protected == 0 && !counts.contains_key(&None);
        let goes_down = is_exposed && counts.len() == 1;

        let has_hook = |container: &Value| !container["lifecycle"]["preStop"].is_null();
        let is_uncertain = if goes_down {
            // A preStop hook may bridge the outage. The restore of etcd is simulated with the canary, and names its outages.
            pods[0]["spec"]["containers"].items().iter().any(has_hook) || counts.contains_key(&waves.canary)
        } else if deployment.services.is_empty() {
            // Many pods rarely meet in one wave, and without a Service that chance is not worth simulating them all.
            is_exposed && pods.len() < SAFE_WAVES_MIN
        } else {
            is_exposed && counts.len() < SAFE_WAVES_MIN
        };

        let first_wave = counts.keys().find_map(|wave| *wave);
        let evictions = first_wave.map_or(0, |wave| waves.left_from(wave).min(EVICTIONS_MAX)) as u32;
        (!is_uncertain).then_some(Self { deployment, goes_down, evictions, time })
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
