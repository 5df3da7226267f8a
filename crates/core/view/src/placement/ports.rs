//! Host ports (`nodeports`).

use super::profile::{Behavior, Profile};
use object::Value;

const ANY_ADDRESS: &str = "0.0.0.0";

pub(super) struct HostPort<'a> {
    address: &'a str,
    protocol: &'a str,
    port: i64,
    is_of_sidecar: bool,
}

impl HostPort<'_> {
    fn overlaps(&self, other: &HostPort<'_>) -> bool {
        let shares_address =
            self.address == other.address || [self.address, other.address].contains(&ANY_ADDRESS);
        self.port == other.port && self.protocol == other.protocol && shares_address
    }
}

/// Returns the host ports of a pod's containers and sidecars. Other init containers hold none for long.
pub(super) fn host_ports(pod: &Value) -> impl Iterator<Item = HostPort<'_>> {
    let containers = pod["spec"]["containers"].items().iter().map(|container| (container, false));
    let sidecars =
        pod["spec"]["initContainers"].items().iter().filter(|init| init["restartPolicy"] == "Always");

    containers.chain(sidecars.map(|sidecar| (sidecar, true))).flat_map(|(container, is_of_sidecar)| {
        let ports = container["ports"].items().iter().filter(|port| port["hostPort"].int() > 0);
        ports.map(move |port| HostPort {
            address: port["hostIP"].as_str().filter(|ip| !ip.is_empty()).unwrap_or(ANY_ADDRESS),
            protocol: port["protocol"].as_str().unwrap_or("TCP"),
            port: port["hostPort"].int(),
            is_of_sidecar,
        })
    })
}

/// Returns the first of a pod's host ports that conflicts with a `wanted` one.
pub(super) fn used_port(pod: &Value, wanted: &[HostPort<'_>], profile: &Profile) -> Option<i64> {
    let conflicting = host_ports(pod).find(|used| {
        let mut overlapping = wanted.iter().filter(|port| port.overlaps(used));
        overlapping
            .any(|port| !(port.is_of_sidecar || used.is_of_sidecar) || profile.has(Behavior::SidecarPorts))
    });
    conflicting.map(|used| used.port)
}

/// Returns whether a pod's host ports conflict with those of other pods.
pub fn ports_clash<'a>(pod: &Value, mut others: impl Iterator<Item = &'a Value>, profile: &Profile) -> bool {
    let wanted: Vec<HostPort<'_>> = host_ports(pod).collect();
    !wanted.is_empty() && others.any(|other| used_port(other, &wanted, profile).is_some())
}
