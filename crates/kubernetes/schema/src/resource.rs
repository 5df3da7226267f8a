//! A resource as discovery describes it.

use object::{GroupResource, GroupVersionKind, GroupVersionResource, Text};

/// A built-in or custom API resource: its names, scope, verbs and subresources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resource {
    /// The API group, empty for the core group.
    pub group: Text,
    pub version: Text,
    pub kind: Text,
    /// The name in request paths.
    pub plural: Text,
    pub singular: Text,
    /// The short names that `kubectl` accepts.
    pub short_names: Vec<Text>,
    /// The categories that `kubectl` accepts, such as `all`.
    pub categories: Vec<Text>,
    pub namespaced: bool,
    pub verbs: Verbs,
    /// Sorted by name.
    pub subresources: Vec<Subresource>,
}

/// A subresource, such as `status`, `scale` or `eviction`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subresource {
    /// The last part of the path.
    pub name: Text,
    /// The group of its body's kind, `autoscaling` for `scale`.
    pub group: Text,
    /// The version of its body's kind.
    pub version: Text,
    /// The kind of its body.
    pub kind: Text,
    pub verbs: Verbs,
}

impl Resource {
    /// Returns the `apiVersion`, such as `v1` or `apps/v1`.
    pub fn api_version(&self) -> String {
        api_version(&self.group, &self.version)
    }

    pub fn group_version_kind(&self) -> GroupVersionKind {
        GroupVersionKind { group: self.group.clone(), version: self.version.clone(), kind: self.kind.clone() }
    }

    pub fn group_version_resource(&self) -> GroupVersionResource {
        let group = self.group.clone();
        let version = self.version.clone();
        GroupVersionResource { group, version, resource: self.plural.clone() }
    }

    /// Returns the name without the version, as used in messages.
    pub fn group_resource(&self) -> GroupResource {
        GroupResource { group: self.group.clone(), resource: self.plural.clone() }
    }

    pub fn subresource(&self, name: &str) -> Option<&Subresource> {
        self.subresources.iter().find(|sub| &*sub.name == name)
    }

    /// Returns whether `name` is the plural, the singular, a short name, or the kind (case-insensitive).
    pub fn is_called(&self, name: &str) -> bool {
        *self.plural == *name
            || *self.singular == *name
            || self.short_names.iter().any(|short| **short == *name)
            || self.kind.eq_ignore_ascii_case(name)
    }
}

impl Subresource {
    /// Returns the `apiVersion` of its body.
    pub fn api_version(&self) -> String {
        api_version(&self.group, &self.version)
    }
}

/// Joins a group and a version into an `apiVersion`.
pub fn api_version(group: &str, version: &str) -> String {
    if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") }
}

/// Splits an `apiVersion` into group and version; the core group is empty.
pub fn split_api_version(api_version: &str) -> (&str, &str) {
    api_version.split_once('/').unwrap_or(("", api_version))
}

/// An API verb, in discovery order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "each verb is its own name")]
pub enum Verb {
    Create,
    Delete,
    DeleteCollection,
    Get,
    List,
    Patch,
    Update,
    Watch,
}

impl Verb {
    /// Every verb of a resource, in discovery's order.
    pub const ALL: [Self; 8] = [
        Self::Create,
        Self::Delete,
        Self::DeleteCollection,
        Self::Get,
        Self::List,
        Self::Patch,
        Self::Update,
        Self::Watch,
    ];

    /// Returns the verb as discovery writes it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Delete => "delete",
            Self::DeleteCollection => "deletecollection",
            Self::Get => "get",
            Self::List => "list",
            Self::Patch => "patch",
            Self::Update => "update",
            Self::Watch => "watch",
        }
    }
}

/// A set of verbs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Verbs(u8);

impl Verbs {
    /// All eight verbs, which most resources support.
    pub const ALL: Self = Self(u8::MAX);

    pub fn contains(self, verb: Verb) -> bool {
        self.0 & (1 << verb as u8) != 0
    }

    /// Lists the verbs in discovery's order.
    pub fn iter(self) -> impl Iterator<Item = Verb> {
        Verb::ALL.into_iter().filter(move |verb| self.contains(*verb))
    }
}

impl FromIterator<Verb> for Verbs {
    fn from_iter<I: IntoIterator<Item = Verb>>(verbs: I) -> Self {
        Self(verbs.into_iter().fold(0, |set, verb| set | 1 << verb as u8))
    }
}
