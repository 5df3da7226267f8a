//! Edits the Deployments of a generated cluster, whatever its shape.

use super::shapes::Shape;
use object::{ObjectExt, Value, json, value};

/// A problem in a larger Deployment could leave too few pods for a sample.
const REPLICAS_MAX: i64 = 24;

#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) shape: Shape,
    pub(super) objects: Vec<Value>,
    /// The documents of the user's rule file.
    pub(super) rules: Vec<String>,
    /// The kinds of which the input says that it has all objects.
    pub(super) complete_kinds: Vec<&'static str>,
}

/// A Deployment and the objects that have its labels.
pub(super) struct App {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) labels: Value,
    pub(super) replicas: i64,
}

impl App {
    pub(super) fn has(&self, object: &Value) -> bool {
        self.labels.entries().all(|(key, value)| object.labels()[key.as_str()] == *value)
    }

    pub(super) fn metadata(&self, name: &str) -> Value {
        value!({"name": name, "namespace": self.namespace.as_str(), "labels": self.labels.clone()})
    }
}

impl Cluster {
    pub(super) fn new(shape: Shape, pods: usize) -> Self {
        let mut objects = Vec::new();
        shape.generate(pods, shape.nodes(pods), &mut |object| objects.push(object.clone()));

        Self { shape, objects, rules: Vec::new(), complete_kinds: Vec::new() }
    }

    /// Returns the name and the text of each input file.
    pub(super) fn files(&self) -> Vec<(&'static str, String)> {
        let items: Value = self.objects.iter().cloned().collect();
        let mut lists = vec![value!({"apiVersion": "v1", "kind": "List", "items": items})];
        for kind in &self.complete_kinds {
            lists.push(value!({"apiVersion": "v1", "kind": format!("{kind}List"), "items": []}));
        }

        let lists: Vec<String> = lists.iter().map(json::to_string).collect();
        vec![("cluster.json", lists.join("\n")), ("rules.yaml", self.rules.join("\n---\n"))]
    }

    /// Returns the healthy Deployments that can get a problem.
    pub(super) fn apps(&self) -> Vec<App> {
        let mut apps = Vec::new();
        for deployment in self.objects.iter().filter(|object| object.kind() == "Deployment") {
            let app = App {
                namespace: deployment.namespace().to_owned(),
                name: deployment.name().to_owned(),
                labels: deployment["spec"]["selector"]["matchLabels"].clone(),
                replicas: deployment["spec"]["replicas"].int(),
            };

            let is_ready = deployment["status"]["readyReplicas"].int() == app.replicas;
            let budget = self.first(&app, "PodDisruptionBudget");
            let can_drain = budget.is_none_or(|budget| budget["status"]["disruptionsAllowed"].int() > 0);
            if is_ready && can_drain && app.replicas <= REPLICAS_MAX {
                apps.push(app);
            }
        }
        apps
    }

    pub(super) fn first(&self, app: &App, kind: &str) -> Option<&Value> {
        self.objects.iter().find(|object| object.kind() == kind && app.has(object))
    }

    pub(super) fn runs_on(&self, workload: &str, node: &str) -> bool {
        let prefix = format!("{workload}-");
        self.objects
            .iter()
            .any(|it| it.kind() == "Pod" && it.node_name() == node && it.name().starts_with(&prefix))
    }

    fn find(&mut self, kind: &str, name: &str) -> Option<&mut Value> {
        self.objects.iter_mut().find(|object| object.kind() == kind && object.name() == name)
    }

    /// Returns a namespace, which is added if the shape lacks it.
    pub(super) fn namespace(&mut self, name: &str) -> &mut Value {
        if self.find("Namespace", name).is_none() {
            self.objects.extend([
                value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}),
                value!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default", "namespace": name}}),
                value!({
                    "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-root-ca.crt", "namespace": name},
                    "data": {"ca.crt": "none"},
                }),
            ]);
        }
        self.find("Namespace", name).unwrap()
    }

    /// Changes the spec of an app's pods and templates alike, so that no rollout begins.
    pub(super) fn edit_pods(&mut self, app: &App, edit: impl Fn(&mut Value)) {
        for object in self.objects.iter_mut().filter(|object| app.has(object)) {
            match object.kind() {
                "Pod" => edit(object.slot(&["spec"])),
                "Deployment" | "ReplicaSet" => edit(object.slot(&["spec", "template", "spec"])),
                _ => {}
            }
        }
    }

    pub(super) fn set_in_container(&mut self, app: &App, path: &[&str], value: Value) {
        self.edit_pods(app, |spec| spec.slot(&["containers"]).items_mut().unwrap()[0].set(path, &value));
    }

    /// Replaces the PDBs of an app with one for each value of `maxUnavailable`.
    pub(super) fn set_budgets(&mut self, app: &App, unavailable: &[i64]) {
        self.objects.retain(|object| object.kind() != "PodDisruptionBudget" || !app.has(object));

        for (number, unavailable) in unavailable.iter().copied().enumerate() {
            self.objects.push(value!({
                "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": app.metadata(&format!("{}-{number}", app.name)),
                "spec": {"maxUnavailable": unavailable, "selector": {"matchLabels": app.labels.clone()}},
                "status": {
                    "expectedPods": app.replicas, "currentHealthy": app.replicas, "desiredHealthy": app.replicas - unavailable,
                    "disruptionsAllowed": unavailable,
                },
            }));
        }
    }

    /// Leaves an app with its first pods, a Service and no PDB, and returns the node of the first pod.
    pub(super) fn scale_down(&mut self, app: &App, replicas: usize) -> &mut Value {
        let is_own_pod = |object: &Value| object.kind() == "Pod" && app.has(object);
        let pods: Vec<Value> =
            self.objects.iter().filter(|it| is_own_pod(it)).take(replicas).cloned().collect();
        self.objects.retain(|object| !is_own_pod(object) || pods.contains(object));
        self.set_budgets(app, &[]);

        for object in self.objects.iter_mut().filter(|object| app.has(object)) {
            if object.kind() == "EndpointSlice" {
                let endpoints: Value = object["endpoints"].items()[..replicas].iter().cloned().collect();
                object.set(&["endpoints"], endpoints);
            }
            for part in ["spec", "status"] {
                for field in [
                    "replicas",
                    "availableReplicas",
                    "fullyLabeledReplicas",
                    "readyReplicas",
                    "updatedReplicas",
                ] {
                    if object[part][field].int() > 1 {
                        object.set(&[part, field], replicas as i64);
                    }
                }
            }
        }

        if self.first(app, "Service").is_none() {
            self.objects.push(value!({
                "apiVersion": "v1", "kind": "Service", "metadata": app.metadata(&app.name),
                "spec": {"selector": app.labels.clone(), "ports": [{"port": 80, "targetPort": "http"}]},
            }));
        }
        self.find("Node", pods[0].node_name()).unwrap()
    }

    pub(super) fn move_to_namespace(&mut self, app: &App, namespace: &str) {
        self.namespace(namespace);

        for object in self.objects.iter_mut().filter(|object| app.has(object)) {
            object.set(&["metadata", "namespace"], namespace);
            if object.kind() == "EndpointSlice" {
                for endpoint in object.slot(&["endpoints"]).items_mut().unwrap() {
                    endpoint.set(&["targetRef", "namespace"], namespace);
                }
            }
        }
    }
}
