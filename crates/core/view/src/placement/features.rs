//! The features that a pod needs its kubelet to declare (`nodedeclaredfeatures`, KEP-5328).

use object::Value;
use schema::KubernetesVersion;

/// The only feature that affects scheduling and whose gate is on by default.
const RESTART_ALL: &str = "RestartAllContainersOnContainerExits";

pub(super) fn needs_features(pod: &Value) -> bool {
    let containers = pod["spec"]["containers"].items().iter().chain(pod["spec"]["initContainers"].items());
    let mut rules = containers.flat_map(|container| container["restartPolicyRules"].items());
    rules.any(|rule| rule["action"] == "RestartAllContainers")
}

pub(super) fn has_features(node: &Value) -> bool {
    let declared = node["status"]["declaredFeatures"].items();
    if !declared.is_empty() {
        return declared.iter().any(|feature| *feature == RESTART_ALL);
    }

    // Simulated kubelets declare nothing, and have the defaults of their version.
    let version = KubernetesVersion::parse(node["status"]["nodeInfo"]["kubeletVersion"].str());
    version.is_ok_and(|version| version >= KubernetesVersion::V1_36)
}
