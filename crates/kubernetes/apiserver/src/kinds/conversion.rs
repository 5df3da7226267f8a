//! Conversion for kinds whose versions differ in structure.
//!
//! Such a kind is stored in one version and converted for each request. All other kinds differ only in
//! `apiVersion`.

mod events;
mod hpa;
mod removed_versions;

use object::{GroupResource, ObjectExt, Text, Value};
pub(crate) use removed_versions::from_removed_version;

/// Returns the storage resource of a served resource, which error messages also use.
///
/// Events are served by two groups but stored once.
pub(crate) fn stored_resource(served: GroupResource) -> GroupResource {
    let is_event = &*served.group == "events.k8s.io" && &*served.resource == "events";
    if is_event { GroupResource::new("", "events") } else { served }
}

/// Converts a submitted object to its storage form. `api_version` is the requested version.
pub(crate) fn to_stored(object: Value, api_version: &Text) -> Value {
    match (object.api_version(), object.kind()) {
        ("autoscaling/v1", "HorizontalPodAutoscaler") => {
            hpa::from_v1(object).with(&["apiVersion"], "autoscaling/v2")
        }
        ("events.k8s.io/v1", "Event") => events::to_core(object).with(&["apiVersion"], "v1"),
        ("autoscaling/v2", "HorizontalPodAutoscaler") | ("v1", "Event") => object,
        // All other kinds differ only in `apiVersion`.
        (found, _) if found == &**api_version => object,
        _ => object.with(&["apiVersion"], api_version),
    }
}

/// Converts the fields of a stored object whose `kind` and `apiVersion` are already the requested ones.
pub(crate) fn to_version(object: Value, api_version: &str, kind: &str) -> Value {
    match (api_version, kind) {
        ("autoscaling/v1", "HorizontalPodAutoscaler") => hpa::to_v1(object),
        ("events.k8s.io/v1", "Event") => events::from_core(object),
        _ => object,
    }
}
