//! Calico policies and AdminNetworkPolicies that may allow DNS although a NetworkPolicy does not.
//!
//! Only their Allow rules are read, without their order. They therefore excuse a finding, and never cause one.

use object::{ObjectExt, Value};

use super::server::{PORT, Server};
use crate::policies::other_kinds::{ADMIN, CALICO, CALICO_IN_FILES, admin_peer_matches};

pub(crate) const RESOURCES: [&str; 5] = [ADMIN, CALICO[0], CALICO[1], CALICO_IN_FILES[0], CALICO_IN_FILES[1]];

/// Returns whether a policy has an Allow rule for DNS.
pub(super) fn allows(policy: &Value, servers: &[Server<'_>]) -> bool {
    let mut rules = policy["spec"]["egress"].items().iter().filter(|rule| rule["action"] == "Allow");
    let allows = if is_admin(policy) { admin_rule_allows } else { calico_rule_allows };
    rules.any(|rule| servers.iter().any(|server| allows(rule, server)))
}

fn is_admin(policy: &Value) -> bool {
    policy.kind() == "AdminNetworkPolicy"
}

fn admin_rule_allows(rule: &Value, server: &Server<'_>) -> bool {
    let is_dns = |port: &Value| {
        let number = &port["portNumber"];
        let range = &port["portRange"];
        number["protocol"] == "UDP" && server.listens_on(&number["port"], &Value::Null)
            || range["protocol"] == "UDP" && server.listens_on(&range["start"], &range["end"])
            || port["namedPort"].as_str().is_some_and(|name| server.port_name == Some(name))
    };
    let ports = rule["ports"].items();
    let is_server = |peer: &Value| {
        admin_peer_matches(peer, &server.endpoint) || !ports.is_empty() && !peer["networks"].is_empty()
    };
    (ports.is_empty() || ports.iter().any(is_dns)) && rule["to"].items().iter().any(is_server)
}

/// A rule allows DNS if it names the port, if its destination mentions DNS, or if it has no destination.
fn calico_rule_allows(rule: &Value, server: &Server<'_>) -> bool {
    let is_dns = |port: &Value| match port.str().split_once(':') {
        Some((first, last)) => {
            first.parse().is_ok_and(|first: i64| first <= PORT)
                && last.parse().is_ok_and(|last: i64| PORT <= last)
        }
        None => server.listens_on(port, &Value::Null),
    };
    let protocol = &rule["protocol"];
    let destination = &rule["destination"];
    let is_udp = protocol.is_null() || *protocol == "UDP" || protocol.int() == UDP_NUMBER;
    let text = object::json::to_string(destination);
    let is_wide =
        ["dns", server.endpoint.namespace, "all()", "0.0.0.0/0"].iter().any(|word| text.contains(word));
    is_udp
        && match destination["ports"].items() {
            [] => destination.is_empty() || is_wide,
            ports => ports.iter().any(is_dns),
        }
}

/// The IP protocol number of UDP.
const UDP_NUMBER: i64 = 17;
