//! The step language: create, patch and delete objects, drain nodes, and wait for conditions.
//!
//! [`read_steps`] and [`StepsFile`] parse steps, and [`execute()`] runs an [`Action`] through a [`Client`]. The
//! `scenario` crate implements the client for a simulated cluster and `live-cluster` for a real one, so a
//! drain is the same code in both. [`roles`] computes the RBAC permissions that steps need.
//!
//! # Invariants
//!
//! - This crate does no I/O, and does not know whether the cluster is real.
//! - A request whose response was lost is safe to retry: the effect of the first attempt is not reported as a
//!   failure.

mod check;
mod crds;
mod drain;
mod error;
mod execute;
mod file;
mod model;
mod outcome;
mod parse;
mod rbac;
mod restart;
pub mod temporary_pod;
mod tracking;

pub use crds::{crd_resources, find_crds};
pub use drain::is_evicted_by_drain;
pub use error::{BoxError, ClientError, DrainBlocker, LoadError, StepError, no_files};
pub use execute::{execute, record_initial_values};
pub use file::StepsFile;
pub use model::{Action, Condition, Diagnosis, Query, Repeat, Step, Target};
pub use outcome::{StepFailure, StepOutcome, chapter};
pub use parse::{StepContext, actions, read_objects, read_plain_steps, read_steps};
pub use rbac::roles;
pub use tracking::{CreatedObjects, TrackingClient};

use api::{ApiError, Request};
use object::Value;
use std::time::Duration;
use view::View;

/// Reads a file that a step references. The path is relative to the file that contains the step.
pub type Loader<'a> = &'a dyn Fn(&str) -> Result<String, LoadError>;

/// The environment in which steps run: a Kubernetes API client, a clock, and optionally a shell or a fault
/// injector.
pub trait Client {
    /// Sends one request, and returns the object or list in the response.
    fn request(&self, request: Request) -> impl Future<Output = Result<Value, ApiError>>;

    fn sleep(&self, time: Duration) -> impl Future<Output = ()>;

    /// Returns a function that waits until an object may have changed. Its argument is the time that the step has left.
    ///
    /// The default polls at a fixed interval, on which the traces of simulations depend.
    fn watch(&self, _target: &Target) -> impl AsyncFnMut(Duration) {
        async move |_: Duration| self.sleep(execute::POLL).await
    }

    /// Returns the time since a fixed starting point.
    fn elapsed(&self) -> Duration;

    /// Returns whether a drain also waits for pods that are scheduled to the cordoned node. kubectl does not; scenario files
    /// do, because their run keys depend on it.
    fn drain_waits_for_new_pods(&self) -> bool {
        false
    }

    /// Reads the objects that the checks need.
    fn snapshot(&self) -> impl Future<Output = Result<View, ClientError>>;

    /// Runs a shell command with additional environment variables, and returns its stdout. Only a live
    /// cluster supports this.
    fn run_command(
        &self,
        command: &str,
        variables: &[(&str, &str)],
    ) -> impl Future<Output = Result<String, ClientError>> {
        let _ = variables;
        std::future::ready(Err(ClientError::CommandsUnsupported { command: command.to_owned() }))
    }

    /// Injects the scenario's fault with this name. Only a simulated cluster supports this.
    fn begin_fault(&self, name: &str) -> impl Future<Output = Result<(), ClientError>> {
        std::future::ready(Err(ClientError::FaultsUnsupported { name: name.to_owned() }))
    }
}
