//! The objects of one resource with their indexes.

use crate::index::{Index, IndexBy, Indexes};
use crate::key::{ObjectKey, Position};
use crate::size;
use imbl::OrdMap;
use object::{GroupResource, Text, Value};
use std::borrow::Borrow;
use std::ops::Bound;
use std::sync::Arc;

/// The objects of one resource; cloning costs three reference counts.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    objects: OrdMap<ObjectKey, Stored>,
    /// The number of objects in each namespace.
    counts: OrdMap<Text, usize>,
    indexes: Arc<[Index]>,
    /// Whether an object may lack a resourceVersion.
    pub(crate) has_unstamped: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Stored {
    pub(crate) object: Value,
    /// An upper bound for the size of the object's JSON.
    pub(crate) bytes_max: usize,
}

impl From<Value> for Stored {
    fn from(object: Value) -> Self {
        Self { object, bytes_max: size::UNKNOWN }
    }
}

impl Table {
    pub(crate) fn new(resource: &GroupResource, indexes: &Indexes) -> Self {
        let indexes = indexes.of(resource).cloned().map(Index::new).collect();
        Self { objects: OrdMap::new(), counts: OrdMap::new(), indexes, has_unstamped: false }
    }

    pub(crate) fn len(&self) -> usize {
        self.objects.len()
    }

    pub(crate) fn count_in(&self, namespace: &str) -> usize {
        self.counts.get(namespace).copied().unwrap_or(0)
    }

    pub(crate) fn get(&self, namespace: &str, name: &str) -> Option<(&ObjectKey, &Stored)> {
        Position::of(namespace, name, |at| self.objects.get_key_value(&at))
    }

    /// Returns the objects of one or all namespaces from `start` on, in key order.
    ///
    /// `Some("")` selects cluster-scoped objects. Their keys are interleaved with the others, so this scans
    /// all keys.
    pub(crate) fn range<'a>(
        &'a self,
        namespace: Option<&str>,
        start: Option<Position<'_>>,
    ) -> impl Iterator<Item = (&'a ObjectKey, &'a Value)> + use<'a> {
        let (low, high) = match namespace {
            None | Some("") => (start.unwrap_or(Position::start()), Bound::Unbounded),
            Some(namespace) => (
                start.unwrap_or(Position::namespace_start(namespace)),
                Bound::Excluded(Position::namespace_end(namespace)),
            ),
        };
        let only_without = namespace == Some("");
        let found =
            self.objects.range((Bound::Included(low), high)).map(|(key, stored)| (key, &stored.object));
        found.filter(move |(key, _)| !only_without || key.namespace().is_empty())
    }

    /// Returns the objects indexed under `value`, in key order. Scans if there is no index.
    pub(crate) fn find<'a>(
        &'a self,
        by: impl Borrow<IndexBy> + 'a,
        value: &'a str,
        namespace: Option<&'a str>,
    ) -> impl Iterator<Item = &'a Value> {
        let index = self.indexes.iter().find(|index| *index.by == *by.borrow() && namespace != Some(""));
        let indexed = index.into_iter().flat_map(move |index| index.keys(value, namespace)).map(|key| {
            let object = self.objects.get(key).map(|stored| &stored.object);
            assert!(object.is_some(), "index names {key}, which is not stored");
            object.expect("just asserted")
        });
        let scanned = index.is_none().then(|| self.range(namespace, None)).into_iter().flatten();
        indexed
            .chain(scanned.map(|(_, object)| object).filter(move |object| by.borrow().holds(object, value)))
    }

    /// Stores `object` at `key`, or removes the entry if it is `None`. Returns the previous object.
    pub(crate) fn replace(&mut self, key: &ObjectKey, stored: Option<Stored>) -> Option<Value> {
        let new = stored.as_ref().map(|stored| stored.object.clone());
        let old = match stored {
            Some(stored) => self.objects.insert(key.clone(), stored),
            None => self.objects.remove(key),
        };
        let old = old.map(|stored| stored.object);
        if old.is_some() != new.is_some() {
            self.count(key.namespace(), new.is_some());
        }
        let before = old.as_ref().unwrap_or(&Value::Null);
        let after = new.as_ref().unwrap_or(&Value::Null);
        // Most writes affect no index, so the indexes stay shared with the previous revision.
        for at in 0..self.indexes.len() {
            if self.indexes[at].is_touched(before, after) {
                Arc::make_mut(&mut self.indexes)[at].replace(key, before, after);
            }
        }
        old
    }

    fn count(&mut self, namespace: &str, is_added: bool) {
        match self.counts.get_mut(namespace) {
            Some(count) if is_added => *count += 1,
            Some(count) if *count > 1 => *count -= 1,
            Some(_) => _ = self.counts.remove(namespace),
            None => _ = self.counts.insert(namespace.into(), 1),
        }
    }

    /// Checks that the indexes match the objects exactly, and returns the first problem.
    pub(crate) fn problem(&self) -> Option<String> {
        for index in self.indexes.iter() {
            let mut wanted: Vec<(&str, &ObjectKey)> = self
                .objects
                .iter()
                .flat_map(|(key, stored)| index.by.values(&stored.object).map(move |value| (&**value, key)))
                .collect();
            wanted.sort();
            wanted.dedup();
            let held: Vec<(&str, &ObjectKey)> = index.iter().collect();
            if wanted != held {
                return Some(format!("index {:?} holds {held:?}, not {wanted:?}", index.by));
            }
        }
        let is_counted =
            |(namespace, count): (&Text, &usize)| self.range(Some(namespace), None).count() == *count;
        let is_right =
            self.counts.iter().all(is_counted) && self.counts.values().sum::<usize>() == self.len();
        (!is_right).then(|| format!("the counts by namespace are {:?}", self.counts))
    }
}
