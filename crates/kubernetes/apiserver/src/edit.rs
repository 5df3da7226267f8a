//! Helpers that edit objects, used by the strategies of kinds.

use object::{Key, Quantity, QuantityError, Value};

/// Sets `path` where it is absent or null.
pub fn default_to(value: &mut Value, path: &[&str], default: impl Into<Value>) {
    match path.iter().try_fold(&*value, |node, key| node.get(key)) {
        None => value.set(path, default),
        Some(Value::Null) => {
            let default = default.into();
            if !default.is_null() {
                value.set(path, default);
            }
        }
        Some(_) => {}
    }
}

/// Changes every item of the list at `path`, if there is one. If no item changes, the list stays shared.
pub fn each(value: &mut Value, path: &[&str], mut change: impl FnMut(&mut Value)) {
    let items = value.at(path).items();
    let mut changed: Option<Vec<Value>> = None;
    for (at, item) in items.iter().enumerate() {
        let mut new = item.clone();
        change(&mut new);
        if !new.same(item) {
            changed.get_or_insert_with(|| items.to_vec())[at] = new;
        }
    }
    if let Some(changed) = changed {
        value.set(path, changed);
    }
}

/// Changes every item of the list at `path`, if there is one, until a change fails.
///
/// The list and its parents are always copied. An update thus normalizes them again, and an older server drops the
/// fields of a pod spec that it does not know.
pub fn try_each<E>(
    value: &mut Value,
    path: &[&str],
    change: impl FnMut(&mut Value) -> Result<(), E>,
) -> Result<(), E> {
    if value.at(path).items().is_empty() {
        return Ok(());
    }
    value.slot(path).items_mut().into_iter().flatten().try_for_each(change)
}

/// Changes the map at `path`, if there is one. If it does not change, its parents stay shared.
pub fn inside(value: &mut Value, path: &[&str], change: impl FnOnce(&mut Value)) {
    let found = value.at(path);
    if found.as_map().is_none() {
        return;
    }
    let mut new = found.clone();
    change(&mut new);
    if !new.same(found) {
        value.set(path, new);
    }
}

/// Removes fields that are zero, false or empty, like Go's `omitempty`.
pub fn omit_zeros(value: &mut Value, fields: &[&str]) {
    for field in fields {
        let found = &value[*field];
        let zero =
            matches!(found, Value::Bool(false) | Value::Int(0)) || (!found.is_null() && found.is_empty());
        if zero {
            value.remove(&[field]);
        }
    }
}

/// Copies `path` from `old` to `new`, or removes it if `old` lacks it.
pub fn keep(new: &mut Value, old: &Value, path: &[&str]) {
    let found = old.at(path);
    if new.at(path).same(found) {
        return;
    }
    if found.is_null() {
        new.remove(path);
    } else {
        new.set(path, found);
    }
}

/// Canonicalizes every quantity in the map at `path`.
pub fn canonical_quantities(value: &mut Value, path: &[&str]) -> Result<(), QuantityError> {
    let mut changed: Vec<(Key, String)> = Vec::new();
    for (key, found) in value.at(path).entries() {
        let stored = stored_quantity(found)?;
        if *found != stored.as_str() {
            changed.push((key.clone(), stored));
        }
    }
    if !changed.is_empty() {
        let map = value.slot(path);
        for (key, stored) in changed {
            map.set(&[key.as_str()], stored);
        }
    }
    Ok(())
}

/// Canonicalizes the quantity at `path`, if there is one.
pub fn canonical_quantity(value: &mut Value, path: &[&str]) -> Result<(), QuantityError> {
    let found = value.at(path);
    if found.is_null() {
        return Ok(());
    }
    let stored = stored_quantity(found)?;
    if *found != stored.as_str() {
        value.set(path, stored);
    }
    Ok(())
}

fn stored_quantity(found: &Value) -> Result<String, QuantityError> {
    match found {
        Value::Str(text) => Quantity::stored_form(text),
        other => Quantity::stored_form(&object::json::to_string(other)),
    }
}
