//! Renders manifests with the user's `helm` or `kubectl`, which run without a shell.

mod archive;
mod contents;
mod directory;
mod generated;
mod helm;
mod output;

pub(crate) use archive::ChartArchive;
pub use contents::ChartContents;
pub(crate) use contents::calls_lookup;
pub use helm::{ChartInput, HelmServer, ValuesFile, chart, chart_metadata, chart_on_server, helm_major};
pub use output::{ChartObject, objects};

use object::Value;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const TIME_MAX: Duration = Duration::from_mins(5);
/// `host::process` keeps only the end of a longer output.
const OUTPUT_BYTES_MAX: usize = 64 << 20;
/// How much of a tool's error message is quoted.
const MESSAGE_CHARS_MAX: usize = 2_000;

/// Why a tool returned no manifests.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RenderError {
    #[error("{0}")]
    NotInstalled(String),
    /// It could not be started, or exceeded a limit.
    #[error("{0}")]
    NotRun(String),
    /// It reported an error, or printed invalid manifests.
    #[error("{0}")]
    Failed(String),
}

/// Returns a path that a tool takes neither for a flag, nor for a URL or the name of a repository.
pub fn as_argument(path: &Path) -> PathBuf {
    Path::new(".").join(path)
}

/// Runs a tool and returns its output. Its error message is quoted without the `hidden` texts.
pub fn run(command: &mut Command, hidden: &[String]) -> Result<String, RenderError> {
    run_quoting(command, |stderr| quote(stderr, hidden))
}

/// Runs a tool on a temporary copy. Its path leaves the error before the redaction, which may take a random name for a secret.
pub(crate) fn run_on_copy(command: &mut Command, root: &Path) -> Result<String, RenderError> {
    let root = root.display().to_string();
    run_quoting(command, |stderr| quote(&stderr.replace(&format!("{root}/"), "").replace(&root, "."), &[]))
}

fn run_quoting(command: &mut Command, quote: impl Fn(&str) -> String) -> Result<String, RenderError> {
    let program = command.get_program().to_string_lossy().into_owned();

    let output = host::process::output(command, TIME_MAX).map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => RenderError::NotInstalled(format!("{program} is not on the PATH")),
        _ => RenderError::NotRun(format!("{program} could not be run: {error}")),
    })?;

    if !output.status.success() {
        let message = quote(&String::from_utf8_lossy(&output.stderr));
        return Err(match output.status.code() {
            Some(_) => RenderError::Failed(format!("{program} failed: {message}")),
            None => RenderError::NotRun(format!("{program} was stopped ({})", output.status)),
        });
    }
    if output.stdout.len() >= OUTPUT_BYTES_MAX {
        return Err(RenderError::NotRun(format!("{program} printed more than 64 MiB")));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Renders a directory with `kubectl kustomize`.
pub fn kustomize(directory: &Path) -> Result<Vec<Value>, RenderError> {
    objects(&run(Command::new("kubectl").arg("kustomize").arg(as_argument(directory)), &[])?)
}

fn quote(stderr: &str, hidden: &[String]) -> String {
    // The warnings before Helm's error may print whole tables of values.
    let error = stderr.strip_prefix("Error: ").or_else(|| Some(stderr.split_once("\nError: ")?.1));

    // kubectl prints warnings first too. It may log its error with a timestamp, which would differ between two revisions.
    let error =
        error.or_else(|| stderr.split_once(r#""command failed" err=""#)?.1.trim_end().strip_suffix('"'));
    let error =
        error.or_else(|| stderr.split_once(r#""command failed" err=<"#)?.1.trim_end().strip_suffix('>'));
    let error = error.or_else(|| Some(stderr.split_once("\nerror: ")?.1));
    let mut text = error.unwrap_or(stderr).replace("Use --debug flag to render out invalid YAML", "");

    for value in hidden {
        text = text.replace(value, redact::MASK);
    }

    let words: Vec<&str> = text.split_whitespace().collect();
    redact::free_text(&words.join(" ")).chars().take(MESSAGE_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_logged_error_is_quoted_without_its_time_and_process() {
        for error in ["\"cannot read\"", "<\n\tcannot\n\tread\n >"] {
            let stderr = format!("E0101 16:25:09.507137 11356 run.go:72] \"command failed\" err={error}\n");
            assert_eq!(super::quote(&stderr, &[]), "cannot read");
        }
    }
}
