//! Findings about new manifests that the simulation cannot confirm, because containers do nothing in it.

use super::requests::CRD;
use crate::references::{Edge, Graph, Target};
use object::{ObjectExt, Value};
use report::{Code, Finding, ObjectRef};
use rules::codes;

/// Findings about a missing object that a controller or Job may create, such as a certificate.
const OBJECT_MISSING: [Code; 5] = [
    codes::CONFIG_MAP_MISSING,
    codes::POD_CONFIG_MISSING,
    codes::PULL_SECRET_MISSING,
    codes::ROUTE_TLS_SECRET_MISSING,
    codes::SECRET_MISSING,
];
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

pub(super) const NO_CONTROLLER: &str = "its controller does not run in the simulation";

/// Returns whether a finding of a user's rule is about the status of a custom resource, which nothing writes in the simulation.
pub(super) fn needs_operator(finding: &Finding) -> bool {
    is_custom_version(&finding.object.api_version)
        && finding.evidence.iter().any(|evidence| evidence.path.starts_with("/status"))
}

pub(super) fn is_custom_version(api_version: &str) -> bool {
    let group = schema::split_api_version(api_version).0;
    group.contains('.') && !group.ends_with(".k8s.io")
}

/// Returns why a finding may not occur in the real cluster. `graph` is that of the manifests, and `is_new` says that the
/// finding is only about new objects, which have no earlier state to compare with.
pub(super) fn limitation(
    finding: &Finding,
    manifests: &[Value],
    graph: &Graph<'_>,
    has_real_nodes: bool,
    is_new: bool,
) -> Option<String> {
    let code = Code::parse(&finding.code)?;
    let namespace = finding.object.namespace.as_str();
    let is_custom = |object: &&Value| is_custom_version(object.api_version());
    let has_operator = is_new && manifests.iter().any(|object| object.kind() == CRD);

    let limitation = match code {
        _ if STATUS_MISSING.contains(&code) => NO_CONTROLLER,
        _ if OBJECT_MISSING.contains(&code) => {
            let target = missing_target(finding)?;
            let named_after = || graph.possible_producers(&target).into_iter().find(|_| is_new);
            let creator = graph.producer(&target).or_else(named_after)?;
            return Some(format!("{} is expected to create {}", ObjectRef::of(creator), target.name()?));
        }
        _ if is_new && PODS_MISSING.contains(&code) && !graph.operated_in(namespace).is_empty() => {
            "an operator may create the selected pods"
        }
        codes::POLICY_SELECTS_NOTHING | codes::SERVICE_SELECTS_NOTHING
            if has_operator && !nearly_selects(manifest(finding, manifests)?, graph) =>
        {
            "an operator may create or label the selected pods"
        }
        codes::STATEFULSET_SERVICE_MISSING
            if manifest(finding, manifests)?["spec"]["replicas"].int() <= 1 =>
        {
            "its headless Service is missing, but a single replica has no peers that need it"
        }
        codes::CLASS_DRIVER_MISSING | codes::CLAIM_DRIVER_MISSING if has_operator => {
            "an operator may register the CSI driver"
        }
        codes::AUTOSCALER_STUCK if is_custom(&&manifest(finding, manifests)?["spec"]["scaleTargetRef"]) => {
            "its target is a custom resource"
        }
        codes::AUTOSCALER_NO_METRICS if has_other_metrics(finding, manifests) => {
            "its metrics are not simulated"
        }
        codes::CLAIM_PENDING if !has_real_nodes => "its provisioner does not run in the simulation",
        codes::POD_UNSCHEDULABLE | codes::NODE_FULL | codes::ROLLOUT_NO_ROOM if !has_real_nodes => {
            "the input has no Nodes"
        }
        _ => return None,
    };

    Some(limitation.to_owned())
}

/// Returns a workload of the manifests that can start without the Secret that a finding misses, and is allowed to create it.
pub(super) fn possible_creator(finding: &Finding, graph: &Graph<'_>) -> Option<ObjectRef> {
    let secret = missing_target(finding).filter(|target| target.kind == "Secret")?;
    graph.allowed_to_create(&secret).map(ObjectRef::of)
}

/// Returns whether a finding is about a Secret, ConfigMap or ServiceAccount that does not exist.
pub(super) fn misses_object(finding: &Finding) -> bool {
    OBJECT_MISSING.iter().any(|code| finding.code == *code) || finding.code == codes::ACCOUNT_MISSING
}

/// Returns whether the manifests show that a Secret or ConfigMap is created at run time.
pub(super) fn has_creator(manifests: &[Value], object: &ObjectRef) -> bool {
    Graph::of(manifests).producer(&Target::named(&object.kind, &object.namespace, &object.name)).is_some()
}

/// Returns whether two findings have one cause: a Secret, ConfigMap or ServiceAccount that several workloads need.
pub(super) fn miss_the_same_object(one: &Finding, other: &Finding) -> bool {
    misses_object(one)
        && (&one.code, &one.object.namespace) == (&other.code, &other.object.namespace)
        && missing_name(one).is_some_and(|name| missing_name(other) == Some(name))
}

/// Returns the manifest that a finding is about.
fn manifest<'a>(finding: &Finding, manifests: &'a [Value]) -> Option<&'a Value> {
    manifests.iter().find(|object| {
        object.kind() == finding.object.kind && object.full_name() == finding.object.full_name()
    })
}

fn nearly_selects(object: &Value, graph: &Graph<'_>) -> bool {
    Edge::all_of(object).first().is_some_and(|edge| graph.similar(&edge.target, object).is_some())
}

/// Returns the Secret or ConfigMap that a finding misses.
fn missing_target(finding: &Finding) -> Option<Target<'_>> {
    let code = Code::parse(&finding.code).filter(|code| OBJECT_MISSING.contains(code))?;

    Some(match finding.evidence.iter().find_map(|evidence| evidence.object.as_ref()) {
        Some(object) => Target::named(&object.kind, &object.namespace, &object.name),
        None => {
            let kind = if code == codes::CONFIG_MAP_MISSING { "ConfigMap" } else { "Secret" };
            Target::named(kind, &finding.object.namespace, missing_name(finding)?)
        }
    })
}

/// Returns the name of the object that a finding misses.
fn missing_name(finding: &Finding) -> Option<&str> {
    let named = finding.evidence.iter().find_map(|evidence| evidence.object.as_ref());
    named.map(|object| object.name.as_str()).or_else(|| Some(finding.evidence.first()?.observed.as_str()))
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
