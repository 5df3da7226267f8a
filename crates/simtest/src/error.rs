//! Why a run, or a set of runs, failed.

use crate::report::Run;
use std::time::Duration;

/// Why a run failed. Its text becomes [`Run::failure`].
#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    #[error("cannot create the simulated cluster: {0}")]
    Cluster(#[source] controlplane::ClusterError),
    #[error("the API server did not respond within {0:?}")]
    ApiNotReady(Duration),
    #[error("the scenario did not finish within {0:?} of simulated time")]
    TimeLimit(Duration),
    /// Holds the error that the test's scenario returned.
    #[error("the scenario returned an error: {0}")]
    ScenarioFailed(String),
    /// Holds the description from the violated rule or property.
    #[error("{0}")]
    Violation(String),
    #[error("the simulation was aborted: {0}")]
    SimulationAborted(sim::Outcome),
    /// A spawned task panicked with this message.
    #[error("a task panicked: {0}")]
    TaskPanicked(String),
    /// The scenario panicked with this message.
    #[error("{0}")]
    Panicked(String),
    /// The scenario panicked, but the panic hook recorded no message.
    #[error("the run panicked")]
    UnknownPanic,
}

/// Why a test fails after its seeds have run.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TestError<'a> {
    #[error("{passed} seeds passed, then {run}")]
    SeedFailed { passed: usize, run: &'a Run },
    #[error(
        "property {property} was not tested: nothing that it applies to occurred in any run ({runs} in total)"
    )]
    NeverApplied { property: &'a str, runs: usize },
    #[error("property {property} must be true at least once, but was not true in any run ({runs} in total)")]
    NeverHappened { property: &'a str, runs: usize },
}
