//! The record of what could not be read.

use object::{GroupResource, Text};
use std::collections::BTreeSet;
use store::ResourceName;

/// Something that could not be read: of it, nothing can be said.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("{resource}{} could not be read: {reason}", in_namespace(.namespace.as_deref()))]
pub struct Unread {
    /// The resource.
    pub resource: GroupResource,
    /// The namespace in which it could not be read; without one, nowhere.
    pub namespace: Option<Text>,
    /// Why, in the words of whoever refused.
    pub reason: Text,
    /// Whether nobody refused anything: files hold only what somebody put into them.
    pub is_not_given: bool,
    /// Namespaces of which it was given whole all the same.
    pub given_in: BTreeSet<Text>,
}

impl Unread {
    /// Makes a record; without a namespace the resource could not be read anywhere.
    pub fn new<'a>(resource: impl Into<ResourceName<'a>>, namespace: Option<&str>, reason: &str) -> Self {
        let (resource, namespace) = (resource.into().into(), namespace.map(Text::from));
        Self { resource, namespace, reason: reason.into(), is_not_given: false, given_in: BTreeSet::new() }
    }

    /// Makes a record of a resource of which files held nothing, or not all, but for some namespaces.
    pub fn not_given<'a>(
        resource: impl Into<ResourceName<'a>>,
        reason: &str,
        given_in: BTreeSet<Text>,
    ) -> Self {
        Self { is_not_given: true, given_in, ..Self::new(resource, None, reason) }
    }

    /// Tells whether it leaves something unknown of a namespace.
    pub(crate) fn concerns(&self, namespace: &str) -> bool {
        self.namespace.as_deref().is_none_or(|unread| unread == namespace)
            && !self.given_in.contains(namespace)
    }
}

fn in_namespace(namespace: Option<&str>) -> String {
    namespace.map(|namespace| format!(" in namespace {namespace}")).unwrap_or_default()
}
