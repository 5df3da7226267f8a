//! The files of `--baseline` and `--save-baseline`.

use crate::failure::Failure;
use crate::files;
use crate::output::print_stderr;
use report::Report;
use rules::baseline::Baseline;
use std::path::Path;

/// Four times the size of the report of a very unhealthy cluster with 150,000 pods.
const BYTES_MAX: u64 = 512 << 20;

/// Reads a report that `--save-baseline` or `--format json` wrote. A file that does not exist yet is an empty baseline.
pub(super) fn read(path: &Path) -> Result<Baseline, Failure> {
    let shown = path.display();
    if matches!(path.try_exists(), Ok(false)) {
        return Ok(Baseline::missing(shown.to_string()));
    }
    let made_by = format!("create a baseline with `seaworthy check --save-baseline {}`", files::quoted(path));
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
pub(super) fn save(report: &Report, path: &Path) -> Result<(), Failure> {
    if !may_replace(report, path) {
        return Ok(());
    }
    let text = report::write::json(report).map_err(|error| Failure::internal(error.to_string()))?;
    files::write(path, &text)
}

/// Returns whether a report may replace the baseline at `path`, and prints the reason if not.
pub(super) fn may_replace(report: &Report, path: &Path) -> bool {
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
