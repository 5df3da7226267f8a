//! Which fields of an object are free-form, and which are sensitive. Masking a tree and learning its values both use this.

use crate::clients::CLIENTS;
use crate::names::{is_secret_field, looks_like_name, suggests_secret};
use object::{ObjectExt, Value};

/// The maps whose keys users choose, like the names of variables.
const VARIABLE_MAPS: [&str; 4] = ["data", "binaryData", "stringData", "env"];
/// The name of the items, if one of those is a list.
const ITEM: &str = "item";

/// The fields of Kubernetes's own kinds that pass users' text on to a program. The `value` beside a `name` does so too.
pub(crate) const FREE_FORM: [&str; 12] = [
    "annotations",
    "args",
    "binaryData",
    "command",
    "data",
    "mountOptions",
    "options",
    "parameters",
    "repository",
    "stringData",
    "url",
    "volumeAttributes",
];
/// The maps of labels. They select objects, so their values are names, even in a custom resource.
const LABELS: [&str; 3] = ["labels", "matchLabels", "nodeSelector"];
/// The fields whose values name something, besides those that end with `Name`.
const NAMING: [&str; 10] =
    ["name", "namespace", "kind", "uid", "image", "host", "key", "driver", "providerID", "volumeHandle"];

/// What a field's place in an object says about its value.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Content {
    /// An API defines its meaning, or a controller reports it in a status.
    #[default]
    Defined,
    Label,
    /// It may be anything.
    FreeForm,
}

/// The name under which a value stands.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Field<'a> {
    pub(crate) name: &'a str,
    /// Whether it names a variable, a flag or a key of a ConfigMap, instead of a field of an API.
    pub(crate) is_variable: bool,
    pub(crate) content: Content,
}

impl<'a> Field<'a> {
    /// The field of a value that is secret whatever its name.
    pub(crate) const SECRET: Self = Self::variable("secret");

    /// The root of a tree in which everything is free-form, such as Helm values.
    pub(crate) const VALUES: Self = Self { name: "values", is_variable: false, content: Content::FreeForm };

    pub(crate) const fn variable(name: &'a str) -> Self {
        Self { name, is_variable: true, content: Content::FreeForm }
    }

    pub(crate) fn is_free_form(self) -> bool {
        self.content == Content::FreeForm
    }

    pub(crate) fn is_argument(self) -> bool {
        matches!(self.name, "args" | "command") || self.name.ends_with("Args")
    }

    pub(crate) fn holds_name(self) -> bool {
        match self.content {
            Content::Defined => NAMING.contains(&self.name) || self.name.ends_with("Name"),
            Content::Label => true,
            Content::FreeForm => false,
        }
    }

    pub(crate) fn is_sensitive(self) -> bool {
        if self.is_variable { suggests_secret(self.name) } else { is_secret_field(self.name) }
    }

    /// Returns the field of an entry of `map`, which stands in this field.
    pub(crate) fn entry(self, map: &'a Value, key: &'a str) -> Self {
        match key {
            "value" if self.is_sensitive() => self,
            // Variables, HTTP headers and parameters are pairs of a name and a value.
            "value" if map.get("name").is_some() || self.name == ITEM => Self::variable(map["name"].str()),
            _ => Self {
                name: key,
                is_variable: VARIABLE_MAPS.contains(&self.name),
                content: self.content_of(map, key),
            },
        }
    }

    fn content_of(self, map: &Value, key: &str) -> Content {
        let is_root = self == Self::default();

        match key {
            _ if self.content == Content::Label => Content::Label,
            _ if LABELS.contains(&key) && map[key].as_map().is_some() => Content::Label,
            "apiVersion" | "kind" | "metadata" | "status" if is_root => Content::Defined,
            "path" if map[key].str().contains('?') => Content::FreeForm,
            // It is a pod template.
            "data" if is_root && map.kind() == "ControllerRevision" => Content::Defined,
            _ if FREE_FORM.contains(&key) || is_root && is_custom_resource(map) => Content::FreeForm,
            _ => self.content,
        }
    }

    /// Returns the field of an item of the list that stands in this field.
    pub(crate) fn item(self, items: &'a [Value], at: usize) -> Self {
        let flag = at.checked_sub(1).map_or("", |before| items[before].str());
        let name = items[at].str().split('=').next().unwrap_or_default();
        let is_flag = name.starts_with('-') && looks_like_name(name);
        let follows_flag = flag.starts_with('-') && !flag.contains('=') && !is_flag;

        if follows_flag && suggests_secret(flag) {
            Self::variable(flag)
        } else if CLIENTS.iter().any(|client| client.has_password(items, at)) {
            Self::SECRET
        } else if VARIABLE_MAPS.contains(&self.name) {
            // The keys of these items belong to an API, like `secretKey` in the `data` of an ExternalSecret.
            Self { name: ITEM, is_variable: false, ..self }
        } else {
            self
        }
    }
}

/// The groups below `k8s.io` are reserved for APIs that the Kubernetes project has reviewed (KEP-2337).
fn is_custom_resource(object: &Value) -> bool {
    let Some((group, _)) = object.api_version().split_once('/') else { return false };
    group.contains('.') && !group.ends_with(".k8s.io")
}
