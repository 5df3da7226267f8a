//! Finds any of many long values in a text.
//!
//! An Aho-Corasick automaton needs dozens of bytes for each byte of its patterns, which is a gigabyte for the tokens of a
//! large cluster, and it has to be rebuilt for each new value. A sorted set needs only the values.

use std::collections::BTreeSet;
use std::ops::{Bound, Range};

/// The length of the shortest value that is found. Masking anything shorter would make all output unreadable.
pub(crate) const BYTES_MIN: usize = 4;
/// The size of the filter is two to the power of this.
const FILTER_BITS: u32 = 20;

#[derive(Default)]
pub(crate) struct ValueSet {
    values: BTreeSet<Box<[u8]>>,
    /// Whether a value starts with bytes that have this hash. It spares the search at most positions of a text.
    filter: Vec<bool>,
}

fn filter_index(bytes: &[u8]) -> Option<usize> {
    let start = u32::from_le_bytes(*bytes.first_chunk::<BYTES_MIN>()?);
    Some((start.wrapping_mul(0x9e37_79b1) >> (u32::BITS - FILTER_BITS)) as usize)
}

impl ValueSet {
    pub(crate) fn insert(&mut self, value: &str) {
        let Some(index) = filter_index(value.as_bytes()) else { return };
        self.filter.resize(1 << FILTER_BITS, false);
        self.filter[index] = true;
        self.values.insert(value.as_bytes().into());
    }

    pub(crate) fn remove(&mut self, value: &str) {
        self.values.remove(value.as_bytes());
    }

    /// Returns every occurrence of a value, including those that overlap.
    pub(crate) fn find(&self, text: &str) -> Vec<Range<usize>> {
        let mut found = Vec::new();
        if self.values.is_empty() {
            return found;
        }

        for start in 0..text.len() {
            let mut rest = &text.as_bytes()[start..];
            if !filter_index(rest).is_some_and(|index| self.filter[index]) {
                continue;
            }

            // A value that `rest` starts with is also a prefix of the last value that does not sort after `rest`.
            while rest.len() >= BYTES_MIN
                && let Some(last) =
                    self.values.range::<[u8], _>((Bound::Unbounded, Bound::Included(rest))).next_back()
            {
                let shared = last.iter().zip(rest).take_while(|(one, other)| one == other).count();
                if shared == last.len() {
                    found.push(start..start + shared);
                }
                rest = &rest[..shared.min(last.len() - 1)];
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

            #[test]
            fn it_finds_what_comparing_every_value_finds(
                values in prop::collection::btree_set("[aä]{4,8}", 0..20),
                text in "[aä]{0,30}",
            ) {
                let mut set = ValueSet::default();
                for value in &values {
     set.insert(value);
    }

                let mut expected = Vec::new();
                for (start, _) in text.char_indices() {
                    let here = values.iter().rev().filter(|value| text[start..].starts_with(*value));
                    expected.extend(here.map(|value| start..start + value.len()));
                }
                prop_assert_eq!(set.find(&text), expected);
            }
        }
}
