//! The workloads on which the whole cluster depends: its DNS, its ingress controllers and its blocking webhooks.

use object::{ObjectExt, OrderBy, Selector, Value};
use report::ObjectRef;
use std::collections::{BTreeMap, BTreeSet};
use view::View;

const WEBHOOK_CONFIGURATIONS: [&str; 2] = [
    "validatingwebhookconfigurations.admissionregistration.k8s.io",
    "mutatingwebhookconfigurations.admissionregistration.k8s.io",
];

/// The labels of DNS pods, for an input without Services.
const DNS_LABELS: [(&str, &str); 3] =
    [("k8s-app", "kube-dns"), ("k8s-app", "coredns"), ("dns.operator.openshift.io/daemonset-dns", "")];

/// The labels of the pods that carry ingress traffic, from each project's chart or operator. An empty value matches any.
const INGRESS_LABELS: [(&str, &str); 13] = [
    (NAME, "ingress-nginx"),
    (NAME, "rke2-ingress-nginx"),
    (NAME, "nginx-ingress"),
    (NAME, "traefik"),
    (NAME, "rke2-traefik"),
    (NAME, "haproxy-ingress"),
    (NAME, "kubernetes-ingress"),
    (NAME, "kong"),
    (NAME, "emissary-ingress"),
    ("istio", "ingressgateway"),
    ("gateway.networking.k8s.io/gateway-name", ""),
    ("gateway.envoyproxy.io/owning-gateway-name", ""),
    ("ingresscontroller.operator.openshift.io/deployment-ingresscontroller", ""),
];
const NAME: &str = "app.kubernetes.io/name";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Dns,
    Ingress,
    /// The backend of a webhook with `failurePolicy: Fail`.
    Webhook {
        name: String,
        guards_pods: bool,
    },
}

/// A webhook without which the API server rejects the requests that it matches.
pub(super) struct Webhook<'a> {
    pub(super) configuration: &'a Value,
    pub(super) webhook: &'a Value,
    /// The workloads behind its Service; empty if the input does not show them.
    pub(super) backends: BTreeSet<ObjectRef>,
}

impl Role {
    /// Returns what the cluster lacks while the workload is down.
    pub(super) fn consequence(&self) -> String {
        match self {
            Self::Dns => "cluster DNS is down, so no pod can resolve the name of a Service".to_owned(),
            Self::Ingress => "the ingress controller is down, so its routes cannot be reached".to_owned(),
            Self::Webhook { name, guards_pods: true } => {
                format!("webhook {name} is down, so the pods that it matches cannot be created")
            }
            Self::Webhook { name, guards_pods: false } => {
                format!("webhook {name} is down, so the requests that it matches are rejected")
            }
        }
    }
}

/// Returns the role of each workload that has one.
pub(super) fn find(view: &View) -> BTreeMap<ObjectRef, Role> {
    let mut roles = BTreeMap::new();

    // The webhooks that guard pods come first, and name the role.
    for Webhook { webhook, backends, .. } in blocking_webhooks(view) {
        let name = webhook["name"].str().to_owned();
        let role = Role::Webhook { name, guards_pods: rules::guards_pods(webhook) };
        for backend in backends {
            roles.entry(backend).or_insert_with(|| role.clone());
        }
    }

    for pod in view.list("pods") {
        let is_default_backend = pod.label("app.kubernetes.io/component") == Some("default-backend");
        if has_any(pod, &DNS_LABELS) {
            roles.insert(rules::workload_of(view, pod), Role::Dns);
        } else if has_any(pod, &INGRESS_LABELS) && !is_default_backend {
            roles.insert(rules::workload_of(view, pod), Role::Ingress);
        }
    }

    // Any ingress controller publishes the address of its own Service in the status of its Ingresses.
    let published: BTreeSet<&str> = view.list("ingresses.networking.k8s.io").flat_map(addresses).collect();
    for service in view.list("services") {
        let role = if rules::is_cluster_dns(&ObjectRef::of(service)) {
            Role::Dns
        } else if serves_http(service) && addresses(service).any(|address| published.contains(address)) {
            Role::Ingress
        } else {
            continue;
        };
        roles.extend(behind(view, service).into_iter().map(|workload| (workload, role.clone())));
    }
    roles
}

/// Returns the blocking webhooks, beginning with those that must approve new pods.
pub(super) fn blocking_webhooks(view: &View) -> Vec<Webhook<'_>> {
    let mut found = Vec::new();

    for configuration in WEBHOOK_CONFIGURATIONS.into_iter().flat_map(|resource| view.list(resource)) {
        let webhooks = configuration["webhooks"].items().iter();
        for webhook in webhooks.filter(|webhook| webhook["failurePolicy"] != "Ignore") {
            let reference = &webhook["clientConfig"]["service"];
            let service = view.get("services", reference["namespace"].str(), reference["name"].str());
            let backends = service.map(|service| behind(view, service)).unwrap_or_default();
            found.push(Webhook { configuration, webhook, backends });
        }
    }

    found.order_by_key(|found| !rules::guards_pods(found.webhook));
    found
}

/// Returns whether a webhook must approve a pod. Its `matchConditions` are left to the simulation.
pub(super) fn intercepts(view: &View, webhook: &Value, pod: &Value) -> bool {
    let selects = |selector: &Value, labels: &Value| {
        selector.is_null() || Selector::from_label_selector(selector).is_ok_and(|it| it.matches(labels))
    };
    let namespace = view.get("namespaces", "", pod.namespace());

    rules::guards_pods(webhook)
        && selects(&webhook["objectSelector"], pod.labels())
        && namespace.is_none_or(|namespace| selects(&webhook["namespaceSelector"], namespace.labels()))
}

fn behind(view: &View, service: &Value) -> BTreeSet<ObjectRef> {
    let labels = &service["spec"]["selector"];
    if labels.is_empty() {
        return BTreeSet::new();
    }

    let selector = Selector::from_map(labels);
    view.pods_matching(service.namespace(), &selector).map(|pod| rules::workload_of(view, pod)).collect()
}

fn has_any(pod: &Value, labels: &[(&str, &str)]) -> bool {
    labels.iter().any(|(key, value)| pod.label(key).is_some_and(|found| value.is_empty() || found == *value))
}

/// Several Services can share an address, as they do on k3s, but not a port.
fn serves_http(service: &Value) -> bool {
    service["spec"]["ports"].items().iter().any(|port| matches!(port["port"].int(), 80 | 443))
}

fn addresses(object: &Value) -> impl Iterator<Item = &str> {
    let entries = object["status"]["loadBalancer"]["ingress"].items().iter();
    entries.filter_map(|entry| entry["ip"].as_str().or(entry["hostname"].as_str()))
}
