//! Validation errors and field paths, with the API server's messages.
//!
//! Upstream: `k8s.io/apimachinery/pkg/util/validation/field`.

use object::{Value, value};
use std::fmt::{self, Display};

/// The path of a field, such as `spec.containers[0].name`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldPath(String);

impl FieldPath {
    /// Creates the path of a top-level field.
    pub fn new(name: &str) -> Self {
        Self(name.to_owned())
    }

    /// Returns the path, or `<nil>` if it is empty, as Go prints it.
    #[must_use]
    pub fn or_nil(&self) -> Self {
        if self.0.is_empty() { Self::new("<nil>") } else { self.clone() }
    }

    /// Appends a field name.
    #[must_use]
    pub fn child(&self, name: &str) -> Self {
        if self.0.is_empty() { Self::new(name) } else { Self(format!("{}.{name}", self.0)) }
    }

    /// Appends a list index.
    #[must_use]
    pub fn index(&self, at: usize) -> Self {
        Self(format!("{}[{at}]", self.0))
    }

    /// Appends a map key.
    #[must_use]
    pub fn key(&self, key: &str) -> Self {
        Self(format!("{}[{key}]", self.0))
    }
}

impl Display for FieldPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A value that can appear in an error message. Strings are quoted, and everything else is JSON.
pub trait ErrorValue {
    fn shown(&self) -> String;
}

impl ErrorValue for &Value {
    fn shown(&self) -> String {
        object::json::to_string(self)
    }
}

impl ErrorValue for &str {
    fn shown(&self) -> String {
        object::json::to_string(&value!(*self))
    }
}

impl ErrorValue for i64 {
    fn shown(&self) -> String {
        self.to_string()
    }
}

/// Marks a validation error that some requests are exempt from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exemption {
    /// Not an error if the server allows privileged containers.
    PrivilegedContainer,
    /// Not an error in a custom resource.
    UnqualifiedFinalizer,
}

/// A validation error of one field. The constructors correspond to upstream's `field.Required`, `field.Invalid`
/// and so on.
#[derive(Clone, Debug, PartialEq)]
pub struct FieldError {
    reason: &'static str,
    field: String,
    message: String,
    exemption: Option<Exemption>,
}

impl FieldError {
    pub fn required(field: &impl Display, detail: &str) -> Self {
        Self::make("FieldValueRequired", field, "Required value", None, detail)
    }

    pub fn invalid(field: &impl Display, found: impl ErrorValue, detail: &str) -> Self {
        Self::invalid_shown(field, &found.shown(), detail)
    }

    /// Like [`Self::invalid`], with a preformatted value.
    pub fn invalid_shown(field: &impl Display, found: &str, detail: &str) -> Self {
        Self::make("FieldValueInvalid", field, "Invalid value", Some(found), detail)
    }

    /// Like [`Self::invalid`], without the value.
    pub fn invalid_omitted(field: &impl Display, detail: &str) -> Self {
        Self::make("FieldValueInvalid", field, "Invalid value", None, detail)
    }

    pub fn type_invalid(field: &impl Display, found: impl ErrorValue, detail: &str) -> Self {
        Self::make("FieldValueTypeInvalid", field, "Invalid value", Some(&found.shown()), detail)
    }

    /// Reports a list or map with too many entries.
    pub fn too_many(field: &impl Display, found: impl Display, max: impl Display) -> Self {
        let found = found.to_string();
        let max = max.to_string();
        let items = if max == "1" { "item" } else { "items" };
        let detail = format!("must have at most {max} {items}");
        Self::make("FieldValueTooMany", field, "Too many", Some(&found), &detail)
    }

    pub fn forbidden(field: &impl Display, detail: &str) -> Self {
        Self::make("FieldValueForbidden", field, "Forbidden", None, detail)
    }

    pub fn duplicate(field: &impl Display, found: impl ErrorValue) -> Self {
        Self::make("FieldValueDuplicate", field, "Duplicate value", Some(&found.shown()), "")
    }

    /// Like [`Self::duplicate`], with a preformatted value.
    pub fn duplicate_shown(field: &impl Display, found: &str) -> Self {
        Self::make("FieldValueDuplicate", field, "Duplicate value", Some(found), "")
    }

    /// Like [`Self::duplicate`], without the value.
    pub fn duplicate_omitted(field: &impl Display) -> Self {
        Self::make("FieldValueDuplicate", field, "Duplicate value", None, "")
    }

