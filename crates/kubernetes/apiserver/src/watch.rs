//! Converts storage events to the watch events of one client. The caller decides when to send them.

use crate::custom::CustomResource;
use crate::driver::{Driver, ReadAt};
use crate::field_selectors;
use crate::status::StatusError;
use object::{FieldSelector, GroupResource, ObjectExt, Selector, Text, Value, value};
use std::sync::Arc;
use store::{Event, EventKind, Snapshot};

/// The starting point of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchFrom {
    /// An `ADDED` event for every object in a state of this consistency, then all later changes.
    Initial(ReadAt),
    /// All changes after this revision. If it is in the future, no events are sent until it is reached.
    After(u64),
    /// All changes from now on.
    Now,
}

/// A validated watch request. The caller sends the events and closes the watch.
#[derive(Clone, Debug, PartialEq)]
pub struct WatchStart {
    pub resource: GroupResource,
    pub from: WatchFrom,
    /// Selects and converts the events.
    pub filter: WatchFilter,
    /// Whether the client wants bookmarks.
    pub bookmarks: bool,
    /// Whether the client wants a bookmark that marks the end of the initial events.
    pub initial_events_end: bool,
    /// The timeout in seconds. By default the server picks 30 to 60 minutes.
    pub timeout_s: Option<u64>,
}

/// The type of a watch event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WatchEventKind {
    /// The object was created or now matches the selectors.
    Added,
    Modified,
    /// The object was deleted or no longer matches the selectors.
    Deleted,
    /// All events up to a revision have been sent.
    Bookmark,
    /// The watch failed. The object is a `Status`.
    Error,
}

impl WatchEventKind {
    /// Returns the event's `type` on the wire.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Added => "ADDED",
            Self::Modified => "MODIFIED",
            Self::Deleted => "DELETED",
            Self::Bookmark => "BOOKMARK",
            Self::Error => "ERROR",
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct WatchEvent {
    pub kind: WatchEventKind,
    /// The object, or a `Status` for an error.
    pub object: Value,
}

impl WatchEvent {
    /// Returns the event in wire form.
    pub fn to_value(&self) -> Value {
        value!({"type": self.kind.as_str(), "object": &self.object})
    }

    /// Creates the final event of a watch whose starting revision has been compacted.
    pub fn expired(requested: u64, oldest: u64) -> Self {
        Self::error(&StatusError::expired(format!("too old resource version: {requested} ({oldest})")))
    }

    /// Creates the final event of a watch that failed.
    pub fn error(refusal: &StatusError) -> Self {
        Self { kind: WatchEventKind::Error, object: refusal.to_status() }
    }
}

/// Converts storage events to the watch events of one client.
#[derive(Clone, Debug, PartialEq)]
pub struct WatchFilter {
    resource: GroupResource,
    kind: Text,
    api_version: Text,
    namespace: Text,
    labels: Selector,
    fields: FieldSelector,
    custom: Option<SharedCustomResource>,
    /// Whether objects of other versions must go through [`Self::convert`].
    converts: bool,
}

/// The compiled CRD version of a watch, compared by identity.
#[derive(Clone, Debug)]
struct SharedCustomResource(Arc<CustomResource>);

impl PartialEq for SharedCustomResource {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl WatchFilter {
    pub fn new(
        resource: GroupResource,
        kind: Text,
        api_version: Text,
        namespace: Text,
        labels: Selector,
        fields: FieldSelector,
    ) -> Self {
        Self { resource, kind, api_version, namespace, labels, fields, custom: None, converts: false }
    }

    /// Sets the CRD version with which objects are pruned and defaulted.
    pub(crate) fn reading(self, custom: Option<Arc<CustomResource>>, converts: bool) -> Self {
        Self { custom: custom.map(SharedCustomResource), converts, ..self }
    }

    /// Returns the namespace watched, `""` for all.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the only name that can match, if the field selector has one. Such a watch can skip other
    /// objects.
    pub fn name(&self) -> Option<&str> {
        self.fields.exact("metadata.name")
    }

    /// Returns the only node whose pods can match, if the field selector has one. Each of thousands of
    /// kubelets has such a watch.
    pub fn node(&self) -> Option<&str> {
        field_selectors::only_node(&self.resource, &self.fields)
    }

