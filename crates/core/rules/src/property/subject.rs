//! The thing that a rule is evaluated for.

use object::{ObjectExt, Text, Value};
use serde::Serialize;
use std::fmt;
use std::sync::LazyLock;

static NOTHING: LazyLock<Text> = LazyLock::new(|| Text::from(""));

/// An object, a part of an object, or the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Subject {
    /// Empty for the whole cluster.
    pub kind: Text,
    /// Empty for a cluster-scoped object.
    pub namespace: Text,
    pub name: Text,
    /// Empty if unknown.
    #[serde(skip)]
    pub uid: Text,
    /// The part of the object, such as the node name for a DaemonSet; empty for the whole object.
    #[serde(skip_serializing_if = "is_empty")]
    pub part: Text,
}

fn is_empty(text: &Text) -> bool {
    text.is_empty()
}

fn text(value: &Value) -> Text {
    value.as_text().unwrap_or(&NOTHING).clone()
}

/// Returns the entry of `ownerReferences` that names an object's controller.
pub(crate) fn controller_reference(object: &Value) -> Option<&Value> {
    object["metadata"]["ownerReferences"].items().iter().find(|owner| owner["controller"].bool())
}

impl Subject {
    pub fn of(object: &Value) -> Self {
        let metadata = &object["metadata"];
        Self {
            kind: text(&object["kind"]),
            namespace: text(&metadata["namespace"]),
            name: text(&metadata["name"]),
            uid: text(&metadata["uid"]),
            part: NOTHING.clone(),
        }
    }

    /// Returns the controller of an object, in the object's namespace.
    pub fn controller_of(object: &Value) -> Option<Self> {
        let owner = controller_reference(object)?;
        Some(Self {
            kind: text(&owner["kind"]),
            namespace: text(&object["metadata"]["namespace"]),
            name: text(&owner["name"]),
            uid: text(&owner["uid"]),
            part: NOTHING.clone(),
        })
    }

    /// Returns the controller of an object, if it is of a kind.
    pub(crate) fn controller_of_kind(object: &Value, kind: &str) -> Option<Self> {
        controller_reference(object)
            .filter(|owner| owner["kind"] == kind)
            .and_then(|_| Self::controller_of(object))
    }

    /// Refers to an object whose UID is unknown.
    pub(crate) fn named(kind: &str, namespace: &str, name: &str) -> Self {
        let uid = NOTHING.clone();
        let part = NOTHING.clone();
        Self { kind: kind.into(), namespace: namespace.into(), name: name.into(), uid, part }
    }

    pub fn cluster() -> Self {
        let nothing = || NOTHING.clone();
        Self { kind: nothing(), namespace: nothing(), name: nothing(), uid: nothing(), part: nothing() }
    }

    #[must_use]
    pub fn part(mut self, part: &str) -> Self {
        self.part = part.into();
        self
    }

    /// Returns whether this refers to `object`. UIDs are compared if both are known.
    pub fn is(&self, object: &Value) -> bool {
        if !self.uid.is_empty() && !object.uid().is_empty() {
            return *self.uid == *object.uid();
        }
        *self.kind == *object.kind() && *self.namespace == *object.namespace() && *self.name == *object.name()
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&*self.kind, &*self.namespace) {
            ("", _) => out.write_str("the cluster")?,
            (kind, "") => write!(out, "{kind} {}", self.name)?,
            (kind, namespace) => write!(out, "{kind} {namespace}/{}", self.name)?,
        }
        if self.part.is_empty() { Ok(()) } else { write!(out, " ({})", self.part) }
    }
}
