//! Static bearer tokens.

use api::User;
use object::Text;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TokenTable(BTreeMap<Text, User>);

impl TokenTable {
    #[must_use]
    pub fn with(mut self, token: &str, user: User) -> Self {
        self.0.insert(token.into(), user);
        self
    }

    pub fn user(&self, token: &str) -> Option<User> {
        self.0.get(token).cloned()
    }
}
