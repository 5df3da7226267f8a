//! Records in a guest from which commit it was built, so that a bug report can name it.

use super::BuildError;
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use wasm_encoder::{CustomSection, Section};

/// The custom section of the module. It is never loaded, so a new commit with the same code gives the same runs.
pub(crate) const SECTION: &str = "seaworthy.source";

/// Appends the path of a Go module and, if its directory is in a Git repository, its commit.
pub(super) fn record(guest: &Path, module: &str, directory: &Path) -> Result<(), BuildError> {
    let source = match commit(directory) {
        Some(commit) => {
            format!("{module} at commit {}", commit.replace("-dirty", ", with uncommitted changes"))
        }
        None => module.to_owned(),
    };

    let mut section = Vec::new();
    CustomSection { name: SECTION.into(), data: source.as_bytes().into() }.append_to(&mut section);

    let file = std::fs::OpenOptions::new().append(true).open(guest);
    file.and_then(|mut file| file.write_all(&section))
        .map_err(|source| BuildError::File { path: guest.to_owned(), source })
}

fn commit(directory: &Path) -> Option<String> {
    let mut git = Command::new("git");
    git.args(["describe", "--always", "--dirty", "--abbrev=12", "--exclude=*"]);
    git.current_dir(directory).env("GIT_OPTIONAL_LOCKS", "0");

    let output =
        host::process::output(&mut git, Duration::from_mins(1)).ok().filter(|it| it.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
