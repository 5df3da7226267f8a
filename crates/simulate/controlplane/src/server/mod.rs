//! The API server's processes: watch caches over one etcd watch, and the request machine of [`apiserver`] driven by
//! messages.

mod admit;
mod cache;
mod canary;
#[cfg(test)]
mod conversion_tests;
mod definitions;
mod driver;
mod output;
mod outside;
mod process;
mod watcher;
mod webhook;

pub use process::{ServerConfig, run};
pub use watcher::EVENTS_UNREAD_MAX;
