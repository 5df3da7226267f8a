//! Pods whose egress is restricted by a policy, and which no policy allows to query the cluster DNS.

use std::collections::BTreeSet;

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef};

use crate::codes;
use crate::context::CheckContext;
use crate::policies::dns::{Access, DnsBlock, other_policies};
use crate::policies::other_kinds::CILIUM;
use crate::policies::{Direction, NETWORK_POLICIES, Peer, Policies};

pub(in crate::services) fn judge(context: &mut CheckContext<'_>) {
    let pods = restrictable_pods(context);
    if pods.is_empty() {
        return;
    }

    let policies = Policies::of(context.view());
    let mut reported = BTreeSet::new();
    for pod in pods {
        let ip = Some(pod["status"]["podIP"].str());
        let client = Peer { namespace: pod.namespace(), labels: pod.labels(), spec: &pod["spec"], ip };
        let Some(block) = policies.dns_block(&client) else { continue };

        // The policy is part of the finding's identity, so its choice must not depend on its rules.
        let first = block.network_policies.iter().copied().min_by_key(|policy| policy.name());
        if let Some(policy) = first.or(block.cilium_policy)
            && reported.insert(ObjectRef::of(policy))
        {
            report(context, policy, pod, &block);
        }
    }
}

/// Returns the unfinished pods of the namespaces that have an egress policy, with one for each series of replicas.
fn restrictable_pods<'a>(context: &mut CheckContext<'a>) -> Vec<&'a Value> {
    let view = context.view();

    let mut namespaces = BTreeSet::new();
    for policy in view.list(NETWORK_POLICIES).filter(|policy| Direction::Egress.is_restricted_by(policy)) {
        let namespace = policy.namespace();
        let consequence =
            || format!("cannot check whether NetworkPolicies in namespace {namespace} block DNS");
        context.knows("pods", namespace, consequence);
        namespaces.insert(namespace);
    }
    namespaces
        .extend(CILIUM.iter().flat_map(|resource| view.list(*resource)).map(|policy| policy.namespace()));

    let mut pods: Vec<&Value> = if namespaces.contains("") {
        view.list("pods").collect()
    } else {
        namespaces.into_iter().flat_map(|namespace| view.list_in("pods", namespace)).collect()
    };

    pods.retain(|pod| !pod.is_finished());
    pods.dedup_by(|one, other| {
        let is_same = |field: &str| one["spec"][field] == other["spec"][field];
        one.namespace() == other.namespace()
            && one.labels() == other.labels()
            && ["hostNetwork", "dnsPolicy", "dnsConfig"].into_iter().all(is_same)
    });
    pods
}

fn report(context: &mut CheckContext<'_>, policy: &Value, pod: &Value, block: &DnsBlock<'_>) {
    let port = block.port;
    let server = block.on_nodes.map_or_else(|| "the pods of the cluster DNS".to_owned(), |it| it.to_string());

    let gap = match block.access {
        Access::OnlyTcp => format!("the egress rules allow port {port} only for TCP, but DNS uses UDP"),
        Access::OtherPeers => format!("no egress rule allows UDP port {port} to {server}"),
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
