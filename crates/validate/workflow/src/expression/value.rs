//! Conversions to strings, numbers and booleans, by the rules of Go and Testkube.

use super::EvalError;
use object::{Value, json};

/// The strings that count as false.
const FALSY: [&str; 4] = ["", "0", "false", "off"];

/// Converts a value to a string. A list is joined with commas, and a map becomes JSON.
pub fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Str(text) => text.to_string(),
        Value::Float(number) => format_float(*number),
        Value::List(list) => list.iter().map(text).collect::<Vec<_>>().join(","),
        Value::Map(_) => json::to_string(&normalize_numbers(value)),
        other => other.to_string(),
    }
}

/// Formats a number like Go's `%v`, which uses an exponent from one million on.
fn format_float(number: f64) -> String {
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    match exponent.parse::<i32>() {
        Ok(exponent) if number != 0.0 && !(-4..6).contains(&exponent) => {
            let sign = if exponent < 0 { '-' } else { '+' };
            format!("{digits}e{sign}{:02}", exponent.abs())
        }
        _ => format!("{number}"),
    }
}

/// Converts floats without a fraction to integers, so that JSON and YAML print them as such.
pub fn normalize_numbers(value: &Value) -> Value {
    match value {
        Value::Float(number) if number.fract() == 0.0 && number.abs() < 9e15 => Value::Int(*number as i64),
        Value::List(list) => list.iter().map(normalize_numbers).collect(),
        Value::Map(map) => map.iter().map(|(key, value)| (key.clone(), normalize_numbers(value))).collect(),
        other => other.clone(),
    }
}

pub(super) fn number(value: &Value) -> Result<f64, EvalError> {
    let number = match value {
        Value::Null => Some(0.0),
        Value::Int(number) => Some(*number as f64),
        Value::UInt(number) => Some(*number as f64),
        Value::Float(number) => Some(*number),
        Value::Str(text) => text.trim().parse().ok(),
        _ => None,
    };
    number.ok_or_else(|| EvalError::NotANumber(value.clone()))
}

pub fn is_truthy(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(is_truthy) => *is_truthy,
        Value::Str(text) => !FALSY.contains(&&**text),
        Value::List(list) => !list.is_empty(),
        Value::Map(map) => !map.is_empty(),
        number_like => number(number_like).is_ok_and(|number| number != 0.0),
    }
}

/// Converts a value to an integer between zero and one million.
pub fn count(value: &Value) -> Result<usize, EvalError> {
    let number = number(value)?;
    let is_count = number.fract() == 0.0 && (0.0..=1e6).contains(&number);
    if is_count { Ok(number as usize) } else { Err(EvalError::NotACount(value.clone())) }
}
