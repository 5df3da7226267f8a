//! The strategy of custom resources.
//!
//! Upstream: `k8s.io/apiextensions-apiserver/pkg/registry/customresource`.

use super::schema::Schema;
use super::{CustomResource, embedded, lists, validate};
use crate::field_error::{FieldError, FieldPath};
use crate::kinds::Strategy;
use object::{Time, Value, names};

/// The error that replaces CEL validation if other errors prevent it.
const NOT_CHECKED: &str = "some validation rules were not checked because the object was invalid; correct the existing \
                           errors to complete validation";

impl Strategy for CustomResource {
    fn prepare_update(&self, _: &mut Value, _: &Value) {}

    fn changes_spec(&self, new: &Value, old: &Value) -> bool {
        let ignored = |key: &str| matches!(key, "metadata" | "kind" | "apiVersion");
        let differs = |a: &Value, b: &Value| {
            a.entries().any(|(key, field)| !ignored(key.as_str()) && b[key.as_str()] != *field)
        };
        differs(new, old) || differs(old, new)
    }

    /// Keeps only the status of the submitted object.
    fn prepare_status(&self, new: &mut Value, old: &Value, _: Time) {
        let status = new.get("status").cloned();
        let managed = new["metadata"]["managedFields"].clone();
        *new = old.clone();
        new.set_or_omit(&["metadata", "managedFields"], managed);
        match status {
            Some(status) => new.set(&["status"], status),
            None => drop(new.remove(&["status"])),
        }
    }

    fn validate(&self, object: &Value, errors: &mut Vec<FieldError>) {
        errors.extend(self.validate_object(object, None, false).0);
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        warnings.extend(finalizer_warnings(new, old));
    }
}

impl CustomResource {
    /// Validates an object and returns errors and warnings. Errors that `old`, the stored object, also had
    /// are ratcheted. `status` is true for a status update.
    pub fn validate_object(
        &self,
        new: &Value,
        old: Option<&Value>,
        status: bool,
    ) -> (Vec<FieldError>, Vec<String>) {
        let schema = &self.schema;
        let root = FieldPath::default();
        let mut errors = if status {
            self.validate_status_field(new, old)
        } else {
            validate::validate(new, old, schema, &root)
        };
        if let Some(scale) = &self.scale {
            scale.validate_object(new, status, &mut errors);
        }
        if !status {
            embedded::validate(new, schema, &root, &mut errors);
        }
        errors.extend(duplicates(new, old, schema));
        let Some(rules) = &self.rules else { return (errors, Vec::new()) };
        if errors.iter().any(blocks_rules) {
            errors.push(FieldError::invalid(&root.or_nil(), &Value::Null, NOT_CHECKED));
            return (errors, Vec::new());
        }
        let (broken, known) = rules.validate(new, old, schema, &root);
        errors.extend(broken);
        (errors, known)
    }

    fn validate_status_field(&self, new: &Value, old: Option<&Value>) -> Vec<FieldError> {
        match (new.get("status"), self.schema.property("status")) {
            (Some(status), Some(schema)) => {
                let before = old.and_then(|old| old.get("status"));
                validate::validate(status, before, schema, &FieldPath::new("status"))
            }
            _ => Vec::new(),
        }
    }
}

/// Reports duplicate list items, unless the old object also had some.
fn duplicates(new: &Value, old: Option<&Value>, schema: &Schema) -> Vec<FieldError> {
    let find = |value: &Value| {
        let mut errors = Vec::new();
        lists::validate(value, schema, &FieldPath::default(), &mut errors);
        errors
    };
    let found = find(new);
    if !found.is_empty() && old.is_some_and(|old| !find(old).is_empty()) { Vec::new() } else { found }
}

/// Returns whether an error prevents the evaluation of CEL rules.
fn blocks_rules(error: &FieldError) -> bool {
    matches!(
        error.reason(),
        "FieldValueNotSupported"
            | "FieldValueRequired"
            | "FieldValueTooLong"
            | "FieldValueTooMany"
            | "FieldValueTypeInvalid"
    )
}

/// Returns warnings for new finalizers whose names are not domain-qualified.
fn finalizer_warnings(new: &Value, old: Option<&Value>) -> Vec<String> {
    let known = old.map_or(&[][..], |old| old["metadata"]["finalizers"].items());
    let mut finalizers: Vec<&str> = new["metadata"]["finalizers"]
        .items()
        .iter()
        .filter(|finalizer| !known.contains(finalizer))
        .map(Value::str)
        .collect();
    finalizers.sort_unstable();
    let mut warnings = Vec::new();
    for name in finalizers {
        let mut warn = |message: &str| warnings.push(format!("metadata.finalizers: {name:?}: {message}"));
        for message in names::qualified_name_errors(name) {
            warn(&message);
        }
        let standard = matches!(name, "orphan" | "foregroundDeletion" | "kubernetes");
        if !name.contains('/') && !standard {
            let path = if name.contains('.') { " including a path (/)" } else { "" };
            warn(&format!(
                "prefer a domain-qualified finalizer name{path} to avoid accidental conflicts with other finalizer \
                 writers"
            ));
        }
    }
    warnings
}
