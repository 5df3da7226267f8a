//! Reads and writes baseline files.

use crate::failure::Failure;
use crate::files;
use crate::frontend::Frontend;
use report::Report;
use rules::baseline::Baseline;
use std::path::Path;

/// Four times the size of the report of a very unhealthy cluster with 150,000 pods.
pub(crate) const BYTES_MAX: u64 = 512 << 20;

/// Reads a report that `--save-baseline` or `--format json` wrote. A file that does not exist yet is an empty baseline.
pub(crate) fn read(path: &Path, command: &str) -> Result<Baseline, Failure> {
    let shown = path.display();
    if matches!(path.try_exists(), Ok(false)) {
        return Ok(Baseline::missing(shown.to_string()));
    }
    let create_hint =
        format!("create a baseline with `seaworthy {command} --save-baseline {}`", files::quoted(path));
    let text = files::read(path, BYTES_MAX).map_err(|failure| failure.hint(create_hint.clone()))?;
    let report = report::write::from_json(&text)
        .map_err(|error| {
            Failure::usage(format!("the baseline {shown} is not a Seaworthy JSON report: {error}"))
        })
        .map_err(|failure| failure.hint(create_hint.clone()))?;
    if report.chapters.is_empty() {
        let message = format!("the baseline {shown} is the report of a failed run and has no results");
        return Err(Failure::usage(message).hint(create_hint));
    }
    if report.source.kind == report::fleet::SOURCE_KIND {
        let message =
            format!("the baseline {shown} is a merged report, which lacks the findings of each cluster");
        return Err(Failure::usage(message).hint(create_hint));
    }
    let source = report.now.as_ref().map_or_else(|| shown.to_string(), |now| format!("{shown} ({now})"));
    Ok(Baseline::of(&report, source))
}

/// Writes a baseline, unless that would overwrite a more complete one.
pub(crate) fn save(report: &Report, path: &Path, frontend: &dyn Frontend) -> Result<(), Failure> {
    if !may_replace(report, path, frontend) {
        return Ok(());
    }
    let text = report::write::json(report).map_err(|error| Failure::internal(error.to_string()))?;
    files::write(path, &text)
}

/// Returns whether a report may replace the baseline at `path`, and prints the reason if not.
pub(crate) fn may_replace(report: &Report, path: &Path, frontend: &dyn Frontend) -> bool {
    let old = path.is_file().then(|| files::read(path, BYTES_MAX).ok()).flatten();
    let may_replace = rules::baseline::may_replace(report, old.as_deref());
    if !may_replace {
        frontend.announce(&format!(
            "note: the baseline {} was not written, because this run could not read all of its input",
            path.display()
        ));
    }
    may_replace
}
