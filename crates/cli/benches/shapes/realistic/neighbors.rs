//! Generates Deployments of ten pods on neighboring nodes, which a wave of drains can reach together.
//!
//! Their specs are short, and otherwise have only what the API server adds. More text would slow `check` down, in units of
//! which `trial` is measured.

use super::super::Shape;
use super::infrastructure::{namespace, node};
use super::pods::probe;
use super::variety::varied;
use super::{App, Cluster, TIME, integer};
use object::{ObjectExt, Value, value};

const REPLICAS: usize = 10;
const DEPLOYMENTS_PER_NAMESPACE: usize = 10;

pub(crate) fn generate(shape: Shape, pods: usize, nodes: usize, output: &mut dyn FnMut(&Value)) {
    let deployments = pods / REPLICAS;
    let crashing = [1, 3, 6].map(|sevenths| format!("app-{}", deployments * sevenths / 7));
    let mut write = |object: &Value| {
        let app = object.label("app.kubernetes.io/name").unwrap_or_default();
        if shape == Shape::Broken && crashing.iter().any(|name| name == app) {
            output(&with_crash_loop(object.clone()));
        } else {
            output(object);
        }
    };
    let mut cluster = Cluster::empty(nodes, &mut write);

    // Thirty pods request 7.5 CPUs, which is 83% of nine.
    let resources =
        value!({"cpu": if shape == Shape::Full { "9" } else { "16" }, "memory": "64Gi", "pods": "110"});
    for number in 0..nodes {
        let mut node = node(number);
        node.remove(&["status", "images"]);
        cluster
            .add(node.with(&["status", "capacity"], &resources).with(&["status", "allocatable"], &resources));
    }

    for number in 0..deployments {
        let team = &format!("team-{}", number / DEPLOYMENTS_PER_NAMESPACE);
        if number % DEPLOYMENTS_PER_NAMESPACE == 0 {
            cluster.add(namespace(team).with(&["metadata", "labels", "team"], team.as_str()));
            cluster.namespace_defaults(team);
        }

        let app = &App { namespace: team, name: &format!("app-{number}"), number, replicas: REPLICAS };
        let template = if shape == Shape::Varied { varied(app, template(app)) } else { template(app) };
        cluster.on_neighboring_nodes(app, template);

        if shape == Shape::Broken && number == deployments * 2 / 3 {
            cluster.add(blocking_budget(app));
        }
    }
}

impl Cluster<'_> {
    fn on_neighboring_nodes(&mut self, app: &App<'_>, template: Value) {
        let deployment = self.rolled_out_deployment(app, &template, "1");
        let set = self.replica_set(app, &deployment, template, "1", app.replicas);
        let template = set["spec"]["template"]
            .clone()
            .with(&["spec", "serviceAccount"], "default")
            .with(&["spec", "serviceAccountName"], "default");

        let mut pods = Vec::new();
        for replica in 0..app.replicas {
            let node = (app.number * REPLICAS + replica) % self.pods_on.len();
            let name = format!("{}-{replica:05x}", set.name());
            pods.push((self.pod(&set, &template, &name, node), node));
        }
        self.service(app, &pods);
    }
}

fn template(app: &App<'_>) -> Value {
    let main = container(app.name)
        .with(&["ports"], value!([{"name": "http", "containerPort": 8080, "protocol": "TCP"}]))
        .with(&["readinessProbe"], probe("/ready", 10));

    value!({
        "metadata": {"labels": app.selector()},
        "spec": {
            "containers": [main], "dnsPolicy": "ClusterFirst", "restartPolicy": "Always", "securityContext": {},
            "schedulerName": "default-scheduler", "terminationGracePeriodSeconds": 30,
        },
    })
}

pub(super) fn container(name: &str) -> Value {
    value!({
        "name": name, "image": format!("registry.example/{name}:1.8.2"), "imagePullPolicy": "IfNotPresent",
        "resources": {"requests": {"cpu": "250m", "memory": "256Mi"}, "limits": {"memory": "256Mi"}},
        "terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File",
    })
}

fn blocking_budget(app: &App<'_>) -> Value {
    let all = integer(app.replicas);
    let status = value!({
        "observedGeneration": 1, "expectedPods": all, "currentHealthy": all, "desiredHealthy": all, "disruptionsAllowed": 0,
    });

    app.object("policy/v1", "PodDisruptionBudget", app.name)
        .with(&["spec"], value!({"maxUnavailable": 0, "selector": {"matchLabels": app.selector()}}))
        .with(&["status"], status)
}

/// Changes an object of an app to show that its first pod is in CrashLoopBackOff.
fn with_crash_loop(mut object: Value) -> Value {
    let kind = object.kind().to_owned();
    match kind.as_str() {
        "Deployment" | "ReplicaSet" => {
            object.set(&["status", "readyReplicas"], integer(REPLICAS - 1));
            object.set(&["status", "availableReplicas"], integer(REPLICAS - 1));
        }
        "EndpointSlice" => {
            let endpoints = object.slot(&["endpoints"]).items_mut().unwrap_or_default();
            endpoints[0]
                .set(&["conditions"], value!({"ready": false, "serving": false, "terminating": false}));
        }
        "Pod" if object.name().ends_with("-00000") => crash(object.slot(&["status"])),
        _ => {}
    }
    object
}

fn crash(status: &mut Value) {
    for condition in status.slot(&["conditions"]).items_mut().unwrap_or_default() {
        if condition["type"] == "Ready" || condition["type"] == "ContainersReady" {
            condition.set(&["status"], "False");
            condition.set(&["reason"], "ContainersNotReady");
        }
    }

    let exit = value!({"exitCode": 1, "reason": "Error", "startedAt": TIME, "finishedAt": TIME});
    for container in status.slot(&["containerStatuses"]).items_mut().unwrap_or_default() {
        container.set(&["ready"], false);
        container.set(&["started"], false);
        container.set(&["restartCount"], 40);
        container.set(&["state"], value!({"waiting": {"reason": "CrashLoopBackOff"}}));
        container.set(&["lastState", "terminated"], &exit);
    }
}
