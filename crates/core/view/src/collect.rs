//! Builds a snapshot from loose objects, and records duplicates and invalid objects.

use crate::plurals::Plurals;
use object::{GroupResource, GroupVersion, ObjectExt, Text, Value};
use std::collections::BTreeMap;
use store::{Indexes, Snapshot};

/// A problem with the objects that a view was built from.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// An object appeared more than once. The highest resourceVersion wins, then the first.
    #[error(
        "{resource} {object} appears more than once; Seaworthy uses resourceVersion {kept} and ignores \
         resourceVersion {dropped}"
    )]
    Duplicate {
        resource: GroupResource,
        /// `namespace/name`.
        object: Text,
        /// The resourceVersion that was kept, or 0.
        kept: u64,
        /// The resourceVersion that was dropped, or 0.
        dropped: u64,
        /// Whether both had the same content.
        identical: bool,
    },
    /// A value lacks a valid `kind`, `apiVersion` or name, and was skipped.
    #[error("the input item at index {position} is not a Kubernetes object: {reason}")]
    NotAnObject {
        /// The zero-based index of the value, after Lists are flattened.
        position: usize,
        reason: InvalidObject,
    },
}

/// Why a value cannot be part of a view.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidObject {
    #[error("the field `kind` is not set")]
    NoKind,
    #[error("the field `apiVersion` is not set")]
    NoApiVersion,
    #[error(transparent)]
    ApiVersion(#[from] object::GroupVersionError),
    #[error(transparent)]
    Name(#[from] store::InsertError),
}

/// A List nested deeper than this is reported as [`Problem::NotAnObject`].
const LIST_DEPTH_MAX: usize = 8;

/// Puts objects, or Lists of them, into a snapshot without touching their revisions.
pub(crate) fn collect(
    values: impl IntoIterator<Item = Value>,
    mut plurals: Plurals,
    indexes: &Indexes,
) -> (Snapshot, Vec<Problem>) {
    let mut objects = Vec::new();
    for value in values {
        flatten(value, LIST_DEPTH_MAX, &mut objects);
    }
    // CRDs come first, because their custom resources may precede them in the input.
    for object in &objects {
        plurals.learn(object);
    }
    let mut gathering =
        SnapshotBuilder { plurals, indexes, snapshot: Snapshot::empty(), resources: BTreeMap::new() };
    let problems =
        objects.into_iter().enumerate().filter_map(|(at, object)| gathering.add(at, object)).collect();
    (gathering.snapshot, problems)
}

/// Replaces a List by its items.
fn flatten(value: Value, depth: usize, into: &mut Vec<Value>) {
    let items = value["items"].as_list().filter(|_| depth > 0 && value.kind().ends_with("List"));
    let Some(items) = items else {
        into.push(value);
        return;
    };
    for item in items.iter() {
        let mut item = item.clone();
        inherit_kind(&mut item, &value);
        flatten(item, depth - 1, into);
    }
}

/// Sets the kind that a typed List such as `PodList` omits from its items.
pub fn inherit_kind(item: &mut Value, list: &Value) {
    let kind = list.kind().strip_suffix("List").unwrap_or_default();
    if item.as_map().is_some() && item.kind().is_empty() && !kind.is_empty() {
        item.set(&["kind"], kind);
        item.set(&["apiVersion"], list["apiVersion"].clone());
    }
}

struct SnapshotBuilder<'a> {
    plurals: Plurals,
    indexes: &'a Indexes,
    snapshot: Snapshot,
    /// A cache from apiVersion and kind to resource.
    resources: BTreeMap<(String, String), GroupResource>,
}

impl SnapshotBuilder<'_> {
    fn add(&mut self, position: usize, object: Value) -> Option<Problem> {
        let not_an_object = |reason| Some(Problem::NotAnObject { position, reason });
        let resource = match self.resource(&object) {
            Ok(resource) => resource,
            Err(reason) => return not_an_object(reason),
        };
        let stored = match self.snapshot.insert(&resource, object.clone(), self.indexes) {
            Ok(stored) => stored?,
            Err(reason) => return not_an_object(reason.into()),
        };
        let identical = stored == object;
        let stored_at = stored.revision();
        let revision = object.revision();
        let kept = stored_at.max(revision);
        let dropped = stored_at.min(revision);
        if revision <= stored_at {
            self.snapshot.insert(&resource, stored, self.indexes).expect("it was there");
        }
        Some(Problem::Duplicate { resource, object: object.full_name().into(), kept, dropped, identical })
    }

    fn resource(&mut self, object: &Value) -> Result<GroupResource, InvalidObject> {
        let api_version = object.api_version();
        let kind = object.kind();
        if kind.is_empty() {
            return Err(InvalidObject::NoKind);
        }
        if api_version.is_empty() {
            return Err(InvalidObject::NoApiVersion);
        }
        let key = (api_version.to_owned(), kind.to_owned());
        if let Some(resource) = self.resources.get(&key) {
            return Ok(resource.clone());
        }
        let group = GroupVersion::parse(api_version)?.group;
        let resource = self.plurals.resource(&group, kind);
        self.resources.insert(key, resource.clone());
        Ok(resource)
    }
}
