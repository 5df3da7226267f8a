//! What values are as texts, numbers and truths, by the rules of Go and of Testkube.

use super::EvalError;
use object::{Value, json};

/// Words that are not true.
const FALSY: [&str; 4] = ["", "0", "false", "off"];

/// Gives a value as text: of a list the items with commas between them, of a map its JSON.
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

/// Writes a number as Go's `%v` does: with an exponent from a million on.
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

/// Makes whole numbers integers again, as JSON and YAML write them.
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

/// Tells whether a value counts as true.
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

/// Gives the whole number in a value that says how many there are of something.
pub fn count(value: &Value) -> Result<usize, EvalError> {
    let number = number(value)?;
    let is_count = number.fract() == 0.0 && (0.0..=1e6).contains(&number);
    if is_count { Ok(number as usize) } else { Err(EvalError::NotACount(value.clone())) }
}
