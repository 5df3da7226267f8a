//! Node conditions other than Ready, from the kubelet, cloud providers and node agents.

use object::{ObjectExt, Value};
use report::{Code, Outcome};

use super::READY_GRACE;
use crate::codes;
use crate::condition;
use crate::context::CheckContext;

/// Conditions for which `True` is a problem, and what each one means.
const PROBLEMS: &[(&str, Code, &str)] = &[
    ("DiskPressure", codes::NODE_DISK_PRESSURE, "node has had DiskPressure"),
    ("MemoryPressure", codes::NODE_MEMORY_PRESSURE, "node has had MemoryPressure"),
    ("PIDPressure", codes::NODE_PID_PRESSURE, "node has had PIDPressure"),
    ("NetworkUnavailable", codes::NODE_NETWORK_UNAVAILABLE, "node has been NetworkUnavailable"),
    // node-problem-detector, in its `config` directory.
    ("ContainerRuntimeUnhealthy", codes::NODE_PROBLEM, "the container runtime has been unhealthy"),
    ("CorruptDockerOverlay2", codes::NODE_PROBLEM, "Docker's overlay2 storage has been corrupt"),
    ("CperHardwareErrorFatal", codes::NODE_PROBLEM, "node has had a fatal hardware error"),
    ("KernelDeadlock", codes::NODE_PROBLEM, "the kernel has been deadlocked"),
    ("KubeletUnhealthy", codes::NODE_PROBLEM, "the kubelet has been unhealthy"),
    ("NTPProblem", codes::NODE_PROBLEM, "NTP time synchronization has been failing"),
    ("ReadonlyFilesystem", codes::NODE_PROBLEM, "a filesystem has been read-only"),
    ("XfsShutdown", codes::NODE_PROBLEM, "an XFS filesystem has been shut down"),
    ("FrequentContainerdRestart", codes::NODE_RESTARTS_SERVICES, "containerd has been restarting frequently"),
    ("FrequentDockerRestart", codes::NODE_RESTARTS_SERVICES, "Docker has been restarting frequently"),
    ("FrequentKubeletRestart", codes::NODE_RESTARTS_SERVICES, "the kubelet has been restarting frequently"),
    // AKS: learn.microsoft.com/azure/aks/node-problem-detector.
    ("ContainerRuntimeProblem", codes::NODE_PROBLEM, "the container runtime has been unhealthy"),
    ("FilesystemCorruptionProblem", codes::NODE_PROBLEM, "a filesystem has been corrupt"),
    ("GPUMissing", codes::NODE_PROBLEM, "a GPU has been missing"),
    ("KubeletProblem", codes::NODE_PROBLEM, "the kubelet has been unhealthy"),
    ("NVLinkStatusInactive", codes::NODE_PROBLEM, "an NVLink has been inactive"),
    // GKE.
    ("ReadOnlyRootFileSystem", codes::NODE_PROBLEM, "the root filesystem has been read-only"),
];

/// The conditions of the EKS node monitoring agent, for which `False` is a problem
/// (docs.aws.amazon.com/eks/latest/userguide/node-health.html).
const EKS_AGENT: [&str; 5] =
    ["AcceleratedHardwareReady", "ContainerRuntimeReady", "KernelReady", "NetworkingReady", "StorageReady"];

/// In the type of any other condition, these words mean that `True` is a problem. Types without such a word
/// only inform, such as `SysctlChanged`, `VMEventScheduled` and `EtcdIsVoter`.
const PROBLEM_WORDS: [&str; 16] = [
    "BadBlock",
    "Corrupt",
    "Deadlock",
    "Degraded",
    "Error",
    "Exhausted",
    "Failed",
    "Failure",
    "Flapping",
    "Frequent",
    "NotReady",
    "Pressure",
    "Problem",
    "Throttling",
    "Unavailable",
    "Unhealthy",
];
/// At the end of a type, these words mean that `False` is a problem.
const HEALTH_WORDS: [&str; 2] = ["Healthy", "Ready"];

/// Returns the status that is a problem for a type of condition, judging by its name.
fn unhealthy_status(kind: &str) -> Option<&'static str> {
    let name = kind.rsplit('/').next().unwrap_or(kind);
    let is_negated = name.strip_prefix("No").is_some_and(|rest| rest.starts_with(char::is_uppercase));
    if PROBLEM_WORDS.iter().any(|word| name.contains(word)) {
        Some(if is_negated || name.ends_with("Free") { "False" } else { "True" })
    } else {
        HEALTH_WORDS.iter().any(|word| name.ends_with(word)).then_some("False")
    }
}

pub(super) fn judge(context: &mut CheckContext<'_>, node: &Value) {
    for condition in node.conditions().iter().filter(|condition| condition["type"] != "Ready") {
        let kind = condition["type"].str();
        let status = condition["status"].str();
        let (code, outcome, what) = match PROBLEMS.iter().find(|(known, ..)| *known == kind) {
            Some((_, code, what)) if status == "True" => (*code, code.outcome(), (*what).to_owned()),
            None if unhealthy_status(kind) == Some(status) => {
                // Only the name of an unknown condition says that it is a problem.
                let outcome = if EKS_AGENT.contains(&kind) { Outcome::Fail } else { Outcome::Warn };
                (codes::NODE_PROBLEM, outcome, format!("condition {kind} has been {status}"))
            }
            _ => continue,
        };
        let lasted = context.since(condition::since(node, kind));
        if lasted.is_within(context.duration(&READY_GRACE)) {
            context.note_unsettled(
                node,
                format!("Node {}: {what} {}, which is within the grace period", node.name(), lasted.lasted()),
            );
            continue;
        }
        let message = condition::message(condition);
        let title =
            format!("{what} {}{}{message}", lasted.lasted(), if message.is_empty() { "" } else { ": " });
        let expected = if status == "True" { "False" } else { "True" };
        let mut finding = context
            .finding(code, node, title)
            .about(["Node", node.name(), kind])
            .evidence(condition::evidence(node, kind, "status", expected));
        finding.outcome = outcome;
        context.report(finding);
    }
}
