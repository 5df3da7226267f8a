//! Redaction of Secrets.
//!
//! Checks need the keys of a Secret and its TLS certificate, but never its other values. So these are
//! replaced before an object reaches a view, a report or a simulation:
//!
//! - each non-empty value of `data` becomes the base64 of `redacted`, and each of `stringData` becomes
//!   `redacted`;
//! - `tls.crt` is public and is kept: always in a `kubernetes.io/tls` Secret, and in other Secrets if it is a
//!   certificate, but never if it contains a private key;
//! - on request, a value keeps a part of itself, such as the host and port of a URL, and a value that is not UTF-8 becomes
//!   the byte 0xFF;
//! - annotations are dropped unless they are known to be harmless, because kubectl, kapp, Rancher and
//!   OpenShift repeat the values there.

use base64ct::{Base64, Encoding};
use host::text::decode_base64;
use object::{Key, ObjectExt, Value};

/// The placeholder for a value of `data`: the base64 of `redacted`.
pub const REDACTED_DATA: &str = "cmVkYWN0ZWQ=";

/// The placeholder for a value of `stringData`.
pub const REDACTED_TEXT: &str = "redacted";

/// The placeholder for a value that is not UTF-8: the base64 of the byte 0xFF. Some kubelets cannot put such a value into
/// the environment (kubernetes#139132).
const REDACTED_BINARY: &str = "/w==";

const CERTIFICATE: &str = "tls.crt";
/// The annotations of a Secret that hold only names and switches.
const HARMLESS_ANNOTATIONS: [&str; 27] = [
    "argocd.argoproj.io/sync-options",
    "argocd.argoproj.io/sync-wave",
    "argocd.argoproj.io/tracking-id",
    "cert-manager.io/allow-direct-injection",
    "cert-manager.io/alt-names",
    "cert-manager.io/certificate-name",
    "cert-manager.io/common-name",
    "cert-manager.io/ip-sans",
    "cert-manager.io/issuer-group",
    "cert-manager.io/issuer-kind",
    "cert-manager.io/issuer-name",
    "cert-manager.io/uri-sans",
    "helm.sh/hook",
    "helm.sh/hook-delete-policy",
    "helm.sh/hook-weight",
    "helm.sh/resource-policy",
    "kubernetes.io/service-account.name",
    "kubernetes.io/service-account.uid",
    "meta.helm.sh/release-name",
    "meta.helm.sh/release-namespace",
    "openshift.io/token-secret.name",
    "sealedsecrets.bitnami.com/cluster-wide",
    "sealedsecrets.bitnami.com/managed",
    "sealedsecrets.bitnami.com/namespace-wide",
    "seaworthy.dev/waive",
    "service.beta.openshift.io/expiry",
    "service.beta.openshift.io/originating-service-name",
];

/// Replaces the values of a Secret, and a Helm release in a ConfigMap; any other object stays as it is.
pub fn redact(object: &mut Value) {
    if crate::helm::is_release_config_map(object) {
        object.set(&["data", "release"], REDACTED_DATA);
    }
    // A group with a dot belongs to a custom resource; any other `apiVersion` may be a mistyped `v1`.
    if object.kind() != "Secret"
        || object.api_version().split_once('/').is_some_and(|(group, _)| group.contains('.'))
    {
        return;
    }
    let is_tls = object["type"] == "kubernetes.io/tls";
    for (field, replacement) in [("data", REDACTED_DATA), ("stringData", REDACTED_TEXT)] {
        if object[field].as_map().is_none() {
            // No API server accepts this shape, and it may still be secret.
            object.remove(&[field]);
            continue;
        }
        let hidden = |(key, value): (&Key, &Value)| {
            let is_empty = value.is_null() || value.as_str() == Some("");
            let is_public = key.as_str() == CERTIFICATE && is_public(value.str(), field == "data", is_tls);
            (!is_empty && !is_public).then(|| key.as_str().to_owned())
        };
        let keys: Vec<String> = object[field].entries().filter_map(hidden).collect();
        for key in keys {
            object.set(&[field, &key], replacement);
        }
    }
    drop_annotations(object);
}

