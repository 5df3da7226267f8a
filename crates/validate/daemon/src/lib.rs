//! The server behind `seaworthy serve`, the publishing of a CronJob's results ([`publish`]), and notifications
//! ([`Receiver`]).
//!
//! A task is a Seaworthy command with a schedule, triggers or both. The [`Engine`] moves work through this
//! pipeline:
//!
//! ```text
//! list, watch → record → event ─┬→ queued run → run → findings → incidents → notification
//!                      schedule ┘
//! ```
//!
//! The engine reaches the outside world only through [`Platform`]. [`serve`] implements it with child
//! processes and a real cluster, and adds the web UI. The tests run the same engine under `simtest`. The Helm
//! chart is in `chart/`.
//!
//! # Invariants
//!
//! - Each step of the pipeline is one SQLite transaction in the [`Store`]. No in-memory state is needed after
//!   a restart.
//! - A watch never waits for a run, a condition or a receiver, and a list finds the changes that a watch has
//!   missed.
//! - The crate does not evaluate a cluster: it runs commands and stores their reports. It defines no CRDs,
//!   and caches no objects other than Testkube's.

pub mod backup;
pub mod cgroup;
pub mod codes;
mod engine;
mod events;
mod history;
mod incident;
mod log;
mod manual;
mod metrics;
mod notify;
mod platform;
mod previous;
pub mod publish;
mod queue;
mod results;
mod runner;
mod schedule;
mod server;
mod store;
mod task;
mod testkube;
mod timeline;
mod trends;
mod trigger;
mod upgrade;
mod watch;
mod web;

pub use engine::Engine;
pub use notify::{DeliveryError, InvalidReceiverUrl, Receiver, ReceiverKind, Reply};
pub use platform::{ClusterError, Platform, RunSpec, WatchStream};
pub use runner::RunError;
pub use server::{ServeError, ServeOptions, StateError, serve, token_file};
pub use store::{Store, StoreError};
pub use task::{CallbackError, Config, ParseContext};
pub use testkube::{TestkubeOptions, TriggerError, check_trigger};
pub use web::{PathPrefix, ProxyError, ProxySignIn, TrustedProxy, UserHeader};
