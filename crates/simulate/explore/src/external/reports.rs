//! The reports of a search and of a replay.

use super::bug_files::{LISTED_MAX, replay_command};
use super::{FAULT_KINDS, Failure, Plan, PlanOutcome, Progress};
use crate::bug_report::SUMMARY_FILE;
use crate::campaign_report::conclude;
use crate::codes;
use crate::search_report::bug_directory;
use object::OrderBy;
use report::{
    Chapter, CheckResult, Draft, Evidence, Examined, Finding, Gap, GapKind, Headline, ObjectRef, Outcome,
    Report, ResourceCount, Table, plural,
};
use std::path::Path;

/// Completes the report of a search that is stored in `directory`. `cluster_flags` are the flags that select the cluster again.
pub fn report(directory: &Path, mut draft: Draft, progress: &Progress, cluster_flags: &str) -> Report {
    let mut bugs: Vec<_> = progress.bugs.iter().enumerate().collect();
    bugs.order_by_key(|(_, bug)| bug.failure.severity);

    let mut findings = Vec::new();
    for (at, bug) in bugs {
        let failure = &bug.failure;
        let path = bug_directory(directory, at, &failure.signature);
        draft.next.extend(findings.is_empty().then(|| replay_command(&path, cluster_flags)));

        let title =
            format!("bug {}: {} ({}; {} runs)", at + 1, failure.title, failure.severity.words(), bug.repeats);
        let mut finding = finding(&title, &bug.plan, failure);
        finding.rank = Some(findings.len() + 1);
        findings.push(finding.remedy(format!("read {}", path.join(SUMMARY_FILE).display())));
    }

    let fired = progress.outcomes.iter().filter(|it| **it != PlanOutcome::NotFired).count();
    let bugs = plural(findings.len(), "bug");
    let runs = plural(progress.runs, "run");
    let faults = plural(fired, "fault");
    draft.headline = Headline::default()
        .passed(format!("No bug found in {} with a fault", plural(fired, "run")))
        .failed(format!("Found {bugs} in {runs}"));

    let unknown = progress.outcomes.iter().filter(|it| matches!(it, PlanOutcome::Unknown(_))).count();
    if unknown > 0 && progress.stopped.is_none() {
        let failures = plural(unknown, "failure");
        draft.headline = draft
            .headline
            .inconclusive(format!("The search is inconclusive: {failures} could not be confirmed as a bug"));
    }
    add_gaps(&mut draft, progress);

    let mut chapter = chapter("Bug search", progress, findings, errors(progress, fired));
    chapter.headline =
        format!("{bugs} found with {faults} in {runs} ({:.0}s) on {}", progress.seconds, progress.cluster);
    chapter.tables.extend((!progress.plans.is_empty()).then(|| fault_table(progress)));
    draft.chapters.push(chapter);
    conclude(draft)
}

/// Completes the report of a replay. It has a result only if the fault had an effect. `signature` is that of the saved bug.
pub fn replay_report(
    mut draft: Draft,
    progress: &Progress,
    plan: &Plan,
    signature: Option<&str>,
    has_fired: bool,
    failure: Option<&Failure>,
) -> Report {
    let mut findings = Vec::new();
    let mut errors = Vec::new();
    match (&progress.stopped, failure) {
        (Some(reason), _) => errors.push(reason.clone()),
        (None, Some(failure)) if has_fired => findings.push(finding(&failure.title, plan, failure)),
        (None, Some(failure)) => errors.push(format!("{}, although the fault had no effect", failure.title)),
        (None, None) if has_fired => {}
        (None, None) => errors.push(
            "the fault had no effect, so the run proves nothing; if the operator now sends other requests, search again".to_owned(),
        ),
    }

    let failed = match signature.zip(failure) {
        Some((saved, failure)) if saved != failure.signature => {
            format!("The run failed differently (the saved bug: {saved})")
        }
        _ => "The run failed again".to_owned(),
    };
    draft.headline = Headline::default().passed("The run passed with the fault").failed(failed);

    let mut chapter = chapter("Replay", progress, findings, errors);
    chapter.headline = plan.to_string();
    draft.chapters.push(chapter);
    conclude(draft)
}

fn finding(title: &str, plan: &Plan, failure: &Failure) -> Finding {
    let object = ObjectRef::new(scenario::API_VERSION, "Scenario", "", "operator");
    let mut finding = Finding::new(codes::BUG_FOUND, Outcome::Fail, object, title)
        .about(["operator", failure.signature.as_str()])
        .shown_as("Operator")
        .because(format!("this happens when {plan}"))
        .evidence(Evidence::new("result", failure.test.to_string()));

    for difference in failure.differences.iter().take(LISTED_MAX) {
        finding = finding.evidence(Evidence::new("state", difference.to_string()));
    }
    finding
}

