//! Sorted maps. Maps with the same keys share one [`Shape`] and store only their values.

use crate::key::{Digest, compare_texts};
use crate::shape::Shape;
use crate::tree::NULL;
use crate::{Key, Value};
use std::iter::once;
use std::sync::Arc;

/// A shared map, sorted by key.
///
/// Cloning increments a reference count. Maps with the same keys share their key list, so a map needs little
/// more memory than its values, and a lookup rarely touches other entries.
#[derive(Clone)]
pub struct Map(Arc<[Slot]>);

/// A map's first slot holds its keys, and the other slots hold the values in key order. An empty map has no
/// slots.
#[derive(Clone)]
enum Slot {
    Keys(Shape),
    Value(Value),
}

const _: () = assert!(size_of::<Slot>() == size_of::<Value>(), "the keys take no room beside each value");

impl Slot {
    #[inline]
    fn value(&self) -> &Value {
        if let Self::Value(value) = self { value } else { &NULL }
    }
}

/// Sorts pairs by key. For duplicate keys the last one wins.
pub(crate) fn ascending<T>(mut pairs: Vec<T>, key: impl Fn(&T) -> &Key) -> Vec<T> {
    if pairs.windows(2).all(|two| key(&two[0]) < key(&two[1])) {
        return pairs;
    }
    pairs.sort_by(|a, b| key(a).cmp(key(b)));
    // The sort is stable, so the last of several equal keys is still last.
    let mut kept: Vec<T> = Vec::with_capacity(pairs.len());
    for pair in pairs {
        match kept.last_mut() {
            Some(last) if key(last) == key(&pair) => *last = pair,
            _ => kept.push(pair),
        }
    }
    kept
}

impl Map {
    pub(crate) fn new() -> Self {
        Self(Arc::from([]))
    }

    /// Builds a map. For duplicate keys the last one wins.
    pub fn from_pairs(pairs: Vec<(Key, Value)>) -> Self {
        Self::from_ascending(ascending(pairs, |(key, _)| key))
    }

    /// Like [`Self::from_pairs`], but creates no keys if a recent map had the same ones. Takes the values out of `fields`.
    pub fn from_fields(fields: &mut [(&str, Value)]) -> Self {
        fields.sort_by(|(a, _), (b, _)| compare_texts(a, b));
        if fields.windows(2).any(|two| compare_texts(two[0].0, two[1].0).is_eq()) {
            return fields.iter_mut().map(|(key, value)| (Key::new(key), std::mem::take(value))).collect();
        }
        let shape = Shape::of_texts(fields.iter().map(|(key, _)| *key));
        Self::of(shape, fields.iter_mut().map(|(_, value)| std::mem::take(value)))
    }

    /// Builds a map from pairs that are already sorted by key.
    pub(crate) fn from_ascending(pairs: Vec<(Key, Value)>) -> Self {
        let shape = Shape::of(pairs.iter().map(|(key, _)| key));
        Self::of(shape, pairs.into_iter().map(|(_, value)| value))
    }

    /// Builds a map from its keys and the values in the same order.
    pub(crate) fn of(keys: Shape, values: impl Iterator<Item = Value>) -> Self {
        if keys.keys().is_empty() {
            return Self::new();
        }
        Self(once(Slot::Keys(keys)).chain(values.map(Slot::Value)).collect())
    }

    #[inline]
    fn shape(&self) -> Option<&Shape> {
        if let Some(Slot::Keys(shape)) = self.0.first() { Some(shape) } else { None }
    }

    #[inline]
    fn keys(&self) -> &[Key] {
        self.shape().map_or(&[], Shape::keys)
    }

    #[inline]
    fn values(&self) -> &[Slot] {
        self.0.get(1..).unwrap_or_default()
    }

    #[inline]
    pub fn get(&self, key: &str) -> Option<&Value> {
        self.find(Digest::of(key), key)
    }

    /// Returns the value at `key`, whose digest is precomputed.
    // Callers inline only the digest, which is a constant for a constant key.
    #[inline(never)]
    fn find(&self, digest: Digest, key: &str) -> Option<&Value> {
        let at = self.shape()?.find(digest, key)?;
        self.0.get(at + 1).map(Slot::value)
    }

    /// Returns the index of `key`, or the index at which it would be inserted.
    fn position(&self, key: &str) -> Result<usize, usize> {
        let shape = self.shape().ok_or(0_usize)?;
        shape.find(Digest::of(key), key).map_or_else(|| shape.position(key), Ok)
    }

    #[inline]
    pub fn contains(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// Iterates over the entries in the order of their keys.
    #[inline]
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&Key, &Value)> + ExactSizeIterator + Clone {
        Self::entries(Some(self))
    }

