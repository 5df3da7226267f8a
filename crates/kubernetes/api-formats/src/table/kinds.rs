//! Maps built-in kinds to their row functions.

use super::cells::Cells;
use super::{access, autoscaling, cluster, devices, network, pods, storage, workloads};
use object::{OrderBy, Time, Value};
use std::borrow::Cow;

/// Returns the row function of a kind, or `None` if its table has only name and creation time.
pub(super) fn cells_of(kind: &str) -> Option<fn(&Value, Time) -> Cells> {
    Some(match kind {
        "Pod" => pods::pod,
        "PodTemplate" => pods::pod_template,
        "PodDisruptionBudget" => workloads::disruption_budget,
        "ReplicationController" => workloads::replication_controller,
        "ReplicaSet" => workloads::replica_set,
        "DaemonSet" => workloads::daemon_set,
        "Job" => workloads::job,
        "CronJob" => workloads::cron_job,
        "StatefulSet" => workloads::stateful_set,
        "Deployment" => workloads::deployment,
        "ControllerRevision" => workloads::controller_revision,
        "Scale" => workloads::scale,
        "HorizontalPodAutoscaler" => autoscaling::autoscaler,
        "Service" => network::service,
        "Ingress" => network::ingress,
        "IngressClass" => network::ingress_class,
        "Endpoints" => network::endpoints,
        "EndpointSlice" => network::endpoint_slice,
        "NetworkPolicy" => network::network_policy,
        "ServiceCIDR" => network::service_cidr,
        "IPAddress" => network::ip_address,
        "Node" => cluster::node,
        "Event" => cluster::event,
        "Namespace" => cluster::namespace,
        "Secret" => cluster::secret,
        "ConfigMap" => cluster::config_map,
        "ComponentStatus" => cluster::component_status,
        "ResourceQuota" => cluster::quota,
        "Lease" => cluster::lease,
        "LeaseCandidate" => cluster::lease_candidate,
        "RuntimeClass" => cluster::runtime_class,
        "PriorityClass" => cluster::priority_class,
        "PodGroup" => cluster::pod_group,
        "PodCertificateRequest" => cluster::pod_certificate_request,
        "ServiceAccount" | "DeviceClass" | "ResourceClaimTemplate" | "Workload" => cluster::name_and_age,
        "PersistentVolume" => storage::volume,
        "PersistentVolumeClaim" => storage::claim,
        "StorageClass" => storage::storage_class,
        "VolumeAttributesClass" => storage::attributes_class,
        "VolumeAttachment" => storage::attachment,
        "CSINode" => storage::csi_node,
        "CSIDriver" => storage::csi_driver,
        "RoleBinding" | "ClusterRoleBinding" => access::role_binding,
        "CertificateSigningRequest" => access::signing_request,
        "ClusterTrustBundle" => access::trust_bundle,
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => access::webhooks,
        "ValidatingAdmissionPolicy" => access::validating_policy,
        "MutatingAdmissionPolicy" => access::mutating_policy,
        "ValidatingAdmissionPolicyBinding" | "MutatingAdmissionPolicyBinding" => access::policy_binding,
        "FlowSchema" => access::flow_schema,
        "PriorityLevelConfiguration" => access::priority_level,
        "APIService" => access::api_service,
        "StorageVersion" => access::storage_version,
        "StorageVersionMigration" => access::storage_migration,
        "ResourceClaim" => devices::claim,
        "ResourceSlice" => devices::slice,
        "DeviceTaintRule" => devices::taint_rule,
        "ResourcePoolStatusRequest" => devices::pool_status_request,
        // Upstream has columns for a CSIStorageCapacity, which its storage does not use.
        _ => return None,
    })
}

/// Lists the annotations that carry fields missing from an API version. Tables omit them, because upstream
/// prints the internal version, which has those fields.
pub(super) fn fields_in_annotations(kind: &str) -> &'static [&'static str] {
    match kind {
        "DaemonSet" => &["deprecated.daemonset.template.generation"],
        "HorizontalPodAutoscaler" => &[
            "autoscaling.alpha.kubernetes.io/metrics",
            "autoscaling.alpha.kubernetes.io/current-metrics",
            "autoscaling.alpha.kubernetes.io/conditions",
            "autoscaling.alpha.kubernetes.io/behavior",
        ],
        _ => &[],
    }
}

/// Returns the conditions of a table row.
pub(super) fn conditions(kind: &str, object: &Value) -> Option<Value> {
    if kind == "Pod" { pods::pod_conditions(object) } else { None }
}

/// Returns objects in row order, which differs from list order only for FlowSchemas.
pub(super) fn in_order<'a>(kind: &str, objects: &'a [Value]) -> Cow<'a, [Value]> {
    if kind != "FlowSchema" {
        return Cow::Borrowed(objects);
    }
    // Upstream: `FlowSchemaSequence` in `pkg/apis/flowcontrol/util/helpers.go`.
    let place = |schema: &Value| {
        (schema["spec"]["matchingPrecedence"].int(), schema["metadata"]["name"].str().to_owned())
    };
    let mut ordered = objects.to_vec();
    ordered.order_by_key(place);
    Cow::Owned(ordered)
}
