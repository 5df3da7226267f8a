//! Findings about new manifests that the simulation cannot confirm, because containers do nothing in it.

use super::missing::missing_target;
use crate::references::{Edge, Graph, Need, is_custom, is_custom_version};
use object::{ObjectExt, Value};
use report::{Code, Finding, ObjectRef};
use rules::codes;
use std::collections::BTreeMap;

/// Findings about missing pods.
pub(super) const PODS_MISSING: [Code; 4] = [
    codes::POLICY_SELECTS_NOTHING,
    codes::ROUTE_NO_ENDPOINTS,
    codes::SERVICE_SELECTS_NOTHING,
    codes::WEBHOOK_IDLE,
];
/// Findings about a missing status that only a third-party controller writes.
const STATUS_MISSING: [Code; 8] = [
    codes::CUSTOM_RESOURCE_NOT_RECONCILED,
    codes::GATEWAY_CLASS_REFUSED,
    codes::GATEWAY_LISTENER_BROKEN,
    codes::GATEWAY_NOT_PROGRAMMED,
    codes::GATEWAY_ROUTE_REFUSED,
    codes::RESOURCE_CLAIM_WAITING,
    codes::ROUTE_NO_ADDRESS,
    codes::SERVICE_NO_ADDRESS,
];

pub(super) const NO_NODES: &str = "no Nodes were read, so it is unknown whether its pods can be scheduled";
pub(super) const NO_CONTROLLER: &str = "its controller does not run in the simulation";

/// Returns whether a finding of a user's rule is about the status of a custom resource, which nothing writes in the simulation.
pub(super) fn needs_operator(finding: &Finding) -> bool {
    is_custom_version(&finding.object.api_version)
        && finding.evidence.iter().any(|evidence| evidence.path.starts_with("/status"))
}

/// Returns why findings may occur only in the simulation, by their identity. A symptom has the reason of its cause.
pub(super) fn not_simulated(
    findings: &[Finding],
    manifests: &[Value],
    has_real_nodes: bool,
) -> BTreeMap<String, &'static str> {
    let mut reasons: BTreeMap<String, &'static str> = BTreeMap::new();

    loop {
        let known = reasons.len();
        for finding in findings {
            let of_cause = finding.caused_by.as_ref().and_then(|cause| reasons.get(cause)).copied();

            if let Some(reason) = lacking_part(finding, manifests, has_real_nodes).or(of_cause) {
                reasons.insert(finding.identity.clone(), reason);
            }
        }
        if reasons.len() == known {
            return reasons;
        }
    }
}

/// Returns the part of a real cluster that a finding depends on, if the simulation lacks it.
fn lacking_part(finding: &Finding, manifests: &[Value], has_real_nodes: bool) -> Option<&'static str> {
    Some(match Code::parse(&finding.code)? {
        code if STATUS_MISSING.contains(&code) => NO_CONTROLLER,
        codes::AUTOSCALER_STUCK if is_custom(&manifest(finding, manifests)?["spec"]["scaleTargetRef"]) => {
            "its target is a custom resource"
        }
        codes::AUTOSCALER_NO_METRICS if has_other_metrics(finding, manifests) => {
            "its metrics are not simulated"
        }
        codes::CLAIM_PENDING if !has_real_nodes => {
            "it needs a volume whose provisioner does not run in the simulation"
        }
        codes::POD_UNSCHEDULABLE | codes::NODE_FULL | codes::ROLLOUT_NO_ROOM if !has_real_nodes => NO_NODES,
        _ => return None,
    })
}

/// Says which object of the graph would provide at run time what a finding misses. Unless a manifest declares that, it counts
/// only if the finding `is_new`: about objects that the control run lacks.
pub(super) fn provided_at_run_time(finding: &Finding, graph: &Graph<'_>, is_new: bool) -> Option<String> {
    if let Some(target) = missing_target(finding) {
        let named_after = || graph.possible_producers(&target).into_iter().find(|_| is_new);
        let creator = graph.producer(&target).or_else(named_after)?;
        return Some(format!("{} is expected to create {}", ObjectRef::of(creator), target.name()?));
    }

    match Code::parse(&finding.code).filter(|_| is_new)? {
        code if PODS_MISSING.contains(&code) => {
            let operated = *graph.operated_in(&finding.object.namespace).first()?;
            Some(format!("it is unknown which pods the operator of {} creates", ObjectRef::of(operated)))
        }
        codes::CLASS_DRIVER_MISSING | codes::CLAIM_DRIVER_MISSING => {
            let allowed = ["csidrivers", "persistentvolumes"].map(|it| graph.allowed_to_create(it, ""));
            let provisioner = allowed.into_iter().flatten().next()?;
            Some(format!("it is unknown which volumes {} provisions", ObjectRef::of(provisioner)))
        }
        _ => None,
    }
}

/// Returns a workload of the manifests that can start without the Secret that a finding misses, and is allowed to create it.
pub(super) fn possible_creator(finding: &Finding, graph: &Graph<'_>) -> Option<ObjectRef> {
    let secret = missing_target(finding).filter(|target| target.kind == "Secret")?;
    let needs_it = |workload: &Value| {
        Edge::all_of(workload).iter().any(|edge| edge.target == secret && edge.need == Need::Required)
    };

    graph
        .allowed_to_create("secrets", secret.namespace)
        .into_iter()
        .find(|it| !needs_it(it))
        .map(ObjectRef::of)
}

/// Returns the manifest that a finding is about.
fn manifest<'a>(finding: &Finding, manifests: &'a [Value]) -> Option<&'a Value> {
    manifests.iter().find(|object| {
        object.kind() == finding.object.kind && object.full_name() == finding.object.full_name()
    })
}

/// Returns whether an HPA needs custom or external metrics, or the manifests install a metrics API.
fn has_other_metrics(finding: &Finding, manifests: &[Value]) -> bool {
    let metrics =
        manifest(finding, manifests).map_or(&[][..], |autoscaler| autoscaler["spec"]["metrics"].items());
    metrics.iter().any(|metric| !metric["type"].str().ends_with("Resource"))
        || manifests
            .iter()
            .any(|object| object.kind() == "APIService" && object["spec"]["group"] == "metrics.k8s.io")
}
