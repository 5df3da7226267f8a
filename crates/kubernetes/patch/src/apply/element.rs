//! Path elements ("steps"): their `fieldsV1` encoding, order and display form.
//!
//! Upstream: `fieldpath/element.go` and `fieldpath/serialize-pe.go` of structured-merge-diff. An element is
//! stored in its encoded form: `f:name` for a field, `k:{"name":"c"}` for an item identified by key fields,
//! `v:"a"` for a scalar item, and `i:0` for a list index.

use super::error::FieldSetError;
use super::go::{plain_number, quoted};
use object::{Key, Value, json};
use std::cmp::Ordering;

/// The longest element that is built without a heap allocation.
const SHORT_BYTES: usize = 64;

/// Returns the path element for a field.
pub fn field_step(name: &str) -> Key {
    let mut short = [0; SHORT_BYTES];
    if let Some(room) = short.get_mut(..name.len() + 2) {
        room[..2].copy_from_slice(b"f:");
        room[2..].copy_from_slice(name.as_bytes());
        if let Ok(text) = std::str::from_utf8(room) {
            return Key::new(text);
        }
    }
    Key::new(&format!("f:{name}"))
}

/// Returns the field name, if the element refers to a field.
pub fn field_of(step: &str) -> Option<&str> {
    step.strip_prefix("f:")
}

/// Returns the path element for an item with these key fields, which must be sorted.
pub fn keyed_step<'a>(fields: impl Iterator<Item = (&'a str, &'a Value)>) -> Key {
    let mut text = String::from("k:{");
    for (at, (name, value)) in fields.enumerate() {
        if at > 0 {
            text.push(',');
        }
        text.push_str(&json::to_string(&Value::from(name)));
        text.push(':');
        write_scalar(value, &mut text);
    }
    text.push('}');
    Key::new(&text)
}

/// Returns the path element for a scalar item.
pub fn value_step(value: &Value) -> Key {
    let mut text = String::from("v:");
    write_scalar(value, &mut text);
    Key::new(&text)
}

/// Writes a value like Go's JSON encoder: whole numbers without a fraction, and `<`, `>` and `&` escaped.
fn write_scalar(value: &Value, text: &mut String) {
    match value {
        Value::Float(number) if number.fract() == 0.0 && number.abs() < 1e15 => {
            text.push_str(&format!("{number:.0}"));
        }
        _ => {
            let plain = json::to_string(value);
            if plain.contains(['<', '>', '&']) {
                let escaped = plain.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026");
                text.push_str(&escaped);
            } else {
                text.push_str(&plain);
            }
        }
    }
}

/// A decoded path element.
#[derive(Debug, PartialEq)]
enum PathElement<'a> {
    Field(&'a str),
    Keyed(Value),
    Scalar(Value),
    Index(i64),
}

/// Parses and normalizes a path element. Returns `Ok(None)` for an unknown kind of element, which is ignored.
pub fn read_step(text: &str) -> Result<Option<Key>, FieldSetError> {
    let parsed = |text: &str| json::parse(text.as_bytes());
    let (Some(kind), Some(rest)) = (text.get(..2), text.get(2..)) else {
        return Err(FieldSetError::ElementTooShort);
    };
    Ok(match kind {
        "f:" => Some(Key::new(text)),
        "v:" => Some(value_step(&parsed(rest)?)),
        "k:" => {
            let fields = parsed(rest)?;
            if fields.as_map().is_none() {
                return Err(FieldSetError::NotAnObject { found: rest.to_owned() });
            }
            Some(keyed_step(fields.entries().map(|(name, value)| (name.as_str(), value))))
        }
        "i:" => {
            let index: i64 =
                rest.parse().map_err(|_| FieldSetError::InvalidIndex { index: rest.to_owned() })?;
            Some(Key::new(&format!("i:{index}")))
        }
        _ if !kind.ends_with(':') => return Err(FieldSetError::MissingColon { element: text.to_owned() }),
        _ => None,
    })
}

fn decode(text: &str) -> PathElement<'_> {
    let (kind, rest) = text.split_at(text.len().min(2));
    let value = || json::parse(rest.as_bytes()).unwrap_or_default();
    match kind {
        "k:" => PathElement::Keyed(value()),
        "v:" => PathElement::Scalar(value()),
        "i:" => PathElement::Index(rest.parse().unwrap_or_default()),
        _ => PathElement::Field(rest),
    }
}

