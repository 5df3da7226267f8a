//! What an edit does to existing objects through requests that the simulation does not send, such as the next restart of a pod.
//!
//! Each function returns why the input speaks against assuming that the edit works.

mod admission;
mod permissions;
mod settings;
mod traffic;

use super::edits::Edit;
use object::{ObjectExt, Value};
use report::ObjectRef;
use rules::harm::{belongs_to_node, object_of};
use std::collections::BTreeSet;
use view::{View, Workload};

/// The cluster around an edit.
#[derive(Clone, Copy)]
pub(super) struct Cluster<'a> {
    /// Unlike the copies, it has the custom resources.
    pub(super) input: &'a View,
    pub(super) before: &'a View,
    pub(super) after: &'a View,
}

impl Cluster<'_> {
    /// Returns the workloads that created pods before the change, in one namespace or in all.
    pub(super) fn existing_workloads(self, namespace: Option<&str>) -> BTreeSet<ObjectRef> {
        let pods = self.before.snapshot().list("pods", namespace);
        let running = pods.filter(|pod| !pod.is_finished() && !view::is_controlled_by(pod, "Node"));
        let cron_jobs = self.before.snapshot().list("cronjobs.batch", namespace);

        running.map(|pod| rules::workload_of(self.before, pod)).chain(cron_jobs.map(ObjectRef::of)).collect()
    }
}

pub(super) fn of(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    if let Some(owner) = owner_of(&edit.name, cluster).filter(|_| edit.changes_content() && !edit.is_hook) {
        return Some(format!("it belongs to {owner}, whose controller may revert the change"));
    }
    if Workload::of(edit.new).is_some() {
        return of_deserted_nodes(edit, cluster)
            .or_else(|| traffic::of_workload(edit, cluster))
            .or_else(|| settings::of_workload(edit, cluster));
    }
    if edit.new.is_null() {
        return settings::of_deletion(edit, cluster);
    }

    match edit.new.kind() {
        "Namespace" => admission::of_namespace(edit, cluster),
        "StorageClass" => of_storage_class(edit),
        _ if !edit.changes_content() => None,
        "ClusterRole" | "Role" => permissions::of_role(edit, cluster),
        "ClusterRoleBinding" | "RoleBinding" => permissions::of_binding(edit, cluster),
        "ConfigMap" => settings::of_config_map(edit, cluster),
        "HorizontalPodAutoscaler" => of_autoscaler(edit.new, cluster),
        "LimitRange" => admission::of_limit_range(edit, cluster),
        "PriorityClass" => admission::of_priority_class(edit),
        "ResourceQuota" => admission::of_quota(edit, cluster),
        "Service" => traffic::of_service(edit, cluster),
        "ValidatingAdmissionPolicy" => admission::of_policy(edit.new.name(), cluster),
        "ValidatingAdmissionPolicyBinding" => {
            admission::of_policy(edit.new["spec"]["policyName"].str(), cluster)
        }
        _ => None,
    }
}

/// A pod that belongs to its node serves the other pods there, so its peers on other nodes cannot take over.
fn of_deserted_nodes(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let [before, after] = [cluster.before, cluster.after].map(|view| {
        let pods = view
            .list_in("pods", &edit.name.namespace)
            .filter(|pod| belongs_to_node(pod) && !pod.is_deleting());
        let own = pods.filter(|pod| rules::workload_of(view, pod) == edit.name);
        own.map(ObjectExt::node_name).filter(|node| !node.is_empty()).collect::<BTreeSet<&str>>()
    });

    let deserted = report::abbreviate(before.difference(&after), 3);
    (!deserted.is_empty()).then(|| format!("it stops running on {deserted}, where other pods may need it"))
}

/// Some operators do not mark their references with `controller`, so any owner counts.
fn owner_of(object: &ObjectRef, cluster: Cluster<'_>) -> Option<String> {
    let live = object_of(cluster.input, object)?;
    let owner = live["metadata"]["ownerReferences"].items().first()?;

    Some(format!("{} {}", owner["kind"].str(), owner["name"].str()))
}

fn of_storage_class(edit: &Edit<'_>) -> Option<String> {
    let [was_default, is_default] =
        [edit.old, edit.new].map(|class| class.annotation(view::volumes::DEFAULT_CLASS) == Some("true"));

    (was_default != is_default).then(|| {
        "it changes the default class for every later PVC, and no real volume was provisioned".to_owned()
    })
}

fn of_autoscaler(autoscaler: &Value, cluster: Cluster<'_>) -> Option<String> {
    let namespace = autoscaler.namespace();
    let target_of = |autoscaler: &Value| {
        let target = &autoscaler["spec"]["scaleTargetRef"];
        ObjectRef::new(target.api_version(), target.kind(), namespace, target["name"].str())
    };
    let target = target_of(autoscaler);

    let mut all = cluster.after.snapshot().list("horizontalpodautoscalers.autoscaling", Some(namespace));
    let second = all.find(|other| other.name() != autoscaler.name() && target_of(other) == target);
    let other =
        second.map(|other| ObjectRef::of(other).to_string()).or_else(|| owner_of(&target, cluster))?;

    Some(format!("{other} may also set the replicas of {target}"))
}

fn has(list: &Value, wanted: &str) -> bool {
    list.items().iter().any(|item| *item == "*" || *item == wanted)
}
