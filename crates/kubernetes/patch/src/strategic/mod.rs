//! Strategic merge patch: a merge patch that uses the object's schema.
//!
//! Lists of objects are merged by the field's merge key, and lists of scalars as sets. The directives
//! `$patch`, `$retainKeys`, `$deleteFromPrimitiveList/FIELD` and `$setElementOrder/FIELD` are supported.
//! Upstream: `k8s.io/apimachinery/pkg/util/strategicpatch/patch.go`, as the API server calls it. Upstream
//! iterates over maps in random order, and this module in key order.

mod error;
mod list;
mod order;

pub use error::StrategicError;

use object::{Key, Map, Value};
use schema::{Form, PatchStrategy, Scalar, TypeRef};
use std::borrow::Cow;
use std::collections::BTreeMap;

const DIRECTIVE: &str = "$patch";
const RETAIN_KEYS: &str = "$retainKeys";
const DELETE_FROM: &str = "$deleteFromPrimitiveList";
const ELEMENT_ORDER: &str = "$setElementOrder";

/// Applies a strategic merge patch to an object of type `ty`.
///
/// Untouched subtrees are shared with the original. Unknown fields are copied unchanged; the caller drops
/// them when it decodes the result.
pub fn strategic(original: &Value, patch: &Value, ty: TypeRef<'_>) -> Result<Value, StrategicError> {
    let Value::Map(changes) = patch else { return Err(StrategicError::BadJson) };
    let before = original.as_map().cloned().unwrap_or_else(empty);
    merge_map(&before, changes, ty)
}

fn empty() -> Map {
    Map::from_pairs(Vec::new())
}

/// A map with pending changes, which are written once at the end.
struct MapEdits<'a> {
    before: &'a Map,
    changes: BTreeMap<&'a str, Option<Value>>,
}

impl<'a> MapEdits<'a> {
    fn get(&self, key: &str) -> Option<&Value> {
        match self.changes.get(key) {
            Some(changed) => changed.as_ref(),
            None => self.before.get(key),
        }
    }

    fn set(&mut self, key: &'a str, value: Option<Value>) {
        if self.get(key) != value.as_ref() {
            self.changes.insert(key, value);
        }
    }

    fn finish(mut self) -> Value {
        if self.changes.is_empty() {
            return Value::Map(self.before.clone());
        }
        let mut pairs = Vec::with_capacity(self.before.len() + self.changes.len());
        for (key, value) in self.before.iter() {
            match self.changes.remove(key.as_str()) {
                Some(Some(changed)) => pairs.push((key.clone(), changed)),
                Some(None) => {}
                None => pairs.push((key.clone(), value.clone())),
            }
        }
        pairs.extend(self.changes.into_iter().filter_map(|(key, value)| Some((Key::new(key), value?))));
        Value::Map(Map::from_pairs(pairs))
    }
}

/// The patch metadata of a field: its type and merge strategy.
struct PatchMeta<'a> {
    ty: TypeRef<'a>,
    strategy: PatchStrategy,
    merge_key: &'a str,
}

/// Looks up the patch metadata of a field of `ty`.
fn lookup<'a>(ty: TypeRef<'a>, key: &str) -> Result<PatchMeta<'a>, StrategicError> {
    let structure = match ty.form() {
        Form::Object => ty.name().and_then(|name| name.rsplit('.').next()).unwrap_or_default(),
        Form::Scalar(Scalar::Raw | Scalar::Any) => "RawExtension",
        Form::Scalar(Scalar::Time | Scalar::MicroTime) => "Time",
        Form::Map(_) => return Err(StrategicError::NoStruct("map")),
        Form::List(_) => return Err(StrategicError::NoStruct("slice")),
        Form::Scalar(_) => return Err(StrategicError::NoStruct("string")),
    };
    let field = ty.field(key).ok_or_else(|| StrategicError::NoField(structure.to_owned(), key.to_owned()))?;
    Ok(PatchMeta {
        ty: field.ty(),
        strategy: field.patch_strategy(),
        merge_key: field.merge_key().unwrap_or(""),
    })
}

/// Looks up the patch metadata of a list field. The returned type is the item type.
fn lookup_list<'a>(ty: TypeRef<'a>, key: &str) -> Result<PatchMeta<'a>, StrategicError> {
    let meta = lookup(ty, key)?;
    let items = meta.ty.items().ok_or(StrategicError::NoSlice)?;
    Ok(PatchMeta { ty: items, ..meta })
}

fn merge_map<'a>(original: &'a Map, patch: &'a Map, ty: TypeRef<'_>) -> Result<Value, StrategicError> {
    if let Some(directive) = patch.get(DIRECTIVE) {
        return match directive.str() {
            "replace" => Ok(Value::Map(without(patch, DIRECTIVE))),
            "delete" => Ok(Value::map()),
            _ => Err(StrategicError::BadDirective(directive.clone(), Value::Map(patch.clone()))),
        };
    }

    let mut merged = MapEdits { before: original, changes: BTreeMap::new() };
    if let Some(retained) = patch.get(RETAIN_KEYS) {
        retain_keys(&mut merged, patch, retained)?;
    }

    // Lists that were merged together with their `$setElementOrder`, and must not be merged again.
    let mut done = Vec::new();
    let ordered = patch.iter().filter(|(key, _)| key.as_str().starts_with(ELEMENT_ORDER));
    for (key, wanted) in ordered {
        let Value::List(wanted) = wanted else {
            return Err(StrategicError::BadArgument(Value::list(), wanted.clone()));
        };
        let field = directive_field(key.as_str(), ELEMENT_ORDER).ok_or(StrategicError::BadElementOrder)?;
        let meta = lookup_ordered(&merged, patch, field, ty)?;
        let before = merged.get(field);
        let change = patch.get(field);
        if let Some(list) = order::merge_ordered(before, change, wanted.as_slice(), &meta)? {
            merged.set(field, Some(list));
            done.push(field);
        }
    }

    for (key, change) in patch.iter() {
        let key = key.as_str();
        if key == RETAIN_KEYS || key.starts_with(ELEMENT_ORDER) || done.contains(&key) {
            continue;
        }
        let deletes = key.starts_with(DELETE_FROM);
        let key = if deletes {
            directive_field(key, DELETE_FROM).ok_or(StrategicError::BadPrimitiveList)?
        } else {
            key
        };
        merge_field(&mut merged, key, change, deletes, ty)?;
    }

    Ok(merged.finish())
}

