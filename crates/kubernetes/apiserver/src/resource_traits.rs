//! Static properties of each resource that the generic handlers depend on.
//!
//! Upstream: the strategies in `pkg/registry/*/*/strategy.go`. The behaviour of each kind is in
//! [`crate::kinds`].

use crate::kinds::path_segment_errors;
use object::names;
use schema::{KubernetesVersion, Resource};

/// The default treatment of dependents when an object is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dependents {
    Delete,
    Orphan,
    /// The kind does not support garbage collection.
    None,
}

/// The validation rule for object names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameRule {
    /// A DNS subdomain, the rule for most kinds.
    Subdomain,
    /// A DNS label of RFC 1123.
    Label,
    /// The canonical form of an IP address.
    Address,
    /// Any valid URL path segment.
    PathSegment,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResourceTraits {
    /// Whether `metadata.generation` counts changes of the spec.
    pub tracks_generation: bool,
    /// Whether the status has its own subresource and is ignored in other writes.
    pub splits_status: bool,
    /// Whether defaulting treats absent and zero status fields alike, so that decoding can complete the status.
    pub completes_status: bool,
    /// Whether an update may omit the resourceVersion.
    pub unconditional_update: bool,
    /// Whether an update creates a missing object.
    pub create_on_update: bool,
    /// Whether a delete returns the object instead of a `Status`.
    pub returns_deleted: bool,
    pub dependents: Dependents,
    pub name: NameRule,
    /// How often an update's metadata is validated. Each pass repeats the same errors.
    pub metadata_checks: MetadataChecks,
    /// The deprecation warning added to every response.
    pub deprecation: Option<&'static str>,
}

/// The number of times that the real server validates the metadata of an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetadataChecks {
    /// Passes that validate the change.
    pub of_change: usize,
    /// Passes that validate the metadata as if it were new.
    pub of_whole: usize,
}

const WITH_GENERATION: &[&str] = &[
    "apiextensions.k8s.io/customresourcedefinitions",
    "apps/daemonsets",
    "apps/deployments",
    "apps/replicasets",
    "apps/statefulsets",
    "batch/cronjobs",
    "batch/jobs",
    "discovery.k8s.io/endpointslices",
    "flowcontrol.apiserver.k8s.io/flowschemas",
    "flowcontrol.apiserver.k8s.io/prioritylevelconfigurations",
    "networking.k8s.io/ingressclasses",
    "networking.k8s.io/ingresses",
    "networking.k8s.io/networkpolicies",
    "pods",
    "podtemplates",
    "policy/poddisruptionbudgets",
    "replicationcontrollers",
    "resource.k8s.io/deviceclasses",
    "resource.k8s.io/resourceslices",
    "scheduling.k8s.io/priorityclasses",
];

const CONDITIONAL_UPDATE: &[&str] = &[
    "apiextensions.k8s.io/customresourcedefinitions",
    "coordination.k8s.io/leasecandidates",
    "coordination.k8s.io/leases",
    "node.k8s.io/runtimeclasses",
    "policy/poddisruptionbudgets",
    "storage.k8s.io/csidrivers",
    "storage.k8s.io/csinodes",
    "storage.k8s.io/csistoragecapacities",
    "storage.k8s.io/volumeattachments",
];

const CREATE_ON_UPDATE: &[&str] = &[
    "coordination.k8s.io/leasecandidates",
    "coordination.k8s.io/leases",
    "endpoints",
    "events",
    "events.k8s.io/events",
    "limitranges",
    "node.k8s.io/runtimeclasses",
    "rbac.authorization.k8s.io/clusterrolebindings",
    "rbac.authorization.k8s.io/clusterroles",
    "rbac.authorization.k8s.io/rolebindings",
    "rbac.authorization.k8s.io/roles",
    "services",
];

