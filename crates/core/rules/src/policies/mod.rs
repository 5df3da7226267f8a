//! Whether network policies let one pod connect to another.
//!
//! Only NetworkPolicies are evaluated, except for [`dns`]. A connection is blocked only if that holds whatever the view does
//! not show.

mod cidr;
mod cilium;
pub(crate) mod dns;
mod exposure;
pub mod isolation;
mod labels;
mod network_policy;
pub(crate) mod other_kinds;
mod suggestion;

use std::cell::OnceCell;
use std::collections::BTreeMap;

use object::{ObjectExt, OrderBy, Value};
use view::View;

pub(crate) use exposure::Exposure;
use labels::Endpoint;
use network_policy::{Answer, Connection};
use other_kinds::{ADMIN, CALICO, CALICO_IN_FILES, CILIUM, ISTIO};

pub(crate) const NETWORK_POLICIES: &str = "networkpolicies.networking.k8s.io";

/// The policies to read from a cluster.
pub(crate) const RESOURCES: [&str; 11] = [
    NETWORK_POLICIES,
    ADMIN,
    "baselineadminnetworkpolicies.policy.networking.k8s.io",
    "clusternetworkpolicies.policy.networking.k8s.io",
    CILIUM[0],
    CILIUM[1],
    CALICO[0],
    CALICO[1],
    "clusternetworkpolicies.crd.antrea.io",
    "networkpolicies.crd.antrea.io",
    ISTIO,
];

/// A pod or pod template at one end of a connection.
#[derive(Clone, Copy)]
pub(crate) struct Peer<'a> {
    pub(crate) namespace: &'a str,
    pub(crate) labels: &'a Value,
    /// The pod's spec.
    pub(crate) spec: &'a Value,
    /// `None` for a template.
    pub(crate) ip: Option<&'a str>,
}

impl<'a> Peer<'a> {
    fn endpoint(&self, view: &'a View) -> Endpoint<'a> {
        let mut endpoint = Endpoint::new(view, self.namespace, self.labels.clone());
        endpoint.is_template = self.ip.is_none();
        endpoint
    }

    fn has_host_network(&self) -> bool {
        self.spec["hostNetwork"].bool()
    }
}

pub(crate) enum Verdict<'a> {
    Allowed,
    /// Has one entry for each direction that blocks, egress first.
    Blocked(Vec<Block<'a>>),
    /// Has the reason, as a lowercase fragment.
    NotVerified(String),
}

pub(crate) struct Block<'a> {
    pub(crate) direction: Direction,
    /// The policies that isolate the pod, from the most specific to one that denies everything. Never empty.
    pub(crate) policies: Vec<&'a Value>,
    /// The rule that would allow the connection in any of these policies, as one line of YAML.
    pub(crate) rule: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    Ingress,
    Egress,
}

impl Direction {
    /// Returns the field of a policy's spec that has the rules.
    pub(crate) fn field(self) -> &'static str {
        match self {
            Self::Ingress => "ingress",
            Self::Egress => "egress",
        }
    }

    /// Returns the field of a rule that has the peers.
    fn peers_field(self) -> &'static str {
        match self {
            Self::Ingress => "from",
            Self::Egress => "to",
        }
    }

    /// Without `policyTypes`, a NetworkPolicy restricts ingress, and egress only if it has egress rules.
    pub(crate) fn is_restricted_by(self, policy: &Value) -> bool {
        match policy["spec"]["policyTypes"].items() {
            [] => self == Self::Ingress || !policy["spec"]["egress"].is_empty(),
            types => types.iter().any(|kind| kind.str().eq_ignore_ascii_case(self.field())),
        }
    }
}

/// Policies by the namespace whose pods they can select, which is "" for all.
type ByScope<'a> = BTreeMap<&'a str, Vec<&'a Value>>;

/// The policies of a view.
pub(crate) struct Policies<'a> {
    view: &'a View,
    /// The policies of other kinds, by resource. Each is listed only if a question depends on it.
    others: BTreeMap<&'a str, OnceCell<ByScope<'a>>>,
    /// NetworkPolicies by their namespace and one label that they require, or two empty strings if there is none.
    by_label: BTreeMap<(&'a str, &'a str, &'a str), Vec<&'a Value>>,
    is_dual_stack: bool,
    dns: OnceCell<dns::ClusterDns<'a>>,
}

impl<'a> Policies<'a> {
    pub(crate) fn of(view: &'a View) -> Self {
        let mut others = BTreeMap::new();
        for resource in RESOURCES.into_iter().chain(CALICO_IN_FILES) {
            others.insert(resource, OnceCell::new());
        }

        // The policies of a release share some labels, so each is filed under the one that is least used so far.
        let mut by_label: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for policy in view.list(NETWORK_POLICIES) {
            let required = policy["spec"]["podSelector"]["matchLabels"].entries();
            let of_templates = required.filter(|(key, _)| !labels::is_added(key.as_str()));
            let keys = of_templates.map(|(key, value)| (policy.namespace(), key.as_str(), value.str()));

            let key = keys.min_by_key(|key| by_label.get(key).map_or(0, Vec::len));
            by_label.entry(key.unwrap_or((policy.namespace(), "", ""))).or_default().push(policy);
        }

        let is_dual_stack =
            !by_label.is_empty() && view.list("pods").any(|pod| pod["status"]["podIPs"].items().len() > 1);

        Self { view, others, by_label, is_dual_stack, dns: OnceCell::new() }
    }

