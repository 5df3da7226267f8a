//! Repeats a simulated run on real Kubernetes binaries (`--control-plane real`), and compares the two results.
//!
//! The simulator still runs the steps, faults, kubelets and properties, but in real time. etcd, the API servers, the
//! controller managers, the schedulers and operators are native processes. Each of the clients among them connects to its
//! own proxy, from which its requests cross the simulated network, where the faults are, to a real API server.
//!
//! [`RealRun::prepare`] finds the binaries, and [`RealRun::confirm`] returns a [`Confirmation`]. The module [`external`]
//! instead runs an operator with its own test, and has its own invariants.
//!
//! # Invariants
//!
//! - No kubeconfig is read, and the processes get no address except those of each other, on loopback.
//! - Every process ends with this one, however it ends.
//! - A run is bounded in time, in objects and in clients. Anything else is refused before it starts.
//! - A result is only confirmed if the real run did what the simulated one did. A run that cannot is "not possible".
//! - A failure is only confirmed if a real control run has ruled out the rest of the scenario as its cause.

mod clock;
mod confirmation;
mod error;
mod etcd;
mod etcd_proxy;
pub mod external;
mod listener;
mod logs;
mod native;
mod obstacles;
mod output;
mod plan;
mod proxy;
mod run;
mod served;
mod servers;
mod storage;
mod webhooks;

pub use confirmation::{Conclusion, Confirmation};
pub use error::PrepareError;
pub use plan::Options;
pub use run::RealRun;
