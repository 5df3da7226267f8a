//! Masks the sensitive fields of Kubernetes objects, for display.

use crate::MASK;
use crate::names::is_reference;
use crate::sensitive::Field;
use object::Value;
use object::diff::Step;

/// Returns a tree for display, with its secrets masked.
pub fn value(value: &Value) -> Value {
    masked(value, Field::default())
}

/// Returns the value at a path of an object for display, with its secrets masked.
pub fn field(object: &Value, path: &[Step<'_>], value: &Value) -> Value {
    let field = match path {
        [.., Step::Item { known_by: Some(("name", name)), .. }, Step::Field("value")] => {
            Field::variable(name.str())
        }
        // Without its name, a variable may be anything.
        [.., Step::Field("env"), Step::Item { .. }, Step::Field("value")] => Field::SECRET,
        [.., Step::Field(map), Step::Field(name)] => Field::named(map).entry(&Value::Null, name),
        [.., Step::Field(name)] => Field::named(name),
        [.., Step::Field(name), Step::Item { .. }] => {
            let items = path[..path.len() - 1].iter().fold(object, below).items();
            let positions = (0..items.len()).filter(|at| items[*at] == *value);
            let list = Field::named(name);
            positions.map(|at| list.item(items, at)).find(|item| item.is_sensitive()).unwrap_or(list)
        }
        _ => Field::default(),
    };
    masked(value, field)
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

fn masked(value: &Value, field: Field<'_>) -> Value {
    match value {
        Value::Map(map) => map
            .iter()
            .map(|(key, item)| (key.clone(), masked(item, field.entry(value, key.as_str()))))
            .collect(),
        Value::List(_) => {
            let items = value.items();
            (0..items.len()).map(|at| masked(&items[at], field.item(items, at))).collect()
        }
        Value::Str(text) if !field.is_sensitive() || is_reference(text) => {
            // Annotations such as kapp's hold whole objects as JSON.
            let inner = text.starts_with('{').then(|| object::json::parse(text.as_bytes()).ok()).flatten();
            match inner.map(|inner| (masked(&inner, Field::default()), inner)) {
                Some((shown, inner)) if shown != inner => object::json::to_string(&shown).into(),
                _ => crate::text(text).into(),
            }
        }
        Value::Str(_) | Value::Int(_) if field.is_sensitive() => MASK.into(),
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
    fn a_password_after_the_short_flag_of_a_client_is_masked() {
        for (command, expected) in [
            (
                "timeout 5 /bin/redis-cli -p 6379 -a abc ping",
                "timeout 5 /bin/redis-cli -p 6379 -a ***** ping",
            ),
            ("mysqladmin -uroot -pabc ping", "mysqladmin -uroot ***** ping"),
            ("redis-cli -a $(PASSWORD)", "redis-cli -a $(PASSWORD)"),
            ("ls -a data -pq", "ls -a data -pq"),
        ] {
            let list = |line: &str| line.split(' ').map(Value::from).collect::<Value>();
            assert_eq!(value(&list(command)), list(expected));
        }
    }

    #[test]
    fn a_field_of_a_list_item_is_masked_by_its_name() {
        let shown = ["password", "login"].map(|name| {
            let path = [Step::Field("users"), Step::Item { at: 0, known_by: None }, Step::Field(name)];
            field(&Value::Null, &path, &"abc".into())
        });
        assert_eq!(shown, [MASK, "abc"]);
    }
}
