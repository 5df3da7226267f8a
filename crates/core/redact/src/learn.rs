//! Registers the secrets, hidden values and names in Kubernetes objects, so that they are recognized if a message repeats them.

use crate::field::Field;
use crate::names::{
    is_reference, is_secret_field, is_switch, looks_like_name, mentions_secret, names_credential,
    suggests_secret,
};
use crate::{hidden, patterns, public, register};
use base64ct::{Base64, Encoding};
use object::{ObjectExt, Value, json};
use std::collections::BTreeMap;

/// A shorter value occurs in other text by chance.
const LEARNED_BYTES_MIN: usize = 6;
/// A longer value is a file, which no message repeats whole.
const LEARNED_BYTES_MAX: usize = 2048;
/// The keys that operators put beside a password in a Secret.
const PUBLIC_KEYS: [&str; 12] = [
    "ca.crt",
    "tls.crt",
    "namespace",
    "name",
    "type",
    "user",
    "username",
    "host",
    "port",
    "database",
    "dbname",
    "region",
];
/// These fields are large, and describe other fields.
const DESCRIPTIONS: [&str; 2] = ["managedFields", "openAPIV3Schema"];

/// Registers an object's names and hidden values, and its secrets, which may also be inside JSON and configuration files.
pub fn learn(object: &Value) {
    learn_tree(object, Field::default(), &Value::Null);
}

/// Like [`learn`] for each object. Most of a large cluster is pods, which share most of their fields with the one before.
pub fn learn_all<'a>(objects: impl Iterator<Item = &'a Value>) {
    let mut last_of_kind = BTreeMap::new();

    for object in objects {
        let previous = last_of_kind.insert(object.kind(), object).unwrap_or(&Value::Null);
        learn_tree(object, Field::default(), previous);
    }
}

/// Like [`learn`] for Helm values, in which every field is free-form.
pub fn learn_values(values: &Value) {
    learn_tree(values, Field::VALUES, &Value::Null);
}

/// Registers the value of a parameter if its name suggests a secret. Unlike a value from a cluster, it may be a plain word.
pub fn learn_parameter(name: &str, value: &str) {
    // Parameters such as `key` and `secret` usually say where the credential is.
    let may_be_name = !is_secret_field(name) && looks_like_name(value);

    if suggests_secret(name) && !may_be_name && !is_switch(value) {
        register(value);
    }
}

/// Registers the value of a variable if its name suggests a secret, and any credentials within it.
pub fn learn_variable(name: &str, value: &str) {
    learn_text(value, Field::variable(name));
}

/// Skips what a value shares with `learned`, a value whose secrets have been registered under the same field.
fn learn_tree(value: &Value, field: Field<'_>, learned: &Value) {
    if value.same(learned) {
        return;
    }
    if let Some(text) = value.as_str() {
        if field.holds_name() {
            public::add_name(text);
        } else if field.is_free_form() {
            hidden::learn(text, field);
        }
        return learn_text(text, field);
    }

    // An equal child can be sensitive only here, because its field depends on its siblings.
    let items = value.items();
    for (at, item) in items.iter().enumerate() {
        let own = field.item(items, at);
        let before = learned.items().get(at).filter(|_| own == field.item(learned.items(), at));
        learn_tree(item, own, before.unwrap_or(&Value::Null));
    }

    let kind = value.kind();
    let learned = if learned.kind() == kind { learned } else { &Value::Null };

    for (key, child) in value.entries() {
        match (kind, key.as_str()) {
            ("Secret", "data" | "stringData") if value["type"] == "helm.sh/release.v1" => {}
            ("Secret", map @ ("data" | "stringData")) => learn_secret_data(child, map == "data"),
            // It is half of a large cluster's bytes, and has no field for a secret.
            ("Pod", "status") => {}
            _ if child.as_str().is_none() && !matches!(child, Value::Map(_) | Value::List(_)) => {}
            (_, key) if DESCRIPTIONS.contains(&key) => {}
            (_, key) => {
                let own = field.entry(value, key);
                let before = learned.get(key).filter(|_| own == field.entry(learned, key));
                learn_tree(child, own, before.unwrap_or(&Value::Null));
            }
        }
    }
}

