//! Validation of the defaults in a CRD schema.
//!
//! Upstream: `defaulting/validation.go` in `k8s.io/apiextensions-apiserver/pkg/apiserver/schema`.

use crate::custom::embedded;
use crate::custom::prune::unknown;
use crate::custom::rules::Rules;
use crate::custom::schema::Schema;
use crate::custom::validate::validate as validate_value;
use crate::field_error::{FieldError, FieldPath};

/// Validates the defaults of a schema. Defaults in metadata are skipped: they are forbidden at the root and
/// rare elsewhere.
pub(super) fn validate(schema: &Schema, path: &FieldPath, root: bool, errors: &mut Vec<FieldError>) {
    if let Some(default) = &schema.default {
        let path = path.child("default");
        if !unknown(default, schema).is_empty() {
            errors.push(FieldError::invalid(&path, default, "must not have unknown fields"));
        }
        let mut found = Vec::new();
        embedded::validate(default, schema, &path, &mut found);
        if found.is_empty() {
            found = validate_value(default, None, schema, &path);
        }
        if found.is_empty()
            && let Some(rules) = Rules::of(schema, false)
        {
            found = rules.validate(default, Some(default), schema, &path).0;
            if found.is_empty() {
                found = rules.validate(default, None, schema, &path).0;
            }
        }
        errors.extend(found);
    }
    if let Some(items) = &schema.items {
        validate(items, &path.child("items"), false, errors);
    }
    for (name, property) in &schema.properties {
        let name = name.as_str();
        let meta = matches!(name, "metadata" | "kind" | "apiVersion");
        if !(meta && (root || schema.embedded)) {
            validate(property, &path.child("properties").key(name), false, errors);
        }
    }
}
