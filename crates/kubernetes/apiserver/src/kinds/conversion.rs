//! Kinds that look different in their versions: they are stored in one form, and shown in the one asked for.
//!
//! All other kinds differ by the name of the version only.

mod events;
mod hpa;
mod removed_versions;

use object::{GroupResource, ObjectExt, Text, Value};
pub(crate) use removed_versions::from_removed_version;

/// Gives where the objects of a resource are stored, and what messages call them.
///
/// Events are served by two groups and are the same objects in both.
pub(crate) fn stored_resource(served: GroupResource) -> GroupResource {
    let is_event = &*served.group == "events.k8s.io" && &*served.resource == "events";
    if is_event { GroupResource::new("", "events") } else { served }
}

/// Gives an object that a client sent in the form in which it is stored; `api_version` is what was asked for.
pub(crate) fn to_stored(object: Value, api_version: &Text) -> Value {
    match (object.api_version(), object.kind()) {
        ("autoscaling/v1", "HorizontalPodAutoscaler") => {
            hpa::from_v1(object).with(&["apiVersion"], "autoscaling/v2")
        }
        ("events.k8s.io/v1", "Event") => events::to_core(object).with(&["apiVersion"], "v1"),
        ("autoscaling/v2", "HorizontalPodAutoscaler") | ("v1", "Event") => object,
        // Everything else differs by its name.
        (found, _) if found == &**api_version => object,
        _ => object.with(&["apiVersion"], api_version),
    }
}

/// Gives a stored object in the form of a version; its kind and version are those asked for already.
pub(crate) fn to_version(object: Value) -> Value {
    match (object.api_version(), object.kind()) {
        ("autoscaling/v1", "HorizontalPodAutoscaler") => hpa::to_v1(object),
        ("events.k8s.io/v1", "Event") => events::from_core(object),
        _ => object,
    }
}
