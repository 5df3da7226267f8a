//! The data plane: everything between a request and a container.
//!
//! Ingress controllers, node proxies and cluster DNS each watch Ingresses, Services and EndpointSlices, and
//! program them with their own lag. A request is routed by the programmed state, not by etcd, and ends at a
//! container whose state only its kubelet knows. [`Cluster::get`](crate::Cluster::get),
//! [`Cluster::connect`](crate::Cluster::connect) and [`Cluster::resolve`](crate::Cluster::resolve) report at
//! any time how a request would end, and why.
//!
//! It must never read etcd: all it knows arrived in a message or is local to a node.

mod agent;
mod backends;
mod query;
mod reach;
mod resolve;
mod response;
mod route;
mod sockets;
mod table;

pub use resolve::Resolution;
pub use response::{Backend, Hop, Reachability, RouteResult, RouteStatus};
pub use sockets::{ListeningContainer, Socket, Sockets};

pub(crate) use agent::{Role, run};
pub(crate) use backends::of_service;
pub(crate) use resolve::addresses_of;

use object::Text;
use std::collections::BTreeMap;
use table::Table;

/// Which data plane components run. None do by default, because most scenarios need none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DataPlaneConfig {
    /// Ingress controllers behind one load balancer.
    pub ingress_controllers: usize,
    /// Whether every node has a proxy that programs Services.
    pub node_proxies: bool,
    /// DNS servers of the cluster.
    pub dns_servers: usize,
}

impl DataPlaneConfig {
    /// Returns one Ingress controller, a proxy on each node and one DNS server.
    pub fn whole() -> Self {
        Self { ingress_controllers: 1, node_proxies: true, dns_servers: 1 }
    }
}

/// The programmed state of all agents, and the listening containers.
#[derive(Default)]
pub struct DataPlane {
    pub sockets: Sockets,
    /// What each agent programmed last, by the name of its process.
    tables: BTreeMap<Text, Table>,
}
