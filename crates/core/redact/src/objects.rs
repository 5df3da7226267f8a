//! Secrets in Kubernetes objects: the values of Secrets, and of variables, arguments and keys whose names suggest one.

use crate::names::{is_reference, is_secret_field, suggests_secret};
use crate::{MASK, patterns, register};
use base64ct::{Base64, Encoding};
use object::diff::Step;
use object::{ObjectExt, Value};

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
/// The fields that lead to containers, in workloads and in scenarios.
const TO_CONTAINERS: [&str; 9] = [
    "spec",
    "template",
    "jobTemplate",
    "containers",
    "initContainers",
    "objects",
    "steps",
    "create",
    "apply",
];

/// Registers the secrets in an object, so that they are masked if a message repeats them.
pub fn learn(object: &Value) {
    match object.kind() {
        "Secret" if object["type"] != "helm.sh/release.v1" => {
            let is_secret = |(key, _): &(&object::Key, &Value)| !PUBLIC_KEYS.contains(&key.as_str());
            for (_, value) in object["data"].entries().filter(is_secret) {
                learn_value(
                    &String::from_utf8_lossy(&Base64::decode_vec(value.str()).unwrap_or_default()),
                    true,
                );
            }
            object["stringData"]
                .entries()
                .filter(is_secret)
                .for_each(|(_, value)| learn_value(value.str(), true));
        }
        "ConfigMap" => {
            for (key, value) in
                object["data"].entries().filter(|(_, value)| value.str().len() <= LEARNED_BYTES_MAX)
            {
                learn_value(value.str(), suggests_secret(key.as_str()));
            }
        }
        // A status message of an operator may repeat a password from the spec.
        _ if object.api_version().split_once('/').is_some_and(|(group, _)| group.contains('.')) => {
            learn_credentials(&object["spec"]);
        }
        _ => {}
    }

    for variable in object["env"].items() {
        learn_variable(variable["name"].str(), variable["value"].str());
    }
    for words in [object["command"].items(), object["args"].items()] {
        for (at, word) in words.iter().enumerate() {
            learn_value(word.str(), follows_secret_flag(words, at));
        }
    }

    for child in TO_CONTAINERS.iter().filter_map(|field| object.get(field)) {
        child.as_list().map_or(std::slice::from_ref(child), |list| list.as_slice()).iter().for_each(learn);
    }
}

/// Registers the passwords and tokens in a spec. Other fields with secret-like names, such as `existingSecret`, usually
/// name an object, which findings must show.
fn learn_credentials(value: &Value) {
    for (key, field) in value.entries() {
        let Some(text) = field.as_str() else {
            learn_credentials(field);
            continue;
        };
        if ["password", "Password", "token", "Token"].iter().any(|end| key.as_str().ends_with(end)) {
            learn_value(text, true);
        }
    }
    value.items().iter().for_each(learn_credentials);
}

/// Registers the value of a variable if its name suggests a secret, and any credentials within it.
pub fn learn_variable(name: &str, value: &str) {
    learn_value(value, suggests_secret(name));
}

fn learn_value(value: &str, is_secret: bool) {
    let value = value.trim();
    if is_secret && is_distinctive(value) {
        register(value);
    }
    // The patterns are slow for the millions of plain values in a large cluster.
    if is_secret || value.contains('@') || value.contains('=') && suggests_secret(&format!("{value} x")) {
        let found =
            patterns::find(value).into_iter().map(|range| value[range].trim_matches(['"', '\'', '\\']));
        found.filter(|part| is_distinctive(part)).for_each(register);
    }
}

/// Returns whether a value is unlikely to occur in other text by chance, as `password`, `admin` and `5432` do.
fn is_distinctive(value: &str) -> bool {
    let is_word = value.len() <= 10 && value.bytes().all(|byte| byte.is_ascii_lowercase());
    let is_number = value.len() <= 8 && value.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    (6..=LEARNED_BYTES_MAX).contains(&value.len())
        && !(is_word || is_number || is_reference(value) || value.contains('\n') || value.starts_with('/'))
}

