//! Tests of the `seaworthy` binary against real servers, clients and tools.
//!
//! They are all marked `#[ignore]`, so only `cargo xtask test` runs them. [`tools`] finds or installs what a test needs.

mod access;
mod action;
mod bug_reports;
mod calibrate;
mod catalog;
mod charts;
mod checkouts;
mod clients;
mod cluster_workflows;
mod control_plane;
mod differential;
mod dist;
mod fixes;
mod fleet_examples;
mod generated_workloads;
mod git;
mod go_operators;
mod in_cluster;
mod incidents;
mod kubectl;
mod manual;
mod masking;
mod operator_health;
mod operator_search;
mod pod_programs;
mod probe;
mod real_cluster;
mod real_control_plane;
mod real_run;
mod real_upgrade;
mod repository_units;
mod revisions;
mod scheduler;
mod servers;
mod stages;
mod tools;
mod unanswered_requests;
mod usage;
mod workflow;
