//! The fields that a write cannot change and therefore cannot own.
//!
//! Upstream: `GetResetFields` of the strategies in `pkg/registry/*/*/strategy.go`.

use patch::apply::{FieldSet, ResetFields};
use schema::Resource;

/// Resources whose `status` subresource does not reset metadata. For all others, including custom resources, a
/// status write can own only the status.
const STATUS_WITH_METADATA: &[(&str, &[&str])] = &[
    (
        "",
        &[
            "namespaces",
            "nodes",
            "persistentvolumeclaims",
            "persistentvolumes",
            "pods",
            "replicationcontrollers",
            "resourcequotas",
            "services",
        ],
    ),
    ("apps", &["daemonsets", "deployments", "replicasets", "statefulsets"]),
    ("autoscaling", &["horizontalpodautoscalers"]),
    ("batch", &["cronjobs", "jobs"]),
    ("certificates.k8s.io", &["certificatesigningrequests", "podcertificaterequests"]),
    ("networking.k8s.io", &["ingresses"]),
    ("policy", &["poddisruptionbudgets"]),
];

/// Returns the fields that are reset by writes through a resource or one of its subresources.
pub(super) fn reset_fields(resource: &Resource, subresource: &str) -> ResetFields {
    let group = &*resource.group;
    let plural = &*resource.plural;
    let has_status = resource.subresource("status").is_some();
    let paths: &[&[&str]] = match (subresource, plural) {
        ("", "certificatesigningrequests") => &[&["spec"], &["status"]],
        ("", "podcertificaterequests") => &[],
        ("", _) if has_status => &[&["status"]],
        ("status", "certificatesigningrequests") => &[&["spec"], &["status", "conditions"]],
        ("approval", "certificatesigningrequests") => &[&["spec"], &["status", "certificate"]],
        ("status", "deployments") => &[&["spec"], &["metadata", "labels"]],
        ("status", "pods") if group.is_empty() => {
            &[&["spec"], &["metadata", "deletionTimestamp"], &["metadata", "ownerReferences"]]
        }
        ("status", _) => {
            let keeps_metadata = STATUS_WITH_METADATA
                .iter()
                .any(|(name, plurals)| *name == group && plurals.contains(&plural));
            if keeps_metadata { &[&["spec"]] } else { &[&["spec"], &["metadata"]] }
        }
        ("finalize", "namespaces") => &[&["status"]],
        _ => &[],
    };
    if paths.is_empty() { ResetFields::Nothing } else { ResetFields::Fields(FieldSet::of(paths)) }
}
