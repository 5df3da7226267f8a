//! What may hold up the evictions of a real drain, although the simulated ones succeeded.

use super::conditions::evictions_allowed;
use super::is_moved;
use crate::blocked_drains::budgets_of;
use crate::platform::{after_blocked_drain, real_timeout, time_text};
use crate::simulated::runner::Runner;
use object::{ObjectExt, Value, value};
use report::claims::{Claim, ClaimResult, Claims};
use report::{Gap, GapKind, ObjectRef};
use rules::harm::RunningWorkload;
use rules::{AfterTimeout, Pool};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use view::View;
use view::operators::WEBHOOK_CONFIGURATIONS;

/// A PDB with its Ready pods, which may belong to several workloads.
struct Protected<'a> {
    budget: &'a Value,
    pods: Vec<&'a Value>,
    /// The start-up times of the workloads whose pods are evicted.
    starts: BTreeMap<ObjectRef, Duration>,
}

impl Runner<'_> {
    /// Returns a gap for each workload whose pods start so slowly that its PDB may hold a drain beyond the pool's timeout.
    pub(super) fn slow_starts(&self, claims: &Claims, before: &View, drained: &BTreeSet<&str>) -> Vec<Gap> {
        if self.platforms.pools().iter().all(|pool| pool.at_once.value.is_none()) {
            return Vec::new();
        }

        let of_provider = rules::ProviderObjects::of(self.input);
        let mut budgets: BTreeMap<[&str; 2], Protected<'_>> = BTreeMap::new();

        for RunningWorkload { name, pods, .. } in RunningWorkload::all(before) {
            let is_exempt = claims.get(&name).and_then(Claim::result).is_none_or(ClaimResult::is_lasting)
                || of_provider.contains(&name);

            // Without a measurement, the longest time is only what the probes tolerate.
            let times = self.times.of(&name, pods[0]);
            let start = if times.is_measured { times.start.longest } else { times.start.shortest };

            for alike in pods.chunk_by(|one, next| one.labels() == next.labels()) {
                let Some(budget) = budgets_of(self.input, alike[0]).next() else { continue };
                let empty = || Protected { budget, pods: Vec::new(), starts: BTreeMap::new() };
                let protected = budgets.entry([budget.namespace(), budget.name()]).or_insert_with(empty);

                protected.pods.extend(alike);
                if !is_exempt && alike.iter().any(|pod| self.is_evicted(pod, drained)) {
                    protected.starts.insert(name.clone(), start);
                }
            }
        }

        let mut gaps = Vec::new();
        for pool in self.platforms.pools().iter().filter(|it| it.after_timeout.value != AfterTimeout::Wait) {
            for protected in budgets.values() {
                let Some(starts) = self.starts_awaited(protected, pool, drained) else { continue };

                for (workload, start) in &protected.starts {
                    let wait = start.saturating_mul(starts);
                    if wait > real_timeout(pool) {
                        gaps.push(slow_start(workload, *start, wait, pool));
                    }
                }
            }
        }
        gaps
    }

    /// Returns for how many start-ups in a row one drain of a provider's pool may wait. `None` for any other pool, and
    /// for a PDB that allows no eviction, which the simulation shows.
    fn starts_awaited(
        &self,
        protected: &Protected<'_>,
        pool: &Pool<'_>,
        drained: &BTreeSet<&str>,
    ) -> Option<u32> {
        let at_once = pool.at_once.value?;
        let allowed = evictions_allowed(protected.budget, protected.pods.len()).filter(|it| *it > 0)?;

        let mut evicted: usize = 0;
        let mut by_node: BTreeMap<&str, usize> = BTreeMap::new();
        for pod in protected.pods.iter().filter(|pod| self.is_evicted(pod, drained)) {
            evicted += 1;
            if std::ptr::eq(self.platforms.of_simulated(pod.node_name()), pool) {
                *by_node.entry(pod.node_name()).or_default() += 1;
            }
        }

        // Simultaneous drains compete for the PDB, which earlier drains may have just used up.
        let mut counts: Vec<usize> = by_node.into_values().collect();
        counts.sort_unstable();
        let competing: usize = counts.iter().rev().take(at_once).sum();
        let waiting = competing.min(evicted.saturating_sub(allowed));

        u32::try_from(waiting.div_ceil(allowed)).ok()
    }

    /// Returns a gap for each webhook that is made for evictions, about the workloads whose evictions it receives.
    pub(super) fn eviction_webhooks(&self, before: &View, drained: &BTreeSet<&str>) -> Vec<Gap> {
        let configurations =
            WEBHOOK_CONFIGURATIONS.into_iter().flat_map(|resource| self.input.list(resource));
        let webhooks = configurations.flat_map(|configuration| configuration["webhooks"].items());

        let mut gaps = Vec::new();
        for webhook in webhooks.filter(|it| it["rules"].items().iter().any(names_evictions)) {
            // Its `matchConditions` may all be true.
            let webhook = webhook.clone().with(&["matchConditions"], Value::Null);

            let mut workloads = BTreeSet::new();
            for pod in before.list("pods").filter(|pod| !pod.is_finished() && self.is_evicted(pod, drained)) {
                // An Eviction does not have the labels of its pod.
                let eviction = value!({"metadata": {"namespace": pod.namespace()}});
                if rules::must_admit(self.input, &webhook, &eviction) {
                    workloads.insert(rules::workload_of(before, pod));
                }
            }

            if !workloads.is_empty() {
                gaps.push(workloads.into_iter().fold(may_deny(&webhook), Gap::about));
            }
        }
        gaps
    }

    pub(super) fn is_evicted(&self, pod: &Value, drained: &BTreeSet<&str>) -> bool {
        is_moved(pod, drained) && self.platforms.of_simulated(pod.node_name()).deletes_after(pod).is_none()
    }
}

/// A policy engine such as Gatekeeper lists `pods/eviction` beside `*`, only because `*` matches no subresource.
fn names_evictions(rule: &Value) -> bool {
    let has = |field: &str, wanted: &[&str]| rule[field].items().iter().any(|it| wanted.contains(&it.str()));

    has("resources", &["pods/eviction"])
        && !has("resources", &["*"])
        && has("apiGroups", &["*", ""])
        && has("operations", &["*", "CREATE"])
        && rule["scope"] != "Cluster"
}

fn may_deny(webhook: &Value) -> Gap {
    let subject = format!("evictions through webhook {}", webhook["name"].str());
    let reason = "it intercepts pods/eviction and is not simulated, so it may block the drain";

    Gap::new(GapKind::NotVerified, subject, reason)
        .remedy("make it allow evictions during the upgrade, or upgrade a staging cluster that has it; then accept the gap")
}

fn slow_start(workload: &ObjectRef, start: Duration, wait: Duration, pool: &Pool<'_>) -> Gap {
    let id = pool.id();
    let reason = format!(
        "its pods take {} to start, so a drain may wait {} for its PDB; {}",
        time_text(start),
        time_text(wait),
        after_blocked_drain(pool)
    );
    let raise = if pool.grace_period.is_some() {
        "raise the NodePool's terminationGracePeriod".to_owned()
    } else {
        format!(
            "raise the pool's drain timeout if the provider allows it, and state it in the plan as pools.{id}.drainTimeout"
        )
    };

    Gap::new(GapKind::NotVerified, format!("the drain of {workload} in pool {id}"), reason)
        .remedy(format!("{raise}; or drain the nodes yourself"))
        .about(workload.clone())
}
