//! The rules of NetworkPolicies (kubernetes.io, "Network Policies"), in one direction of a connection.

use std::cmp::Reverse;
use std::net::IpAddr;

use object::{ObjectExt, OrderBy, Value};
use view::PodSpec;

use super::cidr::is_in_block;
use super::labels::{Endpoint, matches};
use super::{Direction, Peer};

pub(super) const HOST_NETWORK: &str =
    "the effect of NetworkPolicies on a pod with hostNetwork depends on the network plugin";

/// A truth value that may be unknown, for a reason. In this order, `min` is "and" and `max` is "or".
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Answer {
    No,
    Unknown(String),
    Yes,
}

impl Answer {
    fn of(known: Option<bool>, reason: impl FnOnce() -> String) -> Self {
        match known {
            Some(true) => Self::Yes,
            Some(false) => Self::No,
            None => Self::Unknown(reason()),
        }
    }
}

impl Direction {
    /// Returns the policies that isolate the pod. A new rule belongs in the first, where it affects the fewest pods.
    pub(super) fn isolating<'a>(self, subject: &Endpoint<'_>, policies: &[&'a Value]) -> Vec<&'a Value> {
        let mut policies = policies.to_vec();
        policies.retain(|policy| self.isolates(policy, subject) == Answer::Yes);

        policies.order_by_key(|policy| {
            let selector = &policy["spec"]["podSelector"];
            let terms =
                selector["matchLabels"].entries().count() + selector["matchExpressions"].items().len();
            (Reverse(terms), self.rules(policy).is_empty())
        });
        policies
    }

    fn rules(self, policy: &Value) -> &[Value] {
        policy["spec"][self.field()].items()
    }

    pub(super) fn isolates(self, policy: &Value, subject: &Endpoint<'_>) -> Answer {
        if !self.is_restricted_by(policy) {
            return Answer::No;
        }

        selects_pod(policy, &policy["spec"]["podSelector"], subject)
    }
}

/// A connection as the policies of one of its two pods see it.
pub(super) struct Connection<'a> {
    pub(super) direction: Direction,
    /// The pod whose policies apply: the client for egress, and the server for ingress.
    pub(super) subject: Endpoint<'a>,
    pub(super) peer: &'a Peer<'a>,
    pub(super) peer_endpoint: Endpoint<'a>,
    pub(super) server_spec: &'a Value,
    pub(super) port: i64,
    pub(super) protocol: &'a str,
    /// Whether the peer may also have an address of the other IP family.
    pub(super) is_dual_stack: bool,
}

impl Connection<'_> {
    /// A connection is allowed if no policy isolates the pod, or if a rule of any policy that does allows it.
    pub(super) fn is_allowed(&self, policies: &[&Value]) -> Answer {
        let mut is_isolated = Answer::No;
        let mut is_allowed = Answer::No;
        for policy in policies {
            let isolates = self.direction.isolates(policy, &self.subject);
            if isolates == Answer::No {
                continue;
            }

            let allows = self.direction.rules(policy).iter().map(|rule| self.rule_allows(policy, rule)).max();
            is_allowed = is_allowed.max(allows.unwrap_or(Answer::No).min(isolates.clone()));
            is_isolated = is_isolated.max(isolates);
        }

        match is_isolated {
            Answer::No => Answer::Yes,
            Answer::Yes => is_allowed,
            unknown @ Answer::Unknown(_) => is_allowed.max(unknown),
        }
    }

    fn rule_allows(&self, policy: &Value, rule: &Value) -> Answer {
        if self.matches_ports(rule) { self.matches_peers(policy, rule) } else { Answer::No }
    }

    pub(super) fn matches_ports(&self, rule: &Value) -> bool {
        allows_port(rule, self.server_spec, self.port, self.protocol)
    }

    /// A rule without peers matches all of them.
    pub(super) fn matches_peers(&self, policy: &Value, rule: &Value) -> Answer {
        let peers = rule[self.direction.peers_field()].items().iter();
        peers.map(|peer| self.has_peer(policy, peer)).max().unwrap_or(Answer::Yes)
    }

    fn has_peer(&self, policy: &Value, entry: &Value) -> Answer {
        if !entry["ipBlock"].is_null() {
            return Answer::of(self.is_in(&entry["ipBlock"]), || {
                format!(
                    "NetworkPolicy {} has an ipBlock, and the pod's IP address is unknown",
                    policy.full_name()
                )
            });
        }

        // Without a namespaceSelector, an entry selects pods in the policy's own namespace.
        let peer = &self.peer_endpoint;
        let is_in_namespace = match &entry["namespaceSelector"] {
            Value::Null => Some(peer.namespace == self.subject.namespace),
            selector => matches(selector, |key| peer.namespace_label(key)),
        };
        let is_in_namespace = Answer::of(is_in_namespace, || {
            let name = policy.full_name();
            format!(
                "NetworkPolicy {name} depends on the labels of namespace {}, which are unknown",
                peer.namespace
            )
        });

        // Most plugins see such a pod's traffic as that of its node, which no selector matches.
        let is_seen_as_pod =
            if self.peer.has_host_network() { Answer::Unknown(HOST_NETWORK.to_owned()) } else { Answer::Yes };

        is_in_namespace.min(selects_pod(policy, &entry["podSelector"], peer)).min(is_seen_as_pod)
    }

    /// Returns whether the peer is in an `ipBlock`, if that is known.
    fn is_in(&self, block: &Value) -> Option<bool> {
        let cidr = block["cidr"].str();
        let except = block["except"].items();
        let address = self.peer.ip.and_then(|ip| ip.parse::<IpAddr>().ok());

        match address.filter(|address| !self.is_dual_stack || address.is_ipv6() == cidr.contains(':')) {
            Some(address) => Some(is_in_block(cidr, except, address)),
            None if cidr == "0.0.0.0/0" && except.is_empty() => Some(true),
            // Rules for node-local DNS and metadata servers name link-local addresses, which pods do not have.
            None if cidr.starts_with("169.254.") => Some(false),
            None => None,
        }
    }
}

/// A rule without ports allows all of them.
pub(super) fn allows_port(rule: &Value, server_spec: &Value, number: i64, protocol: &str) -> bool {
    let ports = rule["ports"].items();
    ports.is_empty() || ports.iter().any(|entry| has_port(entry, server_spec, number, protocol))
}

fn has_port(entry: &Value, server_spec: &Value, number: i64, protocol: &str) -> bool {
    let has_protocol = |port: &Value| port["protocol"].as_str().unwrap_or("TCP") == protocol;
    let port = &entry["port"];
    if !has_protocol(entry) {
        return false;
    }

    if let Some(first) = port.as_i64() {
        return (first..=entry["endPort"].int().max(first)).contains(&number);
    }

    // In both directions, a name is that of a port of the server, which may belong to a sidecar.
    let containers = PodSpec::new(server_spec).long_running_containers();
    let mut declared = containers.flat_map(|container| container["ports"].items());

    port.is_null()
        || declared.any(|own| own["name"] == *port && own["containerPort"] == number && has_protocol(own))
}

fn selects_pod(policy: &Value, selector: &Value, pod: &Endpoint<'_>) -> Answer {
    Answer::of(matches(selector, |key| pod.label(key)), || {
        format!(
            "NetworkPolicy {} depends on a label that pods get only when they are created",
            policy.full_name()
        )
    })
}
