//! The commands. Each module has an argument type and a `run` function that returns the output.
//!
//! To add a command, add its module, a variant of `Command` in `args.rs`, its arms in `dispatch.rs`, and its name to a
//! group in `help.rs`.

pub(crate) mod calibrate;
pub(crate) mod canary;
pub(crate) mod catalog;
mod change_args;
pub(crate) mod check;
pub(crate) mod codes;
pub(crate) mod copy;
pub(crate) mod corpus;
pub(crate) mod drift;
pub(crate) mod explain;
pub(crate) mod explore;
mod fleet_args;
#[cfg(feature = "guest")]
pub(crate) mod guest;
mod health_args;
pub(crate) mod manual;
mod operator_args;
mod operator_commands;
pub(crate) mod probe;
pub(crate) mod programs;
mod real_control_plane;
pub(crate) mod rehearse;
pub(crate) mod replay;
pub(crate) mod rules;
mod scenario_input;
pub(crate) mod serve;
pub(crate) mod simulate;
pub(crate) mod steps;
mod time_limit;
pub(crate) mod trial;
pub(crate) mod up;
mod upgrade_args;
pub(crate) mod workflow;
