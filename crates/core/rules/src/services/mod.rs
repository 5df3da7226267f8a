//! Service health: every Service has working endpoints, the cluster DNS has pods, and no network policy blocks DNS.

pub(crate) mod dns;
mod outage;
pub(crate) mod ports;
mod stale;

use std::time::Duration;

use object::{ObjectExt, Selector, Time, Value};
use report::{Evidence, Note, ObjectRef, Outcome, count_of};

use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::context::CheckContext;
use crate::format::cause;
use crate::parameters::Parameter;
use crate::routes::endpoints::{self, EndpointState};
use crate::workload::is_live;
use crate::workload::{DesiredState, has_all_pods_and_templates, with_templates};
use crate::{condition, events};

pub(crate) const CHECK: Check = Check {
    name: "service-health",
    source: "tasks/debug/debug-application/debug-service",
    layer: Layer::Networking,
    stages: &[Stage::Provisioning, Stage::Dependency, Stage::PostUpgrade],
    description: "every Service has ready endpoints, the cluster DNS has pods, and no network policy blocks DNS",
    parameters: &[GRACE, ADDRESS_GRACE],
    reads: &with_templates![
        "services",
        "endpointslices.discovery.k8s.io",
        "endpoints",
        "networkpolicies.networking.k8s.io",
        "ciliumclusterwidenetworkpolicies.cilium.io",
        "ciliumnetworkpolicies.cilium.io",
        "globalnetworkpolicies.crd.projectcalico.org",
        "networkpolicies.crd.projectcalico.org",
        "adminnetworkpolicies.policy.networking.k8s.io",
        "pods",
        "namespaces",
        "nodes",
        "events",
    ],
    explains: &[],
    rules: codes::services::RULES,
    evaluate,
};

const GRACE: Parameter = Parameter::duration(
    "grace",
    "5m",
    "how long a Service without ready endpoints is only a warning, and how old a Service, NetworkPolicy or \
     Ready pod must be before it is checked",
);
const ADDRESS_GRACE: Parameter = Parameter::duration(
    "address-grace",
    "10m",
    "how long a LoadBalancer Service may wait for an external IP",
);

/// A working EndpointSlice controller has published a Ready pod after this time.
const PROPAGATION: Duration = Duration::from_secs(30);

