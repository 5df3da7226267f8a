//! ConfigMaps, Secrets and ServiceAccounts.
//!
//! Upstream: `ValidateConfigMap` and `ValidateSecret` of `pkg/apis/core/validation`, `pkg/registry/core/secret`.

use super::path::{ErrorList, PathRef};
use super::rules;
use super::strategy::Strategy;
use crate::decode::base64;
use crate::edit::each;
use crate::field_error::FieldError;
use object::{ObjectExt, QuantityError, Time, Value, json, value};

/// The maximum total size of all values.
const BYTES_MAX: usize = 1024 * 1024;
/// The message for a change to an immutable ConfigMap or Secret.
const FROZEN: &str = "field is immutable when `immutable` is set";
const DATA: PathRef<'static> = PathRef::root("data");

pub(super) struct ConfigMap;

impl Strategy for ConfigMap {
    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let texts = &object["data"];
        let binary = &object["binaryData"];
        let binary_at = PathRef::root("binaryData");
        let mut bytes = 0;
        for (key, text) in texts.entries() {
            let at = DATA.key(key.as_str());
            let key = key.as_str();
            at.messages(errors, key, rules::config_key_errors(key));
            if binary.get(key).is_some() {
                at.invalid(errors, key, "duplicate of key present in binaryData");
            }
            bytes += text.str().len();
        }
        for (key, text) in binary.entries() {
            let key = key.as_str();
            binary_at.key(key).messages(errors, key, rules::config_key_errors(key));
            bytes += base64::length(text.str());
        }
        if bytes > BYTES_MAX {
            errors.push(FieldError::too_long(&PathRef::root(""), BYTES_MAX));
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        frozen(new, old, &["data", "binaryData"], errors);
        if !new["data"].same(&old["data"]) || !new["binaryData"].same(&old["binaryData"]) {
            self.validate(new, errors);
        }
    }
}

fn frozen(new: &Value, old: &Value, maps: &[&str], errors: &mut ErrorList) {
    if !old["immutable"].bool() {
        return;
    }
    if !new["immutable"].bool() {
        PathRef::root("immutable").forbidden(errors, FROZEN);
    }
    for map in maps.iter().filter(|map| new[**map] != old[**map]) {
        PathRef::root(map).forbidden(errors, FROZEN);
    }
}

pub(super) struct Secret;

impl Strategy for Secret {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        if object["type"].is_empty() {
            object.set(&["type"], "Opaque");
        }
        if let Some(texts) = object.remove(&["stringData"]) {
            for (key, text) in texts.entries() {
                object.set(&["data", key.as_str()], base64::encode(text.str().as_bytes()));
            }
        }
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let data = &object["data"];
        for (key, _) in data.entries() {
            let key = key.as_str();
            DATA.key(key).messages(errors, key, rules::config_key_errors(key));
        }
        if data.entries().map(|(_, text)| base64::length(text.str())).sum::<usize>() > BYTES_MAX {
            errors.push(FieldError::too_long(&DATA, BYTES_MAX));
        }
        let lacks = |key: &str| data.get(key).is_none();
        let required = |keys: &[&str], errors: &mut ErrorList| {
            for key in keys {
                DATA.key(key).required(errors, "");
            }
        };
        match object["type"].str() {
            "kubernetes.io/service-account-token" => {
                let owner = "kubernetes.io/service-account.name";
                if object.annotation(owner).unwrap_or("").is_empty() {
                    PathRef::root("metadata").field("annotations").key(owner).required(errors, "");
                }
            }
            "kubernetes.io/dockercfg" => docker(data, ".dockercfg", errors),
            "kubernetes.io/dockerconfigjson" => docker(data, ".dockerconfigjson", errors),
            "kubernetes.io/basic-auth" if lacks("username") && lacks("password") => {
                required(&["username", "password"], errors);
            }
            "kubernetes.io/ssh-auth" if data["ssh-privatekey"].is_empty() => {
                required(&["ssh-privatekey"], errors);
            }
            "kubernetes.io/tls" => {
                for key in ["tls.crt", "tls.key"].into_iter().filter(|key| lacks(key)) {
                    required(&[key], errors);
                }
            }
            _ => {}
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        rules::unchanged(&new["type"], &old["type"], &PathRef::root("type"), errors);
        frozen(new, old, &["data"], errors);
        if !new.same(old) {
            self.validate(new, errors);
        }
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        if new["type"] == "kubernetes.io/tls" {
            let certificate = base64::decode(new["data"]["tls.crt"].str()).unwrap_or_default();
            let key = &new["data"]["tls.key"];
            warnings.extend(key_pair_error(&certificate, &base64::decode(key.str()).unwrap_or_default()));
        }
    }
}

fn docker(data: &Value, key: &str, errors: &mut ErrorList) {
    let at = DATA.key(key);
    match data[key].as_str() {
        None => at.required(errors, ""),
        Some(text) => {
            if let Some(detail) = json_error(&base64::decode(text).unwrap_or_default()) {
                at.invalid(errors, "<secret contents redacted>", &detail);
            }
        }
    }
}

