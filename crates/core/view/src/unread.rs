//! Resources that could not be read.

use object::{GroupResource, Text, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use store::ResourceName;

/// The field that marks a Secret or ConfigMap whose data was not read, because nothing that is being checked uses it.
pub const METADATA_ONLY: &str = "metadataOnly";

/// Returns whether an object has [`METADATA_ONLY`].
pub fn is_metadata_only(object: &Value) -> bool {
    object[METADATA_ONLY].bool()
}

/// Why objects were not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum UnreadCause {
    /// The API server responded with 403.
    Forbidden,
    /// The objects exceed one of Seaworthy's limits.
    TooLarge,
    /// The input files may omit them.
    NotInInput,
    /// Nothing that was selected needs them.
    NotRequested,
    /// They are outside the selected namespaces.
    OtherNamespace,
    /// The request failed in another way.
    #[serde(other)]
    Other,
}

/// A resource that could not be listed, so its objects are unknown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("{resource}{} could not be read: {reason}", in_namespace(.namespace.as_deref()))]
pub struct Unread {
    pub resource: GroupResource,
    /// `None` for all namespaces.
    pub namespace: Option<Text>,
    /// The error message, usually the API server's.
    pub reason: Text,
    pub cause: UnreadCause,
    /// Whether its absence is no error: the input files omit it, it was not requested, or the role is not meant to have it.
    pub is_not_given: bool,
    /// Namespaces in which the input has all objects of the resource.
    pub given_in: BTreeSet<Text>,
}

impl Unread {
    /// Records a failed list. `None` means all namespaces.
    pub fn new<'a>(resource: impl Into<ResourceName<'a>>, namespace: Option<&str>, reason: &str) -> Self {
        let resource = resource.into().into();
        let namespace = namespace.map(Text::from);
        Self {
            resource,
            namespace,
            reason: reason.into(),
            cause: UnreadCause::Other,
            is_not_given: false,
            given_in: BTreeSet::new(),
        }
    }

    /// Records a resource that the input files omit, except in some namespaces.
    pub fn not_given<'a>(
        resource: impl Into<ResourceName<'a>>,
        reason: &str,
        given_in: BTreeSet<Text>,
    ) -> Self {
        Self {
            is_not_given: true,
            given_in,
            cause: UnreadCause::NotInInput,
            ..Self::new(resource, None, reason)
        }
    }

    #[must_use]
    pub fn with_cause(self, cause: UnreadCause) -> Self {
        Self { cause, ..self }
    }

    /// Returns whether the API server denied the request.
    pub fn is_forbidden(&self) -> bool {
        self.cause == UnreadCause::Forbidden
    }

    /// Returns whether the resource is forbidden, and the checks do without it.
    pub fn is_outside_role(&self) -> bool {
        self.is_not_given && self.is_forbidden()
    }

    /// Returns whether objects in this namespace may be missing.
    pub fn concerns(&self, namespace: &str) -> bool {
        self.namespace.as_deref().is_none_or(|unread| unread == namespace)
            && !self.given_in.contains(namespace)
    }
}

impl crate::View {
    /// Explains why a view has no Nodes.
    pub fn missing_nodes(&self) -> MissingNodes {
        if self.recording().readable_in("nodes", "").is_err_and(|unread| unread.is_forbidden()) {
            MissingNodes { reason: "listing Nodes is forbidden", remedy: "use a role that may list Nodes" }
        } else {
            MissingNodes {
                reason: "the input has no Nodes",
                remedy: "add the output of `kubectl get nodes -o yaml` to the input",
            }
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct MissingNodes {
    pub reason: &'static str,
    pub remedy: &'static str,
}

fn in_namespace(namespace: Option<&str>) -> String {
    namespace.map(|namespace| format!(" in namespace {namespace}")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forbidden_nodes_are_not_called_absent() {
        let view =
            crate::View::from_objects([], object::Time::parse("2026-01-01T00:00:00Z").expect("a time"));
        assert_eq!(view.missing_nodes().reason, "the input has no Nodes");

        let view = view.with_unread(Unread::new("nodes", None, "403").with_cause(UnreadCause::Forbidden));
        assert_eq!(view.missing_nodes().reason, "listing Nodes is forbidden");
    }
}
