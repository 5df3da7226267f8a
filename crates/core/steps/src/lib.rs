//! What is done to a cluster, one step after the other: objects created, changed and deleted, nodes emptied, things waited for.
//!
//! Steps are read from files, and carried out through a [`Client`]: of a simulated cluster, or of a live one. So what a
//! scenario does in the simulation, a rehearsal does on a real cluster in the same way.
//!
//! This crate must never know which of the two it is.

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
mod tracking;

pub use crds::{crd_resources, find_crds};
pub use drain::is_evicted_by_drain;
pub use error::{BoxError, ClientError, DrainBlocker, StepError};
pub use execute::{execute, record_initial_values};
pub use file::StepsFile;
pub use model::{Action, Condition, Repeat, Step, Target};
pub use outcome::{StepFailure, StepOutcome, chapter};
pub use parse::{StepContext, actions, read_objects, read_plain_steps, read_steps};
pub use rbac::roles;
pub use tracking::{CreatedObjects, TrackingClient};

pub use {StepContext as Surroundings, crd_resources as defined, find_crds as definitions}; // TRANSITION

use apiserver::{ApiError, Request};
use object::Value;
use std::time::Duration;
use view::View;

/// Gives the text of a file that a step names, by its path relative to the file with the steps.
pub type Loader<'a> = &'a dyn Fn(&str) -> Result<String, String>;

/// A client of the Kubernetes API, with a clock, and what else there is where it works.
pub trait Client {
    /// Sends a request, and gives the object or the list that it is answered with.
    fn request(&self, request: Request) -> impl Future<Output = Result<Value, ApiError>>;

    /// Waits.
    fn sleep(&self, time: Duration) -> impl Future<Output = ()>;

    /// Gives how much time has passed since some beginning.
    fn elapsed(&self) -> Duration;

    /// Returns whether a drain also waits for pods that are scheduled to the cordoned node. kubectl does not; scenario files
    /// do, because their run keys depend on it.
    fn drain_waits_for_new_pods(&self) -> bool {
        false
    }

    /// Reads the objects of the cluster that the catalogue's rules are about.
    fn snapshot(&self) -> impl Future<Output = Result<View, ClientError>>;

    /// Runs a command of the team, with some variables in its environment; gives what it writes. Beside a simulated cluster
    /// there is no machine for that.
    fn run_command(
        &self,
        command: &str,
        variables: &[(&str, &str)],
    ) -> impl Future<Output = Result<String, ClientError>> {
        let _ = variables;
        std::future::ready(Err(ClientError::CommandsUnsupported { command: command.to_owned() }))
    }

    /// Has a fault begin that is described elsewhere. Nobody does that to a real cluster.
    fn begin_fault(&self, name: &str) -> impl Future<Output = Result<(), ClientError>> {
        std::future::ready(Err(ClientError::FaultsUnsupported { name: name.to_owned() }))
    }
}
