//! Finds the workload that runs an operator, without knowing the product.
//!
//! No object names it, so each workload collects signs, and those with the most weight are taken for the operator.

use crate::{PodTemplate, Replicas};
use object::{ObjectExt, Selector, Value};
use std::collections::{BTreeMap, BTreeSet};
use store::Snapshot;

pub const WORKLOADS: [&str; 3] = ["deployments.apps", "statefulsets.apps", "daemonsets.apps"];
const BINDINGS: [&str; 2] =
    ["clusterrolebindings.rbac.authorization.k8s.io", "rolebindings.rbac.authorization.k8s.io"];
/// The resources that configure admission webhooks.
pub const WEBHOOK_CONFIGURATIONS: [&str; 2] = [
    "validatingwebhookconfigurations.admissionregistration.k8s.io",
    "mutatingwebhookconfigurations.admissionregistration.k8s.io",
];
/// Words in the names of such programs, which do not tell one from another.
const PROGRAM_WORDS: [&str; 4] = ["controller", "manager", "operator", "scheduler"];

/// The weight of a sign that a dashboard or a separate webhook can also have.
const WEAK: u32 = 1;
const STRONG: u32 = 3;

/// What the input shows about an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// It has a Ready pod, or there is a sign that it runs elsewhere.
    Running,
    /// Its workload has no Ready pod.
    Stopped,
    Unknown,
}

/// A program that manages pods or custom resources.
#[derive(Clone, Debug)]
pub struct Operator {
    /// Its stand-in in a simulation acts while one of these has a Ready pod. Without any, it always acts.
    pub workloads: Vec<Value>,
    pub presence: Presence,
    /// The name of a known product.
    pub product: Option<&'static str>,
}

impl Operator {
    pub fn of(workloads: Vec<Value>) -> Self {
        let runs = workloads.iter().map(Replicas::of).any(|pods| pods.desired > 0 && pods.ready > 0);
        Self { workloads, presence: if runs { Presence::Running } else { Presence::Stopped }, product: None }
    }

    pub fn without_workload(presence: Presence) -> Self {
        Self { workloads: Vec::new(), presence, product: None }
    }

    /// Returns the namespace and name of its ServiceAccount, unless several workloads could be the operator.
    pub fn account(&self) -> Option<(&str, &str)> {
        let [workload] = &self.workloads[..] else { return None };
        Some(account_of(workload))
    }

    /// Returns its workloads as `Kind namespace/name`.
    pub fn workload_names(&self) -> impl Iterator<Item = String> {
        self.workloads.iter().map(|workload| format!("{} {}", workload.kind(), workload.full_name()))
    }
}

/// The permission of a ServiceAccount to write the resources of a domain.
#[derive(Clone, Copy)]
struct Grant<'a> {
    /// Empty for all namespaces.
    namespace: &'a str,
    weight: u32,
}

impl Grant<'_> {
    fn covers(&self, namespace: &str) -> bool {
        self.namespace.is_empty() || self.namespace == namespace
    }
}

/// Grants by the namespace and name of their ServiceAccounts.
type Grants<'a> = BTreeMap<(&'a str, &'a str), Vec<Grant<'a>>>;

struct Candidate<'a> {
    workload: &'a Value,
    /// The weight of the signs other than RBAC.
    weight: u32,
    grants: Vec<Grant<'a>>,
}

impl Candidate<'_> {
    fn weight_in(&self, namespace: &str) -> u32 {
        let grants = self.grants.iter().filter(|grant| grant.covers(namespace));
        self.weight + grants.map(|grant| grant.weight).max().unwrap_or(0)
    }
}

/// Finds operators, and remembers the candidates for each domain.
pub struct OperatorSearch<'a> {
    input: &'a Snapshot,
    /// The names of the Leases that are still renewed.
    held_leases: Vec<&'a str>,
    by_domain: BTreeMap<String, Vec<Candidate<'a>>>,
    pod_writers: Option<Grants<'a>>,
}

impl<'a> OperatorSearch<'a> {
    pub fn new(input: &'a Snapshot, held_leases: Vec<&'a str>) -> Self {
        Self { input, held_leases, by_domain: BTreeMap::new(), pod_writers: None }
    }

