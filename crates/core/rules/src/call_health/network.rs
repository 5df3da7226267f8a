//! Calls that a NetworkPolicy blocks.

use std::collections::BTreeSet;
use std::net::IpAddr;

use object::{ObjectExt, Selector, Value};
use report::{MissingRule, ObjectRef, Outcome};
use view::View;

use super::{Edge, Judgement};
use crate::calls::{Call, CallGraph};
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::policies::{Block, Direction, Peer, Policies, Verdict};
use crate::workload::{DesiredState, is_live};

/// Judges the policies between the caller and each workload behind the Service. One open port is enough.
pub(super) fn judge<'a>(
    context: &CheckContext<'a>,
    policies: &Policies<'a>,
    edge: Edge<'a, '_>,
    service: &'a Value,
    ports: &[&'a Value],
) -> Judgement {
    let caller = &edge.call.caller;
    let template =
        Peer { namespace: caller.namespace(), labels: caller.labels(), spec: caller.spec, ip: None };
    let from = edge.pods.iter().find_map(|pod| of_pod(pod)).unwrap_or(template);

    let mut judgement = Judgement::Possible;
    for to in servers(context, edge.call, service) {
        let targets = pod_ports(edge.call, service, ports, to.spec);
        let verdicts: Vec<(i64, Verdict<'a>)> = targets
            .into_iter()
            .map(|(port, protocol)| (port, policies.evaluate(&from, &to, port, protocol)))
            .collect();

        let doubt = verdicts.iter().find_map(|(_, verdict)| match verdict {
            Verdict::NotVerified(reason) => Some(reason),
            _ => None,
        });
        if verdicts.iter().any(|(_, verdict)| matches!(verdict, Verdict::Allowed)) {
            continue;
        }

        if let Some(reason) = doubt {
            judgement = Judgement::NotVerified(reason.clone());
        } else if let Some((port, Verdict::Blocked(blocks))) = verdicts.first() {
            if edge.may_share_namespace(service) {
                return Judgement::NotVerified(
                    "some manifests of the release have no namespace; pass it with -n".to_owned(),
                );
            }
            return blocked(context, edge, service, *port, blocks);
        }
    }
    judgement
}

/// Judges whether the caller may look up the server's name. For running pods, `service-health` reports the policy.
pub(super) fn judge_lookup<'a>(
    context: &CheckContext<'a>,
    policies: &Policies<'a>,
    edge: Edge<'a, '_>,
) -> Judgement {
    let caller = &edge.call.caller;
    let Some(policy) = policy_that_blocks_lookup(policies, edge.call) else { return Judgement::Possible };
    if !edge.pods.is_empty() {
        return Judgement::NotVerified(format!("{policy} blocks the caller's DNS lookups"));
    }

    let title = format!("{policy} blocks its DNS lookups: no egress rule allows port 53");
    let step = format!(
        "add this rule to spec.egress of {policy}: {{ports: [{{protocol: UDP, port: 53}}, {{protocol: TCP, port: 53}}]}}"
    );
    match edge.broken(context, codes::CALL_BLOCKED, title, vec![step]) {
        Judgement::Broken(finding) => {
            Judgement::Broken(Box::new(finding.about([&*caller.workload.to_string(), "DNS"])))
        }
        other => other,
    }
}

fn policy_that_blocks_lookup<'a>(policies: &Policies<'a>, call: &Call<'a>) -> Option<ObjectRef> {
    let Call { caller, address, .. } = call;
    let from = Peer { namespace: caller.namespace(), labels: caller.labels(), spec: caller.spec, ip: None };

    policies.blocking_dns(&from).filter(|_| address.host.parse::<IpAddr>().is_err()).map(ObjectRef::of)
}

/// Returns the workloads that call a server by a name which a NetworkPolicy does not let them look up.
pub fn callers_without_dns(view: &View, policy: &ObjectRef) -> BTreeSet<ObjectRef> {
    let policies = Policies::of(view);
    let graph = CallGraph::of(view);

    let blocked = graph
        .calls()
        .iter()
        .filter(|call| policy_that_blocks_lookup(&policies, call).as_ref() == Some(policy));
    blocked.map(|call| call.caller.workload.clone()).collect()
}

fn of_pod(pod: &Value) -> Option<Peer<'_>> {
    let ip = pod["status"]["podIP"].as_str()?;
    Some(Peer { namespace: pod.namespace(), labels: pod.labels(), spec: &pod["spec"], ip: Some(ip) })
}

fn servers<'a>(context: &CheckContext<'a>, call: &Call<'_>, service: &Value) -> Vec<Peer<'a>> {
    // The address may name one pod of a headless Service, which a policy can treat differently from its siblings.
    let has_selector = !service["spec"]["selector"].is_empty();
    let first = call.address.host.split('.').next().filter(|label| has_selector && *label != service.name());

    match first.and_then(|name| context.view().get("pods", service.namespace(), name)).and_then(of_pod) {
        Some(pod) => vec![pod],
        None => backends(context, service),
    }
}

