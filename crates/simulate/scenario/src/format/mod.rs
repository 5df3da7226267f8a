//! The scenario file format: topology, objects, steps, faults and properties.
//!
//! Parsing is strict: an unknown field is an error, with its position and a suggestion. `${…}` in a string is
//! an expression over parameters, so that one file can describe many runs.

mod behaviour;
mod builder;
mod clients;
mod components;
mod costs;
mod expression;
pub(crate) mod fault;
mod fault_kind;
mod figure;
mod file;
mod model;
mod observed;
mod read;
mod references;
pub mod rewrite;
pub(crate) mod run_rule;
mod setup;
mod substitute;
mod topology;
pub(crate) mod trigger;
mod user_rules;

pub use builder::ScenarioBuilder;
pub use components::REPLICAS_MAX;
pub use components::{GuestCommand, MODEL};
pub use costs::PROFILE_KIND;
pub use document::DocumentError as ScenarioError;
pub(crate) use document::unknown;
pub use expression::Scalar;
pub use fault::{Alternative, Draw, FaultPlan, Plan, check_faults};
pub use fault_kind::{Backup, FaultKind};
pub use figure::{FIGURES, LoadFigure, RequestClass};
pub use file::{Parameter, RunMonitor, ScenarioFile, Settings, SharedPrefix, TimeoutCheck};
pub use model::{
    BehaviourRule, Deadlines, Expectation, FigureKind, FigureSpec, ObjectSelector, ProgramConfig,
    PropertySpec, Scenario, Topology,
};
pub use observed::{ObservedSummary, observed_files};
pub use rewrite::scenario_text;
pub use run_rule::{CONTROLLER_HEALTHY, Earlier, RUN_RULES, RunRule, SAME_AS_BEFORE, write_mask};
pub(crate) use setup::ObjectImporter;
pub use trigger::{Triggers, write_trigger};

/// The version of the format.
pub const API_VERSION: &str = document::API_VERSION;
pub use steps::{LoadError, Loader, no_files};