const CHANGE_CHECKED_ONCE: &[&str] = &[
    "discovery.k8s.io/endpointslices",
    "events",
    "events.k8s.io/events",
    "flowcontrol.apiserver.k8s.io/flowschemas",
    "flowcontrol.apiserver.k8s.io/prioritylevelconfigurations",
    "limitranges",
    "persistentvolumes",
    "policy/poddisruptionbudgets",
    "storage.k8s.io/csinodes",
    "storage.k8s.io/volumeattachments",
];

const WHOLE_CHECKED: &[&str] = &[
    "apiregistration.k8s.io/apiservices",
    "apps/controllerrevisions",
    "batch/jobs",
    "certificates.k8s.io/certificatesigningrequests",
    "configmaps",
    "discovery.k8s.io/endpointslices",
    "endpoints",
    "flowcontrol.apiserver.k8s.io/flowschemas",
    "flowcontrol.apiserver.k8s.io/prioritylevelconfigurations",
    "limitranges",
    "namespaces",
    "networking.k8s.io/ingressclasses",
    "networking.k8s.io/ingresses",
    "networking.k8s.io/ipaddresses",
    "node.k8s.io/runtimeclasses",
    "nodes",
    "persistentvolumeclaims",
    "pods",
    "rbac.authorization.k8s.io/clusterrolebindings",
    "rbac.authorization.k8s.io/clusterroles",
    "rbac.authorization.k8s.io/rolebindings",
    "rbac.authorization.k8s.io/roles",
    "resource.k8s.io/deviceclasses",
    "resource.k8s.io/resourceclaims",
    "resource.k8s.io/resourceclaimtemplates",
    "secrets",
    "serviceaccounts",
    "storage.k8s.io/csinodes",
    "storage.k8s.io/csistoragecapacities",
    "storage.k8s.io/storageclasses",
    "storage.k8s.io/volumeattachments",
    "storage.k8s.io/volumeattributesclasses",
];

impl ResourceTraits {
    /// Returns the traits of a built-in resource in a Kubernetes version.
    pub fn of(resource: &Resource, version: KubernetesVersion) -> Self {
        let name = if resource.group.is_empty() {
            resource.plural.to_string()
        } else {
            format!("{}/{}", resource.group, resource.plural)
        };
        let is_in = |list: &[&str]| list.contains(&name.as_str());
        let is_admission_config = &*resource.group == "admissionregistration.k8s.io";
        let since_1_33 = version >= KubernetesVersion::V1_33;
        let is_beta = &*resource.version == "v1beta3";

        Self {
            tracks_generation: (is_in(WITH_GENERATION) || is_admission_config)
                && (name != "pods" || since_1_33),
            splits_status: resource.subresource("status").is_some(),
            completes_status: matches!(
                name.as_str(),
                "pods" | "nodes" | "apps/deployments" | "apps/replicasets"
            ),
            unconditional_update: !is_in(CONDITIONAL_UPDATE) && !is_admission_config,
            create_on_update: is_in(CREATE_ON_UPDATE),
            // A deleted Namespace remains while it terminates, and the response shows it.
            returns_deleted: api_formats::RETURN_DELETED.contains(&&*resource.plural) || name == "namespaces",
            dependents: match name.as_str() {
                "batch/jobs" | "replicationcontrollers" => Dependents::Orphan,
                "events" | "events.k8s.io/events" => Dependents::None,
                _ => Dependents::Delete,
            },
            name: match (&*resource.group, &*resource.plural) {
                ("", "namespaces" | "services") | ("apps", "statefulsets") => NameRule::Label,
                ("rbac.authorization.k8s.io", _) | (_, "certificatesigningrequests" | "apiservices") => {
                    NameRule::PathSegment
                }
                ("networking.k8s.io", "ipaddresses") => NameRule::Address,
                _ => NameRule::Subdomain,
            },
            metadata_checks: MetadataChecks {
                of_change: if is_admission_config || is_in(CHANGE_CHECKED_ONCE) { 1 } else { 2 },
                of_whole: match name.as_str() {
                    "persistentvolumes" => 3,
                    _ => usize::from(is_admission_config || is_in(WHOLE_CHECKED)),
                },
            },
            deprecation: match name.as_str() {
                "componentstatuses" => Some("v1 ComponentStatus is deprecated in v1.19+"),
                "flowcontrol.apiserver.k8s.io/flowschemas" if is_beta => Some(
                    "flowcontrol.apiserver.k8s.io/v1beta3 FlowSchema is deprecated in v1.29+, unavailable in v1.32+; \
                     use flowcontrol.apiserver.k8s.io/v1 FlowSchema",
                ),
                "flowcontrol.apiserver.k8s.io/prioritylevelconfigurations" if is_beta => Some(
                    "flowcontrol.apiserver.k8s.io/v1beta3 PriorityLevelConfiguration is deprecated in v1.29+, unavailable in \
                     v1.32+; use flowcontrol.apiserver.k8s.io/v1 PriorityLevelConfiguration",
                ),
                "endpoints" if since_1_33 => {
                    Some("v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice")
                }
                _ => None,
            },
        }
    }
}

