//! Running pods that share an IP address (kubernetes#51322).

use std::net::IpAddr;

use object::{ObjectExt, OrderBy, Value};
use report::{Evidence, ObjectRef};

use super::NODE_GRACE;
use crate::codes;
use crate::container::{Container, containers};
use crate::context::CheckContext;
use crate::format::listed;

pub(super) fn judge(context: &mut CheckContext<'_>, pods: &[&Value]) {
    let mut addresses: Vec<(IpAddr, &Value)> = Vec::new();
    for pod in pods.iter().filter(|pod| pod.phase() == "Running" && !pod["spec"]["hostNetwork"].bool()) {
        addresses.extend(pod["status"]["podIP"].str().parse().ok().map(|address| (address, *pod)));
    }
    addresses.order_by_key(|(address, _)| *address);

    for group in addresses.chunk_by(|one, other| one.0 == other.0).filter(|group| group.len() > 1) {
        let address = group[0].0.to_string();
        let holders: Vec<&Value> =
            group.iter().map(|(_, pod)| *pod).filter(|pod| holds_its_address(context, pod)).collect();
        let [first, others @ ..] = &holders[..] else { continue };

        // If different nodes have one address too, the addresses of the input are masked or made up.
        let host = &first["status"]["hostIP"];
        let is_masked = |other: &&Value| {
            !host.is_null() && other["status"]["hostIP"] == *host && other.node_name() != first.node_name()
        };
        if others.is_empty() || others.iter().any(is_masked) {
            continue;
        }

        let named = |pod: &&Value| format!("pod {} on node {}", pod.full_name(), pod.node_name());
        let others: Vec<String> = others.iter().map(named).collect();
        let title = format!("IP address {address} is also that of {}", listed(&others));

        let finding = context
            .finding(codes::POD_IP_DUPLICATE, first, title)
            .about(["IP address", &address])
            .affecting(holders.iter().map(|pod| ObjectRef::of(pod)))
            .evidence(Evidence::new("/status/podIP", &address).expected("an address of its own"));
        context.report(finding);
    }
}

/// An address is reused once its pod has stopped, and the status of that pod may not show it yet.
fn holds_its_address(context: &CheckContext<'_>, pod: &Value) -> bool {
    let grace = context.duration(&NODE_GRACE);
    let is_settled = |container: &Container<'_>| {
        container.is_running() && !context.since(container.running_since()).is_within(grace)
    };
    let is_status_current =
        context.view().count("nodes") == 0 || context.indexes().is_ready_node(pod.node_name());

    // The pods of a virtual kubelet or of a sandbox on the host may have the address of their node.
    is_status_current
        && !pod.is_deleting()
        && pod["status"]["podIP"] != pod["status"]["hostIP"]
        && containers(pod).iter().any(is_settled)
}
