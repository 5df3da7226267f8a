//! Scenario files and what is done with them: runs, campaigns over many seeds, replay.
//!
//! A [`ScenarioFile`] says what a cluster is made of, what is done to it, what goes wrong, and what must hold. With a
//! seed it becomes a [`run()`]: a function of the two and of the [`Settings`], on any machine the same. A
//! [`Campaign`] runs many seeds on all cores; a [`Key`] names one run in a word, and [`replay()`] proves it.
//!
//! This crate must never know how results are shown, and, [`campaign`](Campaign) aside, nothing of threads.

mod campaign;
mod format;
mod history;
mod initial_state;
mod key;
pub mod library;
mod plan;
mod replay;
mod run;
mod twin;

pub use campaign::{Campaign, CampaignResult, SEEDS_MAX, for_each, for_each_on};
pub use format::*;
pub use history::{Beliefs, Happening, History};
pub use initial_state::{InitialState, LeftOut, LostField};
pub use key::{Key, KeyError, KeySyntaxError};
pub use plan::PlannedFault;
pub use replay::{ReplayError, TraceFilter, prove, replay, replay_keeping};
pub use run::{
    Answers, Course, FaultReport, Figure, Finding, FindingKind, RecordOptions, Run, RunError, RunResult,
    Silence, StepEnd, User, Writes, check, run, run_on, set_up,
};
pub use steps::defined;
pub use twin::{Twins, WritesOfBoth};
