//! Builds the report of a campaign.
//!
//! `path` arguments are the scenario's file as the user named it, or `None` for a built-in scenario. They are only used in
//! suggested commands.

mod chapter;
mod charts;
pub mod curves;
mod phrases;

pub use charts::queue_waits;
pub use phrases::describe_settings;

use chapter::ChapterBuilder;
use report::{Draft, Report, Source};
use scenario::{CampaignResult, RecordOptions, RunError, RunResult, ScenarioFile, Settings};

/// Returns the report of a campaign. Its charts show the first run with a violation, or else the first run, which is repeated
/// for that purpose.
pub fn report(
    command: &str,
    file: &ScenarioFile,
    path: Option<&str>,
    settings: &Settings,
    result: &CampaignResult,
) -> Result<Report, RunError> {
    let scenario = file.resolve(settings)?;
    let mut chapter = ChapterBuilder { scenario: &scenario, settings, file: path, result }.chapter();
    let charted = result.violated().next().or(result.runs.first()).filter(|run| !run.is_timed_out());
    if let Some(charted) = charted {
        let run = scenario::run(file, &charted.key.settings, charted.seed, &RecordOptions::default())?;
        chapter.charts.extend(charts::over_time(&run).into_iter().chain(queue_waits(&run)));
    }
    chapter.charts.extend(charts::by_seed(&scenario, result));
    let source = Source::new("simulation", file.name()).kubernetes_version(format!("v{}", scenario.version));
    let mut draft = Draft::new(command, source);
    draft.chapters.push(chapter);
    draft.next.extend(first_failing_run(result).map(|run| replay_command(run, path)));
    Ok(draft.conclude())
}

/// Returns the first run with a violation, or else a run that has the campaign's first finding.
pub fn first_failing_run(result: &CampaignResult) -> Option<&RunResult> {
    result.violated().next().or_else(|| {
        let first = result.findings.first()?;
        let is_first =
            |found: &scenario::Finding| (found.kind, &found.subject) == (first.kind, &first.subject);
        result.runs.iter().find(|run| run.findings.iter().any(is_first))
    })
}

/// Returns the command that replays a run.
pub fn replay_command(run: &RunResult, path: Option<&str>) -> String {
    let file = path.map_or(String::new(), |path| format!(" --file {}", redact::shell_word(path)));
    format!("seaworthy replay '{}'{file}", run.key)
}
