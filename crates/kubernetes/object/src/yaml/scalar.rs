//! Resolves unquoted scalars to typed values.
//!
//! Upstream: `resolve` of `sigs.k8s.io/yaml/goyaml.v2`, and the conversion to JSON that follows it.

use crate::Value;

/// A scalar that has no JSON representation.
#[derive(Debug, thiserror::Error)]
pub(super) enum ScalarError {
    #[error("tag !!{0} is not supported")]
    UnsupportedTag(String),
    #[error("cannot decode `{text}` as a !!{tag}")]
    TagMismatch { tag: String, text: String },
    #[error("unsupported map key: null")]
    NullKey,
    #[error("unsupported map key: {0}")]
    KeyTooLarge(u64),
    #[error("unsupported value {0}")]
    NotFinite(String),
    #[error("!!binary value contains invalid base64 data")]
    InvalidBase64,
}

/// A YAML 1.1 scalar before conversion to JSON.
enum Scalar<'a> {
    Null,
    Bool(bool),
    Int(i64),
    UInt(u64),
    Float(f64),
    Text(&'a str),
}

/// Resolves an unquoted, untagged scalar. Infinities and NaN are errors, because JSON cannot represent them.
pub(super) fn plain(text: &str) -> Result<Value, ScalarError> {
    value(resolve(text), text)
}

/// Resolves a scalar with a core tag, such as `int` for `!!int`.
pub(super) fn tagged(tag: &str, text: &str) -> Result<Value, ScalarError> {
    match tag {
        "str" | "timestamp" => return Ok(Value::from(text)),
        "binary" => return binary(text).map(Value::from),
        _ => {}
    }
    let scalar = resolve(text);
    let fits = match tag {
        "null" => matches!(scalar, Scalar::Null),
        "bool" => matches!(scalar, Scalar::Bool(_)),
        "int" => matches!(scalar, Scalar::Int(_) | Scalar::UInt(_)),
        "float" => matches!(scalar, Scalar::Int(_) | Scalar::Float(_)),
        _ => return Err(ScalarError::UnsupportedTag(tag.to_owned())),
    };
    if fits {
        value(scalar, text)
    } else {
        Err(ScalarError::TagMismatch { tag: tag.to_owned(), text: text.to_owned() })
    }
}

/// Resolves an unquoted, untagged map key to its JSON string. Like upstream, rejects null and integers above
/// `i64::MAX`.
pub(super) fn key(text: &str) -> Result<String, ScalarError> {
    Ok(match resolve(text) {
        Scalar::Text(text) => text.to_owned(),
        Scalar::Bool(flag) => flag.to_string(),
        Scalar::Int(number) => number.to_string(),
        Scalar::Float(number) => float_key(number as f32),
        Scalar::Null => return Err(ScalarError::NullKey),
        Scalar::UInt(number) => return Err(ScalarError::KeyTooLarge(number)),
    })
}

fn value(scalar: Scalar<'_>, text: &str) -> Result<Value, ScalarError> {
    Ok(match scalar {
        Scalar::Null => Value::Null,
        Scalar::Bool(flag) => Value::Bool(flag),
        Scalar::Int(number) => Value::Int(number),
        Scalar::UInt(number) => Value::UInt(number),
        Scalar::Float(number) if !number.is_finite() => return Err(ScalarError::NotFinite(text.to_owned())),
        // Go writes a float without a fraction as an integer, so it is read back as one. The bounds are powers of
        // two, so they and all integers between are exact.
        Scalar::Float(number)
            if number.fract() == 0.0 && (-(2_f64.powi(63))..2_f64.powi(63)).contains(&number) =>
        {
            Value::Int(number as i64)
        }
        Scalar::Float(number) => Value::Float(number),
        Scalar::Text(text) => Value::from(text),
    })
}

fn resolve(text: &str) -> Scalar<'_> {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Scalar::Null,
        "y" | "Y" | "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => {
            Scalar::Bool(true)
        }
        "n" | "N" | "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => {
            Scalar::Bool(false)
        }
        ".nan" | ".NaN" | ".NAN" => Scalar::Float(f64::NAN),
        ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF" => Scalar::Float(f64::INFINITY),
        "-.inf" | "-.Inf" | "-.INF" => Scalar::Float(f64::NEG_INFINITY),
        _ => number(text).unwrap_or(Scalar::Text(text)),
    }
}

fn number(text: &str) -> Option<Scalar<'static>> {
    let first = *text.as_bytes().first()?;
    if first == b'.' {
        return float(text);
    }
    if !first.is_ascii_digit() && first != b'+' && first != b'-' {
        return None;
    }
    let without_bars;
    let digits = if text.contains('_') {
        without_bars = text.replace('_', "");
        &without_bars
    } else {
        text
    };
    integer(digits).or_else(|| float(digits))
}

/// Reads an integer with the prefixes `0x`, `0o`, `0b` and the old octal `0`.
fn integer(text: &str) -> Option<Scalar<'static>> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (radix, digits) = match unsigned.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &unsigned[2..]),
        [b'0', b'o' | b'O', ..] => (8, &unsigned[2..]),
        [b'0', b'b' | b'B', ..] => (2, &unsigned[2..]),
        [b'0', _, ..] => (8, &unsigned[1..]),
        _ => (10, unsigned),
    };
    if !digits.bytes().all(|digit| digit.is_ascii_alphanumeric()) {
        return None;
    }
    let magnitude = i128::from(u64::from_str_radix(digits, radix).ok()?);
    if text.starts_with('-') {
        return i64::try_from(-magnitude).ok().map(Scalar::Int);
    }
    match i64::try_from(magnitude) {
        Ok(number) => Some(Scalar::Int(number)),
        // Upstream accepts an integer above `i64::MAX` only without a sign. Otherwise it becomes a float.
        Err(_) if text.starts_with('+') => None,
        Err(_) => u64::try_from(magnitude).ok().map(Scalar::UInt),
    }
}

/// Reads a decimal float.
fn float(text: &str) -> Option<Scalar<'static>> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let shaped = unsigned.bytes().all(|byte| byte.is_ascii_digit() || b".eE+-".contains(&byte));
    let number: f64 = if shaped { text.parse().ok()? } else { return None };
    number.is_finite().then_some(Scalar::Float(number))
}

/// Formats a float key like upstream: Go's `%g` in single precision.
fn float_key(number: f32) -> String {
    if number.is_nan() {
        return ".nan".to_owned();
    }
    if number.is_infinite() {
        return if number > 0.0 { ".inf" } else { "-.inf" }.to_owned();
    }
    let scientific = format!("{number:e}");
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    if (-4..6).contains(&exponent) {
        return number.to_string();
    }
    format!("{mantissa}e{}{:02}", if exponent < 0 { '-' } else { '+' }, exponent.abs())
}

/// Decodes base64. Invalid UTF-8 is replaced, as in Go's JSON encoder.
fn binary(text: &str) -> Result<String, ScalarError> {
    let bytes = crate::base64::decode(text).ok_or(ScalarError::InvalidBase64)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
