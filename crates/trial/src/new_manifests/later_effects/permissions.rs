//! Permissions that a change takes from pods that keep running. Their programs send no requests in the simulation.

use super::{Cluster, has};
use crate::new_manifests::edits::{Edit, changed_fields};
use object::{ObjectExt, Value};
use report::ObjectRef;

const BINDINGS: [&str; 2] =
    ["clusterrolebindings.rbac.authorization.k8s.io", "rolebindings.rbac.authorization.k8s.io"];

pub(super) fn of_role(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let role = edit.new;
    let lost = edit.old["rules"].items().iter().find_map(|rule| lost_permission(rule, role))?;

    for binding in BINDINGS.into_iter().flat_map(|resource| cluster.input.snapshot().list(resource, None)) {
        if binding["roleRef"]["kind"] == role.kind()
            && binding["roleRef"]["name"] == role.name()
            && ["", binding.namespace()].contains(&role.namespace())
            && let Some(workload) =
                binding["subjects"].items().iter().find_map(|it| running_as(it, binding, cluster))
        {
            return Some(format!("it no longer allows {workload} to {lost}"));
        }
    }
    None
}

pub(super) fn of_binding(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let is_kept = |old: &Value| {
        edit.new["subjects"].items().iter().any(|new| changed_fields(old, new, &["apiGroup"]).is_empty())
    };
    let mut removed = edit.old["subjects"].items().iter().filter(|subject| !is_kept(subject));
    let workload = removed.find_map(|subject| running_as(subject, edit.old, cluster))?;

    Some(format!("{workload} loses these permissions, and may need them"))
}

/// Returns something that an `old` rule allows and a role does not, such as `list pods`.
fn lost_permission(old: &Value, role: &Value) -> Option<String> {
    let keeps_names = |new: &Value| {
        let [old, new] = [old, new].map(|rule| rule["resourceNames"].items());
        new.is_empty() || !old.is_empty() && old.iter().all(|name| new.contains(name))
    };

    for group in old["apiGroups"].items().iter().map(Value::str) {
        for resource in old["resources"].items().iter().map(Value::str) {
            for verb in old["verbs"].items().iter().map(Value::str) {
                let allows = |new: &Value| {
                    has(&new["apiGroups"], group)
                        && has(&new["resources"], resource)
                        && has(&new["verbs"], verb)
                        && keeps_names(new)
                };
                if !role["rules"].items().iter().any(allows) {
                    return Some(format!("{verb} {resource}"));
                }
            }
        }
    }
    None
}

/// Returns a workload that runs as a subject and does not restart. A new version may well need fewer permissions.
fn running_as(subject: &Value, binding: &Value, cluster: Cluster<'_>) -> Option<ObjectRef> {
    let namespace = subject["namespace"].as_str().unwrap_or(binding.namespace());
    let pod = cluster.after.list_in("pods", namespace).find(|pod| {
        subject["kind"] == "ServiceAccount"
            && subject["name"] == pod["spec"]["serviceAccountName"].as_str().unwrap_or("default")
            && cluster.before.get("pods", namespace, pod.name()).is_some_and(|old| old.uid() == pod.uid())
    })?;

    Some(rules::workload_of(cluster.after, pod))
}