/// Reduces the value of a Secret's key to what may be known about it. `None` redacts all of it.
pub type Reduce = fn(key: &str, value: &str) -> Option<String>;

/// Does what [`redact()`] does, except that each value of a Secret keeps what `reduce` returns for it.
pub(crate) fn redact_except(object: &mut Value, reduce: Option<Reduce>) {
    let original = object.clone();
    redact(object);

    let is_opaque = original.kind() == "Secret" && !original["type"].str().starts_with("helm.sh/");
    let Some(reduce) = reduce.filter(|_| is_opaque) else { return };

    for (key, value) in original["data"].entries() {
        let kept = match decode_base64(value.str()).map(String::from_utf8) {
            Some(Ok(text)) => reduce(key.as_str(), &text).map(|kept| Base64::encode_string(kept.as_bytes())),
            // A certificate that is not PEM is a finding of its own.
            Some(Err(_)) if key.as_str() != CERTIFICATE => Some(REDACTED_BINARY.to_owned()),
            _ => None,
        };

        if let Some(kept) = kept {
            object.set(&["data", key.as_str()], kept);
        }
    }

    for (key, value) in original["stringData"].entries() {
        if let Some(kept) = reduce(key.as_str(), value.str()) {
            object.set(&["stringData", key.as_str()], kept);
        }
    }
}

/// Does what [`redact()`] does, except that a Helm release keeps its manifest, without its values and the data of its Secrets.
pub fn redact_for_copy(object: &mut Value) {
    let release = crate::helm::without_secrets(object);
    redact(object);
    if let Some(release) = release {
        object.set(&["data", "release"], release);
    }
}

fn drop_annotations(secret: &mut Value) {
    let annotations = &secret["metadata"]["annotations"];
    if !annotations.is_null() {
        let harmless = annotations.entries().filter(|(key, _)| HARMLESS_ANNOTATIONS.contains(&key.as_str()));
        let harmless: Value = harmless.map(|(key, value)| (key.clone(), value.clone())).collect();
        secret.set_or_omit(&["metadata", "annotations"], harmless);
    }
}

/// Keeps the names in these objects readable in reports, even if a Secret or a variable has one of them as its value.
pub(crate) fn keep_names_visible<'a>(objects: impl Iterator<Item = &'a Value>) {
    const FIELDS: [&str; 6] = ["claimName", "image", "name", "namespace", "secretName", "serviceAccountName"];
    fn names<'a>(value: &'a Value, known: &'a Value, found: &mut Vec<&'a str>) {
        for (key, field, known) in value.entries_unlike(known) {
            match field.as_str() {
                Some(name) if FIELDS.contains(&key.as_str()) => found.push(name),
                _ => names(field, known, found),
            }
        }
        value.items_unlike(known).for_each(|(_, item, known)| names(item, known, found));
    }

    let mut previous = &Value::Null;
    ::redact::keep_visible(objects.flat_map(move |object| {
        let mut found = vec![object.kind(), object.namespace(), object.name()];

        // Findings name what these refer to, also if it is missing.
        if matches!(object.kind(), "Pod" | "Ingress") {
            names(&object["spec"], previous, &mut found);
            previous = &object["spec"];
        }
        found
    }));
}

/// Replaces the values of a Secret in a manifest by others that an API server accepts or rejects for the same reason.
///
/// Unlike [`redact()`] it keeps types, lengths and the positions of characters that are not base64, and it also covers a
/// Secret with a misspelt `apiVersion`.
pub fn mask(object: &mut Value) {
    if object.kind() != "Secret" {
        return;
    }
    for field in ["data", "stringData"] {
        if !object[field].is_null() {
            let certificate = object[field][CERTIFICATE].clone();
            object.set(&[field], masked(&object[field], field == "data"));
            if is_public(certificate.str(), field == "data", false) {
                object.set(&[field, CERTIFICATE], certificate);
            }
        }
    }
    drop_annotations(object);
}

