//! The rules of each built-in kind: defaults, what create and update keep or drop, and what is refused.
//!
//! Upstream: `pkg/apis/*/v1/defaults.go`, `pkg/registry/*/*/strategy.go`, `pkg/apis/*/validation`. These are pure
//! functions of objects; what needs a look at other objects is admission's.

mod addresses;
mod admission;
mod amounts;
mod at;
mod autoscaler;
mod batch;
mod certificates;
mod cluster;
mod config;
mod conversion;
mod endpoints;
mod events;
mod flow;
mod internal;
mod limits;
mod lines;
mod network;
mod pod;
mod policy;
mod rbac;
mod rules;
mod schedule;
mod service;
mod storage;
mod storage_classes;
mod template;
mod workload;

use crate::decode::base64;
use crate::field::FieldError;
use object::{GroupResource, QuantityError, Time, Value};

pub(crate) use addresses::canonical_faults as address_faults;
pub(crate) use certificates::{
    ask_as as ask_certificate_as, validate_approval as validate_certificate_approval,
};
pub(crate) use cluster::validate_finalizers as validate_namespace_finalizers;
pub(crate) use conversion::{from_gone, stored_resource, to_stored, to_version};
pub(crate) use pod::update::{
    by_debugger as validate_debugging, by_resizer as validate_resizing, part_of_pod,
};
pub(crate) use pod::{
    is_finished as pod_is_finished, is_ready as pod_is_ready, set_condition as set_pod_condition,
};
pub(crate) use service::{needs_health_port, settle_families};

/// What a kind does to its objects on their way in.
pub(crate) trait Strategy {
    /// Sets the defaults of what is wanted.
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let _ = object;
        Ok(())
    }

    /// Brings a status into the form in which Go writes it.
    fn shape_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        let _ = object;
        Ok(())
    }

    /// Drops and sets what a client may not set when creating. The status is already dropped where it is split off.
    fn prepare_create(&self, object: &mut Value, now: Time) {
        let _ = (object, now);
    }

    /// Drops and sets what a client may not change in an update. Status and generation are already those of `old`.
    fn prepare_update(&self, new: &mut Value, old: &Value) {
        let _ = (new, old);
    }

    /// Tells whether an update changes what is wanted, so that the generation rises.
    fn changes_intent(&self, new: &Value, old: &Value) -> bool {
        differs_beside_metadata(new, old)
    }

    /// Keeps in a write to the status what such a write may not change.
    fn prepare_status(&self, new: &mut Value, old: &Value, now: Time) {
        let _ = now;
        crate::edit::keep(new, old, &["spec"]);
    }

    /// Finds what is wrong with a new object; metadata is checked for all kinds alike.
    fn validate(&self, object: &Value, errors: &mut Vec<FieldError>) {
        let _ = (object, errors);
    }

    /// Finds what is wrong with a change, and with the object that it makes; what did not change need not be looked at.
    fn validate_update(&self, new: &Value, old: &Value, errors: &mut Vec<FieldError>) {
        if differs_beside_metadata(new, old) {
            self.validate(new, errors);
        }
    }

    /// Finds what is wrong with a write to the status.
    fn validate_status(&self, new: &Value, old: &Value, errors: &mut Vec<FieldError>) {
        let _ = (new, old, errors);
    }

    /// Says what works but should not be relied upon, in a new object or in a change of an `old` one.
    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        let _ = (new, old, warnings);
    }
}

/// Compares all fields except metadata, status and the type's name.
fn differs_beside_metadata(new: &Value, old: &Value) -> bool {
    let counts = |key: &str| !matches!(key, "metadata" | "status" | "kind" | "apiVersion");
    let gone = old.entries().any(|(key, _)| counts(key.as_str()) && new.get(key.as_str()).is_none());
    gone || new.entries().any(|(key, field)| counts(key.as_str()) && old[key.as_str()] != *field)
}

/// A kind without rules of its own.
struct Plain;

impl Strategy for Plain {}

/// Finds the rules of a resource.
pub(crate) fn strategy(resource: &GroupResource) -> &'static dyn Strategy {
    match (&*resource.group, &*resource.resource) {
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
        ("apiextensions.k8s.io", "customresourcedefinitions") => &crate::custom::Definition,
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
        ("flowcontrol.apiserver.k8s.io", "flowschemas") => &flow::FlowSchema,
        ("flowcontrol.apiserver.k8s.io", "prioritylevelconfigurations") => &flow::PriorityLevel,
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
