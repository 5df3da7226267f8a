//! Snapshots: all objects at one revision, immutable, with their indexes.

use crate::index::{IndexBy, Indexes};
use crate::key::{ObjectKey, Position, ResourceName, can_form_key};
use crate::table::{Stored, Table};
use crate::tables::Tables;
use equivalent::Comparable;
use object::{GroupResource, ObjectExt, OrderBy, Value};
use std::sync::{Arc, LazyLock};

static NODE_NAME: LazyLock<IndexBy> = LazyLock::new(|| IndexBy::field(&["spec", "nodeName"]));

/// All objects at one revision.
///
/// Cloning increments a reference count. Indexes affect only speed: without one, a lookup scans the resource
/// and returns the same result.
#[derive(Clone, Debug)]
pub struct Snapshot {
    pub(crate) revision: u64,
    tables: Arc<Tables>,
}

/// Why an object cannot be inserted into a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InsertError {
    /// The value is not a map.
    #[error("not an object")]
    NotAnObject,
    /// The name is missing, or the name or namespace contains a slash.
    #[error("name {name:?} in namespace {namespace:?} cannot form a key")]
    Key { namespace: String, name: String },
}

impl Snapshot {
    /// Returns an empty snapshot at revision 1.
    pub fn empty() -> Self {
        Self { revision: 1, tables: Arc::default() }
    }

    /// Returns an empty snapshot at a revision (at least 1), for importing objects.
    pub fn empty_at(revision: u64) -> Self {
        Self { revision: revision.max(1), ..Self::empty() }
    }

    /// Returns the revision. No object in the snapshot has a higher one.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Inserts an imported object unchanged, without assigning a new revision.
    ///
    /// Returns the object that it replaces. The snapshot's revision is raised to the object's. This is the way to load
    /// many objects, because it copies only what another snapshot shares.
    pub fn insert(
        &mut self,
        resource: &GroupResource,
        object: Value,
        indexes: &Indexes,
    ) -> Result<Option<Value>, InsertError> {
        if object.as_map().is_none() {
            return Err(InsertError::NotAnObject);
        }
        let namespace = object.namespace();
        let name = object.name();
        if !can_form_key(namespace, name) {
            return Err(InsertError::Key { namespace: namespace.to_owned(), name: name.to_owned() });
        }
        let key = ObjectKey::new(namespace, name);
        let revision = object.revision();
        self.revision = self.revision.max(revision);
        let table = self.table_mut(resource, indexes);
        table.has_unstamped |= revision == 0;
        Ok(table.replace(&key, Some(object.into())))
    }

