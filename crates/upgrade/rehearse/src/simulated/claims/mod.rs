//! Settles the claims of a simulated upgrade and of its rollback.

mod chance;
mod conditions;
mod evictions;
mod harms;
mod node_labels;
mod rollback;

use super::runner::Runner;
use crate::{PlanStep, StepForecast, addons, lossy};
use object::{ObjectExt, Value};
use report::claims::{Claim, ClaimResult, Claims, Event, Proof};
use report::{Chapter, Finding, Gap, GapKind, ObjectRef, plural};
use rules::harm::belongs_to_node;
use scenario::InitialState;
use scenario::simulation::claims::{self, Comparison, Reach, Unproven};
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::provider::is_balloon_pod;

pub(super) use rollback::RolledBack;

/// The simulated upgrade to one minor version.
pub(super) struct Upgraded<'a> {
    pub(super) steps: &'a [PlanStep],
    pub(super) before: View,
    pub(super) after: InitialState,
    /// The UIDs of the pods of DaemonSets that were deleted, because their nodes are new machines.
    pub(super) deleted_daemons: BTreeSet<String>,
    pub(super) forecasts: Vec<StepForecast>,
    pub(super) rollbacks: Vec<RolledBack>,
}

impl Runner<'_> {
    /// Adds the evidence of an upgrade to its chapter. `predicted` are the findings of all preflight checks so far.
    pub(super) fn settle_upgrade(
        &self,
        chapter: &mut Chapter,
        upgraded: &Upgraded<'_>,
        predicted: &[Finding],
    ) {
        let Some(claims) = &mut chapter.claims else { return };
        let after = &upgraded.after.view();

        let drained: BTreeSet<&str> =
            upgraded.steps.iter().flat_map(PlanStep::nodes).map(String::as_str).collect();
        let is_removed =
            |pod: &Value| is_moved(pod, &drained) || upgraded.deleted_daemons.contains(pod.uid());
        let mut unproven = self.prove(claims, self.input, [&upgraded.before, after], &is_removed);

        lossy::settle(claims, self.input, upgraded.steps, &chapter.findings);
        addons::assume_new_images(claims, &upgraded.before, after);

        let whole = self.sample.map_or(&upgraded.before, |sample| sample.whole);
        harms::of_simulation(claims, &chapter.findings, &upgraded.forecasts, [whole, after]);
        chapter.gaps.extend(harms::of_preflight(claims, predicted, self.input, self.platforms));
        self.assume_node_labels(claims, whole, &drained);
        chapter.gaps.extend(self.add_conditions(claims, whole, &drained));
        chapter.gaps.extend(self.slow_starts(claims, whole, &drained));
        chapter.gaps.extend(self.eviction_webhooks(whole, &drained));
        if self.sample.is_some() {
            chapter.findings.extend(self.possible_outages(claims, upgraded, whole, &drained));
        }

        unproven.retain(|workload, _| !claims.get(workload).is_some_and(needs_no_replacement));
        chapter.gaps.extend(unproven.into_iter().map(|(workload, why)| gap("upgrade", workload, why)));

        scenario::simulation::record_assumptions(chapter, self.whole, &upgraded.after);
    }

    /// Proves the claims by the pods of two states, and those that a sample leaves out by their equivalents.
    fn prove(
        &self,
        claims: &mut Claims,
        input: &View,
        [before, after]: [&View; 2],
        is_removed: &dyn Fn(&Value) -> bool,
    ) -> BTreeMap<ObjectRef, Unproven> {
        let untouched = "no step evicts or restarts its pods";
        let mut unproven = claims::prove(
            claims,
            &Comparison { input, before, after, reach: Reach::Pods(is_removed), untouched },
        );

        // The first drain deletes these for good, so later states do not show them.
        for pod in self.input.list_in("pods", "kube-system").filter(|pod| is_balloon_pod(pod)) {
            let workload = rules::workload_of(self.input, pod);
            if let Some(claim) = claims.get_mut(&workload) {
                claim.prove(Proof::Untouched("it only reserves capacity on its node"));
                unproven.remove(&workload);
            }
        }

        for (kept, others) in self.sample.iter().flat_map(|sample| sample.equivalents()) {
            let Some(equivalent) = claims.get(kept).cloned() else { continue };

            for omitted in others {
                let Some(claim) = claims.get_mut(&omitted) else { continue };

                // The drains reach either all members of a class, or none.
                match equivalent.result() {
                    Some(ClaimResult::Untouched) => claim.prove(Proof::Untouched(untouched)),
                    _ => claim.prove_by(&equivalent),
                }
                if !unproven.contains_key(kept) {
                    unproven.remove(&omitted);
                }
            }
        }
        unproven
    }
}

