//! Pods whose egress is restricted by a policy, and which no policy allows to query the cluster DNS.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Selector, Value};
use report::{Evidence, ObjectRef};

use super::server::{self, PORT, Server};
use super::{cilium, network_policy, other_policies};
use crate::codes;
use crate::context::CheckContext;
use crate::policies::cilium::selects;
use crate::policies::labels::Endpoint;
use crate::policies::other_kinds::{CILIUM, may_select};
use crate::policies::{Direction, NETWORK_POLICIES};

/// How close an egress rule comes to allowing DNS, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Access {
    NoPort,
    /// UDP is allowed, but only to other destinations.
    OtherPeers,
    OnlyTcp,
    Allowed,
}

impl Access {
    pub(super) fn of(has_udp: bool, has_tcp: bool, reaches_server: bool) -> Self {
        match (has_udp, has_tcp, reaches_server) {
            (true, _, true) => Self::Allowed,
            (true, _, false) => Self::OtherPeers,
            (false, true, true) => Self::OnlyTcp,
            (false, ..) => Self::NoPort,
        }
    }
}

/// A pod that policies select. Policies are additive, so the best access of any of them applies.
struct Client<'a> {
    pod: &'a Value,
    /// The first policy that restricts the pod's egress.
    restricted_by: Option<&'a Value>,
    access: Access,
}

#[derive(Default)]
struct Clients<'a>(BTreeMap<(&'a str, &'a str), Client<'a>>);

impl<'a> Clients<'a> {
    fn add(&mut self, pod: &'a Value, restricted_by: Option<&'a Value>, access: Access) {
        let client =
            self.0.entry((pod.namespace(), pod.name())).or_insert(Client { pod, restricted_by, access });
        client.restricted_by = client.restricted_by.or(restricted_by);
        client.access = client.access.max(access);
    }
}

fn best(servers: &[Server<'_>], access: impl Fn(&Server<'_>) -> Access) -> Access {
    servers.iter().map(access).max().unwrap_or(Access::NoPort)
}

pub(in crate::services) fn judge(context: &mut CheckContext<'_>) {
    let view = context.view();
    let servers = server::all(context);
    let mut clients = Clients::default();

    for policy in view.list(NETWORK_POLICIES).filter(|policy| Direction::Egress.is_restricted_by(policy)) {
        let namespace = policy.namespace();
        let consequence =
            || format!("cannot check whether NetworkPolicies in namespace {namespace} block DNS");
        context.knows("pods", namespace, consequence);
        let Ok(selector) = Selector::from_label_selector(&policy["spec"]["podSelector"]) else { continue };
        let mut pods = context.indexes().pods(namespace, &selector);
        pods.retain(|pod| is_subject(pod));
        let Some(first) = pods.first() else { continue };
        let access = best(&servers, |server| network_policy::access(policy, first, server));
        for pod in pods {
            clients.add(pod, Some(policy), access);
        }
    }

    for policy in CILIUM.iter().flat_map(|resource| view.list(*resource)) {
        for spec in cilium::specs(policy) {
            let access = best(&servers, |server| cilium::access(policy, spec, server));
            let pods: Vec<&Value> = match policy.namespace() {
                "" => view.list("pods").collect(),
                namespace => view.list_in("pods", namespace).collect(),
            };
            for pod in pods.into_iter().filter(|pod| is_subject(pod)) {
                match selects(&spec["endpointSelector"], &Endpoint::of(view, pod)) {
                    Some(true) => clients.add(pod, cilium::restricts_egress(spec).then_some(policy), access),
                    None => clients.add(pod, None, access),
                    Some(false) => {}
                }
            }
        }
    }

    let others = other_policies::allowing(view, &servers);
    let mut reported = BTreeSet::new();
    for Client { pod, restricted_by, access } in clients.0.into_values() {
        let Some(policy) = restricted_by.filter(|_| !is_enough(access, pod)) else { continue };
        let endpoint = Endpoint::of(view, pod);
        if !others.iter().any(|other| may_select(other, &endpoint)) && reported.insert(ObjectRef::of(policy))
        {
            report(context, policy, pod, access, servers.first().map_or(PORT, |server| server.port));
        }
    }
}

/// Policies do not apply to the host network.
fn is_subject(pod: &Value) -> bool {
    !pod["spec"]["hostNetwork"].bool() && !pod.is_finished()
}

/// A pod may query other servers than the cluster DNS, or query over TCP.
fn is_enough(access: Access, pod: &Value) -> bool {
    let spec = &pod["spec"];
    let uses_tcp = spec["dnsConfig"]["options"].items().iter().any(|option| option["name"] == "use-vc");
    let has_other_servers =
        matches!(spec["dnsPolicy"].str(), "Default" | "None") || !spec["dnsConfig"]["nameservers"].is_empty();
    match access {
        Access::Allowed => true,
        Access::OnlyTcp => uses_tcp || has_other_servers,
        Access::OtherPeers => has_other_servers,
        Access::NoPort => false,
    }
}

fn report(context: &mut CheckContext<'_>, policy: &Value, pod: &Value, access: Access, port: i64) {
    let gap = match access {
        Access::OnlyTcp => format!("the egress rules allow port {port} only for TCP, but DNS uses UDP"),
        Access::OtherPeers => format!("no egress rule allows UDP port {port} to the pods of the cluster DNS"),
        _ => format!("no egress rule allows port {port}"),
    };
    let mut title = format!("blocks DNS for pod {}: {gap}", pod.full_name());
    let view = context.view();
    let resources = [NETWORK_POLICIES].into_iter().chain(CILIUM).chain(other_policies::RESOURCES);
    let mut unread = resources.filter_map(|resource| view.readable_in(resource, pod.namespace()).err());
    if let Some(unread) = unread.find(|unread| !unread.is_not_given) {
        title.push_str(&format!("; {} could not be read, and may allow DNS", unread.resource));
    }
    let expected = format!("an egress rule for port {port}");
    let evidence = if policy.kind() == "NetworkPolicy" {
        Evidence::new("/spec/policyTypes", "Egress")
    } else {
        Evidence::new("/spec/egress", "no rule for DNS")
    };
    context.report(
        context.finding(codes::POLICY_BLOCKS_NAMES, policy, title).evidence(evidence.expected(expected)),
    );
}
