//! What the proven patches buy.

use super::problem::{Key, Problem, Problems, errors_of, findings_of, is_noise, is_open};
use super::prove::Attempt;
use object::CollectMap;
use report::runbook::Runbook;
use report::{Chapter, Decision, Draft, Outcome, RemainingDowntime, Report, Standing, plural};
use std::collections::{BTreeMap, BTreeSet};

/// The most Services that the summary names.
const NAMED_MAX: usize = 2;

/// Returns the report that the cluster would get with the patches.
pub(super) fn report(original: &Draft, control: &Attempt, patched: &Attempt) -> Report {
    let mut draft = original.clone();
    draft.chapters.clone_from(&patched.run.chapters);
    draft.runbook.clone_from(&patched.run.runbook);

    let accepted =
        Problems::of(findings_of(&original.chapters).filter(|it| it.standing == Standing::Baseline));
    for finding in draft.chapters.iter_mut().flat_map(Chapter::all_findings_mut) {
        if Problem::all_of(finding).iter().all(|problem| accepted.covers(problem)) {
            finding.standing = Standing::Baseline;
        }
    }

    // A finding under Health that only the passing time causes, such as a LoadBalancer that gets no address in a simulation, is
    // not part of the decision without patches either.
    let present = Problems::of(findings_of(&original.chapters));
    for finding in draft.chapters.iter_mut().take(1).flat_map(Chapter::all_findings_mut) {
        let is_later = |problem: &Problem<'_>| control.problems.covers(problem) && !present.covers(problem);
        if Problem::all_of(finding).iter().all(is_later) {
            finding.standing = Standing::Expected;
        }
    }

    // A copy does not show everything, such as a container that crashes now and then. No patch has fixed that.
    let mut unseen = Chapter::new("", "", report::Examined::NOTHING);
    let findings = findings_of(&original.chapters)
        .filter(|finding| !Problem::all_of(finding).iter().all(|problem| control.problems.covers(problem)));
    unseen.findings.extend(findings.cloned());

    let errors = errors_of(&original.chapters)
        .filter(|error| !errors_of(&control.run.chapters).any(|it| it == *error));
    unseen.errors.extend(errors.cloned());
    draft.chapters.push(unseen);

    // The same goes for gaps: a copy starts a pod that is stuck in the cluster.
    let of_control = control.run.chapters.iter().flat_map(|chapter| &chapter.gaps);
    let of_control: BTreeSet<&str> = of_control.map(|gap| gap.subject.as_str()).collect();
    for chapter in &mut draft.chapters {
        let gaps = original.chapters.iter().filter(|it| it.id == chapter.id).flat_map(|it| &it.gaps);
        chapter.gaps.extend(gaps.filter(|gap| !of_control.contains(gap.subject.as_str())).cloned());
    }

    draft.conclude()
}

/// Returns the longest downtime of each Service over all steps of an upgrade.
pub(super) fn downtimes(runbook: Option<&Runbook>) -> Vec<RemainingDowntime> {
    let mut totals: BTreeMap<&str, Option<u64>> = BTreeMap::new();
    for downtime in runbook.iter().flat_map(|runbook| &runbook.steps).flat_map(|step| &step.downtimes) {
        let seconds = downtime.duration.1.as_millis().div_ceil(1000) as u64;
        let total = totals.entry(&downtime.service).or_insert(Some(0));
        *total = total.filter(|_| downtime.recovers).map(|total| total + seconds);
    }

    let remaining =
        |(service, seconds_max): (&str, _)| RemainingDowntime { service: service.to_owned(), seconds_max };
    totals.into_iter().map(remaining).collect()
}

/// Says what the patches achieve: "With these 3 patches the upgrade is Go, and shop/checkout has no downtime."
///
/// The test of a change has no `report`, because it makes no decision on an upgrade.
pub(super) fn summary(
    original: &Draft,
    control: &Attempt,
    patched: &Attempt,
    report: Option<&Report>,
) -> String {
    let count = patched.patches.len();
    let these = if count == 1 { "this patch".to_owned() } else { format!("these {count} patches") };

    // One patch can remove more than the finding for which it was written.
    let problems = findings_of(&original.chapters)
        .filter(|finding| is_open(finding) && !is_noise(finding))
        .flat_map(Problem::all_of);
    let mut resolved: BTreeMap<Key, Problem<'_>> =
        problems.map(|problem| (problem.key(), problem)).collect_map();
    resolved.retain(|key, _| control.problems.contains(key) && !patched.problems.contains(key));

    let are = if resolved.len() == 1 { "is" } else { "are" };
    let gone = format!("{} {are} gone", plural(resolved.len(), "problem"));

    let Some(report) = report else {
        let fails = findings_of(&patched.run.chapters).any(|it| it.counts() && it.outcome == Outcome::Fail);
        let rest = if fails { ", but the change still has failures" } else { "" };
        return format!("With {these} {gone}{rest}.");
    };
    let after = report.decision;
    let before = original.clone().conclude().decision;

    let silent =
        resolved.values().filter(|problem| problem.finding.code == rehearse::codes::UPGRADE_SERVICE_SILENT);
    let services: BTreeSet<String> = silent.map(|problem| problem.object.full_name()).collect();
    let downtime = match &Vec::from_iter(&services)[..] {
        [] => String::new(),
        [only] => format!(", and {only} has no downtime"),
        [first, second] => format!(", and {first} and {second} have no downtime"),
        _ => format!(", and {} have no downtime", report::abbreviate(&services, NAMED_MAX)),
    };

    match after {
        Some(Decision::Go) if before != after => match report.assumptions.join("; and if ") {
            none if none.is_empty() => format!("With {these} the upgrade is Go{downtime}."),
            conditions => format!("With {these} the upgrade is Go{downtime}, if {conditions}."),
        },
        Some(Decision::NoGo) if before != after => {
            format!("With {these} {gone}{downtime}, but the upgrade is No-go in their trial.")
        }
        Some(Decision::NoGo) => format!("With {these} {gone}{downtime}, but the upgrade is still No-go."),
        Some(Decision::Unknown) => {
            format!("With {these} {gone}{downtime}, but the upgrade is Undecided.")
        }
        Some(Decision::Go) | None => format!("With {these} {gone}{downtime}."),
    }
}
