//! Call health: judges each edge of the call graph without connecting.
//!
//! A configured address may be unused, so a finding is a warning unless something shows that the call is made.

mod endpoints;
mod inbound;
mod manifests;
mod missing;
mod network;
mod usage;

use std::collections::BTreeSet;

use object::{ObjectExt, Selector, Value};
use report::{Code, Evidence, Finding, Gap, GapKind, ObjectRef, Outcome, plural};

use crate::calls::{CALLS, Call, Caller, Server};
use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::context::CheckContext;
use crate::format::{agreeing, listed};
use crate::parameters::Parameter;
use crate::policies::{self, Policies};
use crate::workload::{self, WITH_TEMPLATES, is_live, with_templates};
use missing::Typos;
pub use network::callers_without_dns;

/// The resources without which the check verifies less, and names fewer routes.
pub const CALL_READS: [&[&str]; 2] = [&policies::RESOURCES, &inbound::ROUTES];

pub(crate) const CHECK: Check = Check {
    name: "call-health",
    source: "concepts/services-networking/dns-pod-service",
    layer: Layer::Dependencies,
    stages: &[Stage::Provisioning, Stage::Dependency, Stage::PostUpgrade],
    description: "each Service that a workload is configured to call exists, has endpoints and is allowed by NetworkPolicies",
    parameters: &[GRACE],
    reads: &with_templates![
        "services",
        "endpointslices.discovery.k8s.io",
        "endpoints",
        "networkpolicies.networking.k8s.io",
        "pods",
        "namespaces",
        "configmaps",
        "secrets",
    ],
    explains: &[],
    rules: codes::call_health::RULES,
    evaluate,
};

const GRACE: Parameter = Parameter::duration(
    "grace",
    "5m",
    "how long a Service may have no ready endpoints, and how old a workload must be before its Services must exist",
);

/// A call, and the running pods that make it.
#[derive(Clone, Copy)]
struct Edge<'a, 'g> {
    call: &'g Call<'a>,
    pods: &'g [&'a Value],
}

/// What the objects say about a call.
enum Judgement {
    Possible,
    Broken(Box<Finding>),
    /// Has the reason.
    NotVerified(String),
}

impl Judgement {
    /// Returns the worse of two judgements, or the first if they are alike.
    fn or(self, other: Self) -> Self {
        match (&self, &other) {
            (Self::Possible, _) | (Self::NotVerified(_), Self::Broken(_)) => other,
            _ => self,
        }
    }
}

fn evaluate(context: &mut CheckContext<'_>) {
    let indexes = context.indexes();
    let graph = indexes.calls();

    for unread in graph.unread() {
        let caller = &unread.caller;

        // In a cluster, the coverage already says that Secrets were left out.
        let is_left_out = |resource| context.view().listed(resource).is_err_and(|unread| unread.is_not_given);
        let omits_secrets = is_left_out("secrets") && !caller.object.uid().is_empty();

        for holder in unread.holders.iter().filter(|holder| !(holder.is_secret && omits_secrets)) {
            let consequence = || format!("cannot find the addresses that {} calls", caller.workload);
            context.get(holder.resource(), caller.namespace(), holder.name, consequence);
        }
    }

    for workload in graph.with_invalid_annotation() {
        let reason = "each entry must be a URL, HOST:PORT or a host in lowercase";
        let gap = Gap::new(GapKind::NotVerified, format!("annotation {CALLS} of {workload}"), reason);
        context.not_covered(gap.about(workload.clone()));
    }

    let view = context.view();
    let mut calls: Vec<&Call<'_>> = graph.calls().iter().collect();
    calls.retain(|call| !matches!(call.server, Server::External) || call.unread_namespace(view).is_some());
    context.list_related("services");
    count_callers(context, &calls);

    inbound::judge(context);
    if calls.is_empty() && !context.has_found() {
        return context.skip("no workload has the address of a Service");
    }

    let policies = Policies::of(context.view());
    let typos = Typos::of(context.view());
    let mut judged = Vec::new();
    for of_caller in calls.chunk_by(|one, next| one.caller.workload == next.caller.workload) {
        let pods = pods_of(context, &of_caller[0].caller);

        for call in of_caller {
            let judgement = judge(context, &policies, &typos, Edge { call, pods: &pods });
            judged.push((*call, judgement.or(judge_twins(call, of_caller))));
        }
    }
    network::excuse_shared(&mut judged);

    report(context, judged);
}

/// A caller that has the addresses of two Services probably expects two servers.
fn judge_twins(call: &Call<'_>, of_caller: &[&Call<'_>]) -> Judgement {
    let Server::Service(service) = call.server else { return Judgement::Possible };
    let own = &service["spec"];

    for other in
        of_caller.iter().filter(|other| other.address.effective_port() == call.address.effective_port())
    {
        let Server::Service(twin) = other.server else { continue };
        let spec = &twin["spec"];

        let is_neighbor = twin.namespace() == service.namespace() && twin.name() != service.name();
        let has_same_pods = !own["selector"].is_empty() && own["selector"] == spec["selector"];
        if is_neighbor && has_same_pods && own["clusterIP"] != "None" && spec["clusterIP"] != "None" {
            let twin = ObjectRef::of(twin);
            return Judgement::NotVerified(format!(
                "it selects the same pods as {twin}, which is called too"
            ));
        }
    }
    Judgement::Possible
}

