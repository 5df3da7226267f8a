//! Formats values like Go's `fmt`, for error messages.

use object::Value;
use std::fmt::Write;

/// Quotes a string like `%q`.
pub fn quoted(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for letter in text.chars() {
        match letter {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            '\t' => quoted.push_str("\\t"),
            '\u{7}' => quoted.push_str("\\a"),
            '\u{8}' => quoted.push_str("\\b"),
            '\u{b}' => quoted.push_str("\\v"),
            '\u{c}' => quoted.push_str("\\f"),
            control if (control as u32) < 0x20 || control as u32 == 0x7f => {
                let _ = write!(quoted, "\\x{:02x}", control as u32);
            }
            control if control.is_control() => {
                let _ = write!(quoted, "\\u{:04x}", control as u32);
            }
            other => quoted.push(other),
        }
    }
    quoted.push('"');
    quoted
}

/// Formats a float like `%v`: with an exponent from one million up.
pub fn plain_number(number: f64) -> String {
    number_from(number, 1e6)
}

/// Formats a float like `%#v`: with an exponent from 10²¹ up.
fn exact_number(number: f64) -> String {
    number_from(number, 1e21)
}

fn number_from(number: f64, large: f64) -> String {
    let size = number.abs();
    if size == 0.0 || (1e-4..large).contains(&size) {
        return format!("{number}");
    }
    let text = format!("{number:e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let (sign, exponent) = exponent.strip_prefix('-').map_or(('+', exponent), |rest| ('-', rest));
    format!("{digits}e{sign}{exponent:0>2}")
}

/// Returns the Go type of a JSON value, like `%T`.
pub fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "<nil>",
        Value::Bool(_) => "bool",
        Value::Int(_) | Value::UInt(_) | Value::Float(_) => "float64",
        Value::Str(_) => "string",
        Value::List(_) => "[]interface {}",
        Value::Map(_) => "map[string]interface {}",
    }
}

/// Formats a JSON value like `%v`, with integers decoded as integers, as in a strategic merge patch.
pub fn printed(value: &Value) -> String {
    match value {
        Value::Int(_) | Value::UInt(_) => value.to_string(),
        Value::List(list) => format!("[{}]", list.iter().map(printed).collect::<Vec<_>>().join(" ")),
        Value::Map(map) => {
            let entries = map.iter().map(|(key, value)| format!("{}:{}", key.as_str(), printed(value)));
            format!("map[{}]", entries.collect::<Vec<_>>().join(" "))
        }
        other => plain(other),
    }
}

/// Formats a JSON value like `%v`, with all numbers decoded as floats.
pub fn plain(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::Str(text) => text.to_string(),
        Value::List(list) => format!("[{}]", list.iter().map(plain).collect::<Vec<_>>().join(" ")),
        Value::Map(map) => {
            let entries = map.iter().map(|(key, value)| format!("{}:{}", key.as_str(), plain(value)));
            format!("map[{}]", entries.collect::<Vec<_>>().join(" "))
        }
        Value::Bool(flag) => flag.to_string(),
        _ => plain_number(value.as_f64().unwrap_or_default()),
    }
}

/// Formats a JSON value like `%#v`.
pub fn exact(value: &Value) -> String {
    match value {
        Value::Null => "interface {}(nil)".to_owned(),
        Value::Str(text) => quoted(text),
        Value::List(list) => {
            format!("[]interface {{}}{{{}}}", list.iter().map(exact).collect::<Vec<_>>().join(", "))
        }
        Value::Map(map) => {
            let entries = map.iter().map(|(key, value)| format!("{}:{}", quoted(key.as_str()), exact(value)));
            format!("map[string]interface {{}}{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
        Value::Bool(flag) => flag.to_string(),
        _ => exact_number(value.as_f64().unwrap_or_default()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn values_look_as_go_prints_them() {
        let tree = value!({"a": [1, "x", null], "b": true, "c": 1_500_000});
        assert_eq!(plain(&tree), "map[a:[1 x <nil>] b:true c:1.5e+06]");
        assert_eq!(printed(&tree), "map[a:[1 x <nil>] b:true c:1500000]");
        assert_eq!(
            exact(&tree),
            "map[string]interface {}{\"a\":[]interface {}{1, \"x\", interface {}(nil)}, \"b\":true, \"c\":1500000}"
        );
        assert_eq!(quoted("a\"\u{1}\n"), "\"a\\\"\\x01\\n\"");
        assert_eq!((plain_number(0.5), plain_number(0.00001)), ("0.5".to_owned(), "1e-05".to_owned()));
    }
}
