//! Where requests to an existing Service go. The simulation only observes whether it has a Ready pod.

use super::Cluster;
use crate::new_manifests::edits::{Edit, changed_fields};
use crate::new_manifests::templates::template_of;
use object::{ObjectExt, Selector, Value};
use report::ObjectRef;
use view::{PodSpec, View};

/// The fields that decide which clients reach a Service, or where it leads.
const ROUTING: [&str; 5] =
    ["externalIPs", "externalName", "internalTrafficPolicy", "loadBalancerIP", "loadBalancerSourceRanges"];

pub(super) fn of_workload(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    let [old, new] = [edit.old, edit.new].map(template_of);
    let namespace = edit.new.namespace();
    let earlier = cluster.before.services_selecting(namespace, old.labels());

    for service in cluster.after.services_selecting(namespace, new.labels()) {
        let Some(existing) = cluster.before.get("services", namespace, service.name()) else { continue };
        if earlier.iter().any(|known| known.name() == service.name()) {
            continue;
        }

        if let Some(server) = other_server(new, existing, service, cluster).filter(|it| *it != edit.name) {
            return Some(format!(
                "{} selects its pods too, so they would get requests meant for {server}",
                ObjectRef::of(service)
            ));
        }
    }
    None
}

pub(super) fn of_service(edit: &Edit<'_>, cluster: Cluster<'_>) -> Option<String> {
    if !edit.is_update() {
        return None;
    }
    let [old, new] = [&edit.old["spec"], &edit.new["spec"]];
    let [old_type, new_type] = [old, new].map(|spec| spec["type"].as_str().unwrap_or("ClusterIP"));

    let is_external = matches!(old_type, "LoadBalancer" | "NodePort");
    if is_external && ![old_type, "LoadBalancer"].contains(&new_type) {
        return Some(format!(
            "its type changes from {old_type} to {new_type}, so clients outside the cluster lose its address"
        ));
    }

    for port in old["ports"].items().iter().filter(|_| is_external) {
        let field = if old_type == "NodePort" { "nodePort" } else { "port" };
        if !port[field].is_null() && new["ports"].items().iter().all(|other| other[field] != port[field]) {
            return Some(format!("clients outside the cluster lose its {field} {}", port[field].int()));
        }
    }

    let changed = changed_fields(old, new, &[]);
    if let Some(field) = ROUTING.iter().find(|field| changed.contains(**field) && new[**field] != "Cluster") {
        return Some(format!("its field {field} changes, and the requests of its clients are not simulated"));
    }

    let is_kept = |port: &Value| new["ports"].items().iter().any(|other| other["port"] == port["port"]);
    if let Some(lost) = old["ports"].items().iter().find(|port| !is_kept(port)) {
        return Some(format!("it loses port {}, which a client may have in its code", lost["port"].int()));
    }

    let is_redirected = changed.contains("ports") || changed.contains("selector");
    if is_redirected && selected(edit.new, cluster.after).is_empty() {
        return Some(
            "it leads to other ports or pods, and none of its pods ran in the simulation".to_owned(),
        );
    }

    for pod in selected(edit.new, cluster.after).into_iter().filter(|_| changed.contains("selector")) {
        let workload = rules::workload_of(cluster.after, pod);
        if let Some(server) = other_server(pod, edit.old, edit.new, cluster).filter(|it| *it != workload) {
            return Some(format!("it also selects {workload}, which would get requests meant for {server}"));
        }
    }
    None
}

/// Returns a workload that stays behind a Service, unless `pod` runs a program that was already there, as a canary does.
fn other_server(pod: &Value, old: &Value, new: &Value, cluster: Cluster<'_>) -> Option<ObjectRef> {
    let earlier = selected(old, cluster.before);
    if earlier.iter().any(|other| is_same_program(pod, other)) {
        return None;
    }

    let servers: Vec<ObjectRef> = earlier.iter().map(|pod| rules::workload_of(cluster.before, pod)).collect();
    selected(new, cluster.after)
        .into_iter()
        .map(|pod| rules::workload_of(cluster.after, pod))
        .find(|it| servers.contains(it))
}

fn selected<'a>(service: &Value, view: &'a View) -> Vec<&'a Value> {
    let labels = &service["spec"]["selector"];
    if labels.is_empty() {
        return Vec::new();
    }

    let selector = Selector::from_map(labels);
    view.pods_matching(service.namespace(), &selector).filter(|pod| !pod.is_finished()).collect()
}

/// The running pod may also have injected containers.
fn is_same_program(new: &Value, running: &Value) -> bool {
    PodSpec::of_pod(new).containers().iter().all(|container| {
        PodSpec::of_pod(running).containers().iter().any(|other| {
            image_name(other) == image_name(container)
                && ["args", "command"].iter().all(|field| other[*field] == container[*field])
        })
    })
}

fn image_name(container: &Value) -> Option<&str> {
    container["image"].str().rsplit('/').next()?.split([':', '@']).next()
}