fn learn_secret_data(data: &Value, is_encoded: bool) {
    for (_, value) in data.entries().filter(|(key, _)| !PUBLIC_KEYS.contains(&key.as_str())) {
        if is_encoded {
            let decoded = Base64::decode_vec(value.str()).unwrap_or_default();
            learn_text(&String::from_utf8_lossy(&decoded), Field::SECRET);
        } else {
            learn_text(value.str(), Field::SECRET);
        }
    }
}

fn learn_text(text: &str, field: Field<'_>) {
    let text = text.trim();
    if text.len() < LEARNED_BYTES_MIN {
        return;
    }
    if field.is_sensitive() {
        learn_value(text, field);
    }

    // The patterns are slow for the millions of plain values in a large cluster.
    if !text.trim_end_matches('=').contains(['=', ':', '>', ' ']) || !mentions_secret(text) {
        return;
    }

    if text.starts_with(['{', '['])
        && let Ok(embedded) = json::parse(text.as_bytes())
    {
        // The names in a configuration file are not those of objects.
        let root = if embedded.kind().is_empty() { Field::VALUES } else { Field::default() };
        return learn_tree(&embedded, root, &Value::Null);
    }

    // In a command line or a connection string, every name is that of a variable.
    let is_variable = (field.is_variable || matches!(field.name, "args" | "command")) && !text.contains('\n');
    let mut rest = text;
    while !rest.is_empty() {
        let mut lines = rest.split_inclusive('\n').map(str::len);
        let line = lines.next().unwrap_or(rest.len());

        // In YAML, the value of a variable follows on the next line.
        if mentions_secret(&rest[..line]) {
            let both = &rest[..line + lines.next().unwrap_or(0)];
            for found in patterns::find(both).into_iter().filter(|found| found.is_certain) {
                let field = found.name.map_or(Field::SECRET, |name| Field { name, is_variable, ..field });
                learn_value(both[found.range].trim_matches(['"', '\'', '\\']), field);
            }
        }
        rest = &rest[line..];
    }
}

/// Registers the value of a sensitive field, unless findings would become unreadable without that text.
fn learn_value(value: &str, field: Field<'_>) {
    // Fields such as `existingSecret` and `secretKey` usually name an object or one of its keys.
    let may_be_name = value.starts_with('/') || !(field.is_variable || names_credential(field.name));
    if is_distinctive(value) && !(may_be_name && looks_like_name(value)) {
        register(value);
    }
}

