//! Checks that the user's controller works without faults, before the runs of a campaign.

use explore::campaign_report::control::without_faults;
use explore::campaign_report::replay_command;
use scenario::{Campaign, CampaignResult, Finding, FindingKind, Problem, RecordOptions, RunError, Settings};

/// Runs a campaign, and adds the problems of a run without faults to its findings.
pub(super) fn run(
    campaign: &Campaign<'_>,
    path: Option<&str>,
    bar: &indicatif::ProgressBar,
) -> Result<CampaignResult, RunError> {
    let problems = problems(campaign, path)?;
    let mut result = campaign.run(&|_| bar.inc(1))?;
    let is_new = |problem: &Finding| !result.findings.iter().any(|known| known.is_like(problem));
    let problems: Vec<Finding> = problems.into_iter().filter(is_new).collect();
    result.findings.extend(problems);

    // Reports show the first run with a violation.
    if let Some(shown) = result.runs.iter_mut().find(|run| run.is_violated()) {
        shown.name_feedback_loops(campaign.file)?;
    }
    Ok(result)
}

fn problems(campaign: &Campaign<'_>, path: Option<&str>) -> Result<Vec<Finding>, RunError> {
    let Campaign { file, settings, seeds, .. } = campaign;
    let settings = Settings { past: None, load: None, faultless: false, ..settings.clone() };
    let scenario = file.resolve(&settings)?;
    if scenario.topology.places.is_empty() {
        return Ok(Vec::new());
    }
    let run =
        scenario::run(file, &without_faults(&scenario, &settings), seeds.start, &RecordOptions::default())?;
    // An aborted run does not show whether the controller works.
    let aborted = run.result.findings_of(FindingKind::BrokenOff);
    let aborted =
        aborted.map(|it| Finding { message: format!("without faults, {}", it.message), ..it.clone() });
    let mut findings: Vec<Finding> =
        run.problems.iter().filter(|it| it.is_failure()).map(Problem::finding).chain(aborted).collect();
    if let Some(last) = findings.last_mut() {
        last.message += &format!("\n  read the log: {} --trace", replay_command(&run.result, file, path));
    }
    Ok(findings)
}
