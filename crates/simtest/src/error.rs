//! Why a run, or a set of runs, failed.

use crate::report::Run;
use std::time::Duration;

/// Why a run failed. Its text becomes [`Run::failure`].
#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    #[error("the cluster cannot be made: {0}")]
    Cluster(#[source] controlplane::ClusterError),
    #[error("the API does not answer within {0:?}")]
    ApiNotReady(Duration),
    #[error("the scenario has not ended after {0:?} of virtual time")]
    TimeLimit(Duration),
    /// Holds the error that the test's scenario returned.
    #[error("the scenario ended with {0}")]
    ScenarioFailed(String),
    /// Holds the description from the violated rule or property.
    #[error("{0}")]
    Violation(String),
    #[error("the simulation broke off: {0}")]
    SimulationAborted(sim::Outcome),
    /// A spawned task panicked with this message.
    #[error("a task panicked: {0}")]
    TaskPanicked(String),
    /// The scenario panicked with this message.
    #[error("{0}")]
    Panicked(String),
    /// The scenario panicked, but the panic hook recorded no message.
    #[error("it panicked")]
    UnknownPanic,
}

/// Why a test fails after its seeds have run.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TestError<'a> {
    #[error("{passed} seeds passed, then {run}")]
    SeedFailed { passed: usize, run: &'a Run },
    #[error("property {property} never applied in any of {runs} runs: it proves nothing")]
    NeverApplied { property: &'a str, runs: usize },
    #[error("{property} did not happen in any of {runs} runs")]
    NeverHappened { property: &'a str, runs: usize },
}
