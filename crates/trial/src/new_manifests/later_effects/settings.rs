//! Whether a pod still agrees with the objects that it uses, although its program does not run.

use super::Cluster;
use crate::new_manifests::edits::Edit;
use crate::new_manifests::templates::{numbers_in, passed_texts, template_of};
use object::{ObjectExt, Value};
use std::collections::BTreeSet;
use view::{PodSpec, View};

/// A merge can keep a reference that the manifest has dropped, as it does through the old field `serviceAccount`.
pub(super) fn of_deletion(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let name = &edit.name;
    let needs_it = |pod: &&Value| {
        let references = PodSpec::of_pod(pod).references();
        references.iter().any(|it| it.kind.name() == name.kind && it.name == name.name && !it.is_optional())
    };

    let pod = running_pods(cluster.after, &name.namespace).find(needs_it)?;
    Some(format!("it is deleted, but the pods of {} still use it", rules::workload_of(cluster.after, pod)))
}

pub(super) fn of_workload(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let port = diverged_port(template_of(edit.old), template_of(edit.new), &edit.name.namespace, cluster)?;
    Some(format!("its ports and its settings no longer agree on port {port}"))
}

pub(super) fn of_config_map(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let namespace = &edit.name.namespace;

    for pod in running_pods(cluster.after, namespace) {
        let reads_it = PodSpec::of_pod(pod).configuration().any(|it| it.name == edit.name.name);

        if reads_it && let Some(port) = diverged_port(pod, pod, namespace, cluster) {
            let workload = rules::workload_of(cluster.after, pod);
            return Some(format!("it no longer names port {port}, which {workload} still declares"));
        }
    }
    None
}

fn running_pods<'a>(view: &'a View, namespace: &'a str) -> impl Iterator<Item = &'a Value> {
    view.list_in("pods", namespace).filter(|pod| !pod.is_finished() && !pod.is_deleting())
}

/// Returns a port that a container both declared and passed to its program, if it now does only one of these.
fn diverged_port(old: &Value, new: &Value, namespace: &str, cluster: Cluster<'_>) -> Option<i64> {
    for container in PodSpec::of_pod(new).long_running_containers() {
        let before = Ports::of(old, &container["name"], namespace, cluster.before);
        let after = Ports::of(new, &container["name"], namespace, cluster.after);

        let mut agreed = before.declared.intersection(&before.passed);
        if let Some(port) = agreed.find(|port| after.declared.contains(port) != after.passed.contains(port)) {
            return Some(*port);
        }
    }
    None
}

#[derive(Default)]
struct Ports {
    declared: BTreeSet<i64>,
    /// All numbers in commands, variables and ConfigMaps.
    passed: BTreeSet<i64>,
}

impl Ports {
    fn of(template: &Value, name: &Value, namespace: &str, view: &View) -> Self {
        let spec = PodSpec::of_pod(template);
        let mut ports = Self::default();

        for container in spec.long_running_containers().filter(|container| container["name"] == *name) {
            ports.declared.extend(container["ports"].items().iter().map(|port| port["containerPort"].int()));
            ports.passed.extend(passed_texts(container).flat_map(numbers_in));
        }

        for reference in spec.configuration().filter(|it| it.kind.name() == "ConfigMap") {
            let Some(config_map) = view.snapshot().get("configmaps", namespace, reference.name) else {
                continue;
            };
            ports.passed.extend(config_map["data"].entries().flat_map(|(_, text)| numbers_in(text)));
        }
        ports
    }
}
