//! Helpers that edit objects, used by the strategies of kinds.

use object::{Key, Quantity, QuantityError, Value};

/// Sets `path` where it is absent.
pub fn default_to(value: &mut Value, path: &[&str], default: impl Into<Value>) {
    if value.at(path).is_null() {
        value.set(path, default);
    }
}

/// Changes every item of the list at `path`, if there is one.
pub fn each(value: &mut Value, path: &[&str], mut change: impl FnMut(&mut Value)) {
    if value.at(path).items().is_empty() {
        return;
    }
    if let Some(items) = value.slot(path).items_mut() {
        items.iter_mut().for_each(&mut change);
    }
}

/// Changes every item of the list at `path`, if there is one, until a change fails.
pub fn try_each<E>(
    value: &mut Value,
    path: &[&str],
    mut change: impl FnMut(&mut Value) -> Result<(), E>,
) -> Result<(), E> {
    let mut outcome = Ok(());
    each(value, path, |item| {
        if outcome.is_ok() {
            outcome = change(item);
        }
    });
    outcome
}

/// Changes the map at `path`, if there is one.
pub fn inside(value: &mut Value, path: &[&str], change: impl FnOnce(&mut Value)) {
    if value.at(path).as_map().is_some() {
        change(value.slot(path));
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
        let text = match found {
            Value::Str(text) => text.to_string(),
            other => object::json::to_string(other),
        };
        let stored = Quantity::stored_form(&text)?;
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
    let text = found.as_str().map_or_else(|| object::json::to_string(found), str::to_owned);
    let stored = Quantity::stored_form(&text)?;
    if *found != stored.as_str() {
        value.set(path, stored);
    }
    Ok(())
}
