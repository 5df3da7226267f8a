//! The egress rules of Cilium's policies (docs.cilium.io, "Overview of Network Policy"). Deny rules are not evaluated.

use object::{ObjectExt, Value};

use super::Access;
use super::server::Server;
use crate::policies::cilium::{self, names_namespaces, selects};

/// Returns the rule sets of a policy that have egress rules for pods.
pub(super) fn specs(policy: &Value) -> impl Iterator<Item = &Value> {
    cilium::specs(policy).filter(|spec| !spec["egress"].is_empty())
}

/// Returns whether the pods that a rule set selects may use only the egress that some policy allows.
pub(super) fn restricts_egress(spec: &Value) -> bool {
    spec["enableDefaultDeny"]["egress"].as_bool() != Some(false)
}

/// Returns the best access to a DNS server that a rule set of a policy gives to the pods that it selects.
pub(super) fn access(policy: &Value, spec: &Value, server: &Server<'_>) -> Access {
    let of_rule = |rule: &Value| {
        let ports: Vec<&Value> = rule["toPorts"].items().iter().flat_map(|to| to["ports"].items()).collect();
        let has_port = |protocol: &str| {
            let is_protocol = |port: &&&Value| ["", "ANY", protocol].contains(&port["protocol"].str());
            let is_any = |port: &Value| port["port"].is_null() || port["port"] == "0";
            let mut ports = ports.iter().filter(is_protocol);
            ports.any(|port| is_any(port) || server.listens_on(&port["port"], &port["endPort"]))
        };
        let is_for_dns = !ports.is_empty();
        let is_server = |selector: &Value| {
            // In a namespaced policy, a selector that names no namespace matches in the policy's own.
            let is_in_scope =
                ["", server.endpoint.namespace].contains(&policy.namespace()) || names_namespaces(selector);
            is_in_scope
                && (server.is_assumed && is_for_dns || selects(selector, &server.endpoint) != Some(false))
        };
        let has = |field: &str| !rule[field].is_empty();
        // A rule for DNS may name a node-local server by its entity, address or Service.
        let is_indirect = ["toEntities", "toCIDR", "toCIDRSet", "toServices", "toNodes"].into_iter().any(has);
        let reaches = rule["toEndpoints"].items().iter().any(is_server)
            || rule["toEntities"].items().iter().any(|entity| matches!(entity.str(), "all" | "cluster"))
            || rule["toServices"].items().iter().any(|to| object::json::to_string(to).contains("dns"))
            || is_for_dns && (is_indirect || !has("toEndpoints") && !has("toFQDNs"));
        // An empty rule allows nothing.
        let has_udp = !rule.is_empty() && !has("icmps") && (ports.is_empty() || has_port("UDP"));
        Access::of(has_udp, has_port("TCP"), reaches)
    };
    spec["egress"].items().iter().map(of_rule).max().unwrap_or(Access::NoPort)
}