fn follows_secret_flag(words: &[Value], at: usize) -> bool {
    let flag = at.checked_sub(1).map_or("", |before| words[before].str());
    flag.starts_with('-') && !flag.contains('=') && suggests_secret(flag) && !words[at].str().starts_with('-')
}

/// Returns a tree for display, with its secrets masked.
pub fn value(value: &Value) -> Value {
    masked(value, "", false)
}

/// Returns the value at a path of an object for display, with its secrets masked.
pub fn field(object: &Value, path: &[Step<'_>], value: &Value) -> Value {
    use Step::{Field, Item};
    match path {
        [.., Item { known_by: Some(("name", name)), .. }, Field("value")] => {
            masked(value, "value", suggests_secret(name.str()))
        }
        // Without its name, a variable may be anything.
        [.., Field("env"), Item { .. }, Field("value")] => masked(value, "value", true),
        [.., Field(map), Field(name)] => masked(value, name, is_secret_entry(map, name)),
        [Field(name)] => masked(value, name, is_secret_field(name)),
        [.., Field(name), Item { .. }] => {
            let items = path[..path.len() - 1].iter().fold(object, below).items();
            let is_argument =
                (0..items.len()).any(|at| items[at] == *value && follows_secret_flag(items, at));
            masked(value, name, is_argument || is_secret_field(name))
        }
        _ => masked(value, "", false),
    }
}

fn below<'a>(value: &'a Value, step: &Step<'_>) -> &'a Value {
    match *step {
        Step::Field(name) => &value[name],
        Step::Item { known_by: Some((field, key)), .. } => {
            value.items().iter().find(|item| item[field] == *key).unwrap_or(&Value::Null)
        }
        Step::Item { at, .. } => &value[at],
    }
}

fn is_secret_entry(map: &str, name: &str) -> bool {
    if matches!(map, "data" | "binaryData" | "stringData" | "env") {
        suggests_secret(name)
    } else {
        is_secret_field(name)
    }
}

/// Masks a value that stands in the field `name`.
fn masked(value: &Value, name: &str, is_secret: bool) -> Value {
    match value {
        Value::Map(map) => {
            let is_secret_pair = suggests_secret(value["name"].str());
            let entry = |(key, item): (&object::Key, &Value)| {
                let key_name = key.as_str();
                let is_secret =
                    is_secret_entry(name, key_name) || key_name == "value" && (is_secret || is_secret_pair);
                (key.clone(), masked(item, key_name, is_secret))
            };
            map.iter().map(entry).collect()
        }
        Value::List(_) => {
            let items = value.items();
            (0..items.len())
                .map(|at| masked(&items[at], name, is_secret || follows_secret_flag(items, at)))
                .collect()
        }
        Value::Str(text) if !is_secret || is_reference(text) => {
            // Annotations such as kapp's hold whole objects as JSON.
            let inner = text.starts_with('{').then(|| object::json::parse(text.as_bytes()).ok()).flatten();
            match inner.map(|inner| (masked(&inner, "", false), inner)) {
                Some((shown, inner)) if shown != inner => object::json::to_string(&shown).into(),
                _ => crate::text(text).into(),
            }
        }
        Value::Str(_) | Value::Int(_) if is_secret => MASK.into(),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn values_are_masked_by_their_names() {
        let container = value!({
            "args": ["--token", "abc", "--port", "80", "--password=abc"],
            "env": [
                {"name": "API_KEY", "value": "abc"}, {"name": "MODE", "value": "fast"},
                {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "pw"}}},
            ],
        });
        let expected = container.to_string().replace("abc", MASK);
        assert_eq!(value(&container).to_string(), expected);
        assert_eq!(field(&container, &[Step::Field("data"), Step::Field("key")], &"abc".into()), MASK);
        assert_eq!(value(&container.to_string().into()), *expected);
        let argument = [Step::Field("args"), Step::Item { at: 1, known_by: None }];
        assert_eq!(["abc", "80"].map(|word| field(&container, &argument, &word.into())), [MASK, "80"]);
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
}
