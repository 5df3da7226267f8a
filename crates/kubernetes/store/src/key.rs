//! Object keys and resource names.

use equivalent::{Comparable, Equivalent};
use object::{GroupResource, Text};
use std::cmp::Ordering;

/// The key of an object within its resource: `namespace/name`, or `name` if it is cluster-scoped.
///
/// Keys sort by their text, as in etcd, so `a-b/x` comes before `a/x`. A real API server lists and paginates
/// in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKey(Text);

impl ObjectKey {
    /// Creates a key. The namespace is empty for a cluster-scoped object.
    pub fn new(namespace: &str, name: &str) -> Self {
        if namespace.is_empty() { Self(name.into()) } else { Self([namespace, "/", name].concat().into()) }
    }

    /// Returns the namespace, or `""` for a cluster-scoped object.
    pub fn namespace(&self) -> &str {
        self.0.split_once('/').map_or("", |(namespace, _)| namespace)
    }

    pub fn name(&self) -> &str {
        self.0.split_once('/').map_or(&self.0, |(_, name)| name)
    }

    /// Returns the key as text, `namespace/name`.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns whether a namespace and name form a valid key. The name is required, and a slash in either would
/// be ambiguous.
pub(crate) fn can_form_key(namespace: &str, name: &str) -> bool {
    !name.is_empty() && !name.contains('/') && !namespace.contains('/')
}

/// The length up to which a key is looked up without an allocation.
const INLINE_BYTES_MAX: usize = 128;

/// A position among keys: a text, optionally followed by one more byte.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Position<'a>(&'a [u8], Option<u8>);

impl<'a> Position<'a> {
    /// Calls `find` with the position of the key of this object.
    pub(crate) fn of<T>(namespace: &str, name: &str, find: impl FnOnce(Position<'_>) -> T) -> T {
        if namespace.is_empty() {
            return find(Position::text(name));
        }
        let mut buffer = [b'/'; INLINE_BYTES_MAX];
        let Some(text) = buffer.get_mut(..namespace.len() + 1 + name.len()) else {
            return find(Position::text(ObjectKey::new(namespace, name).as_str()));
        };
        text[..namespace.len()].copy_from_slice(namespace.as_bytes());
        text[namespace.len() + 1..].copy_from_slice(name.as_bytes());
        find(Position(text, None))
    }

    /// The position of the key with this text.
    pub(crate) fn text(text: &'a str) -> Self {
        Self(text.as_bytes(), None)
    }

    /// The position just after the key with this text.
    pub(crate) fn after(text: &'a str) -> Self {
        Self(text.as_bytes(), Some(0))
    }

    /// The position before every key.
    pub(crate) fn start() -> Self {
        Self(&[0], None)
    }

    /// The position before the first key of a namespace.
    pub(crate) fn namespace_start(namespace: &'a str) -> Self {
        Self(namespace.as_bytes(), Some(b'/'))
    }

    /// The position after the last key of a namespace: `0` is the character after `/`.
    pub(crate) fn namespace_end(namespace: &'a str) -> Self {
        Self(namespace.as_bytes(), Some(b'0'))
    }
}

impl Equivalent<ObjectKey> for Position<'_> {
    fn equivalent(&self, key: &ObjectKey) -> bool {
        self.compare(key).is_eq()
    }
}

impl Comparable<ObjectKey> for Position<'_> {
    fn compare(&self, key: &ObjectKey) -> Ordering {
        let Self(text, last) = *self;
        let key = key.0.as_bytes();
        match (last, key.split_at_checked(text.len())) {
            (Some(last), Some((head, rest))) => text.cmp(head).then_with(|| [last].iter().cmp(rest)),
            _ => text.cmp(key),
        }
    }
}

/// A borrowed resource name. `"pods"`, `"deployments.apps"` and [`GroupResource`] convert into it.
///
/// ```
/// let name = store::ResourceName::from("ingresses.networking.k8s.io");
/// assert_eq!((name.resource, name.group), ("ingresses", "networking.k8s.io"));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResourceName<'a> {
    /// The API group, `""` for the core group.
    pub group: &'a str,
    /// The resource: a kind's plural in lower case.
    pub resource: &'a str,
}

impl<'a> From<&'a str> for ResourceName<'a> {
    fn from(text: &'a str) -> Self {
        let (resource, group) = text.split_once('.').unwrap_or((text, ""));
        Self { group, resource }
    }
}

impl<'a> From<&'a String> for ResourceName<'a> {
    fn from(text: &'a String) -> Self {
        Self::from(text.as_str())
    }
}

impl<'a> From<&'a GroupResource> for ResourceName<'a> {
    fn from(resource: &'a GroupResource) -> Self {
        Self { group: &resource.group, resource: &resource.resource }
    }
}

impl From<ResourceName<'_>> for GroupResource {
    fn from(name: ResourceName<'_>) -> Self {
        GroupResource::new(name.group, name.resource)
    }
}

impl std::fmt::Display for ResourceName<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let dot = if self.group.is_empty() { "" } else { "." };
        write!(f, "{}{dot}{}", self.resource, self.group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_compares_like_its_key() {
        let places = [
            ("", "a"),
            ("", "a-b"),
            ("a", "x"),
            ("a-b", "x"),
            ("a", ""),
            ("ab", "x"),
            ("a0", "x"),
            ("a", "xy"),
            ("a", &"x".repeat(INLINE_BYTES_MAX)),
        ];
        for (namespace, name) in places {
            let key = ObjectKey::new(namespace, name);
            assert_eq!((key.namespace(), key.name()), (namespace, name));
            for (other_namespace, other_name) in places {
                let other = ObjectKey::new(other_namespace, other_name);
                let order = Position::of(namespace, name, |position| position.compare(&other));
                assert_eq!(order, key.cmp(&other), "{key} {other}");
            }
        }
    }

    #[test]
    fn a_namespace_spans_its_own_keys_only() {
        for (namespace, inside) in [("a", true), ("a-b", false), ("a.b", false), ("a0", false), ("ab", false)]
        {
            let key = ObjectKey::new(namespace, "x");
            let after_start = Position::namespace_start("a").compare(&key).is_le();
            let before_end = Position::namespace_end("a").compare(&key).is_gt();
            assert_eq!(after_start && before_end, inside, "{key}");
        }
    }
}
