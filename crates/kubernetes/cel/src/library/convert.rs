//! Conversions between types.
//!
//! Upstream: `ConvertToType` of `common/types` of `cel-go`.

use super::NativeFunction;
use crate::value::{EvalError, EvalResult, Str, Val};
use object::{GoDuration, Time};
use std::rc::Rc;

pub(super) fn find(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "bool" => |args| match &args[0] {
            Val::Str(text) => match &**text {
                "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(Val::Bool(true)),
                "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(Val::Bool(false)),
                _ => Err(fails(&args[0], "bool")),
            },
            value => identity(value, "bool"),
        },
        "bytes" => |args| match &args[0] {
            Val::Str(text) => Ok(Val::Bytes(text.as_bytes().into())),
            value => identity(value, "bytes"),
        },
        "double" => |args| match &args[0] {
            Val::Int(number) => Ok(Val::Double(*number as f64)),
            Val::Uint(number) => Ok(Val::Double(*number as f64)),
            Val::Str(text) => text.parse().map(Val::Double).map_err(|_| fails(&args[0], "double")),
            value => identity(value, "double"),
        },
        "int" => |args| whole(&args[0]),
        "uint" => |args| match &args[0] {
            Val::Int(number) => {
                u64::try_from(*number).map(Val::Uint).map_err(|_| EvalError::new("unsigned integer overflow"))
            }
            Val::Double(number) if *number > -1.0 && *number < 18_446_744_073_709_551_616.0 => {
                Ok(Val::Uint(*number as u64))
            }
            Val::Double(_) => Err(EvalError::new("unsigned integer overflow")),
            Val::Str(text) => text.parse().map(Val::Uint).map_err(|_| fails(&args[0], "uint")),
            value => identity(value, "uint"),
        },
        "string" => |args| match &args[0] {
            Val::Str(text) => Ok(Val::Str(text.clone())),
            Val::Bytes(bytes) if std::str::from_utf8(bytes).is_err() => {
                Err(EvalError::new("invalid UTF-8 in bytes, cannot convert to string"))
            }
            value => text_of(value).map(Val::text).ok_or_else(EvalError::no_overload),
        },
        "duration" => |args| match &args[0] {
            Val::Int(_) => Err(fails(&args[0], "google.protobuf.Duration")),
            Val::Str(text) => GoDuration::parse(text)
                .map(|duration| Val::Duration(duration.as_nanos()))
                .map_err(|_| fails(&args[0], "google.protobuf.Duration")),
            value => identity(value, "google.protobuf.Duration"),
        },
        "timestamp" => |args| match &args[0] {
            Val::Int(seconds) => Ok(Val::Timestamp(Time::from_unix_seconds(*seconds))),
            Val::Str(text) => Time::parse(text)
                .map(Val::Timestamp)
                .map_err(|_| fails(&args[0], "google.protobuf.Timestamp")),
            value => identity(value, "google.protobuf.Timestamp"),
        },
        "dyn" => |args| Ok(args[0].clone()),
        "type" => |args| Ok(Val::Type(args[0].type_name().into())),
        _ => return None,
    })
}

fn identity<'a>(value: &Val<'a>, name: &str) -> EvalResult<'a> {
    if value.type_name() == name { Ok(value.clone()) } else { Err(EvalError::no_overload()) }
}

fn fails(value: &Val<'_>, wanted: &str) -> EvalError {
    EvalError::new(format!("type conversion error from '{}' to '{wanted}'", value.type_name()))
}

fn whole<'a>(value: &Val<'a>) -> EvalResult<'a> {
    match value {
        Val::Uint(number) => {
            i64::try_from(*number).map(Val::Int).map_err(|_| EvalError::new("integer overflow"))
        }
        Val::Double(number) if *number > i64::MIN as f64 && *number < i64::MAX as f64 => {
            Ok(Val::Int(*number as i64))
        }
        Val::Double(_) => Err(EvalError::new("integer overflow")),
        Val::Duration(nanos) => Ok(Val::Int(*nanos)),
        Val::Timestamp(time) => Ok(Val::Int(time.unix_seconds())),
        Val::Str(text) => text.parse().map(Val::Int).map_err(|_| fails(value, "int")),
        value => identity(value, "int"),
    }
}

/// Converts a value like `string()`. Returns `None` for lists, maps and most library types.
pub(super) fn text_of(value: &Val<'_>) -> Option<String> {
    Some(match value {
        Val::Str(text) => text.to_string(),
        Val::Bool(flag) => flag.to_string(),
        Val::Int(number) => number.to_string(),
        Val::Uint(number) => number.to_string(),
        Val::Double(number) => number_text(*number),
        Val::Bytes(bytes) => String::from_utf8(bytes.to_vec()).ok()?,
        Val::Duration(nanos) => seconds_text(*nanos),
        Val::Timestamp(time) => time.rfc3339_nanos(),
        Val::Type(name) => name.to_string(),
        Val::Ip(ip) => ip.to_string(),
        Val::Cidr(cidr) => cidr.to_string(),
        _ => return None,
    })
}

/// Formats a value for error messages about keys.
pub(super) fn shown(value: &Val<'_>) -> String {
    text_of(value).unwrap_or_else(|| value.type_name().to_owned())
}

/// Writes a number as Go's `%g` does.
pub fn number_text(number: f64) -> String {
    if number.is_nan() {
        return "NaN".to_owned();
    }
    if number.is_infinite() {
        return if number > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    if (-4..6).contains(&exponent) {
        return number.to_string();
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{digits}e{sign}{:02}", exponent.abs())
}

/// Formats a duration in seconds, without trailing zeros.
fn seconds_text(nanos: i64) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    let nanos = nanos.unsigned_abs();
    let fraction = format!("{:09}", nanos % 1_000_000_000);
    let fraction = fraction.trim_end_matches('0');
    let dot = if fraction.is_empty() { "" } else { "." };
    format!("{sign}{}{dot}{fraction}s", nanos / 1_000_000_000)
}

/// Creates a list of strings.
pub(super) fn texts<'a>(texts: impl IntoIterator<Item = String>) -> Val<'a> {
    Val::list(texts.into_iter().map(|text| Val::Str(Str::Shared(Rc::from(text)))).collect())
}

/// Returns whether a string is valid base64.
pub(super) fn is_base64(text: &str) -> bool {
    object::base64::decode(text).is_some()
}
