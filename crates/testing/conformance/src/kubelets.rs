//! The fake kubelets and volume provisioner of a recorded scenario.
//!
//! They only decide; the caller sends the requests. So the simulator and `cargo xtask reference` run
//! scenarios identically.

use object::{ObjectExt, Value, value};
use std::collections::BTreeMap;
use std::time::Duration;

/// A request that the caller should send.
pub enum KubeletAction {
    /// Applies a strategic merge patch to a pod's status.
    Report { pod: String, patch: Value },
    /// Deletes a stopped pod without a grace period.
    Remove { pod: String, uid: String },
    /// Creates a PV.
    Provision(Value),
}

/// All fake kubelets and the provisioner. A pod on a live node starts after a delay and behaves as its label
/// `act` says.
pub struct Kubelets {
    start: Duration,
    stop: Duration,
    run: Duration,
    /// When pods and PVCs were first seen, by UID.
    seen: BTreeMap<String, Duration>,
    /// How far pods have come: 1 is started, 2 is ended.
    stages: BTreeMap<String, u8>,
    /// When the deletion of each pod was first seen.
    terminating: BTreeMap<String, Duration>,
    addresses: BTreeMap<String, usize>,
}

impl Kubelets {
    pub fn of(scenario: &Value) -> Self {
        let seconds = |name: &str, default: f64| {
            Duration::from_secs_f64(scenario["kubelet"][name].as_f64().unwrap_or(default))
        };
        Self {
            start: seconds("start", 1.0),
            stop: seconds("stop", 0.5),
            run: seconds("run", 1.0),
            seen: BTreeMap::new(),
            stages: BTreeMap::new(),
            terminating: BTreeMap::new(),
            addresses: BTreeMap::new(),
        }
    }

    /// Returns the next action for a pod on a live node. `at` is the time since the start, and `now` the
    /// timestamp to write.
    pub fn sync_pod(&mut self, at: Duration, now: &Value, pod: &Value) -> Option<KubeletAction> {
        let uid = pod.uid().to_owned();
        let name = pod.name().to_owned();
        if pod.is_deleting() {
            let since = *self.terminating.entry(uid.clone()).or_insert(at);
            return (at.saturating_sub(since) >= self.stop)
                .then_some(KubeletAction::Remove { pod: name, uid });
        }

        let act = pod.label("act").or_else(|| pod.annotation("act")).unwrap_or("run");
        let running_for = at.saturating_sub(*self.seen.entry(uid.clone()).or_insert(at));
        let ends = matches!(act, "complete" | "fail") || act.starts_with("fail-index-");
        let stage = self.stages.get(&uid).copied().unwrap_or(0);
        let (phase, ready, state) = match stage {
            0 if running_for < self.start => return None,
            0 if act == "stuck" => ("Pending", false, value!({"waiting": {"reason": "ImagePullBackOff"}})),
            0 => {
                let is_ready = matches!(act, "run" | "complete" | "fail");
                ("Running", is_ready, value!({"running": {"startedAt": now}}))
            }
            1 if ends && running_for >= self.start + self.run => {
                let index = pod.annotation("batch.kubernetes.io/job-completion-index").unwrap_or("None");
                let fails = act == "fail" || act == format!("fail-index-{index}");
                let terminated = value!({"terminated": {
                    "exitCode": if fails { 3 } else { 0 }, "reason": if fails { "Error" } else { "Completed" },
                    "startedAt": now, "finishedAt": now,
                }});
                (if fails { "Failed" } else { "Succeeded" }, false, terminated)
            }
            _ => return None,
        };

        self.stages.insert(uid.clone(), stage + 1);
        let next = self.addresses.len() + 1;
        let number = *self.addresses.entry(uid.clone()).or_insert(next);
        let status = status(pod, phase, ready, &state, number, now);
        Some(KubeletAction::Report { pod: name, patch: value!({"metadata": {"uid": uid}, "status": status}) })
    }

    /// Returns the next action for a PVC.
    pub fn provision(&mut self, at: Duration, claim: &Value) -> Option<KubeletAction> {
        let is_unbound = claim["status"]["phase"] == "Pending" && claim["spec"]["volumeName"].is_empty();
        let has_node =
            claim.annotation("volume.kubernetes.io/selected-node").is_some_and(|node| !node.is_empty());
        let class = claim["spec"]["storageClassName"].str();
        let is_due = class == "now" || (class == "later" && has_node);
        if !is_unbound || !is_due || self.seen.contains_key(claim.uid()) {
            return None;
        }

        self.seen.insert(claim.uid().to_owned(), at);
        Some(KubeletAction::Provision(value!({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": format!("pv-{}", claim.name())},
            "spec": {
                "capacity": &claim["spec"]["resources"]["requests"], "accessModes": &claim["spec"]["accessModes"],
                "persistentVolumeReclaimPolicy": "Retain", "storageClassName": class,
                "csi": {"driver": "csi.play.io", "volumeHandle": claim.name()},
                "claimRef": {
                    "kind": "PersistentVolumeClaim", "apiVersion": "v1", "namespace": claim.namespace(),
                    "name": claim.name(), "uid": claim.uid(),
                },
            },
        })))
    }
}

