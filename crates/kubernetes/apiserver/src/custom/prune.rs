//! Pruning and defaulting of custom resources.
//!
//! Upstream: `pruning/algorithm.go` and `defaulting/` in
//! `k8s.io/apiextensions-apiserver/pkg/apiserver/schema`.

use super::metadata;
use super::schema::Schema;
use crate::decode::error::DecodeError;
use object::{Key, List, Map, Value};
use schema::TypeRef;

/// The fields that are never pruned from an object.
const META: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// Returns whether an object needs neither pruning nor defaulting. May return false negatives.
pub(crate) fn is_complete(value: &Value, schema: &Schema, root: bool) -> bool {
    match value {
        Value::Map(map) => {
            let has_meta = root || schema.embedded;
            let stays = |(key, field): (&Key, &Value)| {
                let name = key.as_str();
                if has_meta && META.contains(&name) {
                    return true;
                }
                match schema.child(name) {
                    Some(inner) => {
                        if field.is_null() {
                            inner.nullable
                        } else {
                            is_complete(field, inner, false)
                        }
                    }
                    None => schema.preserve,
                }
            };
            map.iter().all(stays)
                && schema
                    .properties
                    .iter()
                    .all(|(key, property)| property.default.is_none() || map.get(key.as_str()).is_some())
        }
        Value::List(list) => match &schema.items {
            Some(items) => list.iter().all(|item| is_complete(item, items, false)),
            None => schema.preserve,
        },
        _ => true,
    }
}

/// Removes unknown fields and records their paths. `metadata` is the `ObjectMeta` type.
///
/// # Errors
/// If a metadata field has the wrong type.
pub(crate) fn prune(
    value: &Value,
    schema: &Schema,
    metadata: Option<TypeRef<'_>>,
    dropped: &mut Vec<String>,
) -> Result<Value, DecodeError> {
    let mut pruner = Pruner { dropped, metadata, path: String::new(), error: None };
    let pruned = pruner.value(value, Some(schema), true);
    if let Some(error) = pruner.error {
        return Err(error);
    }
    dropped.sort();
    Ok(pruned.unwrap_or_else(|| value.clone()))
}

/// Lists the paths of a value's unknown fields.
pub(crate) fn unknown(value: &Value, schema: &Schema) -> Vec<String> {
    let mut dropped = Vec::new();
    let mut pruner = Pruner { dropped: &mut dropped, metadata: None, path: String::new(), error: None };
    pruner.value(value, Some(schema), false);
    dropped.sort();
    dropped
}

struct Pruner<'a> {
    dropped: &'a mut Vec<String>,
    metadata: Option<TypeRef<'a>>,
    path: String,
    error: Option<DecodeError>,
}

impl Pruner<'_> {
    /// Returns normalized metadata, or `None` if it is unchanged.
    fn metadata(&mut self, value: &Value) -> Option<Value> {
        let dot = if self.path.is_empty() { "" } else { "." };
        let path = format!("{}{dot}metadata", self.path);
        match metadata::typed(value, self.metadata?, &path, self.dropped) {
            Ok(typed) => (typed != *value).then_some(typed),
            Err(error) => {
                self.error.get_or_insert(error);
                None
            }
        }
    }

    /// Returns the pruned value, or `None` in the common case that it is unchanged.
    fn value(&mut self, value: &Value, schema: Option<&Schema>, root: bool) -> Option<Value> {
        match value {
            Value::Map(map) => self.map(map, schema, root),
            Value::List(list) => self.list(list, schema),
            _ => None,
        }
    }

    fn map(&mut self, map: &Map, schema: Option<&Schema>, root: bool) -> Option<Value> {
        let length = self.path.len();
        let mut changed = false;
        let mut kept: Vec<(Key, Value)> = Vec::with_capacity(map.len());
        for (key, field) in map.iter() {
            let name = key.as_str();
            // The schema does not govern the type and object metadata of a resource.
            if (root || schema.is_some_and(|schema| schema.embedded)) && META.contains(&name) {
                let typed = if name == "metadata" { self.metadata(field) } else { None };
                changed |= typed.is_some();
                kept.push((key.clone(), typed.unwrap_or_else(|| field.clone())));
                continue;
            }

            let known = schema.and_then(|schema| {
                schema
                    .property(name)
                    .map(Some)
                    .or_else(|| schema.additional.as_ref().map(|additional| additional.schema.as_deref()))
            });
            let keeps_all = schema.is_some_and(|schema| schema.preserve);

            self.path.push_str(if length == 0 { "" } else { "." });
            self.path.push_str(name);
            match known {
                Some(known) => {
                    let new = self.value(field, known, false);
                    changed |= new.is_some();
                    kept.push((key.clone(), new.unwrap_or_else(|| field.clone())));
                }
                None if keeps_all => kept.push((key.clone(), field.clone())),
                None => {
                    self.dropped.push(self.path.clone());
                    changed = true;
                }
            }
            self.path.truncate(length);
        }

        changed.then(|| kept.into_iter().collect())
    }

    fn list(&mut self, list: &List, schema: Option<&Schema>) -> Option<Value> {
        if schema.is_some_and(|schema| schema.preserve && schema.items.is_none()) {
            return None;
        }

        let length = self.path.len();
        let items = schema.and_then(|schema| schema.items.as_deref());
        let mut changed = false;
        let new: Vec<Value> = list
            .iter()
            .enumerate()
            .map(|(at, item)| {
                self.path.push_str(&format!("[{at}]"));
                let new = self.value(item, items, false);
                self.path.truncate(length);
                changed |= new.is_some();
                new.unwrap_or_else(|| item.clone())
            })
            .collect();
        changed.then(|| new.into_iter().collect())
    }
}

