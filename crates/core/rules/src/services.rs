//! Service health: every Service selects pods, and no NetworkPolicy blocks DNS.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Selector, Value};
use report::{Code, Evidence, ObjectRef, Rule};

use crate::Parameter;
use crate::check::{Check, Layer, Stage};
use crate::condition;
use crate::context::CheckContext;
use crate::format::{listed, plural};
use crate::property::is_live;
use crate::routes::endpoints::{self, EndpointState};
use crate::workload::{DesiredState, WITH_TEMPLATES, with_templates};

pub(crate) const CHECK: Check = Check {
    name: "service-health",
    source: "tasks/debug/debug-application/debug-service",
    layer: Layer::Networking,
    stages: &[Stage::Provisioning, Stage::Dependency, Stage::PostUpgrade],
    description: "every Service leads to somebody, and no policy cuts pods off from names",
    parameters: &[GRACE, ADDRESS_GRACE],
    reads: &with_templates![
        "services",
        "endpointslices.discovery.k8s.io",
        "endpoints",
        "networkpolicies.networking.k8s.io",
        "pods",
    ],
    explains: &[],
    rules: &[
        Rule::new(Code::POLICY_BLOCKS_NAMES)
        .see("concepts/services-networking/network-policies")
        .matters(
            "nothing that they call by name can be reached",
            &["allow egress to port 53, UDP and TCP, of the cluster's DNS"],
        ),
        Rule::new(Code::POLICY_SELECTS_NOTHING)
        .see("concepts/services-networking/network-policies")
        .drift()
        .matters(
            "whom it should protect is open to all",
            &["compare its podSelector with the labels of the pods it is for", "or delete it"],
        ),
        Rule::new(Code::SERVICE_ENDPOINTS_STALE)
        .matters(
            "whoever calls it gets fewer pods than there are, or pods that are gone",
            &[
                "restart the controller manager: its endpointslice controller stands still, as after a restore of etcd",
                "kubectl -n {namespace} get endpointslices -l kubernetes.io/service-name={name}",
            ],
        ),
        Rule::new(Code::SERVICE_NO_ADDRESS)
        .see("concepts/services-networking/service")
        .matters(
            "nobody outside the cluster reaches the Service",
            &[
                "kubectl -n {namespace} describe service {name}",
                "see that a controller for load balancers runs: a cluster without a cloud needs one of its \
                 own",
            ],
        ),
        Rule::new(Code::SERVICE_NO_ENDPOINTS).matters(
        "whoever calls it is refused",
        &["see that the endpointslice controller of the controller manager runs and keeps up"],
    ),
        Rule::new(Code::SERVICE_PORT_UNSERVED)
    .matters(
        "whoever calls this port is refused",
        &["name the port in the containers of the pods, or correct targetPort in the Service"],
    ),
        Rule::new(Code::SERVICE_SELECTS_NOTHING)
        .drift()
        .matters(
            "whoever calls it is refused",
            &["compare its selector with the labels of the pods it is for", "or delete it"],
        ),
    ],
    evaluate,
};

const GRACE: Parameter =
    Parameter::duration("grace", "5m", "how long a Service may lead to nobody before it is told of");
const ADDRESS_GRACE: Parameter =
    Parameter::duration("address-grace", "10m", "how long a load balancer may have no address");

fn evaluate(context: &mut CheckContext<'_>) {
    let services = context.subjects("services");
    let policies = context.subjects("networkpolicies.networking.k8s.io");
    if services.is_empty() && policies.is_empty() {
        return context.skip_without("services", "Services");
    }
    for service in services.into_iter().filter(|service| !service.is_deleting()) {
        address(context, service);
        if service["spec"]["type"] != "ExternalName" && !service["spec"]["selector"].is_empty() {
            leads_somewhere(context, service);
        }
    }
    for policy in policies.iter().filter(|policy| !policy.is_deleting()) {
        selects_somebody(context, policy);
    }
    let namespaces: BTreeSet<&str> = policies.iter().map(|policy| policy.namespace()).collect();
    for namespace in namespaces {
        names(context, namespace);
    }
}