    /// Returns whether the ServiceAccount of a pod may change its labels, or `None` if the input has no RBAC bindings.
    pub fn may_label_itself(&mut self, pod: &Value) -> Option<bool> {
        let input = self.input;
        if BINDINGS.into_iter().all(|resource| input.count(resource) == 0) {
            return None;
        }

        let writers =
            self.pod_writers.get_or_insert_with(|| grants(input, &|rule| writes_pods(rule).then_some(WEAK)));
        let account = (pod.namespace(), pod["spec"]["serviceAccountName"].as_str().unwrap_or("default"));

        Some(writers.get(&account).into_iter().flatten().any(|grant| grant.covers(pod.namespace())))
    }

    /// Finds the operator of a domain: an API group, the prefix of a finalizer or readiness gate, or a scheduler's name.
    pub fn find(&mut self, domain: &str, namespace: &str) -> Operator {
        let input = self.input;
        let candidates = self.by_domain.entry(domain.to_owned()).or_insert_with(|| candidates(input, domain));

        let most = candidates.iter().map(|it| it.weight_in(namespace)).max().unwrap_or(0).max(WEAK);
        let best = candidates.iter().filter(|it| it.weight_in(namespace) == most);
        let workloads: Vec<Value> = best.map(|it| it.workload.clone()).collect();

        if workloads.is_empty() {
            let has_leader = self.held_leases.iter().any(|lease| is_lease_of(lease, domain));
            return Operator::without_workload(if has_leader {
                Presence::Running
            } else {
                Presence::Unknown
            });
        }

        Operator::of(workloads)
    }
}

fn candidates<'a>(input: &'a Snapshot, domain: &str) -> Vec<Candidate<'a>> {
    let grants = grants(input, &|rule| weight_of_rule(rule, domain));
    let managers = status_managers(input, domain);
    let services = webhook_services(input, domain);
    let leases = input.list("leases.coordination.k8s.io", None);
    let leases: Vec<&Value> = leases.filter(|lease| is_lease_of(lease.name(), domain)).collect();

    let mut found = Vec::new();
    for workload in WORKLOADS.into_iter().flat_map(|resource| input.list(resource, None)) {
        let mut weight = 0;
        if leases.iter().any(|lease| has_held(workload, lease)) {
            weight += STRONG;
        }
        if managers.iter().any(|manager| ends_with_part(workload.name(), manager, '-')) {
            weight += STRONG;
        }
        if services.iter().any(|service| is_behind(workload, service)) {
            weight += WEAK;
        }
        if is_named_after(workload, domain) {
            weight += WEAK;
        }

        let grants = grants.get(&account_of(workload)).cloned().unwrap_or_default();
        if weight > 0 || !grants.is_empty() {
            found.push(Candidate { workload, weight, grants });
        }
    }
    found
}

fn account_of(workload: &Value) -> (&str, &str) {
    let spec = PodTemplate::in_spec(&workload["spec"]).spec().value;
    (workload.namespace(), spec["serviceAccountName"].as_str().unwrap_or("default"))
}

/// Returns whether the last parts of a name are `end`.
fn ends_with_part(name: &str, end: &str, separator: char) -> bool {
    name.strip_suffix(end).is_some_and(|rest| rest.is_empty() || rest.ends_with(separator))
}

/// Returns whether a domain is a custom API group, or below one.
fn is_in_group(domain: &str, group: &str) -> bool {
    group.contains('.') && ends_with_part(domain, group, '.')
}

/// A wildcard does not count, because backup and deployment tools have one.
fn names_domain(rule: &Value, domain: &str) -> bool {
    rule["apiGroups"].items().iter().any(|group| is_in_group(domain, group.str()))
}

/// Returns the grants of the RBAC rules that have a weight.
fn grants<'a>(input: &'a Snapshot, weight_of: &dyn Fn(&Value) -> Option<u32>) -> Grants<'a> {
    let mut grants = Grants::new();

    for binding in BINDINGS.into_iter().flat_map(|resource| input.list(resource, None)) {
        let namespace = binding.namespace();
        let name = binding["roleRef"]["name"].str();
        let role = match binding["roleRef"].kind() {
            "Role" => input.get("roles.rbac.authorization.k8s.io", namespace, name),
            // Operators add their resources to these roles, for their users.
            _ if matches!(name, "admin" | "edit") => None,
            _ => input.get("clusterroles.rbac.authorization.k8s.io", "", name),
        };

        let rules = role.into_iter().flat_map(|role| role["rules"].items());
        let Some(weight) = rules.filter_map(weight_of).max() else { continue };

        for subject in binding["subjects"].items().iter().filter(|it| it.kind() == "ServiceAccount") {
            let account = (subject["namespace"].as_str().unwrap_or(namespace), subject["name"].str());
            grants.entry(account).or_default().push(Grant { namespace, weight });
        }
    }
    grants
}