    /// Returns the NetworkPolicies that may select a pod, by name.
    fn candidates(&self, pod: &Peer<'a>) -> Vec<&'a Value> {
        let labels = pod.labels.entries().map(|(key, value)| (key.as_str(), value.str())).chain([("", "")]);
        let filed = labels.filter_map(|(key, value)| self.by_label.get(&(pod.namespace, key, value)));

        let mut policies: Vec<&Value> = filed.flatten().copied().collect();
        policies.order_by_key(|policy| policy.name());
        policies
    }

    /// Judges a connection to a port of the pod `to`. Policies apply after a Service has translated the port.
    pub(crate) fn evaluate(&self, from: &Peer<'a>, to: &Peer<'a>, port: i64, protocol: &str) -> Verdict<'a> {
        // A pod cannot block access to itself.
        let is_alike = from.namespace == to.namespace && from.labels == to.labels;
        if is_alike && from.ip.is_some() && from.ip == to.ip {
            return Verdict::Allowed;
        }

        if let Some(reason) = self.overruling(&[from, to]) {
            return Verdict::NotVerified(reason);
        }

        let mut blocks = Vec::new();
        let mut doubt = None;
        for (direction, subject, peer) in [(Direction::Egress, from, to), (Direction::Ingress, to, from)] {
            let connection = Connection {
                direction,
                subject: subject.endpoint(self.view),
                peer,
                peer_endpoint: peer.endpoint(self.view),
                server_spec: to.spec,
                port,
                protocol,
                is_dual_stack: self.is_dual_stack,
            };
            let policies = &self.candidates(subject);

            let answer = match self.unread(NETWORK_POLICIES, subject.namespace) {
                Some(reason) => Answer::Unknown(reason),
                None => connection.is_allowed(policies),
            };
            match answer {
                Answer::Yes => {}
                Answer::Unknown(reason) => doubt = doubt.or(Some(reason)),
                Answer::No if from.has_host_network() || to.has_host_network() => {
                    doubt = Some(network_policy::HOST_NETWORK.to_owned());
                }
                Answer::No if is_alike && from.ip.is_none() && from.spec == to.spec => {
                    doubt = Some(
                        "NetworkPolicies allow it only if the pod calls itself, and not another replica"
                            .to_owned(),
                    );
                }
                Answer::No => blocks.push(Block {
                    direction,
                    policies: direction.isolating(&connection.subject, policies),
                    rule: suggestion::rule(&connection),
                }),
            }
        }

        if !blocks.is_empty() {
            return Verdict::Blocked(blocks);
        }

        // Istio can only deny what the network allows.
        doubt.or_else(|| self.other_kind(ISTIO, to)).map_or(Verdict::Allowed, Verdict::NotVerified)
    }

    /// Returns why a policy of a kind that can both allow and deny may outweigh the NetworkPolicies of some pods.
    fn overruling(&self, pods: &[&Peer<'a>]) -> Option<String> {
        let others = RESOURCES.into_iter().chain(CALICO_IN_FILES);
        let mut others = others.filter(|resource| ![NETWORK_POLICIES, ISTIO].contains(resource));
        others.find_map(|resource| pods.iter().find_map(|pod| self.other_kind(resource, pod)))
    }

    /// Returns the policies of another kind that can select pods in a namespace.
    fn in_scope(&self, resource: &str, namespace: &str) -> impl Iterator<Item = &'a Value> {
        let by_scope = self.others[resource].get_or_init(|| {
            let mut by_scope = ByScope::new();
            for policy in self.view.list(resource) {
                by_scope.entry(other_kinds::scope(policy)).or_default().push(policy);
            }
            by_scope
        });

        by_scope.get(namespace).into_iter().chain(by_scope.get("")).flatten().copied()
    }

    /// Returns why policies of a kind that is not evaluated may apply to a pod.
    fn other_kind(&self, resource: &'a str, pod: &Peer<'a>) -> Option<String> {
        let mut policies = self.in_scope(resource, pod.namespace);
        let policy = policies.find(|policy| other_kinds::may_select(policy, &pod.endpoint(self.view)));

        policy
            .map(|policy| {
                format!("{} may apply, and its kind is not evaluated", other_kinds::describe(policy))
            })
            .or_else(|| self.unread(resource, pod.namespace))
    }

    /// Returns why policies may be missing. Files that omit a kind have none of it, but a denied request hides them.
    fn unread(&self, resource: &str, namespace: &str) -> Option<String> {
        let unread = self.view.readable_in(resource, namespace).err()?;
        if unread.cause == view::UnreadCause::OtherNamespace {
            return Some(format!("the policies of namespace {namespace} were not read"));
        }
        (!unread.is_not_given || unread.is_forbidden()).then(|| unread.to_string())
    }
}
