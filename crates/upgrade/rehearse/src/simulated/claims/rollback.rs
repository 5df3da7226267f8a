//! The claims of a rollback.
//!
//! Nodes are rolled back under the new control plane, with the drains that upgraded them. So the claims of the upgrade carry over,
//! and each simulated rollback must leave the workloads as it found them.

use super::{Upgraded, gap, harms, is_gone, is_moved, needs_no_replacement};
use crate::Downtime;
use crate::simulated::runner::Runner;
use object::Value;
use report::Chapter;
use report::claims::{Claim, ClaimResult, Claims, Event};
use rules::harm::Outage;
use scenario::InitialState;
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// One simulated rollback.
pub(crate) struct RolledBack {
    pub(crate) before: View,
    pub(crate) after: InitialState,
    /// The nodes whose drains were simulated.
    pub(crate) drained: Vec<String>,
    /// The outages that the control run does not have.
    pub(crate) outages: Vec<Outage>,
}

impl Runner<'_> {
    /// Adds the evidence of the rollbacks to their chapter, once the claims of the upgrade are settled.
    pub(in crate::simulated) fn settle_rollback(
        &self,
        back: &mut Chapter,
        forward: &Chapter,
        upgraded: &Upgraded<'_>,
    ) {
        let (Some(claims), Some(of_upgrade)) = (&mut back.claims, &forward.claims) else { return };
        let Some(last) = upgraded.rollbacks.last() else { return };

        let mut unproven = BTreeMap::new();
        for rollback in &upgraded.rollbacks {
            let drained: BTreeSet<&str> = rollback.drained.iter().map(String::as_str).collect();
            let states = [&rollback.before, &rollback.after.view()];
            unproven.extend(self.prove(claims, &rollback.before, states, &|pod| is_moved(pod, &drained)));
        }

        if !last.drained.is_empty() {
            claims.clone_from(of_upgrade);
            claims.event = Event::Rollback;
            claims.remarks.clear();
            back.prose.push(
                "The rollback repeats the drains of the upgrade, so it causes the same downtimes.".to_owned(),
            );
        }
        claims.retain(&|claim| !of_upgrade.get(&claim.object).is_some_and(is_gone));

        // The upgrade already says why these have no new pods.
        let is_explained = |claim: &Claim| claim.result().is_none() || needs_no_replacement(claim);
        unproven.retain(|workload, _| {
            claims.get(workload).is_some() && !of_upgrade.get(workload).is_some_and(is_explained)
        });

        for rollback in &upgraded.rollbacks {
            self.record_outages(claims, rollback);
        }
        back.gaps.extend(unproven.into_iter().map(|(workload, why)| gap("rollback", workload, why)));

        scenario::simulation::record_assumptions(back, self.whole, &last.after);
    }

    /// Records the outages that the upgrade did not have. One that does not end leaves its workload unproven.
    fn record_outages(&self, claims: &mut Claims, rollback: &RolledBack) {
        for outage in &rollback.outages {
            for workload in harms::workloads_of(&outage.subject, &rollback.before) {
                if claims.get(&workload).and_then(Claim::result).is_none_or(ClaimResult::is_harm) {
                    continue;
                }

                let mut downtime = Downtime { recovers: true, ..Downtime::measured(outage) };
                let pod = outage.last_pod.as_ref().unwrap_or(&Value::Null);
                downtime.duration.longest +=
                    self.times.restart(&workload, pod).width() + self.start_overhead();
                harms::record_downtime(claims, &workload, &downtime, None);
            }
        }
    }
}
