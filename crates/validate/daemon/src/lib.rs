//! Runs that nobody starts by hand.
//!
//! A task is a command of Seaworthy with a schedule, triggers or both. The [`Engine`] moves work along one line, and each move
//! is one transaction of the [`Store`]:
//!
//! ```text
//! list, watch → record → event ─┬→ queued run → run → findings → notification
//!                      schedule ┘
//! ```
//!
//! All it needs of the world is behind [`Platform`], so the same engine runs on a machine ([`serve`]) and in the simulation.
//!
//! This crate must never judge a cluster: it starts commands and keeps what their reports say.

mod engine;
mod events;
mod history;
mod log;
mod metrics;
mod notify;
mod platform;
pub mod publish;
mod queue;
mod runner;
mod schedule;
mod server;
mod store;
mod task;
mod testkube;
mod trigger;
mod upgrade;
mod watch;
mod web;

pub use engine::Engine;
pub use platform::{ClusterError, Platform, RunSpec, WatchStream};
pub use runner::RunError;
pub use server::{ServeError, ServeOptions, StateError, serve, token_file};
pub use store::{Store, StoreError};
pub use task::{CallbackError, Config, ParseContext};
pub use testkube::TestkubeOptions;
