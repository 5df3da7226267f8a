//! Compares two objects field by field.
//!
//! Upstream: `typed/compare.go` and `typed/tofieldset.go` of structured-merge-diff.

use super::element::field_step;
use super::set::{FieldSet, node};
use super::types::{Shape, Type};
use object::{Key, Value};
use std::cmp::Ordering;

/// The fields in which two objects differ. No field is in two of the sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Fields that only the old object has.
    pub removed: FieldSet,
    /// Fields that both have with different values.
    pub modified: FieldSet,
    /// Fields that only the new object has.
    pub added: FieldSet,
}

/// The child nodes of the three sets at one path.
#[derive(Default)]
struct Changes {
    removed: Vec<(Key, Value)>,
    modified: Vec<(Key, Value)>,
    added: Vec<(Key, Value)>,
}

/// Returns the fields in which two objects of a type differ.
pub fn compare(ty: Type<'_>, old: &Value, new: &Value) -> Comparison {
    let mut changes = Changes::default();
    changes_below(ty, old, new, &mut changes);
    Comparison {
        removed: FieldSet::from_nodes(changes.removed),
        modified: FieldSet::from_nodes(changes.modified),
        added: FieldSet::from_nodes(changes.added),
    }
}

/// Returns the fields that an applied configuration sets: its leaves and its list items.
pub fn fields_of(ty: Type<'_>, object: &Value) -> FieldSet {
    FieldSet::from_nodes(mentioned_below(ty, object))
}

impl Comparison {
    /// Applies a function to all three sets.
    #[must_use]
    pub fn map(self, change: impl Fn(FieldSet) -> FieldSet) -> Self {
        Self { removed: change(self.removed), modified: change(self.modified), added: change(self.added) }
    }

    /// Returns the added and modified fields.
    pub fn written(&self) -> FieldSet {
        self.modified.union(&self.added)
    }
}

/// Compares the children of a node. The caller records the node itself.
fn changes_below(ty: Type<'_>, old: &Value, new: &Value, changes: &mut Changes) {
    if old.same(new) {
        return;
    }
    match shapes(ty, old, new).0 {
        Shape::Map => zip_entries(old, new, |key, old, new| {
            // A field that exists only in another version is ignored.
            if let Some(inner) = ty.field(key.as_str()) {
                note(inner, || field_step(key.as_str()), old, new, changes);
            }
        }),
        Shape::List if are_in_place(ty, old.items(), new.items()) => {
            let inner = ty.items().unwrap_or(Type::UNKNOWN);
            for (old, new) in old.items().iter().zip(new.items()) {
                note(
                    inner,
                    || ty.step_to(new).unwrap_or_else(|_| Key::new("")),
                    Some(old),
                    Some(new),
                    changes,
                );
            }
        }
        Shape::List => compare_items(ty, old, new, changes),
        Shape::Leaf => {}
    }
}

/// Decides how two values are traversed together. Null takes the shape of the other value. Two empty values
/// are compared as leaves, so that null differs from `{}`.
fn shapes(ty: Type<'_>, old: &Value, new: &Value) -> (Shape, Shape) {
    if old.is_empty() && new.is_empty() {
        return (Shape::Leaf, Shape::Leaf);
    }
    let before = if old.is_null() { new } else { old };
    let after = if new.is_null() { old } else { new };
    (ty.shape(before), ty.shape(after))
}

fn note(
    ty: Type<'_>,
    step: impl Fn() -> Key,
    old: Option<&Value>,
    new: Option<&Value>,
    changes: &mut Changes,
) {
    let put = |into: &mut Vec<(Key, Value)>, member, nodes| {
        into.extend(node(member, nodes).map(|node| (step(), node)));
    };
    match (old, new) {
        (Some(old), Some(new)) if old.same(new) => {}
        (Some(old), Some(new)) => {
            let mut inner = Changes::default();
            let (before, after) = shapes(ty, old, new);
            let mut modified = false;
            if before != after {
                modified = true;
                inner.removed = all_below(ty, old);
                inner.added = all_below(ty, new);
            } else if before == Shape::Leaf {
                modified = !equal(old, new);
            } else {
                changes_below(ty, old, new, &mut inner);
            }
            put(&mut changes.removed, false, inner.removed);
            put(&mut changes.modified, modified, inner.modified);
            put(&mut changes.added, false, inner.added);
        }
        (Some(old), None) => put(&mut changes.removed, true, all_below(ty, old)),
        (None, Some(new)) => put(&mut changes.added, true, all_below(ty, new)),
        (None, None) => {}
    }
}

/// Returns the nodes for a subtree that only one object has. Every intermediate path is a member.
fn all_below(ty: Type<'_>, value: &Value) -> Vec<(Key, Value)> {
    let mut nodes = Vec::new();
    match ty.shape(value) {
        Shape::Map => {
            for (key, field) in value.entries() {
                let inner = ty.field(key.as_str()).unwrap_or(Type::UNKNOWN);
                nodes
                    .extend(node(true, all_below(inner, field)).map(|node| (field_step(key.as_str()), node)));
            }
        }
        Shape::List => {
            let items = ty.items().unwrap_or(Type::UNKNOWN);
            for group in groups(ty, value) {
                let below = if let [only] = &group.1[..] { all_below(items, only) } else { Vec::new() };
                nodes.extend(node(true, below).map(|node| (group.0, node)));
            }
        }
        Shape::Leaf => {}
    }
    nodes
}