fn writes(rule: &Value) -> bool {
    rule["verbs"].items().iter().any(|verb| matches!(verb.str(), "*" | "patch" | "update"))
}

fn writes_pods(rule: &Value) -> bool {
    let has = |field: &str, name: &str| rule[field].items().iter().any(|it| *it == "*" || *it == name);
    writes(rule) && has("apiGroups", "") && has("resources", "pods")
}

fn weight_of_rule(rule: &Value, domain: &str) -> Option<u32> {
    if !writes(rule) || !names_domain(rule, domain) || !rule["resourceNames"].is_empty() {
        return None;
    }

    let has_status = rule["resources"].items().iter().any(|it| *it == "*" || it.str().ends_with("/status"));
    Some(if has_status { STRONG } else { WEAK })
}

/// Returns the field managers that write the status of the domain's custom resources.
fn status_managers<'a>(input: &'a Snapshot, domain: &str) -> BTreeSet<&'a str> {
    let mut managers = BTreeSet::new();

    for resource in input.resources().filter(|resource| is_in_group(domain, &resource.group)) {
        let entries = input.list(resource, None).flat_map(|it| it["metadata"]["managedFields"].items());
        managers.extend(entries.filter(|it| it["subresource"] == "status").map(|it| it["manager"].str()));
    }

    managers.retain(|name| *name != "main" && !name.split('-').all(|word| PROGRAM_WORDS.contains(&word)));
    managers
}

/// Returns the Services of the webhooks that are only for the domain's resources, unlike those of a policy engine.
fn webhook_services<'a>(input: &'a Snapshot, domain: &str) -> Vec<&'a Value> {
    let configurations = WEBHOOK_CONFIGURATIONS.into_iter().flat_map(|resource| input.list(resource, None));

    let mut services = Vec::new();
    for webhook in configurations.flat_map(|configuration| configuration["webhooks"].items()) {
        let rules = webhook["rules"].items();
        if !rules.is_empty() && rules.iter().all(|rule| names_domain(rule, domain)) {
            let reference = &webhook["clientConfig"]["service"];
            services.extend(input.get("services", reference["namespace"].str(), reference["name"].str()));
        }
    }
    services
}

fn is_behind(workload: &Value, service: &Value) -> bool {
    let selector = &service["spec"]["selector"];

    service.namespace() == workload.namespace()
        && !selector.is_empty()
        && Selector::from_map(selector).matches(PodTemplate::in_spec(&workload["spec"]).labels())
}

/// Kubebuilder names the Lease `HASH.example.com` for the group `NAME.example.com`.
fn is_lease_of(lease: &str, domain: &str) -> bool {
    let is_generated = lease.split_once('.').is_some_and(|(hash, rest)| {
        hash.bytes().all(|byte| byte.is_ascii_hexdigit()) && is_in_group(domain, rest)
    });
    is_generated || ends_with_part(lease, domain, '.')
}

/// The identity of a holder begins with the name of its pod, and stays after that pod is gone.
pub fn has_held(workload: &Value, lease: &Value) -> bool {
    let pod = lease["spec"]["holderIdentity"].str().split('_').next().unwrap_or_default();
    let generated_parts = if workload.kind() == "Deployment" { 2 } else { 1 };

    pod.rsplitn(generated_parts + 1, '-').last() == Some(workload.name())
}

/// Returns whether a workload is called like `acme-operator` for the domain `db.acme.io`, or has such an image.
fn is_named_after(workload: &Value, domain: &str) -> bool {
    let vendor = domain.rsplit('.').nth(1).unwrap_or(domain);
    if matches!(vendor, "k8s" | "kubernetes" | "x-k8s") {
        return false;
    }

    let containers = PodTemplate::in_spec(&workload["spec"]).spec().containers();
    let paths = containers.iter().map(|container| match container["image"].str().split_once('/') {
        Some((registry, path)) if registry.contains('.') => path,
        _ => container["image"].str(),
    });

    paths.chain([workload.name()]).any(|name| {
        let words = format!("-{}-", name.replace(['/', ':', '@'], "-"));
        let has = |word: &str| words.contains(&format!("-{word}-"));
        has(vendor) && PROGRAM_WORDS.into_iter().any(has)
    })
}