    /// Removes an object and returns it. The revision does not change.
    pub fn remove<'a>(
        &mut self,
        resource: impl Into<ResourceName<'a>>,
        namespace: &str,
        name: &str,
    ) -> Option<Value> {
        let resource = GroupResource::from(resource.into());
        let key = self.entry(&resource, namespace, name)?.0.clone();
        self.table_mut(&resource, &Indexes::none()).replace(&key, None)
    }

    /// Adds the objects of `other` whose keys this snapshot lacks. A resource that only `other` has is shared in O(1).
    #[must_use]
    pub fn with_resources_of(mut self, other: &Self) -> Self {
        self.revision = self.revision.max(other.revision);
        for (resource, theirs) in other.tables.iter() {
            let is_new = self.table(resource).is_none();
            let table = Arc::make_mut(&mut self.tables).entry(resource, || theirs.clone());
            if is_new {
                continue;
            }
            table.has_unstamped |= theirs.has_unstamped;
            for (key, object) in theirs.range(None, None) {
                if table.get(key.namespace(), key.name()).is_none() {
                    table.replace(key, Some(object.clone().into()));
                }
            }
        }
        self
    }

    /// Gives the snapshot's revision to the objects that have none.
    pub(crate) fn stamp_all(&mut self) {
        let before = self.clone();
        let revision = Value::from(self.revision.to_string());
        for (resource, unstamped) in before.tables.iter().filter(|(_, table)| table.has_unstamped) {
            let table = self.table_mut(resource, &Indexes::none());
            table.has_unstamped = false;
            for (key, object) in unstamped.range(None, None).filter(|(_, object)| object.revision() == 0) {
                let object = object.clone().with(&["metadata", "resourceVersion"], &revision);
                table.replace(key, Some(object.into()));
            }
        }
    }

    /// Returns the table of a resource. A new one gets its indexes from `indexes`.
    pub(crate) fn table_mut(&mut self, resource: &GroupResource, indexes: &Indexes) -> &mut Table {
        Arc::make_mut(&mut self.tables).entry(resource, || Table::new(resource, indexes))
    }

    fn table<'a>(&self, resource: impl Into<ResourceName<'a>>) -> Option<&Table> {
        self.tables.get(resource.into())
    }

    /// Returns one object; `namespace` is empty for a cluster-scoped one.
    pub fn get<'a>(
        &self,
        resource: impl Into<ResourceName<'a>>,
        namespace: &str,
        name: &str,
    ) -> Option<&Value> {
        self.table(resource)?.get(namespace, name).map(|(_, stored)| &stored.object)
    }

    pub(crate) fn entry(
        &self,
        resource: &GroupResource,
        namespace: &str,
        name: &str,
    ) -> Option<(&ObjectKey, &Stored)> {
        self.table(resource)?.get(namespace, name)
    }

    /// Returns the objects of a resource in one or all namespaces, in key order.
    ///
    /// Listing one namespace is a range query and does not scan the others.
    pub fn list<'a>(
        &self,
        resource: impl Into<ResourceName<'a>>,
        namespace: Option<&str>,
    ) -> impl Iterator<Item = &Value> {
        self.entries(resource, namespace).map(|(_, object)| object)
    }

    /// Returns the objects of a resource with their keys, like [`Snapshot::list`].
    pub fn entries<'a>(
        &self,
        resource: impl Into<ResourceName<'a>>,
        namespace: Option<&str>,
    ) -> impl Iterator<Item = (&ObjectKey, &Value)> {
        self.table(resource).into_iter().flat_map(move |table| table.range(namespace, None))
    }

    /// Returns the objects whose keys sort after `after`, which need not exist. This implements list
    /// pagination.
    pub fn entries_after<'a>(
        &self,
        resource: impl Into<ResourceName<'a>>,
        namespace: Option<&str>,
        after: &str,
    ) -> impl Iterator<Item = (&ObjectKey, &Value)> {
        let key = ObjectKey::new("", after);
        let namespace_of_keys = namespace.filter(|namespace| !namespace.is_empty());
        let is_before = after.is_empty()
            || namespace_of_keys
                .is_some_and(|namespace| Position::namespace_start(namespace).compare(&key).is_gt());
        let is_beyond = namespace_of_keys
            .is_some_and(|namespace| Position::namespace_end(namespace).compare(&key).is_le());
        let start = (!is_before).then(|| Position::after(after));
        let table = self.table(resource).filter(|_| !is_beyond);
        table.map(|table| table.range(namespace, start)).into_iter().flatten()
    }

    /// Counts the objects of a resource.
    pub fn count<'a>(&self, resource: impl Into<ResourceName<'a>>) -> usize {
        self.table(resource).map_or(0, Table::len)
    }

    /// Counts the objects of a resource in one namespace, without visiting them.
    pub fn count_in<'a>(&self, resource: impl Into<ResourceName<'a>>, namespace: &str) -> usize {
        self.table(resource).map_or(0, |table| table.count_in(namespace))
    }

    /// Counts all objects.
    pub fn len(&self) -> usize {
        self.tables.iter().map(|(_, table)| table.len()).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the resources that have objects, sorted by group and name.
    pub fn resources(&self) -> impl Iterator<Item = &GroupResource> {
        self.tables.iter().filter(|(_, table)| table.len() > 0).map(|(resource, _)| resource)
    }

    /// Returns every object with its resource, by resource and key.
    pub fn iter(&self) -> impl Iterator<Item = (&GroupResource, &Value)> {
        self.tables
            .iter()
            .flat_map(|(resource, table)| table.range(None, None).map(move |(_, object)| (resource, object)))
    }

    /// Returns the objects of a resource that are indexed under `value`, in one or all namespaces, in key
    /// order.
    pub fn find<'a>(
        &'a self,
        resource: impl Into<ResourceName<'a>>,
        by: &'a IndexBy,
        value: &'a str,
        namespace: Option<&'a str>,
    ) -> impl Iterator<Item = &'a Value> {
        self.table(resource).into_iter().flat_map(move |table| table.find(by, value, namespace))
    }

    /// Returns every object that names `uid` among its owners, with its resource, by resource and key.
    pub fn owned_by<'a>(&'a self, uid: &'a str) -> impl Iterator<Item = (&'a GroupResource, &'a Value)> {
        self.tables.iter().flat_map(move |(resource, table)| {
            table.find(&IndexBy::Owner, uid, None).map(move |object| (resource, object))
        })
    }

    /// Returns the pods bound to a node, in the order of keys.
    pub fn on_node<'a>(&'a self, node: &'a str) -> impl Iterator<Item = &'a Value> {
        self.find("pods", &NODE_NAME, node, None)
    }

    /// Returns the objects of a resource with a label of this value, in the order of keys.
    pub fn with_label<'a>(
        &'a self,
        resource: impl Into<ResourceName<'a>>,
        key: &str,
        value: &'a str,
    ) -> impl Iterator<Item = &'a Value> {
        let by = IndexBy::label(key);
        self.table(resource).into_iter().flat_map(move |table| table.find(by.clone(), value, None))
    }

    /// Returns the objects in a namespace whose `spec.selector` may match `labels`, in key order. The caller must
    /// evaluate their selectors.
    pub fn selecting<'a>(
        &'a self,
        resource: impl Into<ResourceName<'a>>,
        namespace: &'a str,
        labels: &'a Value,
    ) -> Vec<&'a Value> {
        let Some(table) = self.table(resource).filter(|table| table.count_in(namespace) > 0) else {
            return Vec::new();
        };
        let values = labels.entries().map(|(_, value)| value.str()).chain([""]);
        let mut found: Vec<&Value> =
            values.flat_map(|value| table.find(IndexBy::Selector, value, Some(namespace))).collect();
        found.order_by_key(|object| object.name());
        found.dedup_by(|one, other| one.same(other));
        found
    }

    /// Checks consistency, for tests, and returns the first problem. Keys must match their objects, revisions
    /// must not exceed the snapshot's, and indexes must match the objects exactly.
    pub fn problem(&self) -> Option<String> {
        for (resource, table) in self.tables.iter() {
            for (key, object) in table.range(None, None) {
                if (key.namespace(), key.name()) != (object.namespace(), object.name()) {
                    return Some(format!("{resource} {key} holds {}", object.full_name()));
                }
                if object.revision() > self.revision {
                    return Some(format!("{resource} {key} has revision {}", object.revision()));
                }
            }
            if let Some(problem) = table.problem() {
                return Some(format!("{resource}: {problem}"));
            }
        }
        None
    }
}
