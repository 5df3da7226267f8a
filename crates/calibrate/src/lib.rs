//! Measures a real kube-apiserver, and writes the costs of the simulator's capacity model (`seaworthy calibrate`).
//!
//! [`measure`] starts etcd and kube-apiserver on this machine, and derives a [`Profile`] from the CPU time of one kind of
//! request at a time. [`compare`] then overloads a new server with three mixed workloads that were not used for the profile,
//! simulates the same requests, and reports how the two differ.
//!
//! [`ObservedLoad`] derives the clients and objects of a scenario from the metrics or the audit log of a user's cluster.
//!
//! # Invariants
//!
//! - Requests go only to the server that this crate has started, on loopback. No kubeconfig is read.
//! - Every load is bounded in time and in its number of requests.
//! - Of an audit log, only counts, resource names and a short name of each client reach any output.

mod client;
mod cluster;
mod comparison;
mod observed;
mod profile;
mod workloads;

pub use comparison::compare;
pub use observed::{ObservedError, ObservedLoad};
pub use profile::{Profile, measure};

use real_control_plane::{ControlPlaneError, ServerBinaries};
use schema::KubernetesVersion;

/// What is measured.
pub struct Subject<'a> {
    pub binaries: &'a ServerBinaries,
    pub version: KubernetesVersion,
    /// The cores that the API server may use. etcd and the load generator need the others.
    pub cores: u32,
    /// Receives a description of each step.
    pub progress: &'a dyn Fn(&str),
}

#[derive(Debug, thiserror::Error)]
pub enum CalibrationError {
    #[error(transparent)]
    ControlPlane(#[from] ControlPlaneError),
    #[error("the connection to the local API server failed: {0}")]
    Connection(String),
    #[error("the local API server responded to {request} with status {code}: {message}")]
    Status { request: String, code: u16, message: String },
    #[error("the local API server does not report process_cpu_seconds_total")]
    NoCpuMetric,
    #[error(
        "the load generator fell {seconds:.1}s behind its schedule; stop other programs, or use fewer --cores"
    )]
    Behind { seconds: f64 },
    #[error("the workloads cannot be simulated: {0}")]
    Simulation(String),
}

type Result<T> = std::result::Result<T, CalibrationError>;
