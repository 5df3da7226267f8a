//! Uniqueness of items in `set` and `map` lists.
//!
//! Upstream: `k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype/validation.go`.

use super::schema::Schema;
use crate::field_error::{FieldError, FieldPath};
use object::{Key, Value};
use std::collections::BTreeMap;

/// Reports duplicate items.
pub(crate) fn validate(value: &Value, schema: &Schema, path: &FieldPath, errors: &mut Vec<FieldError>) {
    match value {
        Value::Map(map) => {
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
            match &*schema.list_type {
                "set" => duplicates(list.as_slice(), Clone::clone, path, errors),
                "map" => {
                    let wrong = list.iter().position(|item| item.as_map().is_none() && !item.is_null());
                    if let Some(at) = wrong {
                        let rule = "must be an object for an array of list-type map";
                        errors.push(FieldError::invalid(&path.index(at), &list.as_slice()[at], rule));
                    } else {
                        let key_of = |item: &Value| -> Value {
                            let keys = schema.map_keys.iter();
                            keys.filter_map(|key| Some((Key::new(key), item.get(key)?.clone()))).collect()
                        };
                        duplicates(list.as_slice(), key_of, path, errors);
                    }
                }
                _ => {}
            }
            if let Some(inner) = &schema.items {
                for (at, item) in list.iter().enumerate() {
                    validate(item, inner, &path.index(at), errors);
                }
            }
        }
        _ => {}
    }
}

/// Reports only the second occurrence of each duplicate.
fn duplicates(
    items: &[Value],
    key_of: impl Fn(&Value) -> Value,
    path: &FieldPath,
    errors: &mut Vec<FieldError>,
) {
    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    for (at, item) in items.iter().enumerate() {
        let key = key_of(item);
        let times = seen.entry(object::json::to_string(&key)).or_default();
        *times += 1;
        if *times == 2 {
            errors.push(FieldError::duplicate(&path.index(at), &key));
        }
    }
}
