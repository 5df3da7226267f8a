//! The API server process: watch caches fed by one etcd watch, and the request handling of [`apiserver`]
//! driven by messages.

mod active_checks;
mod cache;
mod container_output;
#[cfg(test)]
mod conversion_tests;
mod crds;
mod driver;
mod external;
mod gating;
mod limits;
mod process;
mod session;
mod watcher;
mod webhook;

pub(crate) use gating::injected;
pub(crate) use process::ApiServer;
pub use process::{ServerConfig, run};
pub(crate) use session::Session;
pub use watcher::EVENTS_UNREAD_MAX;