fn address(context: &mut CheckContext<'_>, service: &Value) {
    let is_waiting =
        service["spec"]["type"] == "LoadBalancer" && service["status"]["loadBalancer"]["ingress"].is_empty();
    let waited = context.age(service);
    // A manifest has no address yet.
    if !is_waiting || service.uid().is_empty() || waited.is_within(context.duration(&ADDRESS_GRACE)) {
        return;
    }
    let finding = context
        .finding(Code::SERVICE_NO_ADDRESS, service, format!("has waited for an address {}", waited.lasted()))
        .evidence(Evidence::new("/status/loadBalancer", "empty").expected("an address"));
    context.report(finding);
}

fn leads_somewhere(context: &mut CheckContext<'_>, service: &Value) {
    if context.age(service).is_within(context.duration(&GRACE)) {
        return;
    }
    left_out(context, service);
    for port in service["spec"]["ports"].items() {
        match endpoints::behind(context, service, port["name"].str()) {
            Some(EndpointState::Nothing { .. }) => return nobody(context, service),
            Some(EndpointState::OtherPortsOnly) => {
                let target = object::json::to_string(&port["targetPort"]);
                let number = port["port"].int();
                let title = format!("port {number} leads to port {target} of its pods, which none has");
                let finding = context
                    .finding(Code::SERVICE_PORT_UNSERVED, service, title)
                    .evidence(Evidence::new("/spec/ports", format!("{number} → {target}")));
                context.report(finding);
            }
            _ => {}
        }
    }
}

/// Reports pods that are missing from the endpoints. If there are no endpoints at all, that is reported
/// instead.
fn left_out(context: &mut CheckContext<'_>, service: &Value) {
    let endpoints = endpoints::pods_of(context.view(), service);
    if endpoints.is_empty() {
        return;
    }
    let selector = Selector::from_map(&service["spec"]["selector"]);
    let mut missing = context.indexes().pods(service.namespace(), &selector);
    let grace = context.duration(&GRACE);
    missing.retain(|pod| {
        is_live(pod, true)
            && pod.condition("Ready")["status"] == "True"
            && !context.since(condition::since(pod, "Ready")).is_within(grace)
            && !endpoints.contains(pod.name())
    });
    if missing.is_empty() {
        return;
    }
    let title = format!("leaves out {}", plural(missing.len() as u64, "ready pod"));
    let known: Vec<&str> = endpoints.into_iter().collect();
    let finding = context
        .finding(Code::SERVICE_ENDPOINTS_STALE, service, title)
        .affecting(missing.into_iter().map(ObjectRef::of))
        .evidence(Evidence::new("endpoints", listed(&known)));
    context.report(finding);
}

fn nobody(context: &mut CheckContext<'_>, service: &Value) {
    let namespace = service.namespace();
    let selector = Selector::from_map(&service["spec"]["selector"]);
    let mut pods = context.indexes().pods(namespace, &selector);
    pods.retain(|pod| is_live(pod, true));
    let is_ready = |pod: &&&Value| pod.condition("Ready")["status"] == "True" && !pod.is_deleting();
    let ready = pods.iter().filter(is_ready).count() as u64;
    let selected = object::json::to_string(&service["spec"]["selector"]);
    if ready > 0 {
        let title = format!("has no endpoint, although it selects {}", plural(ready, "ready pod"));
        let evidence = Evidence::new("/spec/selector", selected);
        return context
            .report(context.finding(Code::SERVICE_NO_ENDPOINTS, service, title).evidence(evidence));
    }
    let name = service.full_name();
    if !pods.is_empty() {
        return context
            .note(format!("Service {name}: none of its {} is ready", plural(pods.len() as u64, "pod")));
    }
    if let Some(template) = context.indexes().templates(namespace, &selector).first() {
        let wants = if template.wants == DesiredState::Pods { "has no pod" } else { template.wants.words() };
        return context.note(format!("Service {name}: {} {wants}", ObjectRef::of(template.workload)));
    }
    let so = || format!("whom Service {name} selects is unknown");
    if !context.knows("pods", namespace, so)
        || WITH_TEMPLATES.iter().any(|resource| !context.has_all_in(resource, namespace))
    {
        return;
    }
    let finding = context
        .finding(Code::SERVICE_SELECTS_NOTHING, service, "its selector matches no pod and no workload")
        .evidence(Evidence::new("/spec/selector", selected).expected("labels of pods"));
    context.report(finding);
}

