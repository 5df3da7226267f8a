//! The stages that `check`, `rehearse` and `trial` share.
//!
//! A [`Pipeline`] loads a cluster, selects what to report on, runs a job, applies the waivers, compares the findings
//! with a baseline and publishes the report. The commands differ only in their [`Job`]: [`check::Checks`],
//! [`upgrade::Rehearsal`] or [`trial::Trial`].
//!
//! [`copies`], [`corpus`], [`mod@drift`], [`search`], [`steps_file`] and [`user_tests`] do the work of other commands,
//! without those stages.
//!
//! # Invariants
//!
//! - A stage that leaves something out records a [`report::Gap`].
//! - Rules and simulations see every object that was loaded. A selection only filters their findings.
//! - This crate neither parses arguments nor prints. It reaches the user through a [`Frontend`].

mod accepted_gaps;
mod baseline;
pub mod change;
pub mod check;
pub mod clusters;
mod command_reports;
pub mod config;
mod confirm;
pub mod copies;
pub mod corpus;
pub mod demo;
pub mod drift;
mod dumps;
mod environments;
pub mod failure;
pub mod files;
pub mod fixes;
pub mod frontend;
pub mod input;
mod listed_objects;
mod load;
mod memory;
pub mod notify;
pub mod panics;
mod provider;
pub mod publish;
pub mod rbac;
mod repository;
pub mod rule_files;
pub mod search;
pub mod select;
mod stages;
pub mod steps_file;
pub mod trial;
mod unknown;
pub mod upgrade;
pub mod user_tests;
pub mod waivers;

pub use frontend::Frontend;
pub use stages::{Job, Options, Pipeline};
