//! The pods of active checks, which run this binary with minimal privileges.

use crate::identity::Identity;
use object::{Value, value};

/// The path of the binary in the image.
const PROGRAM: &str = "/usr/bin/seaworthy";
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
    /// The user and groups, instead of the default ones.
    pub identity: Identity,
}

impl<'a> CanaryPod<'a> {
    /// Creates a pod that runs a command of [`crate::canary`].
    pub(crate) fn new(name: &'a str, args: &[&str]) -> Self {
        let args = ["canary"].iter().chain(args).map(|word| (*word).to_owned()).collect();
        Self { name, args, node: None, role: name, claims: Vec::new(), identity: Identity::default() }
    }

    /// Returns the Pod, which [`steps::temporary_pod::TemporaryPod`] must complete.
    pub(crate) fn object(&self, image: &str) -> Value {
        let command: Vec<&str> = [PROGRAM].into_iter().chain(self.args.iter().map(String::as_str)).collect();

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
                "terminationGracePeriodSeconds": 0,
                "containers": [{
                    "name": CONTAINER, "image": image, "imagePullPolicy": "IfNotPresent", "command": command,
                    "securityContext": {"readOnlyRootFilesystem": true},
                    "resources": {"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "500m", "memory": "128Mi"}},
                    "volumeMounts": mounts,
                }],
                "volumes": volumes,
            },
        });
        self.identity.apply_to(&mut pod);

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

/// Converts a Pod to the template of a controller.
pub(crate) fn into_template(mut pod: Value) -> Value {
    pod.remove(&["metadata", "name"]);
    value!({"metadata": &pod["metadata"], "spec": &pod["spec"]})
}