fn status(pod: &Value, phase: &str, ready: bool, state: &Value, number: usize, now: &Value) -> Value {
    let ip = format!("10.42.{}.{}", number / 250, number % 250 + 1);
    let ready_status = if ready { "True" } else { "False" };

    let condition =
        |kind: &str, status: &str| value!({"type": kind, "status": status, "lastTransitionTime": now});
    let reason = match (phase, ready) {
        ("Succeeded", _) => Some("PodCompleted"),
        (_, false) => Some("ContainersNotReady"),
        _ => None,
    };
    let mut conditions =
        vec![condition("PodReadyToStartContainers", "True"), condition("Initialized", "True")];
    for kind in ["Ready", "ContainersReady"] {
        let mut condition = condition(kind, ready_status);
        if let Some(reason) = reason {
            condition.set(&["reason"], reason);
        }
        conditions.push(condition);
    }

    let container = |container: &Value| {
        value!({
            "name": &container["name"], "image": &container["image"], "imageID": &container["image"], "ready": ready,
            "started": ready, "restartCount": 0, "state": state, "lastState": {},
        })
    };
    let containers: Vec<Value> = pod["spec"]["containers"].items().iter().map(container).collect();

    value!({
        "phase": phase, "hostIP": "10.0.0.1", "podIP": ip.as_str(), "podIPs": [{"ip": ip.as_str()}],
        "startTime": now, "containerStatuses": containers, "conditions": conditions,
    })
}

/// Returns the objects to create before a scenario begins.
pub fn initial_objects() -> Vec<Value> {
    let class = |name: &str, mode: &str| {
        value!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": name},
            "provisioner": "csi.play.io", "reclaimPolicy": "Retain", "volumeBindingMode": mode,
        })
    };
    let priority = |name: &str, number: i64| {
        value!({
            "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": number,
        })
    };
    vec![
        class("now", "Immediate"),
        class("later", "WaitForFirstConsumer"),
        priority("high", 1000),
        priority("low", 10),
        value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "play"}}),
    ]
}

/// A node of a scenario: the object, the strategic merge patch of its status, and the merge patch of its taints.
pub fn node(name: &str, spec: &Value, now: &Value) -> [Value; 3] {
    let or = |key: &str, default: &str| Value::from(spec[key].as_str().unwrap_or(default));
    let mut labels = value!({
        "kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "topology.kubernetes.io/zone": or("zone", "a"),
    });
    for (key, text) in spec["labels"].entries() {
        labels.set(&[key.as_str()], text);
    }

    let pods = spec["pods"].as_i64().unwrap_or(110).to_string();
    let mut capacity = value!({
        "cpu": or("cpu", "4"), "memory": or("memory", "16Gi"), "pods": pods, "ephemeral-storage": "100Gi",
    });
    for (key, text) in spec["extra"].entries() {
        capacity.set(&[key.as_str()], text);
    }

    let taints = if spec["taints"].is_empty() { Value::Null } else { spec["taints"].clone() };
    [
        value!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}}),
        value!({"status": {"capacity": &capacity, "allocatable": &capacity, "conditions": [{
            "type": "Ready", "status": "True", "reason": "KubeletReady", "message": "ready",
            "lastHeartbeatTime": now, "lastTransitionTime": now,
        }]}}),
        value!({"spec": {"taints": taints}}),
    ]
}

/// Returns the Lease of a live node; `now` has microseconds.
pub fn lease(node: &str, now: &str) -> Value {
    value!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": node, "namespace": "kube-node-lease"},
        "spec": {"holderIdentity": node, "leaseDurationSeconds": 40, "renewTime": now},
    })
}

/// Returns the value at a JSON pointer, or null.
pub fn point(document: &Value, pointer: &str) -> Value {
    let mut at = document.clone();
    for part in pointer.split('/').filter(|part| !part.is_empty()) {
        let part = part.replace("~1", "/").replace("~0", "~");
        at = match &at {
            Value::List(_) => part.parse::<usize>().map_or(Value::Null, |i| at[i].clone()),
            _ => at[part.as_str()].clone(),
        };
    }
    at
}

/// Returns whether the condition of a wait step holds for a response. `document` is null without a body.
pub fn is_reached(step: &Value, status: u16, document: &Value) -> bool {
    let pointer = step["pointer"].str();
    let got = if pointer == "status" { i64::from(status).into() } else { point(document, pointer) };
    match step.get("length") {
        Some(length) => Value::from(got.items().len()) == *length,
        None => got == step["equals"],
    }
}