fn evaluate(context: &mut CheckContext<'_>) {
    let services = context.subjects("services");
    let policies = context.subjects("networkpolicies.networking.k8s.io");
    let has_cilium = dns::CILIUM_POLICIES.iter().any(|resource| context.view().count(*resource) > 0);
    if services.is_empty() && policies.is_empty() && !has_cilium {
        return context.skip_without("services", "Services");
    }
    for service in services.into_iter().filter(|service| !service.is_deleting()) {
        address(context, service);
        if service["spec"]["type"] != "ExternalName" && !service["spec"]["selector"].is_empty() {
            check_endpoints(context, service);
        }
    }
    for policy in policies.iter().filter(|policy| !policy.is_deleting()) {
        selects_pods(context, policy);
    }
    if !policies.is_empty() || has_cilium {
        dns::judge_policies(context);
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
    // Load balancer controllers have no common reason, so only the events of other controllers are excluded.
    let is_other =
        |reason: &str| ["Endpoint", "Topology", "ClusterIP"].iter().any(|word| reason.contains(word));
    let is_cause = |event: &Value| events::is_warning(event) && !is_other(event["reason"].str());
    let event = events::most_informative(context, service, is_cause);
    let mut title = format!("the external IP of the LoadBalancer has been <pending> {}", waited.lasted());
    if let Some(event) = event {
        title.push_str(&format!(" ({}): {}", event["reason"].str(), cause(events::message(event))));
    }
    let mut finding = context
        .finding(codes::SERVICE_NO_ADDRESS, service, title)
        .evidence(Evidence::new("/status/loadBalancer", "empty").expected("an IP address or hostname"));
    if let Some(event) = event {
        finding.evidence.push(events::evidence(event));
        finding.remedy[1] = "fix the cause that the load balancer controller reports in the event".to_owned();
    }
    context.report(finding);
}

fn check_endpoints(context: &mut CheckContext<'_>, service: &Value) {
    if context.age(service).is_within(context.duration(&GRACE)) || dns::judge_service(context, service) {
        return;
    }

    let selector = Selector::from_map(&service["spec"]["selector"]);
    let mut pods = context.indexes().pods(service.namespace(), &selector);
    pods.retain(|pod| is_live(pod, true));

    stale::judge(context, service, &pods);
    ports::judge(context, service, &pods);

    if service["spec"]["ports"].is_empty() && service["spec"]["clusterIP"] == "None" {
        return check_addresses(context, service, &pods);
    }

    for (at, port) in service["spec"]["ports"].items().iter().enumerate() {
        match endpoints::behind(context, service, port["name"].str()) {
            Some(EndpointState::Nothing { changed }) => {
                return without_endpoints(context, service, &pods, changed);
            }
            Some(EndpointState::NotServing(_)) if !pods.iter().any(|pod| pod.is_ready()) => {
                return outage::judge_pods(context, service, &pods);
            }
            Some(EndpointState::OtherPortsOnly) => {
                let target = object::json::to_string(&port["targetPort"]);
                let number = port["port"].int();
                let title = format!(
                    "port {number} has targetPort {target}, but no selected pod has that container port"
                );
                let finding = context
                    .finding(codes::SERVICE_PORT_UNSERVED, service, title)
                    .at_field(format!("/spec/ports/{at}/targetPort"))
                    .evidence(Evidence::new("/spec/ports", format!("{number} → {target}")));
                context.report(finding);
            }
            _ => {}
        }
    }
}

/// Checks a headless Service without ports, which only publishes the addresses of its pods in DNS.
fn check_addresses(context: &mut CheckContext<'_>, service: &Value, pods: &[&Value]) {
    let has_only_unready = !pods.is_empty() && !pods.iter().any(|pod| pod.is_ready());

    match endpoints::behind(context, service, "") {
        Some(EndpointState::Nothing { changed }) => without_endpoints(context, service, pods, changed),
        Some(_) if has_only_unready && service["spec"]["publishNotReadyAddresses"].bool() => {
            outage::judge_pods(context, service, pods);
        }
        _ => {}
    }
}

fn without_endpoints(
    context: &mut CheckContext<'_>,
    service: &Value,
    pods: &[&Value],
    changed: Option<Time>,
) {
    let ready: Vec<&Value> =
        pods.iter().copied().filter(|pod| pod.is_ready() && !pod.is_deleting()).collect();
    if !ready.is_empty() {
        return unpublished(context, service, &ready);
    }
    if !pods.is_empty() {
        return outage::judge_pods(context, service, pods);
    }

    let namespace = service.namespace();
    let name = service.full_name();
    let selector = Selector::from_map(&service["spec"]["selector"]);
    let selected = object::json::to_string(&service["spec"]["selector"]);
    let templates = context.indexes().templates(namespace, &selector);
    if templates.iter().any(|template| outage::judge_workload(context, service, template, changed)) {
        return;
    }

    if let Some(template) = templates.first() {
        let wants = if template.wants == DesiredState::Pods { "has no pods" } else { template.wants.words() };
        return context.note(Note::about(
            [service, template.workload].map(ObjectRef::of),
            format!("Service {name} has no endpoints because {} {wants}", ObjectRef::of(template.workload)),
        ));
    }
    let consequence = || format!("cannot check which pods Service {name} selects");
    if !context.knows("pods", namespace, consequence)
        || !has_all_pods_and_templates(context.view(), namespace)
    {
        return;
    }
    let finding = context
        .finding(codes::SERVICE_SELECTS_NOTHING, service, "spec.selector matches no pods or workloads")
        .evidence(Evidence::new("/spec/selector", selected).expected("matching pods"));
    context.report(finding);
}

/// Reports a Service without endpoints whose pods are Ready.
fn unpublished(context: &mut CheckContext<'_>, service: &Value, ready: &[&Value]) {
    let lasted = context.since(ready.iter().map(|pod| condition::since(pod, "Ready")).min().flatten());
    let is_recent = lasted.is_within(context.duration(&GRACE));
    if is_recent && (lasted.is_within(PROPAGATION) || !context.warns_at_once()) {
        return;
    }

    let title =
        format!("has no endpoints, although it selects {}", count_of(ready.len() as u64, "ready pod"));
    let evidence = Evidence::new("/spec/selector", object::json::to_string(&service["spec"]["selector"]));
    let mut finding = context.finding(codes::SERVICE_NO_ENDPOINTS, service, title).evidence(evidence);
    if is_recent {
        finding.outcome = Outcome::Warn;
    }
    context.report(finding);
}

fn selects_pods(context: &mut CheckContext<'_>, policy: &Value) {
    let namespace = policy.namespace();
    let selector = &policy["spec"]["podSelector"];
    let Ok(selects) = Selector::from_label_selector(selector) else { return };
    // An empty selector also matches future pods.
    if selector.is_empty()
        || context.age(policy).is_within(context.duration(&GRACE))
        || !context.indexes().pods(namespace, &selects).is_empty()
        || !context.indexes().templates(namespace, &selects).is_empty()
        || !has_all_pods_and_templates(context.view(), namespace)
    {
        return;
    }
    let finding = context
        .finding(codes::POLICY_SELECTS_NOTHING, policy, "spec.podSelector matches no pods or workloads")
        .evidence(Evidence::new("/spec/podSelector", object::json::to_string(selector)));
    context.report(finding);
}