fn selects_somebody(context: &mut CheckContext<'_>, policy: &Value) {
    let namespace = policy.namespace();
    let selector = &policy["spec"]["podSelector"];
    let Ok(selects) = Selector::from_label_selector(selector) else { return };
    // An empty selector also matches future pods.
    if selector.is_empty()
        || context.age(policy).is_within(context.duration(&GRACE))
        || !context.indexes().pods(namespace, &selects).is_empty()
        || !context.indexes().templates(namespace, &selects).is_empty()
        || ["pods"].iter().chain(&WITH_TEMPLATES).any(|resource| !context.has_all_in(resource, namespace))
    {
        return;
    }
    let finding = context
        .finding(Code::POLICY_SELECTS_NOTHING, policy, "its podSelector matches no pod and no workload")
        .evidence(Evidence::new("/spec/podSelector", object::json::to_string(selector)));
    context.report(finding);
}

/// NetworkPolicies are additive: a pod can use DNS if any policy that selects it allows that.
fn names(context: &mut CheckContext<'_>, namespace: &str) {
    let view = context.view();
    let limits = |policy: &&Value| policy["spec"]["policyTypes"].items().iter().any(|kind| *kind == "Egress");
    let policies = view.list_in("networkpolicies.networking.k8s.io", namespace).filter(limits);
    let policies: Vec<(&Value, Selector)> = policies
        .filter_map(|policy| {
            Some((policy, Selector::from_label_selector(&policy["spec"]["podSelector"]).ok()?))
        })
        .collect();
    let so =
        || format!("whether policies of namespace {namespace} keep pods from asking for names is unknown");
    if policies.is_empty()
        || !context.knows("pods", namespace, so) && view.list_in("pods", namespace).next().is_none()
    {
        return;
    }
    // For each pod: the first policy that selects it, and whether any policy allows DNS.
    let mut limited: BTreeMap<&str, (&Value, bool)> = BTreeMap::new();
    for (policy, selector) in &policies {
        let is_open = lets_ask(policy);
        let pods = context.indexes().pods(namespace, selector);
        for pod in pods.into_iter().filter(|pod| !pod["spec"]["hostNetwork"].bool()) {
            limited.entry(pod.name()).or_insert((policy, false)).1 |= is_open;
        }
    }
    let mut told: BTreeSet<&str> = BTreeSet::new();
    for (pod, (first, _)) in limited.into_iter().filter(|(_, (_, is_open))| !is_open) {
        if !told.insert(first.name()) {
            continue;
        }
        let title = format!("keeps Pod {pod} from asking for names: no rule lets it reach port 53");
        let finding = context
            .finding(Code::POLICY_BLOCKS_NAMES, first, title)
            .evidence(Evidence::new("/spec/policyTypes", "Egress").expected("a rule for port 53"));
        context.report(finding);
    }
}

/// Returns whether a policy allows egress to the DNS port. The destination is not checked.
fn lets_ask(policy: &Value) -> bool {
    policy["spec"]["egress"].items().iter().any(|rule| {
        let ports = rule["ports"].items();
        ports.is_empty()
            || ports.iter().any(|port| {
                let (from, to) = (port["port"].int(), port["endPort"].as_i64());
                // A named port is assumed to be the DNS pods' port.
                port["port"].is_null()
                    || port["port"].as_str().is_some()
                    || (from..=to.unwrap_or(from)).contains(&53)
            })
    })
}