    /// Reports a reference to something that does not exist.
    pub fn not_found(field: &impl Display, found: impl ErrorValue) -> Self {
        Self::make("FieldValueNotFound", field, "Not found", Some(&found.shown()), "")
    }

    pub fn not_supported(field: &impl Display, found: impl ErrorValue, supported: &[&str]) -> Self {
        Self::not_supported_shown(field, &found.shown(), supported)
    }

    /// Like [`Self::not_supported`], with a preformatted value.
    pub fn not_supported_shown(field: &impl Display, found: &str, supported: &[&str]) -> Self {
        let list = supported.iter().map(|text| format!("{text:?}")).collect::<Vec<_>>().join(", ");
        let detail = if list.is_empty() { list } else { format!("supported values: {list}") };
        Self::make("FieldValueNotSupported", field, "Unsupported value", Some(found), &detail)
    }

    /// Reports a value longer than `bytes_max`.
    pub fn too_long(field: &impl Display, bytes_max: usize) -> Self {
        let bytes = if bytes_max == 1 { "byte" } else { "bytes" };
        let detail = format!("may not be more than {bytes_max} {bytes}");
        Self::make("FieldValueTooLong", field, "Too long", None, &detail)
    }

    /// Reports that the server failed to validate a field.
    pub fn internal(field: &impl Display, detail: &str) -> Self {
        Self::make("InternalError", field, "Internal error", None, detail)
    }

    /// Adds a detail to an error that has none.
    #[must_use]
    pub fn with_detail(mut self, detail: &str) -> Self {
        self.message = format!("{}: {detail}", self.message);
        self
    }

    fn make(
        reason: &'static str,
        field: &impl Display,
        head: &str,
        found: Option<&str>,
        detail: &str,
    ) -> Self {
        let mut message = head.to_owned();
        for part in [found.unwrap_or(""), detail] {
            if !part.is_empty() {
                message.push_str(": ");
                message.push_str(part);
            }
        }
        Self { reason, field: field.to_string(), message, exemption: None }
    }

    /// Returns the error type, such as `FieldValueInvalid`.
    pub fn reason(&self) -> &'static str {
        self.reason
    }

    pub(crate) fn with_exemption(self, exemption: Exemption) -> Self {
        Self { exemption: Some(exemption), ..self }
    }

    pub(crate) fn has_exemption(&self, exemption: Exemption) -> bool {
        self.exemption == Some(exemption)
    }

    /// Returns the entry for `details.causes` of a Status.
    pub fn cause(&self) -> Value {
        let mut cause = value!({"reason": self.reason, "message": &self.message});
        cause.set_or_omit(&["field"], &self.field);
        cause
    }
}

/// Writes `field: message`.
impl Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.message)
    }
}

/// Joins errors like upstream's aggregate: without duplicates, and in brackets if there are several.
pub fn aggregate(errors: &[impl Display]) -> String {
    let mut texts: Vec<String> = Vec::new();
    for error in errors {
        let text = error.to_string();
        if !texts.contains(&text) {
            texts.push(text);
        }
    }
    if texts.len() == 1 { texts.remove(0) } else { format!("[{}]", texts.join(", ")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_errors_match_the_api_server() {
        let ports = FieldPath::new("spec").child("ports").index(1);
        let all = [
            FieldError::required(&ports.child("name"), ""),
            FieldError::invalid(&ports.child("port"), &value!(0), "must be between 1 and 65535, inclusive"),
            FieldError::not_supported(&FieldPath::new("dryRun"), &value!(["Yes"]), &["All"]),
            FieldError::invalid(&FieldPath::new("data").key("a/b"), &value!("a/b"), "no"),
            FieldError::required(&ports.child("name"), ""),
        ];
        assert_eq!(
            aggregate(&all),
            "[spec.ports[1].name: Required value, spec.ports[1].port: Invalid value: 0: must be between 1 and 65535, \
             inclusive, dryRun: Unsupported value: [\"Yes\"]: supported values: \"All\", data[a/b]: Invalid value: \
             \"a/b\": no]"
        );
        assert_eq!(aggregate(&all[..1]), "spec.ports[1].name: Required value");
        assert_eq!(
            all[0].cause(),
            value!({"reason": "FieldValueRequired", "message": "Required value", "field": "spec.ports[1].name"})
        );
    }
}
