//! The strategy of each built-in kind: defaulting, preparation for create and update, validation and
//! warnings.
//!
//! Upstream: `pkg/apis/*/v1/defaults.go`, `pkg/registry/*/*/strategy.go` and `pkg/apis/*/validation`. These
//! are pure functions of one object. Checks that need other objects belong to admission.

mod addresses;
mod admission;
mod autoscaler;
mod batch;
mod certificates;
mod cluster;
mod config;
mod conversion;
mod endpoints;
mod events;
mod flow_control;
mod go_format;
mod limits;
mod line_diff;
mod network;
mod path;
mod pod;
mod policy;
mod rbac;
mod resource_lists;
mod rules;
mod schedule;
mod service;
mod storage;
mod storage_classes;
mod strategy;
mod template;
mod workload;

use object::Value;
use schema::Resource;

pub(crate) use addresses::canonical_address_errors as address_errors;
pub(crate) use admission::{environment as admission_environment, mutation_environment};
pub(crate) use certificates::{
    set_requester as set_certificate_requester, validate_approval as validate_certificate_approval,
};
pub(crate) use cluster::validate_finalizers as validate_namespace_finalizers;
pub(crate) use conversion::{from_removed_version, stored_resource, to_stored, to_version};
pub(crate) use pod::update::{part_of_pod, validate_ephemeral_containers, validate_resize};
pub(crate) use pod::{is_ready as pod_is_ready, set_condition as set_pod_condition};
pub(crate) use rules::{annotation_key_errors, path_segment_errors};
pub(crate) use service::{needs_health_port, settle_families};
pub(crate) use strategy::Strategy;

/// Returns whether an object has a condition of this type whose status is `True`.
fn has_condition(object: &Value, kind: &str) -> bool {
    let conditions = object["status"]["conditions"].items();
    conditions.iter().any(|condition| condition["type"] == kind && condition["status"] == "True")
}

/// The strategy of a kind without its own logic.
struct Plain;

impl Strategy for Plain {}

/// Returns the strategy of a built-in resource other than CustomResourceDefinitions.
pub(crate) fn built_in_strategy(resource: &Resource) -> &'static dyn Strategy {
    match (&*resource.group, &*resource.plural) {
        ("", core) => core_strategy(core),
        ("admissionregistration.k8s.io", "mutatingadmissionpolicies") => &admission::MutatingPolicy,
        ("admissionregistration.k8s.io", "mutatingadmissionpolicybindings") => {
            &admission::Binding { is_mutating: true }
        }
        ("admissionregistration.k8s.io", "mutatingwebhookconfigurations") => {
            &admission::Webhooks { is_mutating: true }
        }
        ("admissionregistration.k8s.io", "validatingadmissionpolicies") => &admission::ValidatingPolicy,
        ("admissionregistration.k8s.io", "validatingadmissionpolicybindings") => {
            &admission::Binding { is_mutating: false }
        }
        ("admissionregistration.k8s.io", "validatingwebhookconfigurations") => {
            &admission::Webhooks { is_mutating: false }
        }
        ("apiregistration.k8s.io", "apiservices") => &certificates::ApiService,
        ("apps", "controllerrevisions") => &workload::ControllerRevision,
        ("apps", "daemonsets") => &workload::DaemonSet,
        ("apps", "deployments") => &workload::Deployment,
        ("apps", "replicasets") => &workload::ReplicaSet,
        ("apps", "statefulsets") => &workload::StatefulSet,
        ("autoscaling", "horizontalpodautoscalers") => &autoscaler::HorizontalPodAutoscaler,
        ("batch", "cronjobs") => &batch::CronJob,
        ("batch", "jobs") => &batch::Job,
        ("certificates.k8s.io", "certificatesigningrequests") => &certificates::SigningRequest,
        ("coordination.k8s.io", "leases") => &cluster::Lease,
        ("discovery.k8s.io", "endpointslices") => &endpoints::EndpointSlice,
        ("events.k8s.io", "events") => &events::Event { is_strict: true },
        ("flowcontrol.apiserver.k8s.io", "flowschemas") => &flow_control::FlowSchema,
        ("flowcontrol.apiserver.k8s.io", "prioritylevelconfigurations") => &flow_control::PriorityLevel,
        ("networking.k8s.io", "ingressclasses") => &network::IngressClass,
        ("networking.k8s.io", "ingresses") => &network::Ingress,
        ("networking.k8s.io", "ipaddresses") => &network::IpAddress,
        ("networking.k8s.io", "networkpolicies") => &network::NetworkPolicy,
        ("networking.k8s.io", "servicecidrs") => &network::ServiceCidr,
        ("node.k8s.io", "runtimeclasses") => &cluster::RuntimeClass,
        ("policy", "poddisruptionbudgets") => &policy::PodDisruptionBudget,
        ("rbac.authorization.k8s.io", "clusterrolebindings") => &rbac::Binding { is_namespaced: false },
        ("rbac.authorization.k8s.io", "clusterroles") => &rbac::Role { is_namespaced: false },
        ("rbac.authorization.k8s.io", "rolebindings") => &rbac::Binding { is_namespaced: true },
        ("rbac.authorization.k8s.io", "roles") => &rbac::Role { is_namespaced: true },
        ("scheduling.k8s.io", "priorityclasses") => &policy::PriorityClass,
        ("storage.k8s.io", "csidrivers") => &storage_classes::CsiDriver,
        ("storage.k8s.io", "csinodes") => &storage_classes::CsiNode,
        ("storage.k8s.io", "csistoragecapacities") => &storage_classes::CsiStorageCapacity,
        ("storage.k8s.io", "storageclasses") => &storage_classes::StorageClass,
        ("storage.k8s.io", "volumeattachments") => &storage_classes::VolumeAttachment,
        ("storage.k8s.io", "volumeattributesclasses") => &storage_classes::VolumeAttributesClass,
        _ => &Plain,
    }
}

fn core_strategy(plural: &str) -> &'static dyn Strategy {
    match plural {
        "configmaps" => &config::ConfigMap,
        "endpoints" => &endpoints::Endpoints,
        "events" => &events::Event { is_strict: false },
        "limitranges" => &limits::LimitRange,
        "namespaces" => &cluster::Namespace,
        "nodes" => &cluster::Node,
        "persistentvolumeclaims" => &storage::PersistentVolumeClaim,
        "persistentvolumes" => &storage::PersistentVolume,
        "pods" => &pod::Pod,
        "podtemplates" => &template::PodTemplate,
        "replicationcontrollers" => &workload::ReplicationController,
        "resourcequotas" => &limits::ResourceQuota,
        "secrets" => &config::Secret,
        "serviceaccounts" => &config::ServiceAccount,
        "services" => &service::Service,
        _ => &Plain,
    }
}
