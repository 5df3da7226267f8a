//! The DNS server of EKS Auto Mode, which is a process on each node (EKS User Guide, "Use Network Policies with EKS Auto Mode").

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use object::Value;
use view::View;
use view::provider::has_own_dns;

use super::Access;
use super::server::{PORT, services};
use crate::policies::cidr::is_in_block;

/// A DNS server that has only the address of the DNS Service.
#[derive(Clone, Copy)]
pub(crate) struct NodeDns {
    address: Option<IpAddr>,
    pub(super) has_service: bool,
    is_on_all_nodes: bool,
}

impl NodeDns {
    /// Returns the server if any node has one.
    pub(super) fn of(view: &View) -> Option<Self> {
        // Without the nodes, the usual pods are assumed, so this is no gap.
        let view = &view.recording();
        if !view.list("nodes").any(has_own_dns) {
            return None;
        }

        // The API server has the first address of the Service range, and DNS has the tenth.
        let api = view.get("services", "default", "kubernetes");
        let first = api.and_then(|service| service["spec"]["clusterIP"].str().parse::<IpAddr>().ok());
        let address = first.map(|first| match first {
            IpAddr::V4(first) => IpAddr::V4(Ipv4Addr::from_bits(first.to_bits().saturating_add(9))),
            IpAddr::V6(first) => IpAddr::V6(Ipv6Addr::from_bits(first.to_bits().saturating_add(9))),
        });
        let address = address.or_else(|| services(view).next()?["spec"]["clusterIP"].str().parse().ok());

        Some(Self {
            address,
            has_service: services(view).next().is_some(),
            is_on_all_nodes: view.list("nodes").all(has_own_dns),
        })
    }

    /// Returns whether a pod queries this server. Only those on other nodes use the DNS pods ("CoreDNS considerations").
    pub(super) fn serves(self, view: &View, spec: &Value) -> bool {
        self.is_on_all_nodes
            || !self.has_service
            || view.recording().get("nodes", "", spec["nodeName"].str()).is_some_and(has_own_dns)
    }

    /// Evaluates an egress rule of a NetworkPolicy. Only pods have named ports.
    pub(super) fn access(self, rule: &Value) -> Access {
        let has_port = |protocol: &str| {
            let is_dns = |entry: &Value| {
                let is_in_range = |first: i64| (first..=entry["endPort"].int().max(first)).contains(&PORT);
                entry["protocol"].as_str().unwrap_or("TCP") == protocol
                    && (entry["port"].is_null() || entry["port"].as_i64().is_some_and(is_in_range))
            };
            rule["ports"].is_empty() || rule["ports"].items().iter().any(is_dns)
        };

        let has_address = rule["to"].items().iter().filter_map(|peer| peer.get("ipBlock")).any(|block| {
            self.address
                .is_none_or(|address| is_in_block(block["cidr"].str(), block["except"].items(), address))
        });
        Access::of(has_port("UDP"), has_port("TCP"), rule["to"].is_empty() || has_address)
    }
}

impl fmt::Display for NodeDns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the DNS server of EKS Auto Mode, which is no pod and needs an ipBlock")?;
        match self.address {
            Some(address) => write!(f, " with {address}"),
            None => Ok(()),
        }
    }
}
