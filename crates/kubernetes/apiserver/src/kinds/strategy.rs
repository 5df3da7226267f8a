//! The interface between the request handlers and the logic of a kind. Upstream: `rest.RESTCreateStrategy` and
//! `rest.RESTUpdateStrategy`.

use crate::field_error::FieldError;
use object::{QuantityError, Time, Value};

/// What a kind does to its objects on their way in.
pub(crate) trait Strategy {
    /// Sets the defaults of what is wanted.
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let _ = object;
        Ok(())
    }

    /// Brings a status into the form in which Go writes it.
    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        let _ = object;
        Ok(())
    }

    /// Drops and sets what a client may not set when creating. The status is already dropped where it is split off.
    fn prepare_create(&self, object: &mut Value, now: Time) {
        let _ = (object, now);
    }

    /// Drops and sets what a client may not change in an update. Status and generation are already those of `old`.
    fn prepare_update(&self, new: &mut Value, old: &Value) {
        let _ = (new, old);
    }

    /// Tells whether an update changes what is wanted, so that the generation rises.
    fn changes_spec(&self, new: &Value, old: &Value) -> bool {
        differs_outside_metadata(new, old)
    }

    /// Keeps in a write to the status what such a write may not change.
    fn prepare_status(&self, new: &mut Value, old: &Value, now: Time) {
        let _ = now;
        crate::edit::keep(new, old, &["spec"]);
    }

    /// Finds what is wrong with a new object; metadata is checked for all kinds alike.
    fn validate(&self, object: &Value, errors: &mut Vec<FieldError>) {
        let _ = (object, errors);
    }

    /// Finds what is wrong with a change, and with the object that it makes; what did not change need not be looked at.
    fn validate_update(&self, new: &Value, old: &Value, errors: &mut Vec<FieldError>) {
        if differs_outside_metadata(new, old) {
            self.validate(new, errors);
        }
    }

    /// Finds what is wrong with a write to the status.
    fn validate_status(&self, new: &Value, old: &Value, errors: &mut Vec<FieldError>) {
        let _ = (new, old, errors);
    }

    /// Says what works but should not be relied upon, in a new object or in a change of an `old` one.
    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        let _ = (new, old, warnings);
    }
}

/// Compares all fields except metadata, status and the type's name.
pub(super) fn differs_outside_metadata(new: &Value, old: &Value) -> bool {
    let counts = |key: &str| !matches!(key, "metadata" | "status" | "kind" | "apiVersion");
    let gone = old.entries().any(|(key, _)| counts(key.as_str()) && new.get(key.as_str()).is_none());
    gone || new.entries().any(|(key, field)| counts(key.as_str()) && old[key.as_str()] != *field)
}