fn is_moved(pod: &Value, drained: &BTreeSet<&str>) -> bool {
    drained.contains(pod.node_name()) && !belongs_to_node(pod)
}

/// Returns whether a claim already says why the pods of its workload were not replaced.
fn needs_no_replacement(claim: &Claim) -> bool {
    // A user who accepts the loss of a cache still expects the pods to come back.
    let mut results = claim.evidence().iter().map(|seen| seen.result);
    lossy::is_assumed(claim) || results.any(|result| result.is_lasting() && result != ClaimResult::LosesData)
}

fn gap(event: &str, workload: ObjectRef, why: Unproven) -> Gap {
    let remedy = match why {
        Unproven::AlreadyDown => {
            "make it Ready, or scale it to zero; `seaworthy check --no-grace` may show why it is down"
        }
        Unproven::NotRun => "test a cluster in which its pods run, or add them to the input",
        Unproven::NotEvicted => "fix what blocks the drain",
        Unproven::NotReplaced => {
            "delete one of its pods on a staging cluster, and check that the new pod becomes Ready"
        }
    };

    Gap::new(GapKind::NotVerified, format!("the {event} of {workload}"), why.reason())
        .remedy(remedy)
        .about(workload)
}

/// Lists the workloads for an event, except those that an `earlier` upgrade has taken down for good.
pub(super) fn list(event: Event, input: &View, earlier: &[Chapter]) -> Claims {
    let mut listed = claims::list(event, input);

    let earlier = earlier.iter().filter_map(|chapter| chapter.claims.as_ref());
    for upgrade in earlier.filter(|claims| claims.event == Event::Upgrade) {
        listed.retain(&|claim| !upgrade.get(&claim.object).is_some_and(is_gone));
    }
    listed
}

fn is_gone(claim: &Claim) -> bool {
    claim
        .evidence()
        .iter()
        .any(|seen| matches!(seen.result, ClaimResult::Stopped | ClaimResult::NeverRecovers))
}

/// Says in each later chapter how many workloads it lacks, and keeps one from passing that has none left.
pub(super) fn report_gone(chapters: &mut [Chapter]) {
    let count =
        |chapter: &Chapter| Some(chapter.claims.as_ref()?.iter().filter(|claim| claim.is_workload).count());
    let Some(all) = chapters.first().and_then(count) else { return };

    for chapter in chapters {
        match count(chapter).filter(|left| *left < all) {
            None => {}
            Some(0) => {
                chapter
                    .skipped
                    .get_or_insert_with(|| "no workload survives the upgrade before it".to_owned());
                chapter.judge();
            }
            Some(left) => {
                remark(chapter, format!("without {} lost in the upgrade", plural(all - left, "workload")))
            }
        }
    }
}

/// Gives the gaps of each upgrade to the chapters after it, which start from its result.
pub(super) fn pass_on_gaps(chapters: &mut [Chapter]) {
    let mut earlier: BTreeSet<Gap> = BTreeSet::new();

    for chapter in chapters {
        let Some(claims) = &chapter.claims else { continue };
        let mut own: BTreeSet<Gap> = chapter.gaps.drain(..).collect();

        for mut gap in earlier.iter().cloned() {
            if gap.select(&|object| claims.get(object).is_some()) {
                own.insert(gap);
            }
        }
        if claims.event == Event::Upgrade {
            earlier.clone_from(&own);
        }
        chapter.gaps.extend(own);
    }
}

/// Adds a clause to the headline of a chapter.
pub(super) fn remark(chapter: &mut Chapter, text: impl Into<String>) {
    if let Some(claims) = &mut chapter.claims {
        claims.remarks.push(text.into());
    }
}
