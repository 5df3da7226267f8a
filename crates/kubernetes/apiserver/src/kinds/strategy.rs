//! The interface between the request handlers and the logic of a kind. Upstream: `rest.RESTCreateStrategy` and
//! `rest.RESTUpdateStrategy`.

use crate::field_error::FieldError;
use object::{QuantityError, Time, Value};

/// The logic that a kind applies to submitted objects.
pub(crate) trait Strategy {
    /// Sets the defaults of the spec.
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let _ = object;
        Ok(())
    }

    /// Normalizes the status as Go serializes it.
    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        let _ = object;
        Ok(())
    }

    /// Clears or sets the fields that a client may not set on create. If the kind has a `status` subresource,
    /// the status is already cleared.
    fn prepare_create(&self, object: &mut Value, now: Time) {
        let _ = (object, now);
    }

    /// Restores or sets the fields that a client may not change. The status and generation are already those
    /// of `old`.
    fn prepare_update(&self, new: &mut Value, old: &Value) {
        let _ = (new, old);
    }

    /// Returns whether an update increments the generation.
    fn changes_spec(&self, new: &Value, old: &Value) -> bool {
        differs_outside_metadata(new, old)
    }

    /// Restores the fields that a status update may not change.
    fn prepare_status(&self, new: &mut Value, old: &Value, now: Time) {
        let _ = now;
        crate::edit::keep(new, old, &["spec"]);
    }

    /// Validates a new object, except for the metadata checks common to all kinds.
    fn validate(&self, object: &Value, errors: &mut Vec<FieldError>) {
        let _ = (object, errors);
    }

    /// Validates an update. Unchanged parts may be skipped.
    fn validate_update(&self, new: &Value, old: &Value, errors: &mut Vec<FieldError>) {
        if differs_outside_metadata(new, old) {
            self.validate(new, errors);
        }
    }

    /// Validates a status update.
    fn validate_status(&self, new: &Value, old: &Value, errors: &mut Vec<FieldError>) {
        let _ = (new, old, errors);
    }

    /// Adds warnings for a new object or an update of `old`.
    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        let _ = (new, old, warnings);
    }
}

/// Compares all fields except `metadata`, `status`, `kind` and `apiVersion`.
pub(super) fn differs_outside_metadata(new: &Value, old: &Value) -> bool {
    let counts = |key: &str| !matches!(key, "metadata" | "status" | "kind" | "apiVersion");
    let gone = old.entries().any(|(key, _)| counts(key.as_str()) && new.get(key.as_str()).is_none());
    gone || new.entries().any(|(key, field)| counts(key.as_str()) && old[key.as_str()] != *field)
}
