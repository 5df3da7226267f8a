//! Builds the temporary pods of active checks, probes, data copies, smoke tests and workflows.
//!
//! A feature writes what is special about its pod, and [`TemporaryPod::build`] adds what every cluster may require. The
//! module `kubeclient::pods` runs such pods.

use object::{ObjectExt, Value, value};
use std::time::Duration;

const OS_LABEL: &str = "kubernetes.io/os";

/// OpenShift's restricted SCCs reject a pod whose IDs are outside the ranges in these annotations of its namespace
/// (aquasecurity/starboard#515).
const UID_RANGE: &str = "openshift.io/sa.scc.uid-range";
const GROUP_RANGES: &str = "openshift.io/sa.scc.supplemental-groups";

/// How long a finished Job stays, so that its status and log can be read.
const JOB_TTL_SECONDS: i64 = 60;

/// The `runAsUser` and `fsGroup` of a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunAs {
    pub user: i64,
    pub fs_group: i64,
}

impl Default for RunAs {
    /// Returns the IDs of the user in the Seaworthy image.
    fn default() -> Self {
        Self { user: 65532, fs_group: 65532 }
    }
}

impl RunAs {
    /// Returns the IDs that OpenShift has assigned to a Namespace.
    ///
    /// A pod names them instead of leaving them to admission, because an SCC that allows any user sets none, and
    /// `runAsNonRoot` would then stop an image such as BusyBox.
    pub fn assigned_to(namespace: &Value) -> Option<Self> {
        let user = namespace.annotation(UID_RANGE).and_then(first_id)?;
        let fs_group = namespace.annotation(GROUP_RANGES).and_then(first_id).unwrap_or(user);

        Some(Self { user, fs_group })
    }

    /// Returns the IDs for pods in a Namespace, which is `None` if it could not be read.
    pub fn in_namespace(namespace: Option<&Value>) -> Self {
        namespace.and_then(Self::assigned_to).unwrap_or_default()
    }
}

/// Returns the start of a range, which is written as `START/LENGTH` or `START-END`.
fn first_id(range: &str) -> Option<i64> {
    range.split(['/', '-']).next()?.parse().ok().filter(|id| *id > 0)
}

/// How a pod relates to a service mesh in its namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mesh {
    /// It gets no sidecar, which would intercept its connections and keep its Job from completing.
    #[default]
    Outside,
    /// It gets a sidecar like any other pod, because it calls applications that may require mutual TLS.
    Inside,
}

/// The settings of a temporary pod.
#[derive(Clone, Copy, Debug, Default)]
pub struct TemporaryPod {
    pub run_as: RunAs,
    pub mesh: Mesh,
    /// Whether it gets an `fsGroup`, without which only root can write to a new volume. The kubelet then changes the
    /// group of the volume's files.
    pub writes_volumes: bool,
    /// Whether it may get the token of its ServiceAccount.
    pub uses_api: bool,
    /// After this time the kubelet ends the pod, and a later run may delete it. Pods of controllers have none.
    pub lifetime: Option<Duration>,
}

impl TemporaryPod {
    /// Completes a pod or a pod template, and keeps every field that it already has.
    ///
    /// The result selects Linux, and meets the `restricted` Pod Security Standard unless `pod` asks for more.
    pub fn build(&self, mut pod: Value) -> Value {
        fill(pod.slot(&["metadata"]), &self.mesh_metadata());

        let mut defaults = value!({
            "restartPolicy": "Never", "enableServiceLinks": false, "nodeSelector": {OS_LABEL: "linux"},
            // Without a grace period, a deleted pod would vanish from the API while its containers still run.
            "terminationGracePeriodSeconds": 1,
        });
        if !self.uses_api {
            defaults.set(&["automountServiceAccountToken"], false);
        }
        if let Some(lifetime) = self.lifetime {
            // The API server limits this field to 32 bits in a pod, but not in a Job.
            defaults.set(&["activeDeadlineSeconds"], deadline_seconds(lifetime).min(i32::MAX.into()));
        }

        let spec = pod.slot(&["spec"]);
        fill(spec, &defaults);
        self.restrict(spec);
        pod
    }

    fn mesh_metadata(&self) -> Value {
        match self.mesh {
            Mesh::Outside => value!({
                "labels": {"sidecar.istio.io/inject": "false", "kuma.io/sidecar-injection": "disabled"},
                "annotations": {"linkerd.io/inject": "disabled", "consul.hashicorp.com/connect-inject": "false"},
            }),
            // The pod connects at once, which fails until Istio's proxy is ready. Linkerd waits by default.
            Mesh::Inside => {
                value!({"annotations": {"proxy.istio.io/config": "holdApplicationUntilProxyStarts: true"}})
            }
        }
    }

    /// Completes the security contexts of a pod and of its containers.
    fn restrict(&self, spec: &mut Value) {
        let pod_user = spec["securityContext"]["runAsUser"].as_i64().unwrap_or(self.run_as.user);
        let unprivileged = value!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
        let mut has_root = pod_user == 0;

        for list in ["initContainers", "containers"] {
            if spec[list].is_empty() {
                continue;
            }

            for container in spec.slot(&[list]).items_mut().unwrap_or_default() {
                let own = &container["securityContext"];
                let is_root = own["runAsUser"].as_i64().unwrap_or(pod_user) == 0;
                has_root |= is_root;

                // A container that runs as root also needs its capabilities, for example to install packages.
                if !is_root && !own["privileged"].bool() {
                    fill(container.slot(&["securityContext"]), &unprivileged);
                }
            }
        }

        let mut defaults = value!({"runAsUser": pod_user, "seccompProfile": {"type": "RuntimeDefault"}});
        defaults.set_or_omit(&["runAsNonRoot"], !has_root);
        if self.writes_volumes {
            defaults.set(&["fsGroup"], self.run_as.fs_group);
        }
        fill(spec.slot(&["securityContext"]), &defaults);
    }
}

