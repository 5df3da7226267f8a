//! The simulated cluster behind HTTPS, in real time: unmodified clients talk to it as to any other.
//!
//! One thread owns the simulation ([`Speed`] says how its time goes); the connections have threads of their own, which
//! read requests and write answers out. Between them travel messages.
//!
//! ```no_run
//! use controlplane::{Cluster, ClusterConfig};
//! use schema::KubernetesVersion;
//! use sim_server::{Options, Served};
//!
//! # fn main() -> Result<(), sim_server::ServeError> {
//! let make = || Ok(Cluster::new(ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(1)))?);
//! let served = Served::start(Options::default(), make)?;
//! println!("listening on {}", served.address());
//! served.until_stopped()
//! # }
//! ```
//!
//! This crate must never know what the API means: what a request does is decided by `apiserver`, inside the simulation.

mod authority;
mod body;
mod connections;
mod create;
mod engine;
mod events;
mod frontend;
mod pace;
mod server;
mod state;
mod tokens;
mod webhooks;
mod websocket;

pub use authority::{Authority, AuthorityError};
pub use create::NotCreated;
pub use pace::{NoSpeed, Speed};
pub use server::{Options, ServeError, Served, Stopper};
pub use state::{Kept, StateError, StateFolder};
pub use tokens::{TokenFileError, generate_token, parse_tokens};