fn chapter(title: &str, progress: &Progress, findings: Vec<Finding>, errors: Vec<String>) -> Chapter {
    let check = CheckResult::new("search", "fault", "no run with injected faults shows a bug")
        .with_looked_at([ResourceCount::new("runs", progress.runs)])
        .with_findings(findings)
        .with_errors(errors);

    let mut ending =
        Table::new("How the run without faults ended", ["object", "written by", "at the end", "last status"]);
    for ended in &progress.ending {
        let writers: Vec<String> = ended.writers.iter().map(ToString::to_string).collect();
        let end = if ended.is_deleted { "deleted" } else { "exists" };
        ending.row([ended.object.as_str(), &writers.join(", "), end, &ended.status]);
    }

    let mut chapter = Chapter::new("explore", title, Examined::count(progress.runs, "run"));
    chapter.checks.push(check);
    chapter.tables.extend((!progress.ending.is_empty()).then_some(ending));
    chapter
}

/// Returns why the search is inconclusive.
fn errors(progress: &Progress, fired: usize) -> Vec<String> {
    let mut errors = Vec::from_iter(progress.stopped.clone());

    if errors.is_empty() && fired == 0 {
        let reason = if progress.plans.is_empty() {
            "no fault applies to the operator's requests; allow more kinds with --faults"
        } else if progress.outcomes.is_empty() {
            "it ended before the first run with a fault; increase --budget"
        } else {
            "no fault had an effect"
        };
        errors.push(format!("the search is inconclusive, because {reason}"));
    }

    for outcome in &progress.outcomes {
        if let PlanOutcome::Unknown(reason) = outcome {
            errors.push(inconclusive(reason));
        }
    }
    errors
}

fn inconclusive(reason: &str) -> String {
    format!("a run is inconclusive: {reason}")
}

fn add_gaps(draft: &mut Draft, progress: &Progress) {
    for (plan, outcome) in progress.results() {
        if let PlanOutcome::Unknown(reason) = outcome {
            draft.gaps.push(Gap::new(GapKind::NotVerified, plan.to_string(), inconclusive(reason)));
        }
    }

    let unfired = progress.unfired();
    for plan in &unfired {
        draft.gaps.push(Gap::new(GapKind::NotVerified, plan.to_string(), "the fault had no effect"));
    }

    let untried = progress.plans.len().saturating_sub(progress.outcomes.len());
    if untried > 0 {
        let reason = "the search ended first; run the same command again to continue";
        draft.gaps.push(Gap::new(GapKind::NotVerified, plural(untried, "planned fault"), reason));
    }

    for part in &progress.ignored {
        draft.gaps.push(Gap::new(
            GapKind::NotVerified,
            part,
            "not compared, because it also varies without faults",
        ));
    }

    for object in &progress.optional_updates {
        let reason = "a correct operator may skip it, because the test reverts or overwrites the change that causes it";
        draft.gaps.push(Gap::new(
            GapKind::NotVerified,
            format!("the replacement or update of {object}"),
            reason,
        ));
    }

    let mut omissions = Vec::from_iter(draft.omission.take());
    if !progress.optional_updates.is_empty() {
        omissions
            .push(format!("updates of {} not verified", plural(progress.optional_updates.len(), "object")));
    }

    let untested = untried + unfired.len();
    if untested > 0 {
        omissions.push(format!("{untested} of {} not tested", plural(progress.plans.len(), "planned fault")));
    }
    if untried > 0 && progress.stopped.is_none() && progress.bugs.is_empty() {
        omissions.push("the same command continues the search".to_owned());
    }
    if progress.compared_objects == 0 && !progress.plans.is_empty() {
        let reason = "none was the same in both runs without faults, so only the test checks them";
        draft.gaps.push(Gap::new(GapKind::NotVerified, "the objects that the operator writes", reason));
        omissions.push("none of the operator's objects was compared".to_owned());
    }

    if !omissions.is_empty() {
        draft.is_partial = true;
        draft.omission = Some(omissions.join("; "));
    }
}

fn fault_table(progress: &Progress) -> Table {
    let columns = ["fault", "planned", "no bug", "late recovery", "bug found", "no effect", "inconclusive"];
    let mut table = Table::new("Faults by kind", columns);

    for kind in FAULT_KINDS {
        let mut counts = [0; 6];
        counts[0] = progress.plans.iter().filter(|plan| plan.fault.kind() == kind).count();

        for (_, outcome) in progress.results().filter(|(plan, _)| plan.fault.kind() == kind) {
            let column = match outcome {
                PlanOutcome::Passed => 1,
                PlanOutcome::RecoveredLate => 2,
                PlanOutcome::Bug(_) => 3,
                PlanOutcome::NotFired => 4,
                PlanOutcome::Unknown(_) => 5,
            };
            counts[column] += 1;
        }
        table.row([kind.to_owned()].into_iter().chain(counts.map(|count: usize| count.to_string())));
    }
    table
}
