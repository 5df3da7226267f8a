//! The pods of active checks, which run this binary with minimal privileges.

use object::{ObjectExt, Value, value};

/// The path of the binary in the image.
const PROGRAM: &str = "/usr/bin/seaworthy";
/// The image's non-root user.
pub const USER: i64 = 65532;
/// The name of the container that runs the binary. A webhook may inject others.
pub(crate) const CONTAINER: &str = "canary";
/// A readiness gate that nothing sets, so that Services never route to the pod.
pub(crate) const NEVER_READY: &str = "canary.seaworthy.dev/never";

pub(crate) struct CanaryPod<'a> {
    pub name: &'a str,
    /// The arguments of the binary.
    pub args: Vec<String>,
    /// The node on which it must run.
    pub node: Option<&'a str>,
    /// The `role` label, which NetworkPolicies and Services select.
    pub role: &'a str,
    /// The PVCs to mount below `/volumes`, each with whether it is read-only.
    pub claims: Vec<(&'a str, bool)>,
    /// The user id, instead of [`USER`].
    pub user: Option<i64>,
}

impl<'a> CanaryPod<'a> {
    /// Creates a pod that runs a command of [`crate::canary`].
    pub(crate) fn new(name: &'a str, args: &[&str]) -> Self {
        let args = ["canary"].iter().chain(args).map(|word| (*word).to_owned()).collect();
        Self { name, args, node: None, role: name, claims: Vec::new(), user: None }
    }

    /// Returns the Pod object. It meets the `restricted` Pod Security Standard.
    pub(crate) fn object(&self, image: &str) -> Value {
        let command: Vec<&str> = [PROGRAM].into_iter().chain(self.args.iter().map(String::as_str)).collect();
        let user = self.user.unwrap_or(USER);

        let volume = |&(claim, is_read_only): &(&str, bool)| {
            let source = value!({"claimName": claim, "readOnly": is_read_only});
            value!({"name": claim, "persistentVolumeClaim": source})
        };
        let mount = |&(claim, is_read_only): &(&str, bool)| {
            let path = format!("/volumes/{claim}");
            value!({"name": claim, "mountPath": path, "readOnly": is_read_only})
        };
        let volumes: Vec<Value> = self.claims.iter().map(volume).collect();
        let mounts: Vec<Value> = self.claims.iter().map(mount).collect();

        let mut pod = value!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": self.name, "labels": {"role": self.role}},
            "spec": {
                "restartPolicy": "Never", "terminationGracePeriodSeconds": 0,
                "automountServiceAccountToken": false, "enableServiceLinks": false,
                "securityContext": {
                    "runAsNonRoot": user != 0, "runAsUser": user, "seccompProfile": {"type": "RuntimeDefault"},
                },
                "containers": [{
                    "name": CONTAINER, "image": image, "imagePullPolicy": "IfNotPresent", "command": command,
                    "securityContext": {
                        "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]},
                    },
                    "resources": {"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "500m", "memory": "128Mi"}},
                    "volumeMounts": mounts,
                }],
                "volumes": volumes,
            },
        });

        if self.claims.iter().any(|(_, is_read_only)| !is_read_only) {
            // Without `fsGroup`, only root can write to a new volume.
            pod.set(&["spec", "securityContext", "fsGroup"], USER);
        }

        if let Some(node) = self.node {
            let field = value!({"key": "metadata.name", "operator": "In", "values": [node]});
            let terms = value!({"nodeSelectorTerms": [{"matchFields": [field]}]});
            let affinity =
                value!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}});
            pod.set(&["spec", "affinity"], affinity);
        }

        pod
    }
}

/// Describes why a pod is stuck: the reason from its status, or else its phase.
pub fn status_summary(pod: &Value) -> String {
    status_reason(pod).unwrap_or_else(|| match pod["status"]["phase"].as_str() {
        Some(phase) => format!("the pod is in phase {phase}"),
        None => "the pod has no status".to_owned(),
    })
}

/// Returns whether a pod is running and its status reports no problem.
pub(crate) fn is_running_normally(pod: &Value) -> bool {
    pod.phase() == "Running" && status_reason(pod).is_none()
}

fn status_reason(pod: &Value) -> Option<String> {
    let status = &pod["status"];
    let scheduled = Some(pod.condition("PodScheduled")).filter(|condition| condition["status"] == "False");
    let waiting = &status["containerStatuses"].items().first().unwrap_or(&Value::Null)["state"]["waiting"];
    let of = |value: &Value| {
        let parts = [value["reason"].str(), value["message"].str()];
        parts.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(": ")
    };
    let reasons = [scheduled.map(of).unwrap_or_default(), of(waiting), of(status)];
    reasons.into_iter().find(|text| !text.is_empty())
}

/// Returns whether [`CONTAINER`] has exited. An injected sidecar may keep the pod running.
pub(crate) fn has_exited(pod: &Value) -> bool {
    let mut statuses = pod["status"]["containerStatuses"].items().iter();
    statuses.any(|status| status["name"] == CONTAINER && status["state"].get("terminated").is_some())
}

/// Returns whether a pod's image cannot be pulled.
pub fn lacks_image(pod: &Value) -> bool {
    let waiting = |status: &Value| status["state"]["waiting"]["reason"].str().to_owned();
    let reasons = ["ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"];
    pod["status"]["containerStatuses"]
        .items()
        .iter()
        .any(|status| reasons.contains(&waiting(status).as_str()))
}
