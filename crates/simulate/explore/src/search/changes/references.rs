//! Finds the ConfigMaps and Secrets that a custom resource names, and makes up objects for them.

use super::names::referenced_kind;
use super::values::{BASE64, WORD};
use object::{FieldPath, Value, value};

/// The keys of a made-up Secret whose reference names none: those of the type `kubernetes.io/basic-auth`.
const SECRET_KEYS: [&str; 2] = ["username", "password"];

/// A field that names a ConfigMap or Secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    pub field: FieldPath,
    pub kind: &'static str,
    pub name: String,
    /// The key of the data that is used, if the reference has one.
    pub key: Option<String>,
}

impl Reference {
    /// Returns an object that satisfies the reference.
    pub fn object(&self, namespace: &str) -> Value {
        let (usual, text) =
            if self.kind == "Secret" { (&SECRET_KEYS[..], BASE64) } else { (&[WORD][..], WORD) };
        let keys = self.key.as_deref().map_or(usual.to_vec(), |key| vec![key]);
        let data = keys.into_iter().fold(Value::map(), |data, key| data.with(&[key], text));

        let mut object =
            value!({"apiVersion": "v1", "kind": self.kind, "metadata": {"name": &self.name}, "data": data});
        object.set_or_omit(&["metadata", "namespace"], namespace);
        object
    }
}

/// Returns the references in the spec of an object. They are recognized by the names of their fields.
pub fn references(object: &Value) -> Vec<Reference> {
    let mut found = Vec::new();
    collect(&FieldPath::parse("spec"), "spec", &object["spec"], &mut found);
    found
}

fn collect(field: &FieldPath, name: &str, value: &Value, found: &mut Vec<Reference>) {
    let referenced = value.as_str().or(value["name"].as_str()).or(value["secretName"].as_str());
    let referenced = referenced.filter(|it| object::names::dns1123_subdomain_errors(it).is_empty());

    if let Some((kind, referenced)) = referenced_kind(name, value.as_map().is_some()).zip(referenced) {
        let key = value["key"].as_str().map(str::to_owned);
        found.push(Reference { field: field.clone(), kind, name: referenced.to_owned(), key });
        return;
    }

    for (key, member) in value.entries() {
        collect(&field.child(key.as_str()), key.as_str(), member, found);
    }
    for (at, item) in value.items().iter().enumerate() {
        collect(&field.child(&at.to_string()), name, item, found);
    }
}
