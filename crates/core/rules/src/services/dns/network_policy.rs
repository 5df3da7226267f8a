//! The egress rules of a NetworkPolicy (kubernetes.io, "Network Policies").

use object::{ObjectExt, Value};

use super::policies::Access;
use super::server::Server;

/// Returns the best access to a DNS server that a policy gives to the pods that it selects, such as `client`.
pub(super) fn access(policy: &Value, client: &Value, server: &Server<'_>) -> Access {
    let of_rule = |rule: &Value| {
        let ports = rule["ports"].items();
        let has_port = |protocol: &str| {
            // A port without a protocol is TCP.
            let mut ports =
                ports.iter().filter(|port| port["protocol"].as_str().unwrap_or("TCP") == protocol);
            ports.any(|port| port["port"].is_null() || server.listens_on(&port["port"], &port["endPort"]))
        };
        let is_for_dns = !ports.is_empty();
        let is_server = |peer: &Value| {
            let block = &peer["ipBlock"];
            let namespaces = &peer["namespaceSelector"];
            if !block.is_null() {
                return server.may_be_in(block["cidr"].str(), block["except"].items(), client, is_for_dns);
            }
            // A rule for the DNS port knows the labels of the DNS pods better than an assumption does.
            let pods = if server.is_assumed && is_for_dns { &Value::Null } else { &peer["podSelector"] };
            (!namespaces.is_null() || policy.namespace() == server.endpoint.namespace)
                && server.endpoint.may_match(namespaces, pods)
        };
        let peers = rule["to"].items();
        let reaches = peers.is_empty() || peers.iter().any(is_server);
        Access::of(ports.is_empty() || has_port("UDP"), has_port("TCP"), reaches)
    };
    policy["spec"]["egress"].items().iter().map(of_rule).max().unwrap_or(Access::NoPort)
}