    /// Returns whether an object matches the namespace and selectors.
    pub fn matches(&self, object: &Value) -> bool {
        (self.namespace.is_empty() || *self.namespace == *object.namespace())
            && (self.labels.is_everything() || self.labels.matches(object.labels()))
            && (self.fields.is_everything() || field_selectors::matches(&self.resource, &self.fields, object))
    }

    /// Converts a storage event, or returns `None` if the object matches neither before nor after it.
    ///
    /// An object that starts to match is `ADDED`. One that stops matching is `DELETED`, in its last matching
    /// state but with the revision of the change.
    pub fn apply(&self, event: &Event) -> Option<WatchEvent> {
        if event.resource != self.resource
            || !(self.namespace.is_empty() || *self.namespace == *event.namespace())
        {
            return None;
        }
        let before = event.previous.as_ref().filter(|object| self.matches(object));
        let after =
            Some(&event.object).filter(|object| event.kind != EventKind::Deleted && self.matches(object));
        let (kind, object) = match (before, after) {
            (None, None) => return None,
            (None, Some(object)) => (WatchEventKind::Added, object.clone()),
            (Some(_), Some(object)) => (WatchEventKind::Modified, object.clone()),
            (Some(_), None) if event.kind == EventKind::Deleted => {
                (WatchEventKind::Deleted, event.object.clone())
            }
            (Some(seen), None) => {
                let gone = seen.clone().with(&["metadata", "resourceVersion"], event.revision.to_string());
                (WatchEventKind::Deleted, gone)
            }
        };
        Some(WatchEvent { kind, object: self.in_version(object) })
    }

    /// Returns the initial `ADDED` events, in key order.
    pub fn initial<'a>(&'a self, snapshot: &'a Snapshot) -> impl Iterator<Item = WatchEvent> + 'a {
        let namespace = Some(&*self.namespace).filter(|namespace| !namespace.is_empty());
        let node = self.node();
        let on_node = node.map(|node| snapshot.on_node(node));
        let all = node.is_none().then(|| snapshot.list(&self.resource, namespace));
        let candidates = on_node.into_iter().flatten().chain(all.into_iter().flatten());
        candidates
            .filter(|object| self.matches(object))
            .map(|object| WatchEvent { kind: WatchEventKind::Added, object: self.in_version(object.clone()) })
    }

    /// Creates a bookmark for a revision.
    pub fn bookmark(&self, revision: u64) -> WatchEvent {
        let object = value!({
            "kind": &self.kind, "apiVersion": &self.api_version,
            "metadata": {"resourceVersion": revision.to_string()},
        });
        WatchEvent { kind: WatchEventKind::Bookmark, object }
    }

    /// Creates the bookmark that marks the end of the initial events.
    pub fn initial_events_end(&self, revision: u64) -> WatchEvent {
        let mut event = self.bookmark(revision);
        event.object.set(&["metadata", "annotations"], value!({"k8s.io/initial-events-end": "true"}));
        event
    }

    /// Returns whether events have to pass [`Self::convert`] before they are sent.
    pub fn converts(&self) -> bool {
        self.converts
    }

    /// Converts an event's object with the CRD's webhook. A failure becomes an error event.
    pub async fn convert(&self, driver: &impl Driver, mut event: WatchEvent) -> WatchEvent {
        let converter = self.custom.as_ref().and_then(|custom| custom.0.converter.as_ref());
        let has_object = !matches!(event.kind, WatchEventKind::Bookmark | WatchEventKind::Error);
        let Some(converter) = converter.filter(|_| has_object) else { return event };
        match converter.convert(driver, std::slice::from_mut(&mut event.object), &self.api_version).await {
            Ok(()) => WatchEvent { object: self.in_version(event.object), ..event },
            Err(refusal) => WatchEvent::error(&refusal),
        }
    }

    /// Returns the object in the version that the client asked for.
    fn in_version(&self, object: Value) -> Value {
        if self.converts && object["apiVersion"] != *self.api_version {
            return object;
        }
        let object = in_version(object, &self.api_version, &self.kind);
        self.custom.as_ref().map(|custom| custom.0.completed(&object)).unwrap_or(object)
    }
}

/// Converts an object to the requested version and kind.
pub(crate) fn in_version(mut object: Value, api_version: &Text, kind: &Text) -> Value {
    if object["apiVersion"] != **api_version {
        object.set(&["apiVersion"], api_version);
    }
    if object["kind"] != **kind {
        object.set(&["kind"], kind);
    }
    crate::kinds::to_version(object, api_version, kind)
}
