//! Tests an upgrade and its rollback on a real etcd, kube-apiserver and kube-controller-manager.
//!
//! [`Binaries::find`] selects the binaries of each version. [`rehearse()`] starts the old version on this machine, loads a copy
//! of the cluster, and waits until the controllers have settled. It then swaps in each newer version, and swaps back. The
//! result is one report chapter for the loaded copy and one for each swap. Their ids start with `real-control-plane`.
//! [`LocalApiServer`] starts only etcd and one API server, for measurements, and [`LocalControlPlane`] starts any
//! processes that a scenario needs.
//!
//! # Invariants
//!
//! - The processes connect only to each other. They get no address, file name or environment variable from the cluster or
//!   from this process, and no object that makes an API server call another server. The API servers of a scenario may have such
//!   objects, so they can dial only a socket in their own directory.
//! - Only this user can reach the processes: etcd listens in a private directory, and the API server requires a random token.
//! - The processes and their directory end with this process, however it ends.
//! - A version is only blamed for what differs from the settled state under the previous version.
//! - This crate uses no table of known differences between versions, and no simulator.

mod api;
mod binaries;
mod compare;
mod components;
mod controllers;
mod dry_run;
mod error;
mod flags;
mod http2;
mod load;
mod local;
mod prepare;
mod processes;
mod rehearsal;
mod scenarios;
mod version;

pub use binaries::{Binaries, BinariesError, ServerBinaries};
pub use components::{Binary, ComponentBinaries};
pub use error::ControlPlaneError;
pub use http2::{Http2Connection, handshake};
pub use local::LocalApiServer;
pub use processes::Process;
pub use rehearsal::{OBJECTS_MAX, rehearse};
pub use scenarios::LocalControlPlane;
pub use version::{InvalidVersion, StartingVersion, Version};
