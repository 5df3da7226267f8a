//! Attributes the findings and the downtimes of an upgrade to the workloads that they harm.

use crate::{Downtime, StepForecast, codes, forecast, outages};
use report::claims::{ClaimResult, Claims};
use report::{Code, Finding, Gap, GapKind, ObjectRef, Outcome};
use rules::harm::{Availability, Harm, Subject, is_serving};
use rules::{NodePlatforms, NodeUpgrade};
use scenario::simulation::affected_objects;
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// The warnings that a workload may not get onto a new node, for a reason that the simulator does not reproduce.
const DOUBTS: [(Code, &str); 3] = [
    (rules::codes::UPGRADE_IMAGE_UNAVAILABLE, "the image"),
    (rules::codes::UPGRADE_NODE_LABEL_LOST, "the node selector"),
    (rules::codes::UPGRADE_REPLACEMENT_BLOCKED, "the eviction"),
];

/// Records what went wrong between the first and the last state of an upgrade.
pub(super) fn of_simulation(
    claims: &mut Claims,
    findings: &[Finding],
    steps: &[StepForecast],
    [before, after]: [&View; 2],
) {
    let mut reporting: BTreeMap<ObjectRef, &Finding> = BTreeMap::new();

    for finding in findings {
        if finding.code == codes::UPGRADE_DRAIN_BLOCKED {
            claims.entry(&finding.object).violate(ClaimResult::BlocksDrain, &finding.title, Some(finding));
        } else if outages::CODES.iter().any(|code| finding.code == *code) {
            reporting.extend(finding.affected.iter().map(|object| (object.clone(), finding)));
        } else if finding.outcome == Outcome::Fail {
            for object in affected_objects(after, finding) {
                let Some(claim) = claims.get_mut(&object) else { continue };
                claim.violate(ClaimResult::Fails, &finding.title, Some(finding));
                reporting.entry(object).or_insert(finding);
            }
        }
    }

    // The finding of a Service also stands for its workloads, so the Services come first.
    let totals = forecast::total_downtimes(steps).into_iter().map(|(total, _)| total);
    let (services, workloads): (Vec<_>, Vec<_>) = totals.partition(|total| total.subject.is_service());

    for downtime in services.iter().chain(&workloads) {
        let finding = reporting.get(&downtime.subject.object).copied();

        for workload in workloads_of(&downtime.subject, before) {
            record_downtime(claims, &workload, downtime, finding);
            if let Some(finding) = finding.filter(|_| !downtime.recovers) {
                reporting.entry(workload).or_insert(finding);
            }
        }
    }
}

/// Returns a workload itself, or those whose pods a Service selects.
pub(super) fn workloads_of(subject: &Subject, view: &View) -> BTreeSet<ObjectRef> {
    if !subject.is_service() {
        return BTreeSet::from([subject.object.clone()]);
    }

    let serving = Availability::of(view).pods(subject).into_iter().filter(|pod| is_serving(view, pod));
    serving.map(|pod| rules::workload_of(view, pod)).collect()
}

pub(super) fn record_downtime(
    claims: &mut Claims,
    workload: &ObjectRef,
    downtime: &Downtime,
    finding: Option<&Finding>,
) {
    let Some(claim) = claims.get_mut(workload) else { return };
    let Downtime { subject, harm, duration, recovers } = downtime;

    let (result, state) = match harm {
        _ if subject.is_service() => {
            (ClaimResult::Down, format!("{} has no ready endpoints", subject.object))
        }
        Harm::Down => (ClaimResult::Down, "it has no Ready pod".to_owned()),
        Harm::BelowMajority => (ClaimResult::BelowMajority, "it has no majority of Ready pods".to_owned()),
    };

    if *recovers {
        claim.violate(result, &format!("{state} for {duration}"), finding).for_up_to(duration.longest);
    } else {
        claim.violate(ClaimResult::NeverRecovers, &format!("{state}, and does not recover"), finding);
    }
}

/// Records what the preflight checks predict. Returns a gap for each workload that they put in doubt.
pub(super) fn of_preflight(
    claims: &mut Claims,
    findings: &[Finding],
    input: &View,
    platforms: &NodePlatforms<'_>,
) -> Vec<Gap> {
    // Whether any disk is replaced is then a gap of the runbook.
    let is_platform_unknown = platforms
        .pools()
        .iter()
        .all(|pool| matches!(pool.upgrade(), NodeUpgrade::Unknown | NodeUpgrade::PerPod));
    let mut gaps = Vec::new();

    for finding in findings {
        if finding.code == rules::codes::UPGRADE_LOCAL_DATA_LOST && !is_platform_unknown {
            claims.entry(&finding.object).violate(ClaimResult::LosesData, &finding.title, Some(finding));
            continue;
        }

        // A node that is never replaced leaves the upgrade unfinished, even if what holds it has no claim.
        let affected = affected_objects(input, finding);
        let has_claim = |object: &ObjectRef| claims.get(object).is_some_and(|claim| !super::is_gone(claim));
        if finding.code == rules::codes::UPGRADE_REPLACEMENT_BLOCKED
            && finding.outcome == Outcome::Warn
            && !affected.iter().any(has_claim)
        {
            let gap = Gap::new(
                GapKind::NotVerified,
                format!("the replacement of {}", finding.object),
                &finding.title,
            );
            gaps.push(gap.remedy(format!("fix {}", finding.code)));
        }

        let doubt = DOUBTS.iter().find(|(code, _)| finding.code == *code);
        for object in affected {
            let Some(claim) = claims.get_mut(&object) else { continue };

            if finding.outcome == Outcome::Fail {
                claim.violate(ClaimResult::Fails, &finding.title, Some(finding));
            } else if let Some((_, part)) = doubt.filter(|_| !super::is_gone(claim)) {
                let gap = Gap::new(GapKind::NotVerified, format!("{part} of {object}"), &finding.title);
                gaps.push(gap.remedy(format!("fix {}", finding.code)).about(object));
            }
        }
    }
    gaps
}
