//! Deduplication of equal subtrees.
//!
//! Objects created from one template differ in a few fields. A [`Pool`] lets them share all other fields.

use crate::shape::Shape;
use crate::tree::NULL;
use crate::{Key, List, Map, Text, Value};

/// How many subtrees and strings a [`Pool`] holds at most.
const VALUES_MAX: usize = 1 << 18;
const KEYS_MAX: usize = VALUES_MAX / 4;

/// A bounded cache of subtrees, strings and keys, used to store equal ones only once.
///
/// Frequently seen entries evict rarely seen ones. An evicted entry stays shared in the trees that already
/// use it. The cache is looked up by structural hash and never iterated, so the output always equals the
/// input, whatever the pool saw before.
#[derive(Debug)]
pub(crate) struct Pool {
    values: Cache<Value>,
    keys: Cache<Key>,
}

impl Default for Pool {
    fn default() -> Self {
        Self { values: Cache::new(VALUES_MAX), keys: Cache::new(KEYS_MAX) }
    }
}

/// A value or key from a [`Pool`], with its structural hash.
#[derive(Default)]
pub(crate) struct Pooled<T> {
    pub item: T,
    hash: u64,
}

impl Pooled<Value> {
    /// Hashes null, a boolean or a number, which have no memory to share.
    pub(crate) fn scalar(item: Value) -> Self {
        let hash = match item {
            Value::Bool(flag) => mix(2, u64::from(flag)),
            Value::Int(number) => mix(3, number.cast_unsigned()),
            Value::UInt(number) => mix(4, number),
            Value::Float(number) => mix(5, number.to_bits()),
            _ => mix(1, 0),
        };
        Self { item, hash }
    }
}

/// A set-associative cache. Within a set, the most frequently hit entries come first.
#[derive(Debug)]
struct Cache<T> {
    places: Vec<Option<(u64, T)>>,
    filled: usize,
    places_max: usize,
}

impl<T: Clone> Cache<T> {
    /// The number of entries per set.
    const WAYS: usize = 4;

    /// `places_max` is a power of two.
    fn new(places_max: usize) -> Self {
        Self { places: vec![None; places_max.min(256)], filled: 0, places_max }
    }

    fn set(&mut self, hash: u64) -> &mut [Option<(u64, T)>] {
        let sets = self.places.len() / Self::WAYS;
        let at = (hash as usize & (sets - 1)) * Self::WAYS;
        &mut self.places[at..at + Self::WAYS]
    }

    /// Returns the matching entry, or adds the result of `make`.
    fn keep(&mut self, hash: u64, is_same: impl Fn(&T) -> bool, make: impl FnOnce() -> T) -> Pooled<T> {
        let item = self.get(hash, is_same).unwrap_or_else(|| {
            let item = make();
            self.add(hash, item.clone());
            item
        });
        Pooled { item, hash }
    }

    /// Returns the matching entry, and moves it one position forward in its set.
    fn get(&mut self, hash: u64, is_same: impl Fn(&T) -> bool) -> Option<T> {
        let set = self.set(hash);
        let at = set
            .iter()
            .position(|place| matches!(place, Some((h, cached)) if *h == hash && is_same(cached)))?;
        let found = set[at].as_ref().map(|(_, cached)| cached.clone());
        set.swap(at, at.saturating_sub(1));
        found
    }

    /// Adds an entry in a free position of its set, or replaces the set's last entry.
    fn add(&mut self, hash: u64, item: T) {
        if self.filled * 2 > self.places.len() && self.places.len() < self.places_max {
            self.grow();
        }
        let set = self.set(hash);
        let at = set.iter().position(Option::is_none).unwrap_or(Self::WAYS - 1);
        let is_more = set[at].is_none();
        set[at] = Some((hash, item));
        self.filled += usize::from(is_more);
    }

    fn grow(&mut self) {
        let size = self.places.len() * 2;
        let old = std::mem::replace(&mut self.places, vec![None; size]);
        self.filled = 0;
        old.into_iter().flatten().for_each(|(hash, item)| self.add(hash, item));
    }
}

impl Pool {
    pub(crate) fn key(&mut self, text: &str) -> Pooled<Key> {
        self.keys.keep(hash_text(9, text), |cached| cached.as_str() == text, || Key::new(text))
    }

    pub(crate) fn text(&mut self, text: &str) -> Pooled<Value> {
        self.values.keep(hash_text(6, text), |cached| cached.as_str() == Some(text), || Value::from(text))
    }

