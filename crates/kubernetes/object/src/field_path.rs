//! Field paths and name patterns, as users write them in files.

use crate::Value;
use std::fmt;

/// A field path such as `spec.containers.0.image`. A dot within a key is written `\.`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FieldPath(pub Vec<String>);

impl FieldPath {
    pub fn parse(text: &str) -> Self {
        let parts = text.replace("\\.", "\0");
        Self(parts.split('.').filter(|part| !part.is_empty()).map(|part| part.replace('\0', ".")).collect())
    }

    /// Returns this path extended by a key or an index.
    pub fn child(&self, key: &str) -> Self {
        Self(self.0.iter().cloned().chain([key.to_owned()]).collect())
    }

    /// Returns the field's value, or null if it is absent.
    pub fn get<'a>(&self, object: &'a Value) -> &'a Value {
        self.0.iter().fold(object, |value, key| match (value, key.parse::<usize>()) {
            (Value::List(_), Ok(index)) => &value[index],
            _ => &value[key.as_str()],
        })
    }

    /// Returns a copy of the object with the field set, or removed if `to` is null. `*` matches every
    /// existing key or index.
    pub fn replace(&self, object: &Value, to: &Value) -> Value {
        replace(&self.0, object, to)
    }

    /// Returns the deepest fields in which two values differ. Lists of different lengths differ as a whole.
    pub fn differences(&self, one: &Value, other: &Value) -> Vec<Self> {
        match (one, other) {
            _ if one == other => Vec::new(),
            (Value::Map(_) | Value::Null, Value::Map(_) | Value::Null) => {
                let new = other.entries().filter(|(key, _)| one.get(key.as_str()).is_none());
                let keys = one.entries().chain(new).map(|(key, _)| key.as_str());
                keys.flat_map(|key| self.child(key).differences(&one[key], &other[key])).collect()
            }
            (Value::List(left), Value::List(right)) if left.len() == right.len() => (0..left.len())
                .flat_map(|at| self.child(&at.to_string()).differences(&one[at], &other[at]))
                .collect(),
            _ => vec![self.clone()],
        }
    }
}

fn replace(path: &[String], value: &Value, to: &Value) -> Value {
    let Some((key, rest)) = path.split_first() else { return to.clone() };
    match value {
        Value::List(items) => {
            let is_meant = |at: usize| key == "*" || key.parse() == Ok(at);
            let each = |(at, item): (usize, &Value)| {
                if is_meant(at) { replace(rest, item, to) } else { item.clone() }
            };
            items.iter().enumerate().map(each).filter(|item| !item.is_null()).collect()
        }
        Value::Map(_) | Value::Null => {
            let all = value.entries().map(|(key, _)| key.as_str());
            let mut changed = value.clone();
            for key in if key == "*" { all.collect() } else { vec![key.as_str()] } {
                match replace(rest, &value[key], to) {
                    Value::Null => drop(changed.remove(&[key])),
                    new => changed.set(&[key], new),
                }
            }
            changed
        }
        _ => value.clone(),
    }
}

impl fmt::Display for FieldPath {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0.iter().map(|key| key.replace('.', "\\.")).collect::<Vec<_>>().join("."))
    }
}

/// Returns whether a name matches a pattern. An empty pattern matches every name, and a trailing `*` matches
/// any suffix.
pub fn name_fits(pattern: &str, name: &str) -> bool {
    pattern.is_empty() || pattern.strip_suffix('*').map_or(pattern == name, |start| name.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value;

    #[test]
    fn a_field_is_found_replaced_and_named_through_lists_and_dotted_keys() {
        let object = value!({"list": [{"a.b": 1}, {"a.b": 2}]});
        let path = FieldPath::parse(r"list.1.a\.b");
        assert_eq!(path.get(&object), &value!(2));
        let found = FieldPath::default().differences(&object, &path.replace(&object, &value!(3)));
        assert_eq!(found.iter().map(ToString::to_string).collect::<Vec<_>>(), [r"list.1.a\.b"]);
        assert_eq!(FieldPath::parse("list.*.*").replace(&object, &Value::Null), value!({"list": [{}, {}]}));
        assert_eq!(FieldPath::parse("not.there").replace(&object, &Value::Null), object);
    }
}