/// Returns Go's error for a string that is not a JSON object.
fn json_error(text: &[u8]) -> Option<String> {
    let first = text.iter().copied().find(|byte| !byte.is_ascii_whitespace());
    match json::parse(text) {
        Ok(Value::Map(_) | Value::Null) => None,
        Ok(other) => {
            let kind = match other {
                Value::List(_) => "array",
                Value::Str(_) => "string",
                Value::Bool(_) => "bool",
                _ => "number",
            };
            Some(format!("json: cannot unmarshal {kind} into Go value of type map[string]interface {{}}"))
        }
        Err(_) => match first {
            Some(byte) if !b"{[\"-0123456789tfn".contains(&byte) => {
                Some(format!("invalid character {:?} looking for beginning of value", char::from(byte)))
            }
            _ => Some("unexpected end of JSON input".to_owned()),
        },
    }
}

/// Returns why a certificate and key are not a valid pair, judging only by their PEM blocks.
///
/// Upstream: `X509KeyPair` of Go's `crypto/tls`.
fn key_pair_error(certificate: &[u8], key: &[u8]) -> Option<String> {
    let blocks = |text: &[u8]| -> Vec<String> {
        let text = String::from_utf8_lossy(text);
        let labels = text.lines().filter_map(|line| line.strip_prefix("-----BEGIN ")?.strip_suffix("-----"));
        let whole = labels.filter(|label| text.contains(&format!("-----END {label}-----")));
        whole.map(str::to_owned).collect()
    };
    let is_key = |label: &String| label == "PRIVATE KEY" || label.ends_with(" PRIVATE KEY");
    let certificates = blocks(certificate);
    let keys = blocks(key);
    let listed = |labels: &[String]| format!("[{}]", labels.join(" "));
    let has_certificate = certificates.iter().any(|label| label == "CERTIFICATE");
    let detail = if certificates.is_empty() {
        "failed to find any PEM data in certificate input".to_owned()
    } else if !has_certificate && certificates.len() == 1 && is_key(&certificates[0]) {
        "failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been \
         switched"
            .to_owned()
    } else if !has_certificate {
        let found = listed(&certificates);
        format!(
            "failed to find \"CERTIFICATE\" PEM block in certificate input after skipping PEM blocks of the following \
             types: {found}"
        )
    } else if keys.is_empty() {
        "failed to find any PEM data in key input".to_owned()
    } else if keys.iter().any(is_key) {
        return None;
    } else if keys == ["CERTIFICATE"] {
        "found a certificate rather than a key in the PEM for the private key".to_owned()
    } else {
        let found = listed(&keys);
        format!(
            "failed to find PEM block with type ending in \"PRIVATE KEY\" in key input after skipping PEM blocks of \
             the following types: {found}"
        )
    };
    Some(format!("tls: {detail}"))
}

pub(super) struct ServiceAccount;

/// The deprecated annotation that restricts which Secrets pods may mount.
const MOUNTABLE: &str = "kubernetes.io/enforce-mountable-secrets";

impl Strategy for ServiceAccount {
    fn prepare_create(&self, object: &mut Value, _: Time) {
        keep_names(object);
    }

    fn prepare_update(&self, new: &mut Value, _: &Value) {
        keep_names(new);
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        if new.annotation(MOUNTABLE).is_some() && old.is_none_or(|old| old.annotation(MOUNTABLE).is_none()) {
            warnings.push(format!(
                "metadata.annotations[{MOUNTABLE}]: deprecated in v1.32+; prefer separate namespaces to isolate access \
                 to mounted secrets"
            ));
        }
    }
}

/// Reduces Secret references to their names.
fn keep_names(account: &mut Value) {
    if account["secrets"].items().iter().any(|secret| secret.entries().count() > 1) {
        each(account, &["secrets"], |secret| *secret = value!({"name": &secret["name"]}));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_and_keys_are_distinguished() {
        let frame = |label: &str| format!("-----BEGIN {label}-----\nAAAA\n-----END {label}-----\n");
        let check = |certificate: &str, key: &str, expected: Option<&str>| {
            let found = key_pair_error(certificate.as_bytes(), key.as_bytes());
            assert_eq!(found.as_deref(), expected, "{certificate} {key}");
        };
        check("x", "y", Some("tls: failed to find any PEM data in certificate input"));
        check(&frame("CERTIFICATE"), "y", Some("tls: failed to find any PEM data in key input"));
        check(&frame("CERTIFICATE"), &frame("EC PRIVATE KEY"), None);
        let detail = "tls: found a certificate rather than a key in the PEM for the private key";
        check(&frame("CERTIFICATE"), &frame("CERTIFICATE"), Some(detail));
    }

    #[test]
    fn errors_for_non_object_json_match_go() {
        assert_eq!(json_error(b"{\"auths\": {}}"), None);
        let check = |text: &str, expected: &str| {
            assert_eq!(json_error(text.as_bytes()).as_deref(), Some(expected), "{text}");
        };
        check("", "unexpected end of JSON input");
        check("x", "invalid character 'x' looking for beginning of value");
        check("[]", "json: cannot unmarshal array into Go value of type map[string]interface {}");
    }
}
