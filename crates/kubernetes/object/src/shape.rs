//! Shapes: key lists that are shared by all maps with the same keys.

use crate::Key;
use crate::key::Prefix;
use std::cell::RefCell;
use std::cmp::Ordering;
use std::sync::Arc;

/// The keys of a map, strictly ascending by text.
#[derive(Clone, PartialEq)]
pub(crate) struct Shape(Arc<[Key]>);

thread_local! {
    /// A per-thread, direct-mapped cache of recent shapes. A miss only costs a duplicate allocation, which is
    /// not observable.
    static CACHE: RefCell<Vec<Option<Shape>>> = const { RefCell::new(Vec::new()) };
}

/// A power of two, many times the number of shapes that a cluster's objects have.
const CACHE_SLOTS: usize = 4096;

impl Shape {
    /// Returns the shape for sorted keys.
    pub(crate) fn of<'k>(keys: impl Iterator<Item = &'k Key> + Clone) -> Self {
        let hash =
            keys.clone().fold(0, |hash: u64, key| (hash.rotate_left(9) ^ key.hint()).wrapping_mul(MIX));
        let place = (hash >> (64 - CACHE_SLOTS.ilog2())) as usize;
        CACHE.with_borrow_mut(|met| {
            if met.is_empty() {
                met.resize(CACHE_SLOTS, None);
            }
            match &met[place] {
                Some(shape) if shape.0.iter().eq(keys.clone()) => shape.clone(),
                _ => met[place].insert(Self(keys.cloned().collect())).clone(),
            }
        })
    }

    pub(crate) fn keys(&self) -> &[Key] {
        &self.0
    }

    pub(crate) fn is_identical(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns the index of `key`.
    pub(crate) fn find(&self, key: &str) -> Option<usize> {
        let prefix = Prefix::of(key);
        // For a few keys, a linear scan is faster than a binary search.
        let from =
            if self.0.len() <= 16 { 0 } else { self.0.partition_point(|other| other.prefix() < prefix) };
        let mut others = self.0[from..].iter().take_while(|other| other.prefix() <= prefix);
        others.position(|other| other.is(prefix, key)).map(|at| from + at)
    }

    /// Returns the index of `key`, or the index at which it would be inserted.
    pub(crate) fn position(&self, key: &str) -> Result<usize, usize> {
        let prefix = Prefix::of(key);
        let mut at = self.0.partition_point(|other| other.prefix() < prefix);
        while let Some(other) = self.0.get(at) {
            match other.compare(prefix, key) {
                Ordering::Less => at += 1,
                Ordering::Equal => return Ok(at),
                Ordering::Greater => break,
            }
        }
        Err(at)
    }
}

/// An odd multiplier with well-mixed bits, derived from the golden ratio.
const MIX: u64 = 0x9e37_79b9_7f4a_7c15;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Map, Value};

    #[test]
    fn maps_are_equal_whether_they_share_their_keys_or_not() {
        let keys = ["a", "b"].map(Key::new);
        let shapes = [Shape::of(keys.iter()), Shape::of(keys.iter()), Shape(Arc::new(keys))];
        assert!(shapes[0].is_identical(&shapes[1]) && !shapes[0].is_identical(&shapes[2]));
        let [one, same, other] = shapes.map(|shape| Map::of(shape, (1..=2).map(Value::from)));
        assert!(one == same && one == other);
    }
}
