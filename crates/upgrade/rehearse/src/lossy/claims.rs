//! The claims of the workloads whose evicted pods no simulated controller replaces.

use super::{drained_pods, is_unmanaged, job_without_retry, runs_to_completion};
use crate::{PlanStep, codes};
use object::{CollectMap, ObjectExt};
use report::claims::{Assumption, Claim, ClaimResult, Claims, Proof};
use report::{Finding, ObjectRef};
use rules::harm::belongs_to_node;
use std::collections::BTreeMap;
use view::View;

/// Records the pods that the drains delete for good, and what must hold for the others. `findings` has those of
/// [`predict`](super::predict).
pub(crate) fn settle(claims: &mut Claims, view: &View, steps: &[PlanStep], findings: &[Finding]) {
    let lost = findings.iter().filter(|finding| finding.code == codes::UPGRADE_POD_LOST);
    let lost: BTreeMap<&ObjectRef, &Finding> = lost.map(|finding| (&finding.object, finding)).collect_map();

    for pod in drained_pods(view, steps).filter(|pod| !pod.is_finished() && !pod.is_deleting()) {
        let has_controller = pod.controller_of().is_some();
        if has_controller && job_without_retry(view, pod).is_none() || belongs_to_node(pod) {
            continue;
        }

        let workload = rules::workload_of(view, pod);
        let Some(claim) = claims.get_mut(&workload) else { continue };

        if !has_controller && !is_unmanaged(pod) {
            claim.prove(Proof::Untouched("its owner recreates it, outside the simulation"));
            claim.assumptions.insert(Assumption::new("an operator recreates", workload.to_string()));
        } else if runs_to_completion(pod) {
            claim.prove(Proof::Untouched("it runs to completion, but an eviction would end it"));
            claim.assumptions.insert(Assumption::new("the drains wait for the end of", workload.to_string()));
        } else if let Some(finding) = lost.get(&workload) {
            claim.violate(ClaimResult::NeverRecovers, &finding.title, Some(finding));
        }
    }
}

/// Returns whether a claim rests on an assumption instead of new pods.
pub(crate) fn is_assumed(claim: &Claim) -> bool {
    !claim.assumptions.is_empty() && claim.evidence().iter().any(|seen| seen.result == ClaimResult::Untouched)
}
