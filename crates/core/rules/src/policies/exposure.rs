//! Whether NetworkPolicies let an unknown client reach a port of a pod.

use object::{ObjectExt, Value};

use super::network_policy::{Answer, HOST_NETWORK, allows_port};
use super::{Direction, Peer, Policies};

pub(crate) enum Exposure<'a> {
    Open,
    /// No rule allows the port. Has the policy in which such a rule belongs.
    Closed(&'a Value),
    /// Has the reason, as a lowercase fragment.
    NotVerified(String),
}

impl<'a> Policies<'a> {
    pub(crate) fn exposure(&self, pod: &Peer<'a>, port: i64, protocol: &str) -> Exposure<'a> {
        if let Some(reason) = self.overruling(&[pod]) {
            return Exposure::NotVerified(reason);
        }

        let endpoint = pod.endpoint(self.view);
        let mut policies = self.candidates(pod);
        policies.retain(|policy| Direction::Ingress.isolates(policy, &endpoint) != Answer::No);
        if policies.is_empty() {
            return Exposure::Open;
        }

        let rules_for_port = |policy: &'a Value| {
            let rules = policy["spec"]["ingress"].items().iter();
            rules.filter(|rule| allows_port(rule, pod.spec, port, protocol))
        };
        let isolating = Direction::Ingress.isolating(&endpoint, &policies);
        if isolating.iter().copied().flat_map(rules_for_port).any(|rule| rule["from"].is_empty()) {
            return Exposure::Open;
        }

        let allowing = policies.iter().copied().find(|&policy| rules_for_port(policy).next().is_some());
        match (allowing, isolating.first()) {
            _ if pod.has_host_network() => Exposure::NotVerified(HOST_NETWORK.to_owned()),
            (None, Some(policy)) => Exposure::Closed(policy),
            _ => Exposure::NotVerified(format!(
                "NetworkPolicy {} may allow only some clients, and the objects do not show where this traffic comes from",
                allowing.unwrap_or(policies[0]).full_name()
            )),
        }
    }
}
