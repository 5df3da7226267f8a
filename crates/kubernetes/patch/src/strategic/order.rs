//! The order of merged lists. Items in the patch follow the patch's order, and server-only items keep their
//! relative position where possible.

use super::list::{holds_maps, key_of, merge_field};
use super::{DIRECTIVE, PatchMeta, StrategicError, without_directives};
use object::{Text, Value};
use std::collections::BTreeMap;

/// The indexes of a list's items, by identity.
#[derive(Clone)]
pub(super) struct Positions<'k> {
    key: &'k str,
    places: BTreeMap<Identity, usize>,
}

/// What tells the items of a list apart.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Identity {
    Text(Text),
    /// Any other value, as JSON.
    Json(String),
}

/// Returns an item's identity: the value of its merge key, or the item itself if there is no merge key.
pub(super) fn identity(item: &Value, key: &str) -> Identity {
    match if key.is_empty() { item } else { &item[key] } {
        Value::Str(text) => Identity::Text(text.clone()),
        other => Identity::Json(other.to_string()),
    }
}

impl<'k> Positions<'k> {
    pub fn of<'a>(list: impl IntoIterator<Item = &'a Value>, key: &'k str) -> Self {
        let mut positions = Self { key, places: BTreeMap::new() };
        for (at, item) in list.into_iter().enumerate() {
            positions.add(item, at);
        }
        positions
    }

    /// Records an item's index, unless an earlier item has the same identity.
    pub fn add(&mut self, item: &Value, at: usize) {
        self.places.entry(identity(item, self.key)).or_insert(at);
    }

    pub fn get(&self, item: &Value) -> Option<usize> {
        self.places.get(&identity(item, self.key)).copied()
    }

    pub fn has(&self, item: &Value) -> bool {
        self.get(item).is_some()
    }
}

/// Sorts `ours` (items in the patch) by `wanted` and `theirs` (server-only items) by `present`. Then
/// interleaves them by `present`, where both items occur in it.
pub(super) fn in_order(
    ours: Vec<Value>,
    theirs: Vec<Value>,
    wanted: &Positions<'_>,
    present: &Positions<'_>,
) -> Vec<Value> {
    let ours = sorted(ours, wanted);
    let theirs = sorted(theirs, present);
    let mut woven = Vec::with_capacity(ours.len() + theirs.len());
    let mut ours = ours.into_iter().map(|item| (present.get(&item), item)).peekable();
    for their in theirs {
        let at = present.get(&their);
        let is_before = |our: &Option<usize>| at.zip(*our).is_some_and(|(at, our)| at < our);
        while let Some((_, item)) = ours.next_if(|(our, _)| !is_before(our)) {
            woven.push(item);
        }
        woven.push(their);
    }
    woven.extend(ours.map(|(_, item)| item));
    woven
}

/// The maximum list length for which unknown items are placed exactly as upstream's sort places them.
const STRANGE_ORDER_MAX: usize = 20;

/// Sorts items by position. Upstream's comparison returns "less" for any item without a position, which is
/// not a valid ordering. Short lists reproduce the result of its insertion sort. In long lists, unknown items
/// come first.
fn sorted(items: Vec<Value>, positions: &Positions<'_>) -> Vec<Value> {
    let mut places: Vec<(Option<usize>, Value)> =
        items.into_iter().map(|item| (positions.get(&item), item)).collect();
    if places.len() > STRANGE_ORDER_MAX || places.iter().all(|(at, _)| at.is_some()) {
        places.sort_by_key(|(at, _)| *at);
    } else {
        let is_less = |a: Option<usize>, b: Option<usize>| a.zip(b).is_none_or(|(a, b)| a < b);
        for end in 1..places.len() {
            let mut at = end;
            while at > 0 && is_less(places[at].0, places[at - 1].0) {
                places.swap(at, at - 1);
                at -= 1;
            }
        }
    }
    places.into_iter().map(|(_, item)| item).collect()
}

/// Returns the list whose order upstream uses to place server-only items.
///
/// This is the list before the patch, except that upstream removes deleted items in place and the first new
/// items fill the freed capacity, so those count as known.
fn reference_order<'a>(before: &'a [Value], change: &'a [Value], key: &str) -> Vec<&'a Value> {
    let (deleted, added): (Vec<&Value>, Vec<&Value>) =
        change.iter().partition(|item| item[DIRECTIVE] == "delete");
    if key.is_empty() || deleted.is_empty() {
        return before.iter().collect();
    }
    let gone = Positions::of(deleted, key);
    let mut order: Vec<&Value> = before.iter().filter(|item| !gone.has(item)).collect();
    let known = Positions::of(order.iter().copied(), key);
    let new = added.into_iter().filter(|item| item.get(DIRECTIVE).is_none() && !known.has(item));
    order.extend(new.take(before.len() - order.len()));
    order
}

/// Merges a list with the `$setElementOrder` `wanted`. Returns `None` if neither side has the list.
pub(super) fn merge_ordered(
    before: Option<&Value>,
    change: Option<&Value>,
    wanted: &[Value],
    meta: &PatchMeta<'_>,
) -> Result<Option<Value>, StrategicError> {
    let key = meta.merge_key;
    check_order(change.map_or(&[], Value::items), wanted, key)?;
    let merged = match (before, change) {
        (Some(Value::List(old)), Some(Value::List(new))) => merge_field(old, new, meta, false)?,
        (Some(old), _) => old.clone(),
        (None, Some(new)) => without_directives(new).unwrap_or_default(),
        (None, None) => return Ok(None),
    };
    if !key.is_empty() {
        for item in merged.items() {
            key_of(item, key)?;
        }
        if let Some(at) = wanted.iter().position(|item| item.as_map().is_none()) {
            return Err(StrategicError::NoMapAt(at));
        }
    }
    let present = before.map_or(&[][..], Value::items);
    let change = change.map_or(&[][..], Value::items);
    if holds_maps(present, change)? {
        for item in wanted {
            key_of(item, key)?;
        }
    }
    let wanted = Positions::of(wanted, key);
    let (ours, theirs) = merged.items().iter().cloned().partition(|item| wanted.has(item));
    let present = Positions::of(reference_order(present, change, key), key);
    Ok(Some(in_order(ours, theirs, &wanted, &present).into()))
}

/// Checks that the patch's items follow its `$setElementOrder`.
fn check_order(change: &[Value], wanted: &[Value], key: &str) -> Result<(), StrategicError> {
    if change.is_empty() || wanted.is_empty() {
        return Ok(());
    }
    let mut left = wanted.iter();
    for item in change {
        if !key.is_empty() && item.as_map().is_none() {
            return Err(StrategicError::BadArgument(Value::map(), item.clone()));
        }
        // Deleted items are not part of the order. Other directives are skipped until the order is exhausted.
        let is_deleted = !key.is_empty() && item[DIRECTIVE] == "delete";
        if is_deleted || (item.get(DIRECTIVE).is_some() && !left.as_slice().is_empty()) {
            continue;
        }
        loop {
            let Some(other) = left.next() else {
                let list = |items: &[Value]| items.iter().cloned().collect();
                return Err(StrategicError::OrderMismatch(list(change), list(wanted)));
            };
            let equal =
                if key.is_empty() { item == other } else { key_of(item, key)? == key_of(other, key)? };
            if equal {
                break;
            }
        }
    }
    Ok(())
}
