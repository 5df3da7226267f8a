//! Reads parts of Kubernetes objects and of reports. A missing part is empty.

use serde_json::Value;

pub fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns `NAMESPACE/NAME` or `NAME`, from the metadata of an object or from a reference in a report.
pub fn full_name(metadata: &Value) -> String {
    format!("{}/{}", text(&metadata["namespace"]), text(&metadata["name"])).trim_start_matches('/').to_owned()
}
