//! Tests of the `seaworthy` binary. Only those in [`external`] need other servers or download anything.

#![cfg(unix)]

#[path = "../common/mod.rs"]
mod common;
#[path = "../external/mod.rs"]
mod external;

mod active;
mod add_ons;
mod any_version;
mod calls;
mod catalog;
mod causes;
mod change;
mod check;
mod checkouts;
mod codes;
mod completions;
mod config;
mod control_runs;
mod conventions;
mod copy;
mod coverage;
mod decisions;
mod diagnosis;
mod drift;
mod dump;
mod environments;
mod explain;
mod explore;
mod figures;
mod fixes;
mod fleets;
mod formats;
mod help;
mod impact;
mod inputs;
mod laws;
mod live_reads;
mod logging;
mod managed;
mod notify;
mod observed_load;
mod operator_commands;
mod operators;
mod overload;
mod probe;
mod probe_http;
mod probe_kafka;
mod probe_s3;
mod rbac;
mod reading_less;
mod reads;
mod real_control_plane;
mod real_run;
mod rule_files;
mod runbook;
mod safety;
mod sampling;
mod simulate;
mod simulated_rules;
mod steps;
mod summary;
mod support;
mod temporary_pods;
mod trial;
mod trial_flags;
mod up;
mod upgrade_data;
mod usage;
mod verdicts;
mod version;
mod waivers;
mod webhooks;
mod workflow;
mod workflow_commands;