    pub(crate) fn list<'a>(
        &mut self,
        items: impl Iterator<Item = &'a Pooled<Value>> + Clone,
    ) -> Pooled<Value> {
        let hash = items.clone().fold(mix(7, 0), |hash, item| mix(hash, item.hash));
        let items = items.map(|pooled| &pooled.item);

        // The items of a pooled list are pooled too, so this compares pointers.
        let is_same = |cached: &Value| cached.as_list().is_some_and(|list| list.iter().eq(items.clone()));
        self.values.keep(hash, is_same, || Value::List(List(items.clone().cloned().collect())))
    }

    /// Returns the map of pairs that are sorted by key.
    pub(crate) fn map(&mut self, pairs: &[(&Pooled<Key>, &Pooled<Value>)]) -> Pooled<Value> {
        let hash = pairs.iter().fold(mix(8, 0), |hash, (key, value)| mix(hash, mix(key.hash, value.hash)));
        let pairs = pairs.iter().map(|(key, value)| (&key.item, &value.item));

        let has_pairs = |map: &Map| {
            map.len() == pairs.len() && map.iter().zip(pairs.clone()).all(|((a, x), (b, y))| a == b && x == y)
        };
        let is_same = |cached: &Value| cached.as_map().is_some_and(has_pairs);

        self.values.keep(hash, is_same, || {
            let shape = Shape::of(pairs.clone().map(|(key, _)| key));
            Value::Map(Map::of(shape, pairs.clone().map(|(_, value)| value.clone())))
        })
    }
}

/// Mixes a number into a hash; the constants are those of SplitMix64.
fn mix(hash: u64, number: u64) -> u64 {
    let mut mixed = (hash ^ number).wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    (mixed ^ (mixed >> 31)).wrapping_add(hash.rotate_left(23))
}

fn hash_text(seed: u64, text: &str) -> u64 {
    let (words, rest) = text.as_bytes().as_chunks::<8>();
    let hash =
        words.iter().fold(mix(seed, text.len() as u64), |hash, word| mix(hash, u64::from_le_bytes(*word)));
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    mix(hash, u64::from_le_bytes(last))
}

impl Value {
    /// Iterates over the entries that `other` does not share, each with the value that `other` has instead.
    ///
    /// Successive objects of a List share most subtrees, so a search through all of them can skip those.
    #[inline]
    pub fn entries_unlike<'a>(
        &'a self,
        other: &'a Self,
    ) -> impl Iterator<Item = (&'a Key, &'a Self, &'a Self)> {
        let mut others = other.entries().peekable();

        self.entries().filter_map(move |(key, value)| {
            while others.next_if(|(other_key, _)| *other_key != key && *other_key < key).is_some() {}
            let instead = others.next_if(|(other_key, _)| *other_key == key).map(|(_, instead)| instead);

            (!instead.is_some_and(|instead| value.same(instead)))
                .then(|| (key, value, instead.unwrap_or(&NULL)))
        })
    }

    /// Like [`Self::entries_unlike`], for the items of a list and their positions.
    #[inline]
    pub fn items_unlike<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (usize, &'a Self, &'a Self)> {
        self.items().iter().enumerate().filter_map(|(at, item)| {
            let instead = other.items().get(at);
            (!instead.is_some_and(|instead| item.same(instead))).then(|| (at, item, instead.unwrap_or(&NULL)))
        })
    }

    /// Returns an equal tree that shares every subtree that `other` has at the same path.
    ///
    /// After a client sends back a whole object, this lets the new version share its unchanged parts with the
    /// old one.
    #[must_use]
    pub fn shared_with(self, other: &Self) -> Self {
        self.with_subtrees_of(other).unwrap_or(self)
    }

    /// Returns `None` if there is nothing more to share, so that the tree keeps what it shares with third ones.
    fn with_subtrees_of(&self, other: &Self) -> Option<Self> {
        match (self, other) {
            (Self::Str(mine), Self::Str(theirs)) if Text::ptr_eq(mine, theirs) => return None,
            (Self::Str(_), _) => return (self == other).then(|| other.clone()),
            _ if self.same(other) => return None,
            _ if self == other => return Some(other.clone()),
            _ => {}
        }

        let mut changed = None;
        for (at, (item, theirs)) in self.items().iter().zip(other.items()).enumerate() {
            if let Some(shared) = item.with_subtrees_of(theirs) {
                changed.get_or_insert_with(|| self.clone()).items_mut()?[at] = shared;
            }
        }

        for (key, item) in self.entries() {
            if let Some(shared) = other.get(key.as_str()).and_then(|theirs| item.with_subtrees_of(theirs)) {
                *changed.get_or_insert_with(|| self.clone()).slot(&[key.as_str()]) = shared;
            }
        }
        changed
    }
}
