//! Manifests: objects that never were in a cluster. They are kept as written, so that an API server can validate them.

use super::batch::{FileName, ParsedObject};
use super::kindless;
use crate::PlacedObject;
use crate::redact::mask;
use object::{ObjectExt, Value};

/// Metadata that only an API server writes.
const SERVER_FIELDS: [&str; 5] = ["uid", "resourceVersion", "creationTimestamp", "managedFields", "selfLink"];

/// Returns whether the metadata of an object shows that an API server stored it.
pub(crate) fn is_stored(object: &Value) -> bool {
    let metadata = &object["metadata"];
    SERVER_FIELDS.iter().any(|field| !metadata[*field].is_empty())
}

/// Returns whether the API server will generate the name of an object.
pub(super) fn is_unnamed(object: &Value) -> bool {
    object.name().is_empty() && !object["metadata"]["generateName"].str().is_empty()
}

/// Returns whether an object is a review or an audit policy, which need no name, in an alpha or beta version.
pub(super) fn is_old_without_name(object: &Value) -> bool {
    let (group, version) = schema::split_api_version(object.api_version());
    ["audit.k8s.io", "authentication.k8s.io", "authorization.k8s.io"].contains(&group)
        && version != "v1"
        && object.name().is_empty()
}

/// Copies the manifests among some objects, with the values of Secrets masked.
pub(super) fn among(
    objects: &[ParsedObject],
    files: &[FileName],
    namespace: Option<&str>,
) -> Vec<PlacedObject> {
    let is_manifest = |object: &Value| {
        let is_object = !object.api_version().is_empty() && !object.kind().is_empty();
        let is_within = namespace.is_none_or(|only| ["", only].contains(&object.namespace()));
        is_object
            && is_within
            && (!object.name().is_empty() || is_unnamed(object))
            && !kindless::is_for_kustomize(object)
    };
    let manifests = objects.iter().filter(|given| !is_stored(&given.object) && is_manifest(&given.object));
    let placed = |given: &ParsedObject| {
        let mut object = given.object.clone();
        mask(&mut object);
        PlacedObject { object, place: given.place.text(files) }
    };
    manifests.map(placed).collect()
}
