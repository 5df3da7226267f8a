//! Upgrades real clusters, and compares what happens with what `seaworthy rehearse` predicted before.
//!
//! Each test takes several minutes and needs root, so only `cargo xtask upgrades` runs them.

#![expect(clippy::print_stdout, reason = "the tests print their tables and the durations of their steps")]

mod cluster;
mod comparison;
mod in_place;
mod live;
mod outcome;
mod prediction;
mod replacement;
mod traffic;
mod workloads;
