//! Requests and their paths.

use crate::retry::Retry;
use host::http::{Bytes, Method};
use host::url::escape;
use object::{GroupVersionResource, Value, json};

pub const JSON: &str = "application/json";
pub const JSON_PATCH: &str = "application/json-patch+json";
pub const MERGE_PATCH: &str = "application/merge-patch+json";
pub const STRATEGIC_MERGE_PATCH: &str = "application/strategic-merge-patch+json";
pub const APPLY_PATCH: &str = "application/apply-patch+yaml";

/// A request to the API server. By default it is sent once.
#[derive(Clone)]
pub struct Request {
    pub(crate) method: Method,
    pub(crate) path: String,
    pub(crate) accept: &'static str,
    pub(crate) body: Option<(&'static str, Bytes)>,
    pub(crate) is_idempotent: bool,
    pub(crate) retry: Retry,
}

impl Request {
    /// `path` includes the query.
    pub fn new(method: Method, path: &str) -> Self {
        let is_idempotent = method == Method::GET;
        Self { method, path: path.to_owned(), accept: JSON, body: None, is_idempotent, retry: Retry::NEVER }
    }

    pub fn get(path: &str) -> Self {
        Self::new(Method::GET, path)
    }

    /// Sets the body, which is encoded as JSON whatever its content type.
    pub fn body(self, content_type: &'static str, body: &Value) -> Self {
        Self { body: Some((content_type, encode(body))), ..self }
    }

    /// Sets the `Accept` header. The response must still be JSON.
    pub fn accept(self, accept: &'static str) -> Self {
        Self { accept, ..self }
    }

    /// Declares that the server may safely receive this write more than once. GET requests are always idempotent.
    pub fn idempotent(self) -> Self {
        Self { is_idempotent: true, ..self }
    }

    /// Sets the retry policy. It has no effect on a write that is not [`Self::idempotent`].
    pub fn retry(self, retry: Retry) -> Self {
        Self { retry, ..self }
    }
}

/// Returns the path of a collection, or of one object. `namespace` is empty for all namespaces and for cluster-scoped
/// resources.
pub fn path_of(resource: &GroupVersionResource, namespace: &str, name: Option<&str>) -> String {
    let GroupVersionResource { group, version, resource } = resource;
    let root = if group.is_empty() { format!("/api/{version}") } else { format!("/apis/{group}/{version}") };
    let segment = |prefix: &str, name: &str| {
        if name.is_empty() { String::new() } else { format!("/{prefix}{}", escape(name)) }
    };
    format!("{root}{}/{resource}{}", segment("namespaces/", namespace), segment("", name.unwrap_or_default()))
}

/// Encodes JSON with the escapes of Go's `encoding/json`. The API server stores the `data` of a ControllerRevision as it was
/// sent, and compares it byte by byte with what controllers send.
fn encode(body: &Value) -> Bytes {
    let escape =
        |text: String, character: char| text.replace(character, &format!("\\u{:04x}", u32::from(character)));
    ['&', '<', '>', '\u{2028}', '\u{2029}'].into_iter().fold(json::to_string(body), escape).into()
}
