//! Users, and the table of tokens by which the server knows them.

use api::User;
use object::Text;
use std::collections::BTreeMap;

/// Bearer tokens with the users that they stand for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TokenTable(BTreeMap<Text, User>);

impl TokenTable {
    /// Adds a token.
    #[must_use]
    pub fn with(mut self, token: &str, user: User) -> Self {
        self.0.insert(token.into(), user);
        self
    }

    /// Finds the user of a token.
    pub fn user(&self, token: &str) -> Option<User> {
        self.0.get(token).cloned()
    }
}
