//! Embedded objects in custom resources (`x-kubernetes-embedded-resource`).
//!
//! Upstream: `objectmeta/` in `k8s.io/apiextensions-apiserver/pkg/apiserver/schema`.

use super::schema::Schema;
use crate::field_error::{FieldError, FieldPath};
use crate::object_meta;
use object::{GroupVersion, Value, names};

/// Validates the type and metadata of embedded objects.
pub(crate) fn validate(value: &Value, schema: &Schema, path: &FieldPath, errors: &mut Vec<FieldError>) {
    match value {
        Value::Map(map) => {
            if schema.embedded {
                object(value, path, errors);
            }
            for (name, field) in map.iter() {
                let name = name.as_str();
                if let Some(inner) = schema.property(name) {
                    validate(field, inner, &path.child(name), errors);
                } else if let Some(inner) = schema.child(name) {
                    validate(field, inner, &path.key(name), errors);
                }
            }
        }
        Value::List(list) => {
            if let Some(inner) = &schema.items {
                for (at, item) in list.iter().enumerate() {
                    validate(item, inner, &path.index(at), errors);
                }
            }
        }
        _ => {}
    }
}

fn object(value: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) {
    for name in ["apiVersion", "kind"] {
        let path = path.child(name);
        let Some(found) = value.get(name) else {
            errors.push(FieldError::required(&path, ""));
            continue;
        };
        let Some(text) = found.as_str() else {
            errors.push(FieldError::invalid(&path, found, "must be a string"));
            continue;
        };
        if text.is_empty() {
            errors.push(FieldError::invalid(&path, found, "must not be empty"));
        } else if name == "kind" {
            let wrong = names::dns1035_label_errors(&text.to_lowercase());
            if !wrong.is_empty() {
                let rule = format!("may have mixed case, but should otherwise match: {}", wrong.join(","));
                errors.push(FieldError::invalid(&path, found, &rule));
            }
        } else if let Err(error) = GroupVersion::parse(text) {
            errors.push(FieldError::invalid(&path, found, &error.to_string()));
        }
    }
    if value["metadata"].as_map().is_some() {
        object_meta::validate_embedded(&value["metadata"], &path.child("metadata"), errors);
    }
}