/// Returns whether a value is unlikely to occur in other text by chance, as `password`, `admin` and `5432` do.
fn is_distinctive(value: &str) -> bool {
    let is_word = value.len() <= 10 && value.bytes().all(|byte| byte.is_ascii_lowercase());
    let is_number = value.len() <= 8 && value.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    (LEARNED_BYTES_MIN..=LEARNED_BYTES_MAX).contains(&value.len())
        && !(is_word || is_number || is_reference(value) || value.contains('\n'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;
    use proptest::prelude::*;

    const NAMES: [&str; 12] = [
        "password",
        "apiKey",
        "clientSecret",
        "secretAccessKey",
        "DB_PASSWORD",
        "AWS_SECRET_ACCESS_KEY",
        "X-Api-Key",
        "api-token",
        "db.pass",
        "sharedSecret",
        "credentials",
        "private_key",
    ];

    /// Returns the ways in which an object can hold a named value.
    fn places(name: &str, secret: &str) -> Vec<Value> {
        let pair = value!({"name": name, "value": secret});
        let file = |text: String| value!({"kind": "ConfigMap", "data": {"settings": text}});
        let annotation = format!("example.com/{name}");
        let annotation = annotation.as_str();
        let flag = format!("--{name}");
        let embedded = json::to_string(&value!({"spec": {"env": [pair.clone()]}}));

        vec![
            value!({"kind": "Spindle", "spec": {name: secret}}),
            value!({"kind": "Spindle", "status": {"users": [{"login": {name: secret}}]}}),
            value!({"kind": "Spindle", "spec": {name: {"value": secret}}}),
            value!({"kind": "Spindle", "spec": {"workers": {"env": [pair.clone()]}}}),
            value!({"kind": "Pod", "spec": {"containers": [{"readinessProbe": {"httpGet": {"httpHeaders": [pair]}}}]}}),
            value!({"kind": "Pod", "spec": {"containers": [{"args": [flag.as_str(), secret]}]}}),
            value!({"kind": "Pod", "spec": {"containers": [{"args": [format!("{flag}={secret}")]}]}}),
            value!({"kind": "Service", "metadata": {"annotations": {annotation: secret}}}),
            value!({"kind": "Service", "metadata": {"annotations": {"original": embedded.as_str()}}}),
            value!({"kind": "Event", "message": format!("patch: Invalid value: {embedded:?}: rejected")}),
            value!({"kind": "Secret", "data": {"any": Base64::encode_string(secret.as_bytes())}}),
            value!({"kind": "ConfigMap", "data": {name: secret}}),
            file(format!("{}db:\n  {name}: {secret}\n  port: 1\n", "# padding\n".repeat(300))),
            file(format!("[db]\r\n{name} = \"{secret}\"  # rotated\r\n")),
            file(format!("env:\n- name: {name}\n  value: {secret}\n")),
            file(format!("<db>\n<{name}>{secret}</{name}>\n</db>")),
            file(json::to_string(&value!({"db": {name: secret}}))),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 1000, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn a_sensitive_value_is_masked_wherever_it_was_found(
            name in prop::sample::select(&NAMES[..]),
            // Base64, which can start with a slash; hexadecimal; and a token with a prefix.
            secret in "/?[A-Z][0-9][a-z][A-Za-z0-9+/]{9,40}={0,2}|[0-9][a-f][0-9a-f]{30}|sk_live_[A-Z][0-9][a-z][A-Za-z0-9]{12}",
            place in any::<prop::sample::Index>(),
        ) {
            let places = places(name, &secret);
            let object = place.get(&places);

            learn(object);

            prop_assert_eq!(crate::text(&format!("got {secret} instead")), "got ***** instead", "{}", object);
        }
    }

    #[test]
    fn learned_values_are_masked_unless_they_are_ordinary_words() {
        learn(
            &value!({"kind": "Secret", "stringData": {"a": "l34rned-one", "b": "password", "user": "shop-owner"}}),
        );
        let env = value!([{"name": "TOKEN", "value": "l34rned-two"}, {"name": "DB", "value": "pg://a:l34rned-three@db"}]);
        learn(
            &value!({"kind": "Deployment", "spec": {"template": {"spec": {"containers": [{"env": env}]}}}}),
        );
        let shown = crate::text("shop-owner: wrong password l34rned-one l34rned-two l34rned-three");
        assert_eq!(shown, "shop-owner: wrong password ***** ***** *****");
    }

    #[test]
    fn the_names_of_secrets_keys_and_files_stay_visible() {
        learn(&value!({"kind": "Spindle", "spec": {
            "existingSecret": "orders-login-7h2k9m5t8f",
            "passwordKey": "adminPassword",
            "clientSecret": "only-plain-words",
            "data": [{"secretKey": "ORDERS_ACCESS_KEY"}],
            "env": [{"name": "TLS_KEY", "value": "/etc/certificates/tls.key"}],
        }}));

        let names =
            "orders-login-7h2k9m5t8f has no adminPassword or ORDERS_ACCESS_KEY for /etc/certificates/tls.key";
        assert_eq!(crate::text(names), names);
        assert_eq!(crate::text("only-plain-words"), crate::MASK);
    }

    #[test]
    fn a_secret_is_learned_from_a_pod_that_differs_from_the_one_before() {
        let passwords = ["Zk3vQ9xLp2first", "Wm7tR4yNc8second"];
        let pods = passwords.map(|password| {
            let container = value!({"env": [{"name": "DB_PASSWORD", "value": password}]});
            value!({"kind": "Pod", "spec": {"containers": [container]}})
        });
        learn_all(pods.iter());

        for password in passwords {
            assert!(!crate::text(&format!("cannot use {password} here")).contains(password));
        }
    }

    #[test]
    fn a_value_is_learned_although_the_pod_before_has_it_under_a_harmless_name() {
        let secrets = ["Hq5nB8wZd3variable", "Jt2cV6xMa9argument"];
        let pods = [("BUILD", "--build"), ("DB_PASSWORD", "--password")].map(|(variable, flag)| {
            let container =
                value!({"env": [{"name": variable, "value": secrets[0]}], "args": [flag, secrets[1]]});
            value!({"kind": "Pod", "spec": {"containers": [container]}})
        });
        learn_all(pods.iter());

        assert_eq!(secrets.map(crate::text), [crate::MASK; 2]);
    }
}