/// Adds the fields and list items of `defaults` that `own` lacks.
fn fill(own: &mut Value, defaults: &Value) {
    if own.is_null() {
        *own = defaults.clone();
        return;
    }

    for (key, default) in defaults.entries() {
        fill(own.slot(&[key.as_str()]), default);
    }
    for item in defaults.items() {
        if !own.items().contains(item) {
            own.push(&[], item.clone());
        }
    }
}

fn deadline_seconds(lifetime: Duration) -> i64 {
    i64::try_from(lifetime.as_secs()).unwrap_or(i64::MAX).max(1)
}

/// Returns a Job that ends after `lifetime` and then deletes itself, even if the run that created it is killed.
pub fn job(metadata: Value, template: Value, retries: i64, lifetime: Duration) -> Value {
    value!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": metadata,
        "spec": {
            "backoffLimit": retries, "activeDeadlineSeconds": deadline_seconds(lifetime),
            "ttlSecondsAfterFinished": JOB_TTL_SECONDS, "template": template,
        },
    })
}

/// Returns whether a node's operating system can run temporary pods.
pub fn is_linux(node: &Value) -> bool {
    node.label(OS_LABEL).is_none_or(|os| os == "linux")
}

/// Removes a pod's selection of Linux if that would exclude only nodes without the label.
///
/// Every kubelet sets the label, but the nodes of a simulated cluster may have been written by hand.
pub fn allow_unlabeled_nodes<'a>(pod: &mut Value, nodes: impl IntoIterator<Item = &'a Value>) {
    let mut has_unlabeled = false;
    for node in nodes {
        if !is_linux(node) {
            return;
        }
        has_unlabeled |= node.label(OS_LABEL).is_none();
    }

    if has_unlabeled {
        pod.remove(&["spec", "nodeSelector", OS_LABEL]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(settings: TemporaryPod, spec: Value) -> Value {
        settings.build(value!({"spec": spec}))["spec"].clone()
    }

    #[test]
    fn a_pod_selects_linux_and_is_restricted() {
        let expected = value!({
            "restartPolicy": "Never", "enableServiceLinks": false, "automountServiceAccountToken": false,
            "terminationGracePeriodSeconds": 1, "nodeSelector": {"kubernetes.io/os": "linux"},
            "securityContext": {"runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{"securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}],
        });

        assert_eq!(check(TemporaryPod::default(), value!({"containers": [{}]})), expected);
    }

    #[test]
    fn explicit_fields_are_kept() {
        let own = value!({
            "nodeSelector": {"pool": "tests"}, "securityContext": {"fsGroup": 0},
            "initContainers": [{"securityContext": {"capabilities": {"drop": ["NET_RAW"]}}}],
            "containers": [{"securityContext": {"runAsUser": 0}}, {"securityContext": {"privileged": true}}],
        });
        let spec = check(TemporaryPod { writes_volumes: true, ..TemporaryPod::default() }, own.clone());

        assert_eq!(spec["nodeSelector"], value!({"pool": "tests", "kubernetes.io/os": "linux"}));
        assert_eq!(spec["containers"], own["containers"]);
        assert_eq!(
            spec["initContainers"][0]["securityContext"]["capabilities"]["drop"],
            value!(["NET_RAW", "ALL"])
        );
        assert_eq!(spec["securityContext"]["fsGroup"].as_i64(), Some(0));
        assert!(spec["securityContext"]["runAsNonRoot"].is_null());
    }

    #[test]
    fn openshift_ranges_replace_the_default_ids() {
        for (annotations, user, fs_group) in [
            (value!({}), 65532, 65532),
            (value!({UID_RANGE: "unknown"}), 65532, 65532),
            (value!({UID_RANGE: "1000620000/10000"}), 1000620000, 1000620000),
            (value!({UID_RANGE: "5000-5999", GROUP_RANGES: "7000/10,9000/10"}), 5000, 7000),
        ] {
            let namespace = value!({"metadata": {"annotations": annotations}});
            assert_eq!(RunAs::in_namespace(Some(&namespace)), RunAs { user, fs_group });
        }
    }

    #[test]
    fn only_a_pod_outside_the_mesh_refuses_a_sidecar() {
        for (mesh, expected) in [(Mesh::Outside, Some("false")), (Mesh::Inside, None)] {
            let pod = TemporaryPod { mesh, ..TemporaryPod::default() }.build(Value::map());
            assert_eq!(pod.label("sidecar.istio.io/inject"), expected);
        }
    }

    #[test]
    fn unlabeled_nodes_are_allowed_unless_there_is_a_windows_node() {
        for (os, is_selected) in [("linux", false), ("windows", true)] {
            let mut pod = TemporaryPod::default().build(Value::map());
            allow_unlabeled_nodes(
                &mut pod,
                &[Value::map(), value!({"metadata": {"labels": {OS_LABEL: os}}})],
            );

            assert_eq!(pod["spec"]["nodeSelector"].get(OS_LABEL).is_some(), is_selected);
        }
    }
}