/// Groups list items by path element, skipping items that have none.
fn groups<'a>(ty: Type<'_>, list: &'a Value) -> Vec<(Key, Vec<&'a Value>)> {
    let mut groups: Vec<(Key, Vec<&Value>)> = Vec::with_capacity(list.items().len());
    for item in list.items() {
        let Ok(step) = ty.step_to(item) else { continue };
        match groups.iter_mut().find(|(other, _)| *other == step) {
            Some((_, items)) => items.push(item),
            None => groups.push((step, vec![item])),
        }
    }
    groups
}

/// The maximum list length for the same-order fast path.
const IN_PLACE_MAX: usize = 16;

/// Returns whether two lists have the same items in the same order. This is the common case and needs no
/// search.
fn are_in_place(ty: Type<'_>, old: &[Value], new: &[Value]) -> bool {
    let is_alone = |(at, item): (usize, &Value)| !old[..at].iter().any(|other| ty.are_one_item(item, other));
    old.len() == new.len()
        && old.len() <= IN_PLACE_MAX
        && old.iter().zip(new).all(|(old, new)| ty.are_one_item(old, new))
        && old.iter().enumerate().all(is_alone)
}

fn compare_items(ty: Type<'_>, old: &Value, new: &Value, changes: &mut Changes) {
    let inner = ty.items().unwrap_or(Type::UNKNOWN);
    let before = groups(ty, old);
    let after = groups(ty, new);
    let new_steps = after.iter().filter(|(step, _)| !before.iter().any(|(other, _)| other == step));
    for (step, _) in before.iter().chain(new_steps) {
        let old = items_of(&before, step);
        let new = items_of(&after, step);
        let member = |into: &mut Vec<(Key, Value)>| into.push((step.clone(), Value::map()));
        match (old, new) {
            ([] | [_], [] | [_]) => {
                note(inner, || step.clone(), old.first().copied(), new.first().copied(), changes);
            }
            // Items with duplicate keys are compared together, like a leaf.
            ([_, _, ..], [_, _, ..]) => {
                if old.len() != new.len() || !old.iter().zip(new).all(|(old, new)| equal(old, new)) {
                    member(&mut changes.modified);
                }
            }
            ([_, _, ..], _) => {
                note(inner, || step.clone(), None, new.first().copied(), changes);
                member(&mut changes.removed);
            }
            _ => {
                note(inner, || step.clone(), old.first().copied(), None, changes);
                member(&mut changes.added);
            }
        }
    }
}

fn items_of<'g, 'a>(groups: &'g [(Key, Vec<&'a Value>)], step: &Key) -> &'g [&'a Value] {
    groups.iter().find(|(other, _)| other == step).map_or(&[], |(_, items)| items)
}

/// Iterates over the entries of two maps together, in key order.
fn zip_entries(old: &Value, new: &Value, mut visit: impl FnMut(&Key, Option<&Value>, Option<&Value>)) {
    let mut left = old.entries().peekable();
    let mut right = new.entries().peekable();
    loop {
        let order = match (left.peek(), right.peek()) {
            (None, None) => return,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some((a, _)), Some((b, _))) => a.cmp(b),
        };
        let one = if order.is_le() { left.next() } else { None };
        let other = if order.is_ge() { right.next() } else { None };
        if let Some((key, _)) = one.or(other) {
            visit(key, one.map(|(_, value)| value), other.map(|(_, value)| value));
        }
    }
}

/// Returns whether two values are equal. An integer equals a float of the same value.
pub(super) fn equal(a: &Value, b: &Value) -> bool {
    match (a, b) {
        _ if a.same(b) => true,
        (Value::List(a), Value::List(b)) => {
            a.len() == b.len() && a.iter().zip(b.iter()).all(|(a, b)| equal(a, b))
        }
        (Value::Map(a), Value::Map(b)) => {
            a.len() == b.len() && a.iter().zip(b.iter()).all(|((ka, a), (kb, b))| ka == kb && equal(a, b))
        }
        (Value::Float(_), _) | (_, Value::Float(_)) => a.as_f64().is_some() && a.as_f64() == b.as_f64(),
        _ => false,
    }
}

fn mentioned_below(ty: Type<'_>, value: &Value) -> Vec<(Key, Value)> {
    let mut nodes = Vec::new();
    match ty.shape(value) {
        Shape::Map => {
            for (key, field) in value.entries() {
                let inner = ty.field(key.as_str()).unwrap_or(Type::UNKNOWN);
                let empty = field.is_null() || field.as_map().is_some_and(object::Map::is_empty);
                let member = empty || !ty.declares(key.as_str()) || inner.shape(field) == Shape::Leaf;
                nodes.extend(
                    node(member, mentioned_below(inner, field)).map(|node| (field_step(key.as_str()), node)),
                );
            }
        }
        Shape::List => {
            let items = ty.items().unwrap_or(Type::UNKNOWN);
            for (step, group) in groups(ty, value) {
                let below = if let [only] = &group[..] { mentioned_below(items, only) } else { Vec::new() };
                nodes.extend(node(true, below).map(|node| (step, node)));
            }
        }
        Shape::Leaf => {}
    }
    nodes
}
