//! The authenticated identity of a request.

use object::Text;
use std::collections::BTreeMap;

/// The user who sends a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// The name, such as `system:serviceaccount:shop:default`.
    pub name: Text,
    /// Distinguishes users that had the same name at different times. Usually `""`.
    pub uid: Text,
    pub groups: Vec<Text>,
    /// Additional attributes from the authenticator.
    pub extra: BTreeMap<Text, Vec<Text>>,
}

impl User {
    pub fn new(name: &str, groups: &[&str]) -> Self {
        let groups = groups.iter().map(|group| Text::from(*group)).collect();
        Self { name: name.into(), groups, ..Self::default() }
    }

    /// Returns the user of a request without credentials.
    pub fn anonymous() -> Self {
        Self::new("system:anonymous", &["system:unauthenticated"])
    }

    /// Adds the `system:authenticated` group.
    #[must_use]
    pub fn authenticated(mut self) -> Self {
        if !self.is_in("system:authenticated") {
            self.groups.push("system:authenticated".into());
        }
        self
    }

    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|found| **found == *group)
    }

    /// Returns whether the user bypasses authorization: a member of `system:masters`, or a simulated component, which
    /// has no name.
    pub fn is_master(&self) -> bool {
        self.name.is_empty() || self.is_in("system:masters")
    }

    /// Returns the namespace and name if the user is a ServiceAccount.
    pub fn service_account(&self) -> Option<(&str, &str)> {
        self.name.strip_prefix("system:serviceaccount:")?.split_once(':')
    }
}
