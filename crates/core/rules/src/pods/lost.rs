//! Pods whose node is deleted or NotReady, and pods stuck in Terminating.

use object::{ObjectExt, Time, Value};
use report::{Code, Evidence, ObjectRef, Outcome};

use super::symptom::Symptom;
use super::{NODE_GRACE, TERMINATING_FAIL, TERMINATING_WARN, condition_evidence, container};
use crate::context::CheckContext;
use crate::workload;

/// Checks whether the pod's node still reports its status. All pods of a node become one finding.
pub(super) fn judge<'a>(context: &mut CheckContext<'a>, pod: &'a Value) -> Option<Symptom<'a>> {
    let node_name = pod.node_name();
    let phase = pod.phase();
    if node_name.is_empty() || matches!(phase, "Succeeded" | "Failed") {
        return None;
    }
    let is_lost_by_itself = phase == "Unknown" || pod["status"]["reason"] == "NodeLost";
    if !is_lost_by_itself && context.indexes().is_ready_node(node_name) {
        return None;
    }
    let view = context.view();
    let node_ref = || ObjectRef::new("v1", "Node", "", node_name);
    let node = view.get("nodes", "", node_name);
    if node.is_none() {
        context.misses("nodes", "", node_name);
    }
    let (code, title, since, evidence) = match node {
        None if context.lacks_node(node_name) => {
            let since = container::unready_since(pod).max(last_seen(context, node_name));
            let title = format!("bound to node {node_name}, which does not exist");
            let evidence = Evidence::new("/spec/nodeName", node_name).expected("a node that exists");
            (Code::POD_NODE_GONE, title, since, evidence)
        }
        Some(node) if is_silent(node) || is_unready(node) && pod.condition("Ready")["status"] == "False" => {
            let since = node.condition("Ready")["lastTransitionTime"].as_time();
            let title = if is_silent(node) {
                format!("its node {node_name} is silent: what the pod shows may be long untrue")
            } else {
                format!("its node {node_name} is not ready, and takes the pod with it")
            };
            let evidence = condition_evidence(node, "Ready", "status", "True").on(node_ref());
            (Code::POD_NODE_LOST, title, since, evidence)
        }
        _ if is_lost_by_itself => {
            let title = format!("in an unknown state: its node {node_name} has been silent");
            let evidence = if phase == "Unknown" {
                Evidence::new("/status/phase", phase).expected("Running")
            } else {
                Evidence::new("/status/reason", "NodeLost").expected("absent")
            };
            (Code::POD_NODE_LOST, title, container::unready_since(pod), evidence)
        }
        _ => return None,
    };
    if context.since(since).is_within(context.duration(&NODE_GRACE)) {
        return None;
    }
    Some(
        Symptom::new(pod, code, Outcome::Fail, &node_ref(), title)
            .since(since)
            .because(
                "nobody watches its containers; it counts as running or terminating, its volumes stay held, and a \
                 StatefulSet does not replace it",
            )
            .evidence(evidence)
            .remedy(format!("kubectl get node {} -o wide", redact::name_argument(node_name)))
            .remedy(
                "bring the node back; only if the machine is surely off, taint it node.kubernetes.io/out-of-service \
                 or delete the Node, so that pods and volumes are released",
            ),
    )
}

/// Returns the time of the previous view, if that still had the node.
fn last_seen(context: &CheckContext<'_>, node_name: &str) -> Option<Time> {
    let previous = context.previous()?;
    previous.get("nodes", "", node_name).map(|_| previous.now())
}

fn is_silent(node: &Value) -> bool {
    node.condition("Ready")["status"] == "Unknown"
}

fn is_unready(node: &Value) -> bool {
    node.condition("Ready")["status"] == "False"
}

/// Checks a pod that is being deleted.
pub(super) fn terminating<'a>(context: &mut CheckContext<'a>, pod: &'a Value) -> Option<Symptom<'a>> {
    // `deletionTimestamp` already includes the grace period (`metav1.ObjectMeta`).
    let due = pod["metadata"]["deletionTimestamp"].as_time()?;
    let late = context.since(due);
    if late.is_within(context.duration(&TERMINATING_WARN)) {
        return None;
    }
    let is_long = late.has_reached(context.duration(&TERMINATING_FAIL));
    let outcome = if is_long { Outcome::Fail } else { Outcome::Warn };
    let finalizers: Vec<&str> = pod["metadata"]["finalizers"].items().iter().map(Value::str).collect();
    let held = if finalizers.is_empty() {
        "its kubelet has not confirmed the end of its containers".to_owned()
    } else {
        format!("held by {}", crate::format::listed(&finalizers))
    };
    let title = format!("terminating past its grace period {}, {held}", late.lasted());
    let owner = workload::of_pod(context.view(), pod);
    let symptom = Symptom::new(pod, Code::POD_TERMINATING_STUCK, outcome, &owner, title)
        .since(Some(due))
        .because("its name, volumes and devices are not free; a StatefulSet or a drain waits for it")
        .evidence(Evidence::new("/metadata/deletionTimestamp", due.rfc3339()).expected("gone by then"));
    Some(if finalizers.is_empty() {
        let node = pod.node_name();
        symptom.command("describe pod", "").remedy(format!(
            "look into the kubelet and the runtime of node {node}: unmounts and kills that hang"
        ))
    } else {
        symptom
            .evidence(Evidence::new("/metadata/finalizers", finalizers.join(", ")).expected("none"))
            .remedy("see that the controllers that own these finalizers run")
    })
}
