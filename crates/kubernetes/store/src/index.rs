//! Secondary indexes: their declarations and the persistent sets that store them.

use crate::ResourceName;
use crate::key::{ObjectKey, Position};
use equivalent::{Comparable, Equivalent};
use imbl::OrdMap;
use object::{GroupResource, ObjectExt, Text, Value};
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, LazyLock};

/// The attribute by which an index finds objects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IndexBy {
    /// The UIDs in `metadata.ownerReferences`.
    Owner,
    /// The value of a label.
    Label(Text),
    /// The string at a path of field names, such as `["spec", "nodeName"]`; an empty one is not indexed.
    Field(Box<[Text]>),
    /// The longest value in `spec.selector.matchLabels`, which tends to be the most specific one, or else `""`.
    Selector,
}

static NO_LABEL: LazyLock<Text> = LazyLock::new(Text::default);

impl IndexBy {
    pub fn label(key: &str) -> Self {
        Self::Label(key.into())
    }

    pub fn field(path: &[&str]) -> Self {
        Self::Field(path.iter().map(|step| Text::from(*step)).collect())
    }

    /// Returns the values under which `object` is indexed.
    pub(crate) fn values<'a>(&'a self, object: &'a Value) -> impl Iterator<Item = &'a Text> {
        let (owners, one) = match self {
            Self::Owner => (object["metadata"]["ownerReferences"].items(), None),
            Self::Label(key) => (&[][..], object.labels()[key.as_ref()].as_text()),
            Self::Field(path) => {
                (&[][..], path.iter().fold(object, |node, step| &node[step.as_ref()]).as_text())
            }
            Self::Selector if object.is_null() => (&[][..], None),
            Self::Selector => {
                let required = object["spec"]["selector"]["matchLabels"].entries();
                let longest = required.filter_map(|(_, value)| value.as_text()).max_by_key(|text| text.len());
                (&[][..], Some(longest.unwrap_or(&NO_LABEL)))
            }
        };
        let uids = owners.iter().filter_map(|owner| owner["uid"].as_text());
        // An empty label value is indexed. An empty owner or field counts as absent.
        let keeps_empty = matches!(self, Self::Label(_) | Self::Selector);
        uids.chain(one).filter(move |text| keeps_empty || !text.is_empty())
    }

    /// Returns whether `object` is indexed under `value`.
    pub(crate) fn holds(&self, object: &Value, value: &str) -> bool {
        self.values(object).any(|text| **text == *value)
    }
}

/// Declares the indexes of each resource in a store.
///
/// ```
/// use store::{IndexBy, Indexes};
/// let indexes = Indexes::none().with("pods", IndexBy::field(&["spec", "nodeName"])).everywhere(IndexBy::Owner);
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Indexes {
    everywhere: Vec<IndexBy>,
    own: BTreeMap<GroupResource, Vec<IndexBy>>,
}

impl Indexes {
    /// Declares no indexes, so every lookup scans.
    pub fn none() -> Self {
        Self::default()
    }

    /// Declares the indexes that the built-in controllers and Seaworthy's checks use: objects by owner, Pods
    /// and VolumeAttachments by node, Events by involved object, EndpointSlices by Service, and PDBs by
    /// selector.
    pub fn kubernetes() -> Self {
        let node = IndexBy::field(&["spec", "nodeName"]);
        Self::none()
            .everywhere(IndexBy::Owner)
            .with("pods", node.clone())
            .with("volumeattachments.storage.k8s.io", node)
            .with("events", IndexBy::field(&["involvedObject", "uid"]))
            .with("events.events.k8s.io", IndexBy::field(&["regarding", "uid"]))
            .with("endpointslices.discovery.k8s.io", IndexBy::label("kubernetes.io/service-name"))
            .with("poddisruptionbudgets.policy", IndexBy::Selector)
    }

    /// Adds an index to one resource.
    #[must_use]
    pub fn with<'a>(mut self, resource: impl Into<ResourceName<'a>>, by: IndexBy) -> Self {
        let own = self.own.entry(resource.into().into()).or_default();
        if !own.contains(&by) {
            own.push(by);
        }
        self
    }

    /// Adds an index to every resource.
    #[must_use]
    pub fn everywhere(mut self, by: IndexBy) -> Self {
        if !self.everywhere.contains(&by) {
            self.everywhere.push(by);
        }
        self
    }

    /// Returns the indexes of one resource.
    pub fn of<'a>(&self, resource: &'a GroupResource) -> impl Iterator<Item = &IndexBy> + use<'_, 'a> {
        let own = self.own.get(resource).map_or(&[][..], Vec::as_slice);
        self.everywhere.iter().chain(own.iter().filter(|by| !self.everywhere.contains(by)))
    }
}

/// One index of one resource: a sorted set of (value, key of the object).
#[derive(Clone, Debug)]
pub(crate) struct Index {
    pub(crate) by: Arc<IndexBy>,
    entries: OrdMap<Entry, ()>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    value: Text,
    key: ObjectKey,
}

/// A range bound among the entries of one value. `None` sorts after the last key.
struct IndexBound<'a> {
    value: &'a str,
    position: Option<Position<'a>>,
}

impl Equivalent<Entry> for IndexBound<'_> {
    fn equivalent(&self, entry: &Entry) -> bool {
        self.compare(entry).is_eq()
    }
}

impl Comparable<Entry> for IndexBound<'_> {
    fn compare(&self, entry: &Entry) -> Ordering {
        let within = || self.position.map_or(Ordering::Greater, |position| position.compare(&entry.key));
        self.value.cmp(&entry.value).then_with(within)
    }
}

impl Index {
    pub(crate) fn new(by: IndexBy) -> Self {
        Self { by: Arc::new(by), entries: OrdMap::new() }
    }

    /// Returns whether replacing `old` by `new` changes this index.
    pub(crate) fn is_touched(&self, old: &Value, new: &Value) -> bool {
        let is_shared = match &*self.by {
            IndexBy::Owner => old["metadata"]["ownerReferences"].same(&new["metadata"]["ownerReferences"]),
            IndexBy::Label(_) => old.labels().same(new.labels()),
            IndexBy::Field(path) => path.first().is_some_and(|step| old[&**step].same(&new[&**step])),
            IndexBy::Selector => false,
        };
        !is_shared && !self.by.values(old).eq(self.by.values(new))
    }

    /// Replaces the entries of `old` with those of `new`. [`Value::Null`] has no entries.
    pub(crate) fn replace(&mut self, key: &ObjectKey, old: &Value, new: &Value) {
        for value in self.by.values(old) {
            self.entries.remove(&Entry { value: value.clone(), key: key.clone() });
        }
        for value in self.by.values(new) {
            self.entries.insert(Entry { value: value.clone(), key: key.clone() }, ());
        }
    }

    /// Returns the keys of the objects with `value`, of one namespace or of all, in the order of keys.
    pub(crate) fn keys<'a>(
        &'a self,
        value: &str,
        namespace: Option<&str>,
    ) -> impl Iterator<Item = &'a ObjectKey> + use<'a> {
        let range: Range<IndexBound<'_>> = match namespace {
            None => {
                IndexBound { value, position: Some(Position::start()) }..IndexBound { value, position: None }
            }
            Some(namespace) => {
                IndexBound { value, position: Some(Position::namespace_start(namespace)) }..IndexBound {
                    value,
                    position: Some(Position::namespace_end(namespace)),
                }
            }
        };
        self.entries.range(range).map(|(entry, ())| &entry.key)
    }

    /// Returns all entries, for consistency checks.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &ObjectKey)> {
        self.entries.keys().map(|entry| (&*entry.value, &entry.key))
    }
}
