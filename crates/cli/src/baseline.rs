//! `--baseline` and `--save-baseline`, and their files.

use crate::failure::Failure;
use crate::files;
use crate::output::{OutputArgs, print_stderr};
use clap::Args;
use report::Report;
use rules::baseline::Baseline;
use std::path::{Path, PathBuf};

/// Four times the size of the report of a very unhealthy cluster with 150,000 pods.
const BYTES_MAX: u64 = 512 << 20;

#[derive(Args, Debug)]
pub(crate) struct BaselineArgs {
    /// Compare the findings with this JSON report from an earlier run. Only new or worse findings affect the exit code
    #[arg(long, value_name = "FILE", help_heading = "Checks")]
    baseline: Option<PathBuf>,

    /// Save the report in this file, for use with --baseline in a later run
    #[arg(long, value_name = "FILE", help_heading = "Checks")]
    save_baseline: Option<PathBuf>,
}

impl BaselineArgs {
    /// Reads `--baseline` for a command such as `check`.
    pub(crate) fn read(&self, command: &str) -> Result<Option<Baseline>, Failure> {
        self.baseline.as_deref().map(|path| read(path, command)).transpose()
    }

    /// Writes `--save-baseline`. After a failed notification it does not, so that the next run reports the same
    /// findings as new.
    pub(crate) fn save(&self, report: &Report, is_delivered: bool) -> Result<(), Failure> {
        match &self.save_baseline {
            Some(path) if is_delivered => save(report, path)?,
            Some(path) => print_stderr(&format!(
                "note: the baseline {} was not written, so that the next run sends the notification again",
                path.display()
            )),
            None => {}
        }
        Ok(())
    }

    /// Returns whether `--output` names the baseline, and this report must not replace it.
    pub(crate) fn must_be_kept_at(&self, output: &OutputArgs, report: &Report, is_delivered: bool) -> bool {
        self.baseline.as_deref().or(self.save_baseline.as_deref()).is_some_and(|old| {
            output.files().any(|output| host::files::is_same_file(output, old))
                && !(is_delivered && may_replace(report, old))
        })
    }
}

/// Reads a report that `--save-baseline` or `--format json` wrote. A file that does not exist yet is an empty baseline.
fn read(path: &Path, command: &str) -> Result<Baseline, Failure> {
    let shown = path.display();
    if matches!(path.try_exists(), Ok(false)) {
        return Ok(Baseline::missing(shown.to_string()));
    }
    let made_by =
        format!("create a baseline with `seaworthy {command} --save-baseline {}`", files::quoted(path));
    let text = files::read(path, BYTES_MAX).map_err(|failure| failure.hint(made_by.clone()))?;
    let report = report::write::from_json(&text)
        .map_err(|error| {
            Failure::usage(format!("the baseline {shown} is not a Seaworthy JSON report: {error}"))
        })
        .map_err(|failure| failure.hint(made_by.clone()))?;
    if report.chapters.is_empty() {
        let message = format!("the baseline {shown} is the report of a failed run and has no results");
        return Err(Failure::usage(message).hint(made_by));
    }
    let source = report.now.as_ref().map_or_else(|| shown.to_string(), |now| format!("{shown} ({now})"));
    Ok(Baseline::of(&report, source))
}

/// Writes a baseline, unless that would overwrite a more complete one.
fn save(report: &Report, path: &Path) -> Result<(), Failure> {
    if !may_replace(report, path) {
        return Ok(());
    }
    let text = report::write::json(report).map_err(|error| Failure::internal(error.to_string()))?;
    files::write(path, &text)
}

/// Returns whether a report may replace the baseline at `path`, and prints the reason if not.
fn may_replace(report: &Report, path: &Path) -> bool {
    let old = path.is_file().then(|| files::read(path, BYTES_MAX).ok()).flatten();
    let may = rules::baseline::may_replace(report, old.as_deref());
    if !may {
        print_stderr(&format!(
            "note: the baseline {} was not written, because this run could not read all of its input",
            path.display()
        ));
    }
    may
}
