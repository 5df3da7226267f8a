//! Runs a file of steps against a live cluster, and drafts its report.

use crate::command_reports::CommandReports;
use crate::failure::Failure;
use kubeclient::ClientConfig;
use report::{Draft, Gap, GapKind, Headline, Source, plural};
use std::cell::RefCell;
use std::path::Path;
use steps::{Action, Step, StepOutcome, StepsFile};

/// Runs the `steps` of `file`. The other arguments are those of [`live_cluster::run_steps`].
pub async fn run(
    access: &ClientConfig,
    resources: &[&str],
    file: &StepsFile<'_>,
    steps: &[Step],
    created: Option<&Path>,
    on_step: &dyn Fn(&StepOutcome),
) -> Result<Draft, Failure> {
    // Other steps also work in a container that has no writable directory.
    let has_commands = steps.iter().any(|step| matches!(step.action, Action::Run(_)));
    let reports = has_commands.then(CommandReports::new).transpose()?;
    let variable = reports.as_ref().map(CommandReports::variable);

    let gaps = RefCell::new(Vec::new());
    let after_step = |outcome: &StepOutcome| {
        let doubt = reports.as_ref().and_then(CommandReports::take_doubt);
        if let Some(reason) = doubt.filter(|_| outcome.failure.is_none()) {
            let subject = format!("the result of step {:?}", outcome.name);
            gaps.borrow_mut().push(Gap::new(GapKind::NotVerified, subject, reason));
        }

        on_step(outcome);
    };

    let outcomes =
        live_cluster::run_steps(access, resources, variable.as_slice(), file, created, &after_step)
            .await
            .map_err(|error| Failure::unchecked(error.to_string()))?;

    Ok(draft(file.name, steps, &outcomes, gaps.into_inner()))
}

fn draft(file: &str, steps: &[Step], outcomes: &[StepOutcome], gaps: Vec<Gap>) -> Draft {
    let mut draft = Draft::new("steps", Source::new("steps", file));
    let mut chapter = steps::chapter(file, steps, outcomes);

    draft.headline = Headline::default().passed(format!("{} passed", plural(steps.len(), "step")));
    if let Some(at) = outcomes.iter().position(|outcome| outcome.failure.is_some()) {
        draft.headline = draft.headline.failed(format!("Step {} of {} failed", at + 1, steps.len()));
    }

    if !gaps.is_empty() {
        draft.is_partial = true;
        draft.omission = Some(format!("{} not verified", gaps.len()));
        draft.records_coverage = true;
    }

    for gap in &gaps {
        chapter.prose.push(format!("Not verified: {}, because {}.", gap.subject, gap.reason));
    }
    chapter.gaps = gaps;

    draft.chapters.push(chapter);
    draft
}
