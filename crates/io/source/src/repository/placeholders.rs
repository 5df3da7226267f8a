//! Placeholders for values that SOPS has encrypted, or that exist only in the cluster.

use base64ct::{Base64, Encoding};
use object::{ObjectExt, Value, value, yaml};

/// The start of every placeholder. A placeholder is valid as a name, a label and a host.
pub const UNKNOWN_VALUE: &str = "unknown-value-";

const ENCRYPTED: &str = "ENC[AES256_GCM,";

/// Returns a placeholder that is the same for the same seed.
pub(super) fn placeholder(seed: &str) -> String {
    format!("{UNKNOWN_VALUE}{:06}", object::fnv::digest(seed.as_bytes()) % 1_000_000)
}

/// Returns whether an object contains a placeholder, so that it may be invalid through no fault of its source.
pub fn has_unknown_value(value: &Value) -> bool {
    let is_encoded = |field: &Value| decoded(field).is_some_and(|text| text.contains(UNKNOWN_VALUE));

    value.str().contains(UNKNOWN_VALUE)
        || value.items().iter().any(has_unknown_value)
        || value
            .entries()
            .any(|(key, field)| key.as_str().contains(UNKNOWN_VALUE) || has_unknown_value(field))
        || value.kind() == "Secret" && value["data"].entries().any(|(_, field)| is_encoded(field))
}

pub(super) fn decoded(field: &Value) -> Option<String> {
    String::from_utf8(object::base64::decode(field.str())?).ok()
}

/// Removes the metadata of SOPS from a document, and replaces each encrypted value by a placeholder that changes with it.
pub fn replace_encrypted(document: &mut Value) {
    if document["sops"].as_map().is_none() {
        return;
    }
    document.remove(&["sops"]);

    let encoded_field = if document.kind() == "Secret" { "data" } else { "binaryData" };
    let fields = document.entries().map(|(key, field)| {
        (key.clone(), with_placeholders(key.as_str(), field, key.as_str() == encoded_field))
    });
    *document = fields.collect();
}

fn with_placeholders(key: &str, value: &Value, is_base64: bool) -> Value {
    match value {
        Value::List(items) => items.iter().map(|item| with_placeholders(key, item, is_base64)).collect(),
        Value::Map(fields) => fields
            .iter()
            .map(|(key, field)| (key.clone(), with_placeholders(key.as_str(), field, is_base64)))
            .collect(),
        _ if value.str().starts_with("ENC[") => {
            let mut text = placeholder(value.str());
            // The API server parses these two.
            if matches!(key, ".dockerconfigjson" | ".dockercfg") {
                text = value!({"encrypted": text}).to_string();
            }
            Value::from(if is_base64 { Base64::encode_string(text.as_bytes()) } else { text })
        }
        _ => value.clone(),
    }
}

/// Like [`replace_encrypted`] for a whole file in YAML, JSON or dotenv format. Returns `None` if it is not encrypted.
pub(super) fn replace_in_file(text: &str) -> Option<String> {
    if !text.contains(ENCRYPTED) {
        return None;
    }

    if text.lines().any(|line| line.starts_with("sops_mac=")) {
        let lines =
            text.lines().filter(|line| !line.starts_with("sops_")).map(|line| match line.split_once('=') {
                Some((key, value)) if value.starts_with(ENCRYPTED) => {
                    format!("{key}={}\n", placeholder(value))
                }
                _ => format!("{line}\n"),
            });
        return Some(lines.collect());
    }

    let mut documents =
        yaml::parse_all(text).ok().filter(|all| all.iter().any(|it| it.get("sops").is_some()))?;
    documents.iter_mut().for_each(replace_encrypted);
    Some(yaml::to_string_all(&documents))
}
