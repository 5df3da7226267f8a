//! Plans and judges the runs of an operator that is a process of its own, and that the user's own test drives.
//!
//! Two runs without faults make a [`Baseline`], which gives the [`Plan`]s and tells whether a later run is a [`Failure`].
//! [`Progress`] groups the failures into bugs. Only a [`Recording`] and a [`Baseline`] hold the values of objects, and
//! neither can be saved. Everything else is redacted when it is made.

mod baseline;
mod bug_files;
mod clues;
mod difference;
mod ending;
mod exchange;
mod expected;
mod failure;
mod fields;
mod history;
mod mask_option;
mod names;
mod plan;
mod planner;
mod progress;
mod rejection;
mod reports;
mod state;
#[cfg(test)]
mod tests;
mod varying;

pub use baseline::Baseline;
pub use bug_files::bug_files;
pub use difference::{Difference, Moment};
pub use ending::{EndedObject, ending, obstacle};
pub use exchange::{Exchange, Recording, Sender};
pub use failure::{Failure, Observed, TestResult};
pub use mask_option::{InvalidMask, parse_mask};
pub use plan::{FAULT_KINDS, Fault, Plan, Trigger};
pub use progress::{Bug, Commands, PlanOutcome, Progress, Repeats};
pub use reports::{replay_report, report};
