//! The reports of the `seaworthy` commands that a user's shell commands run.
//!
//! Seaworthy also exits with 0 if it has found nothing wrong without verifying everything, so an exit code proves too little.

use crate::failure::Failure;
use host::files::TempDir;
use std::path::PathBuf;
use workflow::run::STEP_OUTPUTS_VARIABLE;

/// A directory in which commands leave their reports, as they do in a step of a workflow.
pub(crate) struct CommandReports {
    directory: TempDir,
    path: String,
}

impl CommandReports {
    pub(crate) fn new() -> Result<Self, Failure> {
        let directory = host::files::temporary_directory("reports")
            .map_err(|error| Failure::unchecked(format!("cannot create a temporary directory: {error}")))?;
        let path = directory.path().to_string_lossy().into_owned();

        Ok(Self { directory, path })
    }

    /// Returns the name and value of the environment variable that the commands need.
    pub(crate) fn variable(&self) -> (&str, &str) {
        (STEP_OUTPUTS_VARIABLE, &self.path)
    }

    /// Returns why the commands that have run since the last call leave something open, if they do.
    pub(crate) fn take_doubt(&self) -> Option<String> {
        // If this process runs in a workflow, its step lists the findings of those commands as well.
        let enclosing_step = std::env::var_os(STEP_OUTPUTS_VARIABLE).map(PathBuf::from);

        match workflow::run::take_doubt(self.directory.path(), enclosing_step.as_deref()) {
            Ok(reason) => reason.map(str::to_owned),
            Err(error) => Some(format!("cannot read the reports of its seaworthy commands: {error}")),
        }
    }
}