/// Like upstream, checks that both sides of an ordered list are lists before looking up the merge strategy.
fn lookup_ordered<'a>(
    merged: &MapEdits<'_>,
    patch: &Map,
    field: &str,
    ty: TypeRef<'a>,
) -> Result<PatchMeta<'a>, StrategicError> {
    for found in [merged.get(field), patch.get(field)].into_iter().flatten() {
        if found.as_list().is_none() {
            return Err(StrategicError::BadArgument(Value::list(), found.clone()));
        }
    }
    lookup_list(ty, field)
}

/// Merges one field of the patch. If `deletes` is set, the patch lists scalars to remove from a list.
fn merge_field<'a>(
    merged: &mut MapEdits<'a>,
    key: &'a str,
    change: &Value,
    deletes: bool,
    ty: TypeRef<'_>,
) -> Result<(), StrategicError> {
    if change.is_null() {
        merged.set(key, None);
        return Ok(());
    }
    let after = match (merged.get(key), change) {
        (Some(Value::Map(before)), Value::Map(change)) => {
            let meta = lookup(ty, key)?;
            Some(if meta.strategy.replace {
                Value::Map(change.clone())
            } else {
                merge_map(before, change, meta.ty)?
            })
        }
        (Some(Value::List(before)), Value::List(change)) => {
            let meta = lookup_list(ty, key)?;
            Some(list::merge_field(before, change, &meta, deletes)?)
        }
        (before, _) if deletes => before.cloned(),
        (before, _) => {
            let same_type = before.is_some_and(|before| error::type_of(before) == error::type_of(change));
            let change = if same_type { Cow::Borrowed(change) } else { without_nulls(change) };
            without_directives(&change)
        }
    };
    merged.set(key, after);
    Ok(())
}

/// Drops the fields that `$retainKeys` does not list.
fn retain_keys(merged: &mut MapEdits<'_>, patch: &Map, retained: &Value) -> Result<(), StrategicError> {
    let Value::List(retained) = retained else { return Err(StrategicError::BadRetainKeys) };
    let retained: std::collections::BTreeSet<&str> = retained.iter().filter_map(Value::as_str).collect();
    let is_directive =
        |key: &str| key == RETAIN_KEYS || [DELETE_FROM, ELEMENT_ORDER].iter().any(|d| key.starts_with(d));
    let unlisted = patch.iter().any(|(key, value)| {
        !value.is_null() && !is_directive(key.as_str()) && !retained.contains(key.as_str())
    });
    if unlisted {
        return Err(StrategicError::BadRetainKeys);
    }
    for (key, _) in merged.before.iter().filter(|(key, _)| !retained.contains(key.as_str())) {
        merged.changes.insert(key.as_str(), None);
    }
    Ok(())
}

/// Returns the field of a directive such as `$setElementOrder/containers`.
fn directive_field<'a>(key: &'a str, directive: &str) -> Option<&'a str> {
    key.strip_prefix(directive)?.strip_prefix('/')
}

fn without(map: &Map, key: &str) -> Map {
    map.iter()
        .filter(|(other, _)| other.as_str() != key)
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

/// Returns whether a map at any depth has a field that is `wanted`.
fn has_field(value: &Value, wanted: fn(&str, &Value) -> bool) -> bool {
    match value {
        Value::Map(map) => {
            map.iter().any(|(key, field)| wanted(key.as_str(), field) || has_field(field, wanted))
        }
        Value::List(list) => list.iter().any(|item| has_field(item, wanted)),
        _ => false,
    }
}

/// Removes the nulls from a newly added value, because there is nothing for them to delete.
fn without_nulls(value: &Value) -> Cow<'_, Value> {
    match value {
        _ if !has_field(value, |_, field| field.is_null()) => Cow::Borrowed(value),
        Value::Map(map) => {
            let kept = map.iter().filter(|(_, value)| !value.is_null());
            Cow::Owned(kept.map(|(key, value)| (key.clone(), without_nulls(value).into_owned())).collect())
        }
        Value::List(list) => Cow::Owned(list.iter().map(|item| without_nulls(item).into_owned()).collect()),
        _ => Cow::Borrowed(value),
    }
}

/// Removes the maps that contain `$patch` from a newly added value. Returns `None` if the value is such a
/// map.
fn without_directives(value: &Value) -> Option<Value> {
    match value {
        _ if !has_field(value, |key, _| key == DIRECTIVE) => Some(value.clone()),
        Value::Map(map) if map.contains(DIRECTIVE) => None,
        Value::Map(map) => {
            let kept = map.iter().filter_map(|(key, value)| Some((key.clone(), without_directives(value)?)));
            Some(kept.collect())
        }
        Value::List(list) => Some(list.iter().filter_map(without_directives).collect()),
        _ => Some(value.clone()),
    }
}
