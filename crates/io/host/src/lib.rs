//! Files and child processes, as every command uses them.
//!
//! This crate must never know what a file holds or why a program runs.

pub mod files;
pub mod process;
