//! Runs the user's `helm` or `kubectl`, without a shell.

use crate::failure::Failure;
use object::{ObjectExt, Value, yaml};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const TIME_MAX: Duration = Duration::from_mins(5);
/// `host::process` keeps only the end of a longer output.
const OUTPUT_BYTES_MAX: usize = 64 << 20;
/// How much of a tool's error message is quoted.
const MESSAGE_CHARS_MAX: usize = 2_000;

pub(super) enum Error {
    NotInstalled(Failure),
    Failed(Failure),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let (Error::NotInstalled(failure) | Error::Failed(failure)) = error;
        failure
    }
}

/// Returns a path that a tool takes neither for a flag, nor for a URL or the name of a repository.
pub(super) fn as_argument(path: &Path) -> PathBuf {
    Path::new(".").join(path)
}

/// Runs a tool that renders `path`, and returns its output. Its error message is quoted without the `hidden` texts.
pub(super) fn run(command: &mut Command, path: &Path, hidden: &[String]) -> Result<String, Error> {
    let program = command.get_program().to_string_lossy().into_owned();
    let failure =
        |reason: &str| Failure::usage(format!("cannot render {}: {program} {reason}", path.display()));

    let output = host::process::output(command, TIME_MAX).map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => Error::NotInstalled(
            failure("is not on the PATH")
                .hint(format!("install {program}, or pass rendered manifests to --with")),
        ),
        _ => Error::Failed(failure(&format!("could not be run: {error}"))),
    })?;

    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        let masked = hidden.iter().fold(stderr, |text, value| text.replace(value, redact::MASK));
        let words: Vec<&str> = masked.split_whitespace().collect();
        let message: String = redact::free_text(&words.join(" ")).chars().take(MESSAGE_CHARS_MAX).collect();

        return Err(Error::Failed(failure(&format!("failed ({}): {message}", output.status))));
    }
    if output.stdout.len() >= OUTPUT_BYTES_MAX {
        return Err(Error::Failed(failure("printed more than 64 MiB")));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Parses rendered manifests, and registers the secrets in them.
pub(super) fn objects(output: &str, path: &Path) -> Result<Vec<Value>, Failure> {
    let invalid =
        |reason: String| Failure::usage(format!("the manifests of {} are invalid: {reason}", path.display()));
    // The parser's message may quote a value.
    let documents =
        yaml::parse_all(output).map_err(|error| invalid(format!("line {} is not valid YAML", error.line)))?;

    let mut objects = Vec::new();
    for document in documents.into_iter().filter(|document| !document.is_empty()) {
        if document.kind().ends_with("List") && document.get("items").is_some() {
            objects.extend_from_slice(document["items"].items());
        } else {
            objects.push(document);
        }
    }
    objects.iter().for_each(redact::learn);

    let has_name =
        |object: &Value| !object.name().is_empty() || !object["metadata"]["generateName"].is_empty();
    match objects.iter().position(|it| it.kind().is_empty() || it.api_version().is_empty() || !has_name(it)) {
        Some(at) => Err(invalid(format!("object {} lacks apiVersion, kind or metadata.name", at + 1))),
        None => Ok(objects),
    }
}
