//! The `seaworthy` binary: arguments, wiring and output.
//!
//! The flow is arguments ([`args`]) → one command ([`dispatch`]) → one report → output ([`output`]) → exit
//! code. Only this crate prints, installs the logger ([`logging`]) and builds a tokio runtime ([`runtime`]).
//! The libraries decide what is wrong with a cluster.
//!
//! Invariant: every error becomes a [`pipeline::failure::Failure`] and is written as a report, so `--format json`
//! always produces JSON.

mod args;
mod commands;
mod console;
mod dispatch;
mod flags;
mod frontend;
mod help;
mod image;
mod impersonation;
mod inputs;
mod logging;
mod matches;
mod outcome;
mod output;
mod runtime;
mod short_help;
mod show_values;
mod sources;
mod waivers;

use std::process::ExitCode;

/// Simulations allocate many small objects, which mimalloc handles faster than the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    pipeline::panics::install(console::print_stderr);
    match args::parse() {
        Ok((cli, matches)) => dispatch::run(&cli, &matches),
        Err(code) => code,
    }
}
