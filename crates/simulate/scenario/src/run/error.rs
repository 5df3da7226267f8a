//! Why a run cannot be made.

use crate::format::ScenarioError;
use controlplane::ClusterError;

/// A run could not be started.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunError {
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    /// The cluster could not be created.
    #[error("{file}: {why}")]
    Cluster { file: String, why: ClusterError },
    /// A process needs a program that was not loaded.
    #[error(
        "{file}: cannot start the simulated process {process}, because Seaworthy has not loaded the WebAssembly program {what}"
    )]
    Program {
        file: String,
        process: String,
        /// Its component value in the scenario.
        what: String,
    },
    /// A fault names a process that does not exist.
    #[error("{file}: fault {fault:?}: {message}")]
    Process { file: String, fault: String, message: String },
    /// A run on which all others depend was aborted by the [`crate::RunMonitor`].
    #[error("{file}: the run without faults did not finish: {why}")]
    TimedOut { file: String, why: String },
    /// A fault to skip does not exist.
    #[error("{file}: {message}")]
    Without { file: String, message: String },
}
