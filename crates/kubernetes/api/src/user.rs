//! The authenticated identity of a request.

use object::Text;
use std::collections::BTreeMap;

/// Who sends a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// The name, such as `system:serviceaccount:shop:default`.
    pub name: Text,
    /// What tells apart users that had the same name at different times; mostly `""`.
    pub uid: Text,
    /// The groups.
    pub groups: Vec<Text>,
    /// What else the authenticator knows of the user.
    pub extra: BTreeMap<Text, Vec<Text>>,
}

impl User {
    /// Makes a user of a name in some groups.
    pub fn new(name: &str, groups: &[&str]) -> Self {
        let groups = groups.iter().map(|group| Text::from(*group)).collect();
        Self { name: name.into(), groups, ..Self::default() }
    }

    /// Gives the user of a request without credentials.
    pub fn anonymous() -> Self {
        Self::new("system:anonymous", &["system:unauthenticated"])
    }

    /// Adds the group that all have who proved who they are.
    #[must_use]
    pub fn authenticated(mut self) -> Self {
        if !self.is_in("system:authenticated") {
            self.groups.push("system:authenticated".into());
        }
        self
    }

    /// Tells whether the user is in a group.
    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|found| **found == *group)
    }

    /// Returns whether the user bypasses authorization: a member of `system:masters`, or a simulated component, which
    /// has no name.
    pub fn is_master(&self) -> bool {
        self.name.is_empty() || self.is_in("system:masters")
    }

    /// Gives namespace and name of the service account that the user is.
    pub fn service_account(&self) -> Option<(&str, &str)> {
        self.name.strip_prefix("system:serviceaccount:")?.split_once(':')
    }
}
