//! Generates healthy clusters of any size.

use object::{Value, value};

const REPLICAS: usize = 20;
const NAMESPACE: &str = "shop";
const TIME: &str = "2026-03-02T12:00:00Z";

/// Returns nodes, and Deployments named from `app-0` with their pods.
pub(crate) fn cluster(pods: usize, nodes: usize) -> impl Iterator<Item = Value> {
    with_replicas(pods, nodes, REPLICAS)
}

/// Like [`cluster`], with another number of pods in each Deployment.
pub(crate) fn with_replicas(pods: usize, nodes: usize, replicas: usize) -> impl Iterator<Item = Value> {
    let apps = (0..pods / replicas).flat_map(move |number| {
        let app = format!("app-{number}");
        let workloads = [
            workload("Deployment", &app, &app, None, replicas),
            workload("ReplicaSet", &format!("{app}-5d"), &app, Some(("Deployment", &app)), replicas),
        ];
        let pods = (0..replicas).map(move |replica| pod(&app, replica, number * replicas + replica, nodes));
        workloads.into_iter().chain(pods)
    });
    (0..nodes).map(node).chain(apps)
}

fn node(number: usize) -> Value {
    value!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": format!("node-{number}"), "creationTimestamp": TIME},
        "status": {
            "allocatable": {"cpu": "64", "memory": "256Gi", "pods": "110"},
            "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": TIME}],
            "nodeInfo": {"kubeletVersion": "v1.36.3"},
        },
    })
}

fn metadata(name: &str, app: &str, owner: Option<(&str, &str)>) -> Value {
    let metadata = value!({
        "name": name, "namespace": NAMESPACE, "uid": name, "labels": {"app": app}, "creationTimestamp": TIME, "generation": 1,
    });
    match owner {
        None => metadata,
        Some((kind, name)) => {
            let owner = value!({"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": true});
            metadata.with(&["ownerReferences"], value!([owner]))
        }
    }
}

fn template(app: &str) -> Value {
    value!({
        "metadata": {"labels": {"app": app}},
        "spec": {"containers": [{
            "name": "app", "image": format!("registry.example/{app}:1.0.0"), "ports": [{"name": "http", "containerPort": 8080}],
            "env": [{"name": "MODE", "value": "safe"}],
            "readinessProbe": {"httpGet": {"path": "/healthz", "port": "http"}, "periodSeconds": 5},
            "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"memory": "256Mi"}},
        }]},
    })
}

fn workload(kind: &str, name: &str, app: &str, owner: Option<(&str, &str)>, replicas: usize) -> Value {
    let all = i64::try_from(replicas).unwrap_or_default();
    value!({
        "apiVersion": "apps/v1", "kind": kind, "metadata": metadata(name, app, owner),
        "spec": {"replicas": all, "selector": {"matchLabels": {"app": app}}, "template": template(app)},
        "status": {
            "observedGeneration": 1, "replicas": all, "updatedReplicas": all, "readyReplicas": all, "availableReplicas": all,
        },
    })
}

/// `number` counts the pods of the whole cluster.
fn pod(app: &str, replica: usize, number: usize, nodes: usize) -> Value {
    let node = number % nodes;
    let address = format!("10.{}.{}.{}", 1 + number / 62_500, number / 250 % 250, number % 250 + 2);
    let name = format!("{app}-5d-{replica:03}");
    let condition = |kind: &str| value!({"type": kind, "status": "True", "lastTransitionTime": TIME});
    value!({
        "apiVersion": "v1", "kind": "Pod", "metadata": metadata(&name, app, Some(("ReplicaSet", &format!("{app}-5d")))),
        "spec": template(app)["spec"].clone().with(&["nodeName"], format!("node-{node}")),
        "status": {
            "phase": "Running", "podIP": address, "startTime": TIME,
            "conditions": [condition("Initialized"), condition("PodScheduled"), condition("ContainersReady"), condition("Ready")],
            "containerStatuses": [{
                "name": "app", "ready": true, "restartCount": 0, "image": format!("registry.example/{app}:1.0.0"),
                "state": {"running": {"startedAt": TIME}},
            }],
        },
    })
}