impl ResourceTraits {
    /// Returns the traits of a custom resource.
    ///
    /// Upstream: `customResourceStrategy` of `k8s.io/apiextensions-apiserver`.
    pub fn custom(resource: &Resource) -> Self {
        Self {
            tracks_generation: true,
            splits_status: resource.subresource("status").is_some(),
            completes_status: false,
            unconditional_update: false,
            create_on_update: false,
            returns_deleted: false,
            dependents: Dependents::Delete,
            name: NameRule::Subdomain,
            metadata_checks: MetadataChecks { of_change: 2, of_whole: 0 },
            deprecation: None,
        }
    }
}

impl NameRule {
    /// Returns the validation errors of a name.
    pub fn messages(self, name: &str) -> Vec<String> {
        match self {
            Self::Subdomain => names::dns1123_subdomain_errors(name),
            Self::Label => names::dns1123_label_errors(name),
            Self::Address => crate::kinds::address_errors(name),
            Self::PathSegment => path_segment_errors(name),
        }
    }

    /// Returns the validation errors of a `generateName` prefix.
    pub fn prefix_errors(self, prefix: &str) -> Vec<String> {
        match (self, prefix.strip_suffix('-')) {
            (Self::PathSegment, _) => Vec::new(),
            // A prefix may end with a dash, because a suffix follows.
            (_, Some(stem)) => self.messages(&format!("{stem}a")),
            (_, None) => self.messages(prefix),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(rule: NameRule, name: &str, good: bool) {
        assert_eq!(rule.messages(name).is_empty(), good, "{rule:?} {name:?}: {:?}", rule.messages(name));
    }

    #[test]
    fn delete_responses_match_the_openapi_schema() {
        let schema = schema::Schema::for_version(schema::KubernetesVersion::V1_36);
        for (group, kind, returns) in [
            ("", "Pod", true),
            ("", "Namespace", true),
            ("", "ConfigMap", false),
            ("storage.k8s.io", "CSIStorageCapacity", false),
            ("storage.k8s.io", "VolumeAttributesClass", true),
        ] {
            let resource = schema.resource_for_kind(group, "v1", kind).expect("it is served");
            assert_eq!(ResourceTraits::of(resource, schema.version()).returns_deleted, returns, "{kind}");
        }
    }

    #[test]
    fn names_follow_the_rule_of_their_kind() {
        check(NameRule::Subdomain, "a.b-c.1", true);
        check(NameRule::Subdomain, "A", false);
        check(NameRule::Label, "1a", true);
        check(NameRule::Label, "a.b", false);
        check(NameRule::Address, "2001:db8::1", true);
        check(NameRule::Address, "2001:DB8::1", false);
        check(NameRule::Address, "10.0.0", false);
        check(NameRule::PathSegment, "system:node", true);
        check(NameRule::PathSegment, "a/b", false);
        assert!(NameRule::Subdomain.prefix_errors("web-").is_empty());
        assert!(!NameRule::Subdomain.prefix_errors("Web-").is_empty());
    }
}
