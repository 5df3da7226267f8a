//! Test support for all Seaworthy crates.
//!
//! - [`each_file`] runs data-driven tests from text files, and [`expect_file`] compares output with a
//!   snapshot.
//! - [`Cli`] runs a binary in an isolated environment, and [`HttpServer`] is a mock server.
//! - [`skip()`] and [`Unavailable`] report a test that cannot run, so that it does not count as passed.
//! - [`poll()`] waits for a condition. [`free_port`] and [`lock_cache_entry`] coordinate test processes.
//!
//! ```
//! let file = testkit::DataFile::parse("sum.txt", "add to=3\n4\n----\n7\n").unwrap();
//! file.check(|case| {
//!     let to: i64 = case.number("to").unwrap();
//!     let given: i64 = case.input.trim().parse().unwrap();
//!     format!("{}\n", to + given)
//! });
//! ```
//!
//! This crate depends on no other crate of the workspace, so all of them can use it. It is never part of the
//! product.

mod cache;
mod cli;
mod datadriven;
mod http;
mod paths;
mod poll;
mod random;
mod size;
mod skip;
mod test_dir;

pub use cache::{cache_directory, free_port, lock_cache_entry};
pub use cli::{Cli, RunOutput, RunningProcess};
pub use datadriven::{Case, DataFile, ParseError, each_file, each_text, expect_file, shows};
pub use http::{AcceptedConnection, Connection, HttpReply, HttpRequest, HttpServer};
pub use paths::{CratePath, binary, build_scratch, crate_directory, in_crate, in_workspace};
pub use poll::poll;
pub use random::Random;
pub use size::sweep;
pub use skip::{Unavailable, find_tool, skip, third_party_data, with_tools};
pub use test_dir::TestDir;
