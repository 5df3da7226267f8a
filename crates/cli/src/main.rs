//! The `seaworthy` binary: arguments, wiring and output.
//!
//! The flow is arguments ([`args`]) → one command ([`commands`]) → one report → output ([`output`]) → exit
//! code. Only this crate prints, installs the logger ([`logging`]) and builds a tokio runtime ([`runtime`]).
//! The libraries decide what is wrong with a cluster.
//!
//! Invariant: every error becomes a [`failure::Failure`] and is written as a report, so `--format json`
//! always produces JSON.

mod args;
mod baseline;
mod commands;
mod config;
mod console;
mod failure;
mod files;
mod help;
mod impersonation;
mod inputs;
mod logging;
mod memory;
mod notify;
mod output;
mod panics;
mod rule_files;
mod runtime;
mod sources;
mod waivers;

use std::process::ExitCode;

/// Simulations allocate many small objects, which mimalloc handles faster than the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    panics::install();
    match args::parse() {
        Ok((cli, matches)) => commands::run(&cli, &matches),
        Err(code) => code,
    }
}