/// Applies defaults and removes nulls from fields that are not nullable.
pub(crate) fn default(value: &Value, schema: &Schema) -> Value {
    defaulted(value, Some(schema)).unwrap_or_else(|| value.clone())
}

/// Returns the defaulted value, or `None` if it is unchanged.
fn defaulted(value: &Value, schema: Option<&Schema>) -> Option<Value> {
    let schema = schema?;
    match value {
        Value::Map(map) => {
            let mut changed = false;
            let mut fields: Vec<(Key, Value)> = Vec::with_capacity(map.len());
            for (key, field) in map.iter() {
                let child = schema.child(key.as_str());
                if field.is_null() && child.is_some_and(|child| !child.nullable) {
                    changed = true;
                    // If the field has a default, it is added again below.
                    continue;
                }
                let new = defaulted(field, child);
                changed |= new.is_some();
                fields.push((key.clone(), new.unwrap_or_else(|| field.clone())));
            }
            for (key, property) in &schema.properties {
                let Some(default) = &property.default else { continue };
                if map.get(key.as_str()).is_none_or(|found| found.is_null() && !property.nullable) {
                    changed = true;
                    fields.push((key.clone(), self::default(default, property)));
                }
            }
            changed.then(|| fields.into_iter().collect())
        }
        Value::List(list) => {
            let items = schema.items.as_deref()?;
            let new: Vec<Option<Value>> = list.iter().map(|item| defaulted(item, Some(items))).collect();
            let both = new.iter().zip(list.iter());
            let all = || both.map(|(new, item)| new.clone().unwrap_or_else(|| item.clone())).collect();
            new.iter().any(Option::is_some).then(all)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{Schema, default, is_complete, prune};
    use object::{Value, value};

    fn schema() -> Schema {
        Schema::read(&value!({"type": "object", "properties": {
            "spec": {"type": "object", "properties": {
                "size": {"type": "integer", "default": 3},
                "free": {"type": "object", "x-kubernetes-preserve-unknown-fields": true,
                         "properties": {"known": {"type": "object"}}},
                "list": {"type": "array", "items": {"type": "object", "properties": {
                    "a": {"type": "string", "default": "x"}}}},
                "map": {"type": "object", "additionalProperties": {"type": "object"}},
            }},
        }}))
    }

    fn check(found: Value, expected: Value) {
        assert_eq!(found, expected);
    }

    #[test]
    fn unknown_fields_are_dropped_and_named() {
        let object = value!({"kind": "A", "metadata": {"x": 1}, "more": 1, "spec": {
            "gone": {"deep": 1}, "free": {"any": 1, "known": {"b": 1}}, "list": [{"a": "1", "b": 2}],
            "map": {"k": {"c": 1}}}});
        let mut dropped = Vec::new();
        let pruned = prune(&object, &schema(), None, &mut dropped).expect("it fits");
        check(
            pruned,
            value!({"kind": "A", "metadata": {"x": 1}, "spec": {
            "free": {"any": 1, "known": {}}, "list": [{"a": "1"}], "map": {"k": {}}}}),
        );
        assert_eq!(dropped, ["more", "spec.free.known.b", "spec.gone", "spec.list[0].b", "spec.map.k.c"]);
    }

    #[test]
    fn defaults_are_filled_in() {
        let object = value!({"spec": {"size": null, "list": [{}, {"a": "b"}]}});
        check(default(&object, &schema()), value!({"spec": {"size": 3, "list": [{"a": "x"}, {"a": "b"}]}}));
        let whole = value!({"spec": {"size": 1}});
        assert!(default(&whole, &schema()).same(&whole), "what is whole is shared");
        assert!(is_complete(&whole, &schema(), true) && !is_complete(&object, &schema(), true));
        assert!(!is_complete(&value!({"spec": {"size": 1, "gone": 1}}), &schema(), true));
    }
}
