//! Which fields of an object are sensitive. Masking a tree and learning its secrets both use this definition.

use crate::clients::CLIENTS;
use crate::names::{is_secret_field, suggests_secret};
use object::Value;

/// The maps whose keys users choose, like the names of variables.
const VARIABLE_MAPS: [&str; 4] = ["data", "binaryData", "stringData", "env"];

/// The name under which a value stands.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Field<'a> {
    pub(crate) name: &'a str,
    /// Whether it names a variable, a flag or a key of a ConfigMap, instead of a field of an API.
    pub(crate) is_variable: bool,
}

impl<'a> Field<'a> {
    /// The field of a value that is secret whatever its name.
    pub(crate) const SECRET: Self = Self::variable("secret");

    pub(crate) const fn named(name: &'a str) -> Self {
        Self { name, is_variable: false }
    }

    pub(crate) const fn variable(name: &'a str) -> Self {
        Self { name, is_variable: true }
    }

    pub(crate) fn is_sensitive(self) -> bool {
        if self.is_variable { suggests_secret(self.name) } else { is_secret_field(self.name) }
    }

    /// Returns the field of an entry of `map`, which stands in this field.
    pub(crate) fn entry(self, map: &'a Value, key: &'a str) -> Self {
        match key {
            "value" if self.is_sensitive() => self,
            // Variables, HTTP headers and parameters are pairs of a name and a value.
            "value" => Self::variable(map["name"].str()),
            _ => Self { name: key, is_variable: VARIABLE_MAPS.contains(&self.name) },
        }
    }

    /// Returns the field of an item of the list that stands in this field.
    pub(crate) fn item(self, items: &'a [Value], at: usize) -> Self {
        let flag = at.checked_sub(1).map_or("", |before| items[before].str());
        let follows_flag = flag.starts_with('-') && !flag.contains('=') && !items[at].str().starts_with('-');

        if follows_flag && suggests_secret(flag) {
            Self::variable(flag)
        } else if CLIENTS.iter().any(|client| client.has_password(items, at)) {
            Self::SECRET
        } else if VARIABLE_MAPS.contains(&self.name) {
            // The keys of these items belong to an API, like `secretKey` in the `data` of an ExternalSecret.
            Self::default()
        } else {
            self
        }
    }
}
