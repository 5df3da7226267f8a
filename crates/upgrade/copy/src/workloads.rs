//! Whether a workload is ready, in a copy and in the cluster that it was loaded into.

use object::{ObjectExt, Value};

/// The resources whose objects keep pods running.
pub(crate) const CONTROLLERS: [&str; 5] = [
    "daemonsets.apps",
    "deployments.apps",
    "replicasets.apps",
    "replicationcontrollers",
    "statefulsets.apps",
];

/// Returns the numbers of ready and desired pods of a workload. A pod counts as a workload of one.
pub(crate) fn ready_and_desired(workload: &Value) -> (i64, i64) {
    let status = &workload["status"];
    match workload.kind() {
        "Pod" => (i64::from(workload.is_ready()), 1),
        // The status of a DaemonSet that its controller has never synced shows zero desired pods.
        "DaemonSet"
            if status["observedGeneration"].int() == 0 && status["desiredNumberScheduled"].int() == 0 =>
        {
            (0, 1)
        }
        "DaemonSet" => (status["numberReady"].int(), status["desiredNumberScheduled"].int()),
        _ => (status["readyReplicas"].int(), workload["spec"]["replicas"].as_i64().unwrap_or(1)),
    }
}

/// Returns whether all desired pods of a workload are ready.
pub(crate) fn is_ready(workload: &Value) -> bool {
    let (ready, wanted) = ready_and_desired(workload);
    ready >= wanted
}
