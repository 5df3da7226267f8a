//! The failure `Status` objects of the API.
//!
//! Upstream: `k8s.io/apimachinery/pkg/api/errors`. As there, `details.kind` holds the resource for NotFound,
//! AlreadyExists, Conflict and Forbidden, but the kind for Invalid.

use crate::field_error::{FieldError, aggregate};
use object::{GroupKind, GroupResource, Value, value};

/// The message for a write with a stale `resourceVersion`.
pub const OPTIMISTIC_LOCK: &str =
    "the object has been modified; please apply your changes to the latest version and try again";

/// A rejected request, which becomes a failure `Status` in the response.
#[derive(Clone, Debug, PartialEq)]
pub struct StatusError {
    code: u16,
    reason: &'static str,
    message: String,
    details: Option<Value>,
    continue_token: Option<String>,
    retry_after_s: Option<u32>,
    /// A complete `Status` that is returned unchanged.
    given: Option<Box<Value>>,
}

fn details(name: &str, group: &str, kind: &str) -> Value {
    let mut details = Value::map();
    details.set_or_omit(&["name"], name);
    details.set_or_omit(&["group"], group);
    details.set_or_omit(&["kind"], kind);
    details
}

impl StatusError {
    /// Creates an error without details.
    pub fn new(code: u16, reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            code,
            reason,
            message: message.into(),
            details: None,
            continue_token: None,
            retry_after_s: None,
            given: None,
        }
    }

    /// Wraps a complete `Status`, such as a webhook's.
    pub fn given(code: u16, status: Value) -> Self {
        Self { given: Some(Box::new(status)), ..Self::new(code, "", "") }
    }

    fn about(self, resource: &GroupResource, name: &str) -> Self {
        self.with_details(details(name, &resource.group, &resource.resource))
    }

    #[must_use]
    pub fn with_details(self, details: Value) -> Self {
        Self { details: Some(details), ..self }
    }

    pub fn not_found(resource: &GroupResource, name: &str) -> Self {
        Self::new(404, "NotFound", format!("{resource} {name:?} not found")).about(resource, name)
    }

    /// 404: the resource or subresource is not served.
    pub fn no_such_resource() -> Self {
        let message = "the server could not find the requested resource";
        Self::new(404, "NotFound", message).with_details(Value::map())
    }

    /// 405: the resource does not support the method.
    pub fn method_not_allowed() -> Self {
        let message = "the server does not allow this method on the requested resource";
        Self::new(405, "MethodNotAllowed", message).with_details(Value::map())
    }

    /// 415: the patch type is unknown.
    pub fn unsupported_patch_type() -> Self {
        let message = "415: Unsupported Media Type";
        Self::new(415, "UnsupportedMediaType", message).with_details(Value::map())
    }

    /// 415: custom resources do not support strategic merge patches.
    pub fn untyped_patch() -> Self {
        let message = "the body of the request was in an unknown format - accepted media types include: \
                       application/json-patch+json, application/merge-patch+json, application/apply-patch+yaml";
        Self::new(415, "UnsupportedMediaType", message)
    }

    pub fn already_exists(resource: &GroupResource, name: &str) -> Self {
        Self::new(409, "AlreadyExists", format!("{resource} {name:?} already exists")).about(resource, name)
    }

    /// 409: no unused name was found for a `generateName`.
    pub fn name_not_generated(resource: &GroupResource, name: &str) -> Self {
        let message = format!(
            "{resource} {name:?} already exists, the server was not able to generate a unique name for the object"
        );
        Self::new(409, "AlreadyExists", message).about(resource, name)
    }

    /// 409: the write conflicts with another one.
    pub fn conflict(resource: &GroupResource, name: &str, reason: &str) -> Self {
        let message = format!("Operation cannot be fulfilled on {resource} {name:?}: {reason}");
        Self::new(409, "Conflict", message).about(resource, name)
    }

    /// 403: the request is forbidden.
    pub fn forbidden(resource: &GroupResource, name: &str, reason: &str) -> Self {
        let what = match (&*resource.resource, name) {
            ("", _) => String::new(),
            (_, "") => format!("{resource} is "),
            _ => format!("{resource} {name:?} is "),
        };
        Self::new(403, "Forbidden", format!("{what}forbidden: {reason}")).about(resource, name)
    }

    /// 422: the object failed validation.
    pub fn invalid(kind: &GroupKind, name: &str, errors: &[FieldError]) -> Self {
        let message = format!("{kind} {name:?} is invalid: {}", aggregate(errors));
        let mut details = details(name, &kind.group, &kind.kind);
        details.set(&["causes"], errors.iter().map(FieldError::cause).collect::<Value>());
        Self::new(422, "Invalid", message).with_details(details)
    }

    /// 422: the options failed validation. `kind` is their type, such as `ListOptions`.
    pub fn invalid_options(kind: &str, errors: &[FieldError]) -> Self {
        Self::invalid(&GroupKind::new("meta.k8s.io", kind), "", errors)
    }

    /// 422: a JSON Patch could not be applied. The real server gives no details.
    pub fn patch_does_not_apply() -> Self {
        let message = "the server rejected our request due to an error in our request";
        Self::new(422, "Invalid", message).with_details(Value::map())
    }

    /// 400: the request is malformed.
    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(400, "BadRequest", message)
    }

    /// 500 without a reason.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(500, "", message)
    }

    /// 500 with the reason `InternalError`.
    pub fn internal_error(message: impl std::fmt::Display) -> Self {
        let message = format!("Internal error occurred: {message}");
        let causes = value!({"causes": [{"message": &message["Internal error occurred: ".len()..]}]});
        Self::new(500, "InternalError", message).with_details(causes)
    }

    /// 410: the resourceVersion has been compacted.
    pub fn expired(message: impl Into<String>) -> Self {
        Self::new(410, "Expired", message)
    }

    /// 504: the request timed out. `seconds` is the retry delay.
    pub fn timeout(message: &str, seconds: u32) -> Self {
        let details = if seconds > 0 { value!({"retryAfterSeconds": seconds}) } else { Value::map() };
        Self::new(504, "Timeout", format!("Timeout: {message}")).with_details(details).retry_after(seconds)
    }

    /// 504: the resourceVersion is in the future.
    pub fn future_revision(requested: u64, current: u64) -> Self {
        let message = format!("Too large resource version: {requested}, current: {current}");
        let cause = value!([{"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}]);
        let refusal = Self::timeout(&message, 1);
        let details = refusal.details.clone().unwrap_or_default().with(&["causes"], cause);
        refusal.with_details(details)
    }

    /// 429: a PDB does not allow the eviction. `seconds` is the retry delay, or 0 if unknown.
    pub fn budget_exhausted(reason: &str, seconds: u32) -> Self {
        let mut details = value!({"causes": [{"reason": "DisruptionBudget", "message": reason}]});
        details.set_or_omit(&["retryAfterSeconds"], seconds);
        let message = "Cannot evict pod as it would violate the pod's disruption budget.";
        Self::new(429, "TooManyRequests", message).with_details(details).retry_after(seconds)
    }

    /// 503: storage is unreachable.
    pub fn unavailable(message: &str) -> Self {
        Self::new(503, "ServiceUnavailable", message)
    }

    fn retry_after(self, seconds: u32) -> Self {
        Self { retry_after_s: (seconds > 0).then_some(seconds), ..self }
    }

    /// Adds a token with which an expired list can continue inconsistently.
    #[must_use]
    pub fn with_continue(self, token: String) -> Self {
        Self { continue_token: Some(token), ..self }
    }

    /// Adds a cause to the details.
    #[must_use]
    pub fn with_cause(mut self, cause: Value) -> Self {
        let mut details = self.details.take().unwrap_or_else(Value::map);
        details.push(&["causes"], cause);
        self.with_details(details)
    }

    pub fn code(&self) -> u16 {
        self.code
    }

    /// Returns the value of the `Retry-After` header, in seconds.
    pub(crate) fn retry_after_s(&self) -> Option<u32> {
        self.retry_after_s
    }

    /// Returns the machine-readable reason.
    pub fn reason(&self) -> &str {
        self.reason
    }

    /// Returns whether the write conflicted, so that a retry may succeed.
    pub fn is_conflict(&self) -> bool {
        self.reason == "Conflict"
    }

    /// Returns the `Status` object.
    pub fn to_status(&self) -> Value {
        if let Some(given) = &self.given {
            return (**given).clone();
        }
        let mut status = value!({
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
            "message": &self.message, "code": u32::from(self.code),
        });
        status.set_or_omit(&["reason"], self.reason);
        if let Some(token) = &self.continue_token {
            status.set(&["metadata", "continue"], token);
        }
        if let Some(details) = &self.details {
            status.set(&["details"], details);
        }
        status
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::field_error::FieldPath;

    fn check(refusal: StatusError, expected: Value) {
        assert_eq!(refusal.to_status(), expected);
    }

    /// The expected bodies are the recorded rows `sub/scale-missing`, `list/rv-future` and `crud/no-name`.
    #[test]
    fn status_bodies_match_the_real_server() {
        check(
            StatusError::not_found(&GroupResource::new("apps", "deployments"), "nope"),
            value!({
                "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
                "message": "deployments.apps \"nope\" not found", "reason": "NotFound",
                "details": {"name": "nope", "group": "apps", "kind": "deployments"}, "code": 404,
            }),
        );

        check(
            StatusError::future_revision(99_999_999, 7),
            value!({
                "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
                "message": "Timeout: Too large resource version: 99999999, current: 7", "reason": "Timeout",
                "details": {
                    "causes": [{"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}],
                    "retryAfterSeconds": 1,
                },
                "code": 504,
            }),
        );

        let error = FieldError::required(
            &FieldPath::new("metadata").child("name"),
            "name or generateName is required",
        );
        check(
            StatusError::invalid(&GroupKind::new("", "ConfigMap"), "", &[error]),
            value!({
                "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
                "message": "ConfigMap \"\" is invalid: metadata.name: Required value: name or generateName is required",
                "reason": "Invalid",
                "details": {"kind": "ConfigMap", "causes": [{
                    "reason": "FieldValueRequired",
                    "message": "Required value: name or generateName is required",
                    "field": "metadata.name",
                }]},
                "code": 422,
            }),
        );
    }
}
