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
//! All it needs of the world is behind [`Host`], so the same engine runs on a machine ([`serve`]) and in the simulation.
//!
//! This crate must never judge a cluster: it starts commands and keeps what their reports say.

mod children;
mod engine;
mod events;
mod history;
mod host;
mod machine;
mod metrics;
mod notify;
pub mod publish;
mod queue;
mod schedule;
mod store;
mod task;
mod testkube;
mod trigger;
mod upgrade;
mod watch;
mod web;

pub use engine::Engine;
pub use host::{Chunks, Host, Launch, Refused};
pub use machine::{Options, serve, token_file};
pub use store::Store;
pub use task::{Config, Surroundings};
pub use testkube::Testkube;
