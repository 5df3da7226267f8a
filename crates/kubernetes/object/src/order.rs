//! Sorting that is compiled once.
//!
//! The standard library compiles its stable sort again for every closure, and for every iterator that is collected into a
//! `BTreeMap`. These methods give the same results without those copies.

use std::cmp::Ordering;
use std::collections::BTreeMap;

/// Stable sorts, like `sort_by`, `sort_by_key` and `sort_by_cached_key`.
pub trait OrderBy<T> {
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Computes each key once.
    fn order_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> OrderBy<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        if self.len() < 2 {
            return;
        }

        let order = sorted_indexes(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        rearrange(self, order);
    }

    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        if self.len() < 2 {
            return;
        }

        let mut keys = Vec::with_capacity(self.len());
        for item in &*self {
            keys.push(key(item));
        }

        let order = sorted_indexes(keys.len(), &mut |a, b| keys[a].cmp(&keys[b]));
        rearrange(self, order);
    }
}

#[inline(never)]
fn sorted_indexes(count: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut indexes: Vec<usize> = (0..count).collect();
    indexes.sort_by(|a, b| compare(*a, *b));
    indexes
}

/// Moves the item at `order[n]` to `n`, by following each cycle of the permutation.
fn rearrange<T>(items: &mut [T], mut order: Vec<usize>) {
    for start in 0..items.len() {
        let mut at = start;
        loop {
            let from = std::mem::replace(&mut order[at], at);
            if from == start {
                break;
            }
            items.swap(at, from);
            at = from;
        }
    }
}

/// Like `collect` into a `BTreeMap`: the last value of a key wins.
pub trait CollectMap<K: Ord, V>: Iterator<Item = (K, V)> + Sized {
    fn collect_map(self) -> BTreeMap<K, V> {
        let mut map = BTreeMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Ord, V, I: Iterator<Item = (K, V)>> CollectMap<K, V> for I {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_equal_those_of_the_standard_library() {
        for count in 0..100_u8 {
            // Keys repeat, so that the order of equal items is compared too.
            let items: Vec<(u64, u8)> =
                (0..count).map(|at| (crate::fnv::digest(&[count, at]) % 11, at)).collect();
            let mut expected = items.clone();
            expected.sort_by_key(|item| item.0);

            let mut by_key = items.clone();
            by_key.order_by_key(|item| item.0);
            assert_eq!(by_key, expected);

            let mut by_comparison = items.clone();
            by_comparison.order_by(|a, b| a.0.cmp(&b.0));
            assert_eq!(by_comparison, expected);

            assert_eq!(items.iter().copied().collect_map(), BTreeMap::from_iter(items));
        }
    }
}