/// Records the workloads that have calls as the subjects of the check.
fn count_callers(context: &mut CheckContext<'_>, calls: &[&Call<'_>]) {
    let callers: BTreeSet<(&str, &ObjectRef)> = calls
        .iter()
        .map(|call| {
            (workload::resource_of(call.caller.object.kind()).unwrap_or("pods"), &call.caller.workload)
        })
        .collect();

    for resource in WITH_TEMPLATES.into_iter().chain(["pods"]) {
        // This records an error if some of them could not be read.
        context.subjects(resource);
        context.count_checked(resource, callers.iter().filter(|(own, _)| *own == resource).count());
    }
}

fn report(context: &mut CheckContext<'_>, judged: Vec<(&Call<'_>, Judgement)>) {
    let mut checked = judged.len();
    let mut reported = BTreeSet::new();

    for (call, judgement) in judged {
        match judgement {
            Judgement::Possible => {}
            // All calls of a workload that cannot look up names have the same finding.
            Judgement::Broken(finding) if !reported.insert(finding.identity.clone()) => {}
            Judgement::Broken(finding) => context.report(*finding),
            Judgement::NotVerified(reason) => {
                let caller = &call.caller.workload;
                let subject = format!("call from {} to {}", caller.full_name(), call.server_name());

                context.not_covered(Gap::new(GapKind::NotVerified, subject, reason).about(caller.clone()));
                checked -= 1;
            }
        }
    }

    match checked {
        0 if context.has_found() => {}
        0 => context.skip("no call could be verified"),
        count => context.note(format!("{} checked without connecting", plural(count, "call"))),
    }
}

fn pods_of<'a>(context: &CheckContext<'a>, caller: &Caller<'a>) -> Vec<&'a Value> {
    let mut pods = context.indexes().pods(caller.namespace(), &Selector::from_map(caller.labels()));
    pods.retain(|pod| is_live(pod, false) && workload::of_pod(context.view(), pod) == caller.workload);
    pods
}

fn judge<'a>(
    context: &mut CheckContext<'a>,
    policies: &Policies<'a>,
    typos: &Typos<'a>,
    edge: Edge<'a, '_>,
) -> Judgement {
    let service = match &edge.call.server {
        Server::Service(service) => *service,
        Server::Missing { namespace, name } => return missing::judge(context, typos, edge, namespace, name),
        Server::External => {
            return Judgement::NotVerified("it may be in a namespace that was not read".to_owned());
        }
    };

    let address = &edge.call.address;
    let is_called =
        |port: &&Value| address.effective_port().is_none_or(|number| port["port"].int() == i64::from(number));
    let ports: Vec<&Value> = service["spec"]["ports"].items().iter().filter(is_called).collect();

    // The name of a headless Service leads to its pods, on any port.
    if ports.is_empty() && address.effective_port().is_some() && service["spec"]["clusterIP"] != "None" {
        return missing_port(context, edge, service);
    }

    let of_endpoints = endpoints::judge(context, edge, service, &ports);
    if matches!(of_endpoints, Judgement::Broken(_)) {
        return of_endpoints;
    }

    let of_port = match edge.call.unlisted_port {
        Some(port) => Judgement::NotVerified(format!(
            "the address has no port, and the Service lacks the usual port {port}"
        )),
        None => Judgement::Possible,
    };
    network::judge(context, policies, edge, service, &ports)
        .or(network::judge_lookup(context, policies, edge))
        .or(of_endpoints)
        .or(of_port)
}

fn missing_port(context: &CheckContext<'_>, edge: Edge<'_, '_>, service: &Value) -> Judgement {
    let named = ObjectRef::of(service);
    let called = edge.call.address.effective_port().unwrap_or_default();
    let ports: Vec<String> =
        service["spec"]["ports"].items().iter().map(|port| port["port"].to_string()).collect();

    let noun = agreeing(ports.len(), "port", "ports");
    let title = format!("calls port {called} of {named}, which has only {noun} {}", listed(&ports));
    let step = format!("correct the port in {}, or add port {called} to the Service", edge.call.origin);

    edge.broken(context, codes::CALL_PORT_MISSING, title, vec![step])
}

impl Edge<'_, '_> {
    /// Returns whether manifests of one release are in different namespaces only because some of them name none.
    fn may_share_namespace(self, service: &Value) -> bool {
        let caller = self.call.caller.object;
        let release = |object: &Value| object.label("app.kubernetes.io/instance").map(str::to_owned);

        caller.uid().is_empty()
            && (caller.namespace() == "default") != (service.namespace() == "default")
            && release(caller).is_some()
            && release(caller) == release(service)
    }

    /// Creates the finding. Its object is the caller, and it affects the Service.
    fn broken(self, context: &CheckContext<'_>, code: Code, title: String, steps: Vec<String>) -> Judgement {
        let Call { caller, address, origin, .. } = self.call;
        let service = self.call.service().unwrap_or_default();
        let port = address.effective_port().map(|port| port.to_string()).unwrap_or_default();

        let mut finding = context
            .finding_on(code, caller.workload.clone(), title)
            .about([&*caller.workload.to_string(), &service.to_string(), &port])
            .affecting([caller.workload.clone(), service])
            .evidence(Evidence::new(origin.to_string(), self.call.shown_address()));
        finding.remedy.extend(steps);

        match usage::proof(context, self) {
            Some(proof) => {
                finding.why = "the workload's connections to this address fail".to_owned();
                finding.evidence.push(proof);
            }
            None => finding.outcome = Outcome::Warn,
        }
        Judgement::Broken(Box::new(finding))
    }
}