fn masked(value: &Value, is_base64: bool) -> Value {
    if value.as_map().is_some() {
        let mut map = value.clone();
        for (key, field) in value.entries() {
            map.set(&[key.as_str()], masked(field, is_base64));
        }
        return map;
    }
    let Some(text) = value.as_str() else {
        return match value {
            Value::Null => Value::Null,
            Value::Bool(_) => false.into(),
            Value::List(list) => list.iter().map(|item| masked(item, is_base64)).collect(),
            _ => 0.into(),
        };
    };
    // Registry credentials must be a JSON object.
    let plain = if is_base64 { decode_base64(text).unwrap_or_default() } else { text.as_bytes().to_vec() };
    if object::json::parse(&plain).is_ok_and(|json| json.as_map().is_some()) {
        return if is_base64 { "e30=" } else { "{}" }.into();
    }
    let hide = |letter: char| match letter {
        '=' | '\r' | '\n' => letter,
        'A'..='Z' | 'a'..='z' | '0'..='9' | '+' | '/' => 'A',
        _ => '*',
    };
    text.chars().map(hide).collect::<String>().into()
}

fn is_public(value: &str, is_base64: bool, is_tls: bool) -> bool {
    let text = if is_base64 { decode_base64(value).unwrap_or_default() } else { value.as_bytes().to_vec() };
    let holds = |needle: &str| text.windows(needle.len()).any(|window| window == needle.as_bytes());
    !holds("PRIVATE KEY") && (is_tls || holds("BEGIN CERTIFICATE"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    /// The base64 of "-----BEGIN CERTIFICATE-----".
    const CERT: &str = "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0t";
    /// The base64 of "-----BEGIN PRIVATE KEY-----".
    const PRIVATE: &str = "LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0t";

    fn check(kind: &str, data: Value, expected: Value) {
        let mut secret = value!({"apiVersion": "v1", "kind": "Secret", "type": kind, "data": data});
        redact(&mut secret);
        assert_eq!(secret["data"], expected);
    }

    #[test]
    fn values_are_redacted_but_keys_and_empty_values_are_kept() {
        check("Opaque", value!({"a": "c2VjcmV0", "empty": ""}), value!({"a": REDACTED_DATA, "empty": ""}));
        check("Opaque", value!({"odd": ["c2VjcmV0"]}), value!({"odd": REDACTED_DATA}));
    }

    #[test]
    fn certificates_are_kept_but_private_keys_are_redacted() {
        let tls = "kubernetes.io/tls";
        check(
            tls,
            value!({"tls.crt": CERT, "tls.key": PRIVATE}),
            value!({"tls.crt": CERT, "tls.key": REDACTED_DATA}),
        );
        // A check must be able to see that the value is not a certificate.
        check(
            tls,
            value!({"tls.crt": "bm90IGEgY2VydGlmaWNhdGU="}),
            value!({"tls.crt": "bm90IGEgY2VydGlmaWNhdGU="}),
        );
        check(tls, value!({"tls.crt": PRIVATE}), value!({"tls.crt": REDACTED_DATA}));
        check("Opaque", value!({"tls.crt": CERT}), value!({"tls.crt": CERT}));
        check("Opaque", value!({"tls.crt": "aHVudGVyMg=="}), value!({"tls.crt": REDACTED_DATA}));
    }

    #[test]
    fn a_binary_value_shows_only_that_it_is_binary() {
        let mut secret =
            value!({"apiVersion": "v1", "kind": "Secret", "data": {"key": "gIGCgw==", "word": "c2VjcmV0"}});

        redact_except(&mut secret, Some(|_, _| None));

        assert_eq!(secret["data"], value!({"key": REDACTED_BINARY, "word": REDACTED_DATA}));
    }

    #[test]
    fn copies_of_secret_values_are_redacted() {
        let mut secret = value!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": "a", "annotations": {"kapp.k14s.io/original": "hunter2", "helm.sh/hook": "test"}},
            "stringData": {"password": "hunter2"},
        });
        redact(&mut secret);
        assert_eq!(secret["stringData"]["password"], REDACTED_TEXT);
        assert_eq!(secret["metadata"]["annotations"], value!({"helm.sh/hook": "test"}));
    }
}
