//! Admission rules, which act on later requests. The simulation only offers one pod of each running workload as a dry run.

use super::{Cluster, has};
use crate::new_manifests::edits::{Edit, changed_fields};
use crate::new_manifests::new_pods::WORKLOADS;
use object::{ObjectExt, Quantity, Value};
use report::ObjectRef;
use rules::harm::object_of;
use scenario::simulation::abbreviate;
use std::collections::BTreeSet;
use view::{PodSpec, WorkloadKind};

const POLICIES: &str = "validatingadmissionpolicies.admissionregistration.k8s.io";
const BINDINGS: &str = "validatingadmissionpolicybindings.admissionregistration.k8s.io";
/// The resources that select namespaces by their labels.
const WITH_NAMESPACE_SELECTOR: [&str; 5] = [
    POLICIES,
    BINDINGS,
    "mutatingwebhookconfigurations.admissionregistration.k8s.io",
    "networkpolicies.networking.k8s.io",
    "validatingwebhookconfigurations.admissionregistration.k8s.io",
];

pub(super) fn of_limit_range(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let namespace = Some(edit.new.namespace());
    let workloads = cluster.existing_workloads(namespace);

    for (defaults, field, noun) in [("default", "limits", "limit"), ("defaultRequest", "requests", "request")]
    {
        let [old, new] = [edit.old, edit.new].map(|range| &container_limits(range)[defaults]);

        for resource in changed_fields(old, new, &[]) {
            // A container's own limit is also its default request.
            let lacks_it = |container: &Value| {
                [field, "limits"].iter().all(|map| container["resources"][*map][resource].is_null())
            };
            let gets_it = |workload: &&ObjectRef| {
                let spec = object_of(cluster.after, workload).and_then(PodSpec::of);
                spec.is_some_and(|spec| spec.all_containers().any(lacks_it))
            };

            let reached: Vec<&ObjectRef> = workloads.iter().filter(gets_it).collect();
            if !reached.is_empty() {
                let amount = new[resource].as_str().unwrap_or("none");
                let names = abbreviate(reached.iter());
                return Some(format!(
                    "at the next restart, it sets the {resource} {noun} of {names} to {amount}"
                ));
            }
        }
    }
    of_untested_pods(namespace, cluster)
}

fn container_limits(range: &Value) -> &Value {
    range["spec"]["limits"].items().iter().find(|limit| limit["type"] == "Container").unwrap_or(&Value::Null)
}

pub(super) fn of_quota(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let namespace = edit.new.namespace();
    let [old, new] = [&edit.old["spec"], &edit.new["spec"]];
    let has_same_scope = changed_fields(old, new, &["hard"]).is_empty();
    let mut needs_resources = false;

    for (name, hard) in new["hard"].entries() {
        let name = name.as_str();
        let earlier = &old["hard"][name];
        if has_same_scope && !earlier.is_null() && amount(earlier) <= amount(hard) {
            continue;
        }
        needs_resources |= name.ends_with("cpu") || name.ends_with("memory");

        let used = &edit.new["status"]["used"][name];
        let free = amount(hard) - amount(used);
        let is_full =
            free <= 0.0 || cluster.after.list_in("pods", namespace).any(|pod| charge(pod, name) > free);
        if is_full && amount(used) > 0.0 {
            return Some(format!(
                "{name} is already at {} of {}, which leaves no room for a rollout or a scale-up",
                used.str(),
                hard.str()
            ));
        }
    }
    of_untested_pods(Some(namespace), cluster).filter(|_| needs_resources)
}

fn amount(quantity: &Value) -> f64 {
    Quantity::of(quantity).unwrap_or_default().approximate()
}

/// Returns how much the containers of a pod use of a quota such as `limits.cpu`.
fn charge(pod: &Value, quota: &str) -> f64 {
    let (field, resource) = quota.split_once('.').unwrap_or(("requests", quota));
    PodSpec::of_pod(pod).long_running_containers().map(|it| amount(&it["resources"][field][resource])).sum()
}

pub(super) fn of_policy(name: &str, cluster: Cluster<'_>) -> Option<String> {
    let policy = cluster.after.get(POLICIES, "", name)?;
    let mut bindings = cluster.after.snapshot().list(BINDINGS, None);
    if !bindings.any(|it| it["spec"]["policyName"] == name && has(&it["spec"]["validationActions"], "Deny")) {
        return None;
    }

    let mut untested = BTreeSet::new();
    for rule in policy["spec"]["matchConstraints"]["resourceRules"].items() {
        let covers_dry_run = has(&rule["operations"], "CREATE") && !has(&rule["operations"], "DELETE");
        let resources = rule["resources"].items().iter().map(Value::str);
        untested.extend(resources.filter(|resource| *resource != "pods" || !covers_dry_run));
    }

    if untested.is_empty() {
        return of_untested_pods(None, cluster);
    }
    Some(format!("it may deny later writes of controllers and operators to {}", abbreviate(untested.iter())))
}

pub(super) fn of_priority_class(edit: &Edit<'_>) -> Option<String> {
    (edit.old["globalDefault"].bool() != edit.new["globalDefault"].bool()).then(|| {
        "it changes the priority of every later pod without a class, and thus which pods are preempted"
            .to_owned()
    })
}

pub(super) fn of_namespace(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let namespace = Some(edit.new.name());
    if cluster.existing_workloads(namespace).is_empty() {
        return None;
    }

    let labels = changed_fields(edit.old.labels(), edit.new.labels(), &["kubernetes.io/metadata.name"]);
    for resource in WITH_NAMESPACE_SELECTOR {
        for object in cluster.input.snapshot().list(resource, None) {
            if let Some(label) = labels.iter().find(|label| selects_namespaces_by(object, label)) {
                return Some(format!(
                    "its label {label} decides whether {} applies to its pods",
                    ObjectRef::of(object)
                ));
            }
        }
    }

    let enforces = labels.iter().any(|label| label.starts_with("pod-security.kubernetes.io/enforce"));
    of_untested_pods(namespace, cluster).filter(|_| enforces)
}

fn selects_namespaces_by(value: &Value, label: &str) -> bool {
    let selector = &value["namespaceSelector"];
    let mut children = value.entries().map(|(_, child)| child).chain(value.items());

    !selector["matchLabels"][label].is_null()
        || selector["matchExpressions"].items().iter().any(|expression| expression["key"] == label)
        || children.any(|child| selects_namespaces_by(child, label))
}

/// Names the workloads that get no dry run, such as CronJobs and the custom resources of operators.
fn of_untested_pods(namespace: Option<&str>, cluster: Cluster<'_>) -> Option<String> {
    let mut untested = cluster.existing_workloads(namespace);
    untested.retain(|workload| {
        let kind = WorkloadKind::of(&workload.api_version, &workload.kind);
        workload.kind != "Pod" && kind.is_none_or(|kind| !WORKLOADS.contains(&kind.resource()))
    });

    (!untested.is_empty()).then(|| format!("it may reject the next pods of {}", abbreviate(untested.iter())))
}
