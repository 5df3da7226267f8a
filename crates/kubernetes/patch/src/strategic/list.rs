//! Merges two lists: objects by merge key, and scalars as sets.

use super::error::type_of;
use super::order::{Positions, identity, in_order};
use super::{DIRECTIVE, PatchMeta, StrategicError, merge_map};
use object::{List, Value};

/// Merges a list field with its patch. If `deletes` is set, the patch lists the items to remove.
pub(super) fn merge_field(
    before: &List,
    change: &List,
    meta: &PatchMeta<'_>,
    deletes: bool,
) -> Result<Value, StrategicError> {
    if !meta.strategy.merge && !deletes {
        return Ok(Value::List(change.clone()));
    }
    let before = before.as_slice();
    let change = change.as_slice();
    if before.is_empty() && change.is_empty() {
        return Ok(Value::list());
    }
    if holds_maps(before, change)? {
        if meta.merge_key.is_empty() {
            return Err(StrategicError::NoDeclaredKey("struct"));
        }
        return merge_objects(before, change, meta).map(Value::from);
    }
    let changed = Positions::of(change, "");
    if deletes {
        return Ok(before.iter().filter(|item| !changed.has(item)).cloned().collect());
    }
    let mut seen = std::collections::BTreeSet::new();
    let unique = before.iter().chain(change).filter(|item| seen.insert(identity(item, "")));
    let (ours, theirs): (Vec<Value>, Vec<Value>) = unique.cloned().partition(|item| changed.has(item));
    Ok(in_order(ours, theirs, &changed, &Positions::of(before, "")).into())
}

/// Returns whether the items of both lists are maps. All items must have the same type, and must not be
/// lists.
pub(super) fn holds_maps(before: &[Value], change: &[Value]) -> Result<bool, StrategicError> {
    let mut items = before.iter().chain(change);
    let first = items.next().ok_or(StrategicError::NoElements)?;
    if first.as_list().is_some() {
        return Err(StrategicError::ListOfLists);
    }
    if items.any(|item| type_of(item) != type_of(first)) {
        let list = |items: &[Value]| items.iter().cloned().collect();
        return Err(StrategicError::MixedList(list(before), list(change)));
    }
    Ok(first.as_map().is_some())
}

/// Merges objects that have the same key, and adds those that are new.
fn merge_objects(
    before: &[Value],
    change: &[Value],
    meta: &PatchMeta<'_>,
) -> Result<Vec<Value>, StrategicError> {
    let key = meta.merge_key;
    let (directives, change): (Vec<&Value>, Vec<&Value>) =
        change.iter().partition(|item| item.get(DIRECTIVE).is_some());

    let mut deleted = std::collections::BTreeSet::new();
    let mut replaces = false;
    for item in directives {
        match item[DIRECTIVE].str() {
            "delete" => {
                deleted.insert(identity(key_of(item, key)?, ""));
            }
            "replace" => replaces = true,
            "merge" => return Err(StrategicError::MergesList),
            _ => return Err(StrategicError::BadDirective(item[DIRECTIVE].clone(), item.clone())),
        }
    }

    if replaces {
        for item in &change {
            key_of(item, key)?;
        }
        return Ok(change.into_iter().cloned().collect());
    }

    let kept: Vec<Value> =
        before.iter().filter(|item| !deleted.contains(&identity(item, key))).cloned().collect();
    let present = Positions::of(&kept, key);
    let mut positions = present.clone();
    let mut merged = kept;

    for item in &change {
        key_of(item, key)?;
        match (positions.get(item), item) {
            (Some(at), Value::Map(patch)) => {
                if let Value::Map(old) = &merged[at] {
                    let new = merge_map(old, patch, meta.ty)?;
                    if new != merged[at] {
                        merged[at] = new;
                    }
                }
            }
            _ => {
                positions.add(item, merged.len());
                merged.push((*item).clone());
            }
        }
    }

    for item in &merged {
        key_of(item, key)?;
    }

    let changed = Positions::of(change.iter().copied(), key);
    let (ours, theirs) = merged.into_iter().partition(|item| changed.has(item));
    Ok(in_order(ours, theirs, &changed, &present))
}

/// Returns the value of an item's merge key.
pub(super) fn key_of<'a>(item: &'a Value, key: &str) -> Result<&'a Value, StrategicError> {
    if item.as_map().is_none() {
        return Err(StrategicError::BadArgument(Value::map(), item.clone()));
    }
    item.get(key).ok_or_else(|| StrategicError::NoMergeKey(item.clone(), key.to_owned()))
}
