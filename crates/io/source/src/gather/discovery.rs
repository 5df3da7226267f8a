//! Recognises the responses of API discovery, which dumps save beside their objects.

use object::{ObjectExt, Value};

const GROUPS: [&str; 3] = ["", "meta.k8s.io", "apidiscovery.k8s.io"];

const KINDS: [&str; 6] = [
    "APIGroup",
    "APIGroupDiscovery",
    "APIGroupDiscoveryList",
    "APIGroupList",
    "APIResourceList",
    "APIVersions",
];

/// Fields that together identify a response without a kind.
const SHAPES: [[&str; 2]; 6] = [
    ["groupVersion", "resources"],
    ["preferredVersion", "versions"],
    ["serverAddressByClientCIDRs", "versions"],
    ["gitVersion", "goVersion"],
    ["swagger", "paths"],
    ["openapi", "paths"],
];

/// Returns whether a document describes the API rather than an object.
pub(super) fn is_discovery(document: &Value) -> bool {
    if !document.kind().is_empty() {
        return KINDS.contains(&document.kind())
            && GROUPS.contains(&schema::split_api_version(document.api_version()).0);
    }

    let has_shape =
        |value: &Value| SHAPES.iter().any(|fields| fields.iter().all(|field| value.get(field).is_some()));
    let is_aggregated = document["versions"].items().iter().any(|version| version.get("freshness").is_some());
    let is_index = document.get("paths").is_some() && document.entries().count() == 1;

    has_shape(document) || document["groups"].items().iter().any(has_shape) || is_aggregated || is_index
}
