//! Generates many Deployments of one pod in one namespace, where every selector could match every pod.

use super::cluster;
use object::{ObjectExt, Value, value};

/// Returns nodes, and Deployments that each have a Service and a PDB.
pub(crate) fn cluster(deployments: usize, nodes: usize) -> impl Iterator<Item = Value> {
    cluster::with_replicas(deployments, nodes, 1).flat_map(|object| {
        let companions = (object.kind() == "Deployment").then(|| [service(&object), budget(&object)]);
        [object].into_iter().chain(companions.into_iter().flatten())
    })
}

/// Like [`cluster`], but the Deployments call each other as a binary tree, and NetworkPolicies allow only those calls.
pub(crate) fn calling_cluster(deployments: usize, nodes: usize) -> impl Iterator<Item = Value> {
    cluster(deployments, nodes).flat_map(move |mut object| {
        let app = object.label("app").and_then(|app| app.strip_prefix("app-")?.parse::<usize>().ok());
        let Some(number) = app else { return vec![object] };

        let callees = [2 * number + 1, 2 * number + 2].into_iter().filter(|callee| *callee < deployments);
        let variable = |callee| {
            value!({"name": format!("APP_{callee}_URL"), "value": format!("http://app-{callee}.shop.svc:80")})
        };
        let path: &[&str] = match object.kind() {
            "Pod" => &["spec", "containers"],
            "Deployment" | "ReplicaSet" => &["spec", "template", "spec", "containers"],
            _ => return vec![object],
        };
        for container in object.slot(path).items_mut().unwrap_or_default() {
            container.set(&["env"], callees.clone().map(variable).collect::<Value>());
        }

        let policy = (object.kind() == "Deployment").then(|| network_policy(&object, number));
        [object].into_iter().chain(policy).collect()
    })
}

fn companion(deployment: &Value, api_version: &str, kind: &str, spec: Value) -> Value {
    let metadata = deployment["metadata"].clone().with(&["uid"], format!("{kind}-{}", deployment.name()));
    value!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec})
}

fn service(deployment: &Value) -> Value {
    let selector = deployment["spec"]["selector"]["matchLabels"].clone();
    let spec = value!({"selector": selector, "ports": [{"name": "http", "port": 80, "targetPort": "http"}]});

    companion(deployment, "v1", "Service", spec)
}

fn budget(deployment: &Value) -> Value {
    let spec = value!({"maxUnavailable": 1, "selector": deployment["spec"]["selector"].clone()});
    let status = value!({
        "observedGeneration": 1, "expectedPods": 1, "currentHealthy": 1, "desiredHealthy": 0, "disruptionsAllowed": 1,
    });

    companion(deployment, "policy/v1", "PodDisruptionBudget", spec).with(&["status"], status)
}

fn network_policy(deployment: &Value, number: usize) -> Value {
    let caller = format!("app-{}", number.saturating_sub(1) / 2);
    let spec = value!({
        "podSelector": deployment["spec"]["selector"].clone(), "policyTypes": ["Ingress"],
        "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": caller}}}], "ports": [{"port": 8080}]}],
    });

    companion(deployment, "networking.k8s.io/v1", "NetworkPolicy", spec)
}