/// Orders elements like the API server: fields, keyed items, scalars, indexes.
pub fn compare_steps(a: &str, b: &str) -> Ordering {
    let rank = |step: &PathElement<'_>| match step {
        PathElement::Field(_) => 0,
        PathElement::Keyed(_) => 1,
        PathElement::Scalar(_) => 2,
        PathElement::Index(_) => 3,
    };
    let a = decode(a);
    let b = decode(b);
    rank(&a).cmp(&rank(&b)).then_with(|| match (&a, &b) {
        (PathElement::Field(a), PathElement::Field(b)) => a.cmp(b),
        (PathElement::Keyed(a), PathElement::Keyed(b)) => compare_fields(a, b),
        (PathElement::Scalar(a), PathElement::Scalar(b)) => compare_values(a, b),
        (PathElement::Index(a), PathElement::Index(b)) => a.cmp(b),
        _ => Ordering::Equal,
    })
}

fn compare_fields(a: &Value, b: &Value) -> Ordering {
    let pairs = a.entries().zip(b.entries());
    let found = pairs.map(|((ka, a), (kb, b))| ka.cmp(kb).then_with(|| compare_values(a, b)));
    let first = found.into_iter().find(|order| order.is_ne());
    first.unwrap_or_else(|| a.entries().count().cmp(&b.entries().count()))
}

fn compare_values(a: &Value, b: &Value) -> Ordering {
    let rank = |value: &Value| match value {
        Value::Int(_) | Value::UInt(_) | Value::Float(_) => 0,
        Value::Str(_) => 1,
        Value::Bool(_) => 2,
        Value::List(_) => 3,
        Value::Map(_) => 4,
        Value::Null => 5,
    };
    rank(a).cmp(&rank(b)).then_with(|| match (a.as_f64(), b.as_f64()) {
        (Some(a), Some(b)) => a.total_cmp(&b),
        _ => json::to_string(a).cmp(&json::to_string(b)),
    })
}

/// Formats an element for messages: `.spec`, `[name="c"]`, `[="a"]`, `[0]`.
pub fn display_step(text: &str) -> String {
    match decode(text) {
        PathElement::Field(name) => format!(".{name}"),
        PathElement::Keyed(fields) => {
            let fields = fields.entries().map(|(name, value)| format!("{}={}", name.as_str(), shown(value)));
            format!("[{}]", fields.collect::<Vec<_>>().join(","))
        }
        PathElement::Scalar(value) => format!("[={}]", shown(&value)),
        PathElement::Index(index) => format!("[{index}]"),
    }
}

fn shown(value: &Value) -> String {
    match value {
        Value::Str(text) => quoted(text),
        Value::List(list) => {
            format!("[{}]", list.iter().map(shown).collect::<Vec<_>>().join(","))
        }
        Value::Map(map) => {
            map.iter().map(|(key, value)| format!("{}={}", key.as_str(), shown(value))).collect()
        }
        // Numbers in managed fields are read as floats.
        _ => value.as_f64().map_or_else(|| json::to_string(value), plain_number),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn path_elements_are_serialized_as_in_go() {
        let port = value!({"containerPort": 80.0, "protocol": "TCP"});
        let step = keyed_step(port.entries().map(|(name, value)| (name.as_str(), value)));
        assert_eq!(step.as_str(), r#"k:{"containerPort":80,"protocol":"TCP"}"#);
        assert_eq!(value_step(&"a<b".into()).as_str(), r#"v:"a\u003cb""#);
        assert_eq!(field_step(&"x".repeat(80)).as_str().len(), 82);
    }

    #[test]
    fn path_elements_are_printed_and_sorted_as_in_conflicts() {
        let mut steps = [
            "v:\"a\"",
            "k:{\"port\":443}",
            "i:2",
            "f:z",
            "k:{\"port\":80}",
            "k:{\"name\":\"c\",\"port\":1}",
            "f:a",
        ];
        steps.sort_by(|a, b| compare_steps(a, b));
        let shown: Vec<String> = steps.into_iter().map(display_step).collect();
        assert_eq!(shown, [".a", ".z", "[name=\"c\",port=1]", "[port=80]", "[port=443]", "[=\"a\"]", "[2]"]);
    }

    #[test]
    fn client_path_elements_are_normalized() {
        let check = |text: &str, expected: Result<Option<&str>, &str>| {
            let read = read_step(text).map_err(|error| error.to_string());
            let read = read.as_ref().map(|key| key.as_ref().map(Key::as_str)).map_err(String::as_str);
            assert_eq!(read, expected, "{text}");
        };
        check(r#"k:{ "b": 1.0, "a": "x" }"#, Ok(Some(r#"k:{"a":"x","b":1}"#)));
        check("i:007", Ok(Some("i:7")));
        check("x:later", Ok(None));
        check("f", Err("key must be 2 characters long:"));
        check("fa", Err("missing colon: fa"));
        check("i:x", Err("strconv.Atoi: parsing \"x\": invalid syntax"));
        assert!(read_step("v:{").is_err());
    }
}
