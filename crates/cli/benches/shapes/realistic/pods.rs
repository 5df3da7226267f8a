//! Pod templates, and pods with everything that defaulting, admission and the kubelet add.

use super::{App, CREATED, Cluster, digits, node_address, node_name, owned_by, pod_network};
use object::{ObjectExt, Value, value};

const SETTINGS: usize = 10;
/// One of this many workloads has an init container and a proxy container.
const PROXY_EVERY: usize = 3;

pub(super) fn template(app: &App<'_>) -> Value {
    let field = |name: &str, path: &str| value!({"name": name, "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": path}}});
    let settings =
        (0..SETTINGS).map(|at| value!({"name": format!("SETTING_{at}"), "value": digits(app.number + at)}));
    let env =
        [field("POD_NAME", "metadata.name"), field("POD_IP", "status.podIP")].into_iter().chain(settings);
    let port = |name: &str, port: i64| value!({"name": name, "containerPort": port, "protocol": "TCP"});
    let main = container("app", &format!("{}/{}", app.namespace, app.name), ["250m", "512Mi"])
        .with(&["args"], value!(["--config=/etc/app/config.yaml", "--log-format=json"]))
        .with(&["env"], env.collect::<Value>())
        .with(&["ports"], value!([port("http", 8080), port("metrics", 9090)]))
        .with(&["readinessProbe"], probe("/ready", 5))
        .with(&["livenessProbe"], probe("/live", 20))
        .with(
            &["volumeMounts"],
            value!([{"name": "config", "mountPath": "/etc/app", "readOnly": true}, {"name": "tmp", "mountPath": "/tmp"}]),
        );
    let mut spec = value!({
        "containers": [main], "serviceAccount": app.name, "serviceAccountName": app.name,
        "dnsPolicy": "ClusterFirst", "restartPolicy": "Always", "schedulerName": "default-scheduler",
        "terminationGracePeriodSeconds": 30, "nodeSelector": {"kubernetes.io/os": "linux"},
        "securityContext": {"runAsNonRoot": true, "runAsUser": 1000, "fsGroup": 1000, "seccompProfile": {"type": "RuntimeDefault"}},
        "volumes": [{"name": "config", "configMap": {"name": app.name, "defaultMode": 420}}, {"name": "tmp", "emptyDir": {}}],
    });
    if app.number.is_multiple_of(PROXY_EVERY) {
        spec = appended(spec, "initContainers", [container("migrate", "base/migrate", ["100m", "128Mi"])]);
        spec = appended(spec, "containers", [container("proxy", "base/proxy", ["50m", "64Mi"])]);
    }
    let annotations =
        value!({"checksum/config": digits(app.number).repeat(4), "prometheus.io/scrape": "true"});
    value!({"metadata": {"labels": app.labels(), "annotations": annotations}, "spec": spec})
}

fn container(name: &str, repository: &str, [cpu, memory]: [&str; 2]) -> Value {
    value!({
        "name": name, "image": format!("registry.example/{repository}:1.8.2"), "imagePullPolicy": "IfNotPresent",
        "resources": {"requests": {"cpu": cpu, "memory": memory}, "limits": {"memory": memory}},
        "securityContext": {"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}},
        "terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File",
    })
}

pub(super) fn probe(path: &str, period_seconds: i64) -> Value {
    value!({
        "httpGet": {"path": path, "port": "http", "scheme": "HTTP"}, "periodSeconds": period_seconds,
        "timeoutSeconds": 2, "successThreshold": 1, "failureThreshold": 3,
    })
}

/// Appends items to the list in a field.
pub(super) fn appended(parent: Value, field: &str, items: impl IntoIterator<Item = Value>) -> Value {
    let list: Value = parent[field].items().iter().cloned().chain(items).collect();
    parent.with(&[field], list)
}

impl Cluster<'_> {
    /// Adds a ready pod of `owner` on a node.
    pub(super) fn pod(&mut self, owner: &Value, template: &Value, name: &str, node: usize) -> Value {
        self.pods_on[node] += 1;
        let address = format!("{}.{}", pod_network(node), self.pods_on[node] + 1);
        let id = digits(self.objects);
        let spec = admitted(template["spec"].clone(), &format!("kube-api-access-{}", &id[..5]));
        let condition = |kind: &str| value!({"type": kind, "status": "True", "lastProbeTime": null, "lastTransitionTime": CREATED, "observedGeneration": 1});
        let conditions =
            ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"];
        let statuses = |field: &str, state: &Value| -> Value {
            spec[field].items().iter().map(|container| container_status(container, state, &id)).collect()
        };
        let mut status = value!({
            "phase": "Running", "qosClass": "Burstable", "startTime": CREATED, "observedGeneration": 1,
            "hostIP": node_address(node), "hostIPs": [{"ip": node_address(node)}],
            "podIP": address.as_str(), "podIPs": [{"ip": address}],
            "conditions": conditions.into_iter().map(condition).collect::<Value>(),
            "containerStatuses": statuses("containers", &value!({"running": {"startedAt": CREATED}})),
        });
        if !spec["initContainers"].is_null() {
            let done = value!({"terminated": {"exitCode": 0, "reason": "Completed", "startedAt": CREATED, "finishedAt": CREATED}});
            status = status.with(&["initContainerStatuses"], statuses("initContainers", &done));
        }
        let metadata = template["metadata"]
            .clone()
            .with(&["name"], name)
            .with(&["generateName"], format!("{}-", owner.name()))
            .with(&["namespace"], owner["metadata"]["namespace"].clone());
        let spec = spec.with(&["nodeName"], node_name(node));
        self.add(owned_by(
            owner,
            value!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": status}),
        ))
    }
}

/// Adds what the default admission plugins add to a pod.
fn admitted(mut spec: Value, token: &str) -> Value {
    let mount = value!({"name": token, "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount", "readOnly": true});
    for field in ["initContainers", "containers"] {
        let mounted = |container: &Value| appended(container.clone(), "volumeMounts", [mount.clone()]);
        if !spec[field].is_null() {
            let containers: Value = spec[field].items().iter().map(mounted).collect();
            spec = spec.with(&[field], containers);
        }
    }
    let namespace =
        value!({"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}});
    let sources = value!([
        {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
        {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
        {"downwardAPI": {"items": [namespace]}},
    ]);
    spec = appended(
        spec,
        "volumes",
        [value!({"name": token, "projected": {"defaultMode": 420, "sources": sources}})],
    );
    if spec["tolerations"].items().iter().all(|toleration| !toleration["key"].is_null()) {
        let toleration = |key: &str| value!({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300});
        let keys = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];
        spec = appended(spec, "tolerations", keys.map(toleration));
    }
    spec.with(&["enableServiceLinks"], true)
        .with(&["preemptionPolicy"], "PreemptLowerPriority")
        .with(&["priority"], 0)
}

fn container_status(container: &Value, state: &Value, id: &str) -> Value {
    let image = container["image"].str();
    let mount =
        |mount: &Value| value!({"name": mount["name"].clone(), "mountPath": mount["mountPath"].clone()});
    value!({
        "name": container["name"].clone(), "image": image, "containerID": format!("containerd://{}", id.repeat(4)),
        "imageID": format!("{image}@sha256:{}", digits(image.len()).repeat(4)),
        "ready": true, "started": !state["running"].is_null(), "restartCount": 0, "state": state.clone(), "lastState": {},
        "resources": container["resources"].clone(), "allocatedResources": container["resources"]["requests"].clone(),
        "volumeMounts": container["volumeMounts"].items().iter().map(mount).collect::<Value>(),
    })
}
