//! Merges an applied configuration into the live object, and removes fields from an object.
//!
//! Upstream: `typed/merge.go` and `typed/remove.go` of structured-merge-diff.

use super::element::field_step;
use super::set::{FieldSet, look_up};
use super::types::{Shape, Type};
use object::{Key, Value};

/// Merges the applied configuration into the live object, without removing anything.
pub fn merge(ty: Type<'_>, live: &Value, applied: &Value) -> Value {
    if live.same(applied) {
        return live.clone();
    }
    // The applied value decides the shape. Null takes the shape of the live value.
    let shape = ty.shape(if applied.is_null() { live } else { applied });
    match shape {
        _ if live.is_empty() && applied.is_empty() => applied.clone(),
        Shape::Leaf => applied.clone(),
        Shape::Map => merge_maps(ty, live, applied),
        Shape::List => merge_lists(ty, live, applied),
    }
}

fn merge_maps(ty: Type<'_>, live: &Value, applied: &Value) -> Value {
    if live.as_map().is_none() {
        return applied.clone();
    }
    let mut merged = live.clone();
    for (key, field) in applied.entries() {
        let inner = ty.field(key.as_str()).unwrap_or(Type::UNKNOWN);
        let before = live.get(key.as_str());
        let after = before.map_or_else(|| field.clone(), |before| merge(inner, before, field));
        if before.is_none_or(|before| *before != after) {
            merged.set(&[key.as_str()], after);
        }
    }
    merged
}

/// The items of a list with their path elements.
struct Items<'a>(Vec<(Key, &'a Value)>);

impl<'a> Items<'a> {
    fn of(ty: Type<'_>, list: &'a Value) -> Self {
        let items = list.items().iter();
        Self(items.filter_map(|item| Some((ty.step_to(item).ok()?, item))).collect())
    }

    fn has(&self, step: &Key) -> bool {
        self.0.iter().any(|(other, _)| other == step)
    }

    /// Returns the item with this path element, if it is unique. Duplicates are not merged.
    fn only(&self, step: &Key) -> Option<&'a Value> {
        let mut found = self.0.iter().filter(|(other, _)| other == step).map(|(_, item)| *item);
        found.next().filter(|_| found.next().is_none())
    }
}

/// Merges lists item by item. Items in both lists follow the applied order. Items only in the live list keep
/// their position between them, and new items are inserted where the applied list has them.
fn merge_lists(ty: Type<'_>, live: &Value, applied: &Value) -> Value {
    let inner = ty.items().unwrap_or(Type::UNKNOWN);
    let left = Items::of(ty, live);
    let right = Items::of(ty, applied);
    let merge_item = |step: &Key, item: &Value| match left.only(step) {
        Some(before) => merge(inner, before, item),
        None => item.clone(),
    };

    let mut shared = right.0.iter().map(|(step, _)| step).filter(|step| left.has(step));
    let mut next_shared = shared.next();
    let mut taken: Vec<&Key> = Vec::new();
    let mut merged: Vec<Value> = Vec::new();
    let mut l = 0;
    let mut r = 0;

    while l < left.0.len() || r < right.0.len() {
        if let (Some((step, _)), Some((other, item))) = (left.0.get(l), right.0.get(r)) {
            if step == other {
                taken.push(step);
                merged.push(merge_item(step, item));
                (l, r) = (l + 1, r + 1);
                next_shared = shared.next();
                continue;
            }
            if right.has(step) && next_shared.is_some_and(|next| next != step) {
                // The item is emitted at its position in the applied list.
                l += 1;
                continue;
            }
        }

        if let Some((step, item)) = left.0.get(l) {
            // An item that the applied list does not name keeps its position.
            if !right.has(step) {
                merged.push((*item).clone());
                l += 1;
                continue;
            }
            if taken.contains(&step) {
                l += 1;
            }
        }

        if let Some((step, item)) = right.0.get(r) {
            taken.push(step);
            merged.push(merge_item(step, item));
            r += 1;
            if next_shared == Some(step) {
                next_shared = shared.next();
            }
        }
    }

    // Return the live list if possible, so that it stays shared.
    let unchanged = merged.len() == live.items().len()
        && merged.iter().zip(live.items()).all(|(merged, live)| merged == live);
    if unchanged { live.clone() } else { merged.into_iter().collect() }
}

/// Returns the object without the fields and items of the set.
pub fn remove(ty: Type<'_>, object: &Value, fields: &FieldSet) -> Value {
    if fields.is_empty() { object.clone() } else { without(ty, object, fields.root()) }
}

fn without(ty: Type<'_>, value: &Value, nodes: &Value) -> Value {
    match ty.shape(value) {
        // Removing part of an atomic value removes all of it.
        Shape::Leaf if matches!(value, Value::List(_) | Value::Map(_)) => Value::Null,
        Shape::Leaf => value.clone(),
        Shape::Map => {
            let kept = value.entries().filter_map(|(key, field)| {
                let inner = ty.field(key.as_str()).unwrap_or(Type::UNKNOWN);
                Some((key.clone(), kept(inner, field, nodes, &field_step(key.as_str()))?))
            });
            some_or_null(kept.collect::<Vec<_>>())
        }
        Shape::List => {
            let items = ty.items().unwrap_or(Type::UNKNOWN);
            let kept = value.items().iter().filter_map(|item| match ty.step_to(item) {
                Ok(step) => kept(items, item, nodes, &step),
                Err(_) => Some(item.clone()),
            });
            some_or_null(kept.collect::<Vec<_>>())
        }
    }
}

fn kept(ty: Type<'_>, value: &Value, nodes: &Value, step: &Key) -> Option<Value> {
    match look_up(nodes, step.as_str()) {
        (true, _) => None,
        (false, Some(below)) => Some(without(ty, value, below)),
        (false, None) => Some(value.clone()),
    }
}

fn some_or_null<T>(kept: Vec<T>) -> Value
where
    Value: FromIterator<T>,
{
    if kept.is_empty() { Value::Null } else { kept.into_iter().collect() }
}