    /// Iterates over the entries of a map, if there is one.
    #[inline]
    pub(crate) fn entries(
        map: Option<&Self>,
    ) -> impl DoubleEndedIterator<Item = (&Key, &Value)> + ExactSizeIterator + Clone {
        let (keys, values) = map.map_or((&[][..], &[][..]), |map| (map.keys(), map.values()));
        keys.iter().zip(values.iter().map(Slot::value))
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.values().len()
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether both maps are the same allocation.
    #[inline]
    pub(crate) fn is_identical(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Sets `key`, in place if the map is not shared.
    pub fn insert(&mut self, key: &str, value: Value) {
        *self.slot(key) = value;
    }

    /// Returns a mutable reference to the value at `key`, inserting null if it is absent.
    pub(crate) fn slot(&mut self, key: &str) -> &mut Value {
        let at = self.position(key).unwrap_or_else(|at| {
            let new = Key::new(key);
            let (head, tail) = self.keys().split_at(at);
            let shape = Shape::of(head.iter().chain([&new]).chain(tail));
            let (before, after) = self.values().split_at(at);
            let clone = |slot: &Slot| slot.value().clone();
            *self = Self::of(
                shape,
                before.iter().map(clone).chain(once(Value::Null)).chain(after.iter().map(clone)),
            );
            at
        });
        match &mut Arc::make_mut(&mut self.0)[at + 1] {
            Slot::Value(value) => value,
            Slot::Keys(_) => unreachable!("only the first slot holds keys"),
        }
    }

    /// Removes `key` and returns its value.
    pub fn remove(&mut self, key: &str) -> Option<Value> {
        let at = self.shape()?.find(Digest::of(key), key)?;
        let removed = self.0[at + 1].value().clone();
        let others = self.iter().enumerate().filter(|(i, _)| *i != at).map(|(_, pair)| pair);
        let shape = Shape::of(others.clone().map(|(key, _)| key));
        *self = Self::of(shape, others.map(|(_, value)| value.clone()));
        Some(removed)
    }
}

impl PartialEq for Map {
    fn eq(&self, other: &Self) -> bool {
        let same_values = || self.values().iter().map(Slot::value).eq(other.values().iter().map(Slot::value));
        self.is_identical(other)
            || (self.len() == other.len() && self.shape() == other.shape() && same_values())
    }
}

impl FromIterator<(Key, Value)> for Map {
    fn from_iter<I: IntoIterator<Item = (Key, Value)>>(pairs: I) -> Self {
        Self::from_pairs(pairs.into_iter().collect())
    }
}

impl std::fmt::Debug for Map {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_differ_in_one_byte_are_distinct_in_maps_of_every_size() {
        for length in 1..=2 * 32 {
            let name = |at: usize| format!("{}b{}", "a".repeat(at), "a".repeat(length - at - 1));
            let map: Map = (0..length).map(|at| (Key::new(&name(at)), Value::from(at))).collect();
            assert!(map.iter().map(|(key, _)| key.as_str()).is_sorted() && map.len() == length);
            assert!((0..length).all(|at| map.get(&name(at)) == Some(&Value::from(at))), "{length}");
            assert_eq!(map.get(&"a".repeat(length)), None);
        }
    }

    #[test]
    fn a_literal_has_sorted_keys_and_the_last_duplicate_wins() {
        let names = ["containers", "b", "containerID", "a", "b", "containerStatuses"];
        for count in (0..=names.len()).chain(0..=names.len()) {
            let fields = || names.into_iter().take(count).zip((0..).map(Value::Int));
            let expected: Map = fields().map(|(name, value)| (Key::new(name), value)).collect();
            assert_eq!(Map::from_fields(&mut fields().collect::<Vec<_>>()), expected);
        }
    }

    #[test]
    fn keys_with_common_prefixes_are_found() {
        // Keys with the same first eight bytes, and keys that are shorter than that.
        let names = ["a", "a\0", "containe", "containerID", "containerStatuses", "containers", "z"];
        let map: Map = names.iter().rev().map(|name| (Key::new(name), Value::from(*name))).collect();
        for name in names {
            assert_eq!(map.get(name), Some(&Value::from(name)));
        }
        for name in ["", "a\0\0", "b", "container", "containerStatus", "containersX", "zz"] {
            assert_eq!(map.get(name), None, "{name:?}");
            let mut more = map.clone();
            more.insert(name, Value::Null);
            let keys: Vec<&str> = more.iter().map(|(key, _)| key.as_str()).collect();
            assert!(keys.is_sorted() && keys.len() == names.len() + 1, "{keys:?}");
            assert_eq!(more.remove(name), Some(Value::Null));
            assert_eq!(more, map);
        }
    }
}
