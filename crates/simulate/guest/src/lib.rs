//! Runs real controllers, compiled to WebAssembly, as processes of the simulation.
//!
//! [`go`] and [`kubernetes`] build the programs, and a [`Library`] finds and loads them. A [`Guest`] is a
//! module whose functions are compiled on demand, a [`Template`] starts and snapshots its instances, a
//! [`Container`] is its environment, and a [`LoadedProgram`] is what `controlplane` runs as a process,
//! or a [`PodProgram`] in each container that it plays.
//! wasmtime executes the code, with fuel metering and without threads.
//!
//! A guest runs until Go's scheduler has nothing left to do and calls `poll_oneoff`. None of its functions is
//! on the stack between two steps, so the kernel needs no second stack, and copying its memory copies the
//! program. The virtual time for its instructions passes afterwards, and each message is delivered at the
//! time it was sent.
//!
//! When runs share a prefix, a guest executes its steps in that prefix at most twice. Later runs get the recorded
//! output, and continue from a snapshot. The models always run. A test compares this with runs that share nothing.
//!
//! # Invariants
//!
//! - A guest sees only the kernel's clocks, entropy from the seed, and messages. The same messages at the
//!   same times produce the same guest.
//! - Compiled code is loaded from the user's cache only if it was produced there from the same bytes by the
//!   same compiler. Loading it is the only unsafe code in this crate.
//! - Which parts were compiled, when, and at which tier does not affect a run: a call always consumes the
//!   same fuel.
//! - The crate knows nothing of scenarios, faults or properties. A fault affects a guest as it affects a
//!   model, on the way to the API server.
//!
//! `docs/simulation/go-operators.md` is the user documentation.

mod cache;
mod code;
mod container;
mod error;
mod failed_tests;
mod files;
mod frames;
pub mod go;
mod host;
mod instance;
pub mod kubernetes;
mod library;
mod module;
mod parts;
mod pod;
mod process;
mod recording;
mod sockets;
mod wasi_files;

pub use container::Container;
pub use error::{StartError, WasmError};
pub use frames::{GuestMessage, HostMessage, MalformedMessage};
pub use instance::{Limits, RunningGuest, Snapshot, Step, Template, Termination};
pub use library::{Library, LibraryError};
pub use module::{Guest, ModuleError};
pub use pod::PodProgram;
pub use process::LoadedProgram;
