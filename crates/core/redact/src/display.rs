//! Prepares the fields of Kubernetes objects for display.

use crate::field::Field;
use crate::local::{Audience, for_each_audience};
use crate::names::is_reference;
use crate::{MASK, harmless, hidden};
use object::Value;
use object::diff::{Change, Step};

/// Returns a tree with its secrets masked and all other values as they are. This is for files that the user wrote and
/// asked to see, and for manifests that must still work.
pub fn without_secrets(value: &Value) -> Value {
    masked(value, Field::default(), Audience::Local)
}

/// Returns the value at a path of an object, with a mask in place of everything that is not known to be harmless.
pub fn field(object: &Value, path: &[Step<'_>], value: &Value) -> Value {
    masked(value, field_at(object, path, value), Audience::Anyone)
}

/// Like [`field`], but formats the value for a finding, so that `--show-values` applies to it.
pub fn format_field(
    object: &Value,
    path: &[Step<'_>],
    value: &Value,
    format: fn(&Value) -> String,
) -> String {
    let field = field_at(object, path, value);
    for_each_audience(|audience| format(&masked(value, field, audience)))
}

/// Returns whether a text is a value that was read from a free-form field, and is not known to be harmless.
pub fn is_hidden(text: &str) -> bool {
    hidden::contains(text)
}

/// The two values of a change, for a finding. They are equal if only hidden parts differ.
#[derive(Clone, Debug)]
pub struct ShownChange {
    pub old: Option<String>,
    pub new: Option<String>,
}

impl ShownChange {
    /// Formats a change between two objects. Long values, such as scripts, start shortly before their first difference.
    pub fn of(
        change: &Change<'_>,
        old: &Value,
        new: &Value,
        chars_max: usize,
        format: fn(&Value) -> String,
    ) -> Self {
        let sides = [(old, change.old), (new, change.new)];

        let [old, new] = [0, 1].map(|side| {
            sides[side].1?;
            Some(for_each_audience(|audience| {
                let texts = sides.map(|(object, value)| match value {
                    Some(value) => format(&masked(value, field_at(object, &change.path, value), audience)),
                    None => String::new(),
                });
                excerpt(&texts[side], &texts[1 - side], chars_max)
            }))
        });
        Self { old, new }
    }
}

fn excerpt(text: &str, other: &str, chars_max: usize) -> String {
    let length = text.chars().count();
    let common = text.chars().zip(other.chars()).take_while(|(own, other)| own == other).count();
    let is_long = length.max(other.chars().count()) > chars_max;
    let from = if is_long { common.saturating_sub(chars_max / 3) } else { 0 };

    let shown: String = text.chars().skip(from).take(chars_max).collect();
    let before = if from > 0 { "…" } else { "" };
    let after = if length > from + chars_max { "…" } else { "" };
    format!("{before}{shown}{after}")
}

/// Returns the field in which `value` stands.
fn field_at<'a>(object: &'a Value, path: &[Step<'a>], value: &Value) -> Field<'a> {
    let mut field = Field::default();
    let mut parent = object;

    for (depth, step) in path.iter().enumerate() {
        let (at, known_by) = match *step {
            Step::Field(name) => {
                field = field.entry(parent, name);
                parent = &parent[name];
                continue;
            }
            Step::Item { at, known_by } => (at, known_by),
        };

        // The index counts earlier changes too, so the item is found by its key or by its content.
        let items = parent.items();
        let mut positions: Vec<usize> = (0..items.len()).collect();
        positions.retain(|position| match known_by {
            Some((name, key)) => items[*position][name] == *key,
            None => leads_to(&items[*position], &path[depth + 1..], value),
        });

        let sensitive = positions.iter().find(|position| field.item(items, **position).is_sensitive());
        let position = sensitive.or(positions.first()).copied().unwrap_or(at);
        if position >= items.len() {
            return Field::SECRET;
        }
        field = field.item(items, position);
        parent = &items[position];
    }
    field
}

fn leads_to(tree: &Value, path: &[Step<'_>], value: &Value) -> bool {
    match path {
        [] => tree == value,
        [Step::Field(name), rest @ ..] => leads_to(&tree[*name], rest, value),
        [Step::Item { .. }, rest @ ..] => tree.items().iter().any(|item| leads_to(item, rest, value)),
    }
}

fn masked(value: &Value, field: Field<'_>, audience: Audience) -> Value {
    match value {
        Value::Map(map) => map
            .iter()
            .map(|(key, item)| (key.clone(), masked(item, field.entry(value, key.as_str()), audience)))
            .collect(),
        Value::List(_) => {
            let items = value.items();
            (0..items.len()).map(|at| masked(&items[at], field.item(items, at), audience)).collect()
        }
        Value::Str(text) => masked_text(text, field, audience).into(),
        Value::Int(_) if field.is_sensitive() => MASK.into(),
        other => other.clone(),
    }
}

pub(crate) fn masked_text(text: &str, field: Field<'_>, audience: Audience) -> String {
    if field.is_sensitive() && !is_reference(text) {
        return MASK.to_owned();
    }

    match audience {
        // A value with a harmless form may still be that of a Secret.
        Audience::Anyone if field.is_free_form() => crate::text(&harmless::shown(text, field)),
        Audience::Anyone => audience.resolve(&crate::free_text(text)).into_owned(),
        Audience::Local => {
            // Annotations such as kapp's hold whole objects as JSON.
            let inner = text.starts_with('{').then(|| object::json::parse(text.as_bytes()).ok()).flatten();
            match inner.map(|inner| (without_secrets(&inner), inner)) {
                Some((shown, inner)) if shown != inner => object::json::to_string(&shown),
                _ => crate::text(text),
            }
        }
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
        assert_eq!(without_secrets(&container).to_string(), expected);
        assert_eq!(field(&container, &[Step::Field("data"), Step::Field("key")], &"abc".into()), MASK);
        assert_eq!(without_secrets(&container.to_string().into()), *expected);
        let argument = [Step::Field("args"), Step::Item { at: 1, known_by: None }];
        assert_eq!(["abc", "80"].map(|word| field(&container, &argument, &word.into())), [MASK, "80"]);
    }

    #[test]
    fn free_form_fields_are_hidden_and_those_of_the_api_are_shown() {
        let metadata =
            value!({"name": "web", "labels": {"tier": "front"}, "annotations": {"note": "swordfish"}});
        let container = value!({
            "command": ["swordfish", "--workers=4"], "imagePullPolicy": "Always",
            "env": [{"name": "A", "value": "swordfish"}, {"value": "swordfish"}, {"name": "B", "value": "cache:6380"}],
            "livenessProbe": {"httpGet": {"path": "/healthz", "httpHeaders": [{"name": "A", "value": "swordfish"}]}},
        });
        let spec =
            value!({"a": [{"b": "swordfish"}], "size": "1Gi", "issuerRef": {"name": "missing-issuer"}});

        for object in [
            value!({"apiVersion": "v1", "kind": "Pod", "metadata": &metadata, "spec": {"containers": [container]}}),
            value!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"name": "swordfish", "labels": "swordfish"}}),
            value!({"apiVersion": "example.com/v1", "kind": "Feed", "metadata": &metadata, "spec": spec, "status": {"phase": "Failed"}}),
        ] {
            assert_eq!(
                field(&object, &[], &object).to_string(),
                object.to_string().replace("swordfish", MASK)
            );
        }
    }

    #[test]
    fn a_password_after_the_short_flag_of_a_client_is_masked() {
        for (command, expected) in [
            (
                "timeout 5 /bin/redis-cli -p 6379 -a abc ping",
                "timeout 5 /bin/redis-cli -p 6379 -a ***** ping",
            ),
            ("mysqladmin -uroot -pabc ping", "mysqladmin -uroot ***** ping"),
            ("run --token -Ab3 --token --verbose", "run --token ***** --token --verbose"),
            ("redis-cli -a $(PASSWORD)", "redis-cli -a $(PASSWORD)"),
            ("ls -a data -pq", "ls -a data -pq"),
        ] {
            let list = |line: &str| line.split(' ').map(Value::from).collect::<Value>();
            assert_eq!(without_secrets(&list(command)), list(expected));
        }
    }

    #[test]
    fn a_field_of_a_list_item_is_masked_by_its_name() {
        let shown = ["password", "login"].map(|name| {
            let path = [Step::Field("users"), Step::Item { at: 0, known_by: None }, Step::Field(name)];
            field(&value!({"users": [{name: "abc"}]}), &path, &"abc".into())
        });
        assert_eq!(shown, [MASK, "abc"]);
    }
}