/// Returns one Ready pod of each controller behind a Service, or else the templates that it selects.
pub(super) fn backends<'a>(context: &CheckContext<'a>, service: &Value) -> Vec<Peer<'a>> {
    let namespace = service.namespace();
    if service["spec"]["selector"].is_empty() {
        return Vec::new();
    }

    let selector = Selector::from_map(&service["spec"]["selector"]);
    let mut owners = BTreeSet::new();
    let mut pods = context.indexes().pods(namespace, &selector);
    pods.retain(|pod| {
        is_live(pod, false)
            && pod.is_ready()
            && owners.insert(pod.controller_of().map_or(pod.name(), |owner| owner.name))
    });

    let running: Vec<Peer<'a>> = pods.into_iter().filter_map(of_pod).collect();
    if !running.is_empty() {
        return running;
    }

    let templates = context.indexes().templates(namespace, &selector).into_iter();
    templates
        .filter(|template| template.wants == DesiredState::Pods && template.workload.kind() != "Job")
        .map(|template| Peer {
            namespace: template.workload.namespace(),
            labels: template.labels,
            spec: template.spec,
            ip: None,
        })
        .collect()
}

/// Returns the ports and protocols at which the call may arrive in a pod.
fn pod_ports<'a>(call: &Call<'_>, service: &Value, ports: &[&'a Value], spec: &Value) -> Vec<(i64, &'a str)> {
    let protocol = |port: &'a Value| port["protocol"].as_str().unwrap_or("TCP");

    // No proxy translates the port of a headless Service.
    if let Some(port) = call.address.effective_port().filter(|_| service["spec"]["clusterIP"] == "None") {
        return vec![(i64::from(port), ports.first().map_or("TCP", |port| protocol(port)))];
    }

    let target = |port: &&'a Value| Some((crate::target_port(port, spec)?, protocol(port)));
    ports.iter().filter_map(target).collect()
}

fn blocked(
    context: &CheckContext<'_>,
    edge: Edge<'_, '_>,
    service: &Value,
    port: i64,
    blocks: &[Block<'_>],
) -> Judgement {
    let policy = |block: &Block<'_>| ObjectRef::of(block.policies[0]).to_string();
    let mut names: Vec<String> = blocks.iter().map(policy).collect();
    names.dedup();

    let missing = match blocks {
        [only] if only.direction == Direction::Ingress => "no ingress rule allows it",
        [_] => "no egress rule allows it",
        _ => "neither an egress nor an ingress rule allows it",
    };
    let verb = if names.len() == 1 { "blocks" } else { "block" };
    let title = format!(
        "{} {verb} its calls to {} on port {port}: {missing}",
        listed(&names),
        ObjectRef::of(service)
    );

    let step = |block: &Block<'_>| {
        format!("add this rule to spec.{} of {}: {}", block.direction.field(), policy(block), block.rule)
    };
    let mut judgement = edge.broken(context, codes::CALL_BLOCKED, title, blocks.iter().map(step).collect());

    if let Judgement::Broken(finding) = &mut judgement {
        finding.missing_rules.extend(blocks.iter().filter_map(|block| {
            let rule = object::yaml::parse(&block.rule).ok()?;
            let path = format!("/spec/{}", block.direction.field());
            Some(MissingRule { policy: ObjectRef::of(block.policies[0]), path, rule })
        }));
    }
    judgement
}

/// Withdraws the warnings about addresses in a ConfigMap or Secret that several workloads get whole, if one of them may call
/// the address. The others usually have it only because they share the object, and the policy is right to block them.
pub(super) fn excuse_shared(judged: &mut [(&Call<'_>, Judgement)]) {
    let place = |call: &Call<'_>| {
        let holder = call.origin.imported_from()?;
        Some((call.caller.namespace().to_owned(), holder.to_string(), call.address.clone()))
    };

    let possible = judged.iter().filter(|(_, judgement)| matches!(judgement, Judgement::Possible));
    let allowed: BTreeSet<_> = possible.filter_map(|(call, _)| place(call)).collect();

    for (call, judgement) in judged {
        let is_blocked = matches!(judgement, Judgement::Broken(finding) if finding.code == codes::CALL_BLOCKED && finding.outcome == Outcome::Warn);

        if is_blocked && place(call).is_some_and(|place| allowed.contains(&place)) {
            let reason =
                "a NetworkPolicy blocks it, but the address is in shared configuration and may be unused";
            *judgement = Judgement::NotVerified(reason.to_owned());
        }
    }
}
