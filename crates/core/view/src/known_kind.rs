//! The names and the scope of a kind.

use object::{GroupResource, Text, Value};

/// A kind as API discovery, a CRD or its objects describe it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownKind {
    pub resource: GroupResource,
    pub kind: Text,
    /// The singular and the short names.
    pub aliases: Vec<Text>,
    /// `None` if only objects are known, because a manifest may omit its namespace.
    pub is_namespaced: Option<bool>,
}

impl KnownKind {
    /// Returns the kind that a CRD defines.
    pub fn of_crd(crd: &Value) -> Self {
        let spec = &crd["spec"];
        let names = &spec["names"];
        let aliases = names["shortNames"].items().iter().chain([&names["singular"]]);

        Self {
            resource: GroupResource::new(spec["group"].str(), names["plural"].str()),
            kind: names["kind"].str().into(),
            aliases: aliases.filter_map(Value::as_text).cloned().collect(),
            is_namespaced: spec["scope"].as_str().map(|scope| scope == "Namespaced"),
        }
    }

    /// Returns whether kubectl would take `NAME.GROUP` for this kind.
    pub fn is_called(&self, group: &str, name: &str) -> bool {
        let mut names = [&self.kind, &self.resource.resource].into_iter().chain(&self.aliases);
        *self.resource.group == *group && names.any(|own| own.eq_ignore_ascii_case(name))
    }
}
