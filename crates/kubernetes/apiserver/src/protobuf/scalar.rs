//! Scalar schema types, some of which are messages in protobuf.

use super::error::ProtobufError;
use super::wire::{Fields, WireValue, put_bytes, put_fixed64, put_number};
use crate::decode::base64;
use object::json::{self, Limits};
use object::{Quantity, Time, Value};
use schema::Scalar;

/// The maximum size of JSON embedded in a message.
const RAW_BYTES_MAX: usize = 3 * 1024 * 1024;

/// Decodes a string, replacing invalid UTF-8 as Go's JSON encoder does.
pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns whether lists of this scalar can be packed.
pub fn is_number(scalar: Scalar) -> bool {
    matches!(scalar, Scalar::Int32 | Scalar::Int64 | Scalar::Boolean)
}

pub fn read(content: WireValue<'_>, scalar: Scalar, depth: usize) -> Result<Value, ProtobufError> {
    Ok(match (scalar, content) {
        (Scalar::String, WireValue::Bytes(bytes)) => Value::from(text(bytes)),
        (Scalar::Byte, WireValue::Bytes(bytes)) => Value::from(base64::encode(bytes)),
        (Scalar::Int32, WireValue::Varint(number)) => Value::from(number as i32),
        (Scalar::Int64, WireValue::Varint(number)) => Value::from(number as i64),
        (Scalar::Boolean, WireValue::Varint(number)) => Value::from(number != 0),
        (Scalar::Double, WireValue::Fixed64(bits)) => Value::from(f64::from_bits(bits)),
        (Scalar::Quantity, WireValue::Bytes(bytes)) => {
            let amount = Parts::of(bytes)?.first;
            Value::from(Quantity::stored_form(&text(amount))?)
        }
        (Scalar::Time | Scalar::MicroTime, WireValue::Bytes([])) => Value::Null,
        (Scalar::Time | Scalar::MicroTime, WireValue::Bytes(bytes)) => {
            let parts = Parts::of(bytes)?;
            let seconds = Time::from_unix_seconds(parts.numbers[1] as i64);
            match scalar {
                Scalar::Time => Value::from(seconds.rfc3339()),
                _ => {
                    let nanos = u64::try_from(parts.numbers[2] as i32).unwrap_or(0);
                    Value::from((seconds + std::time::Duration::from_nanos(nanos)).rfc3339_micros())
                }
            }
        }
        (Scalar::IntOrString, WireValue::Bytes(bytes)) => {
            let parts = Parts::of(bytes)?;
            if parts.numbers[1] == 1 {
                Value::from(text(parts.third))
            } else {
                Value::from(parts.numbers[2] as i32)
            }
        }
        (Scalar::Raw | Scalar::Any, WireValue::Bytes(bytes)) => {
            let raw = Parts::of(bytes)?.first;
            if raw.is_empty() {
                return Ok(Value::Null);
            }
            let limits = Limits { bytes_max: RAW_BYTES_MAX, depth_max: depth };
            json::parse_within(raw, limits)?
        }
        _ => return Err(ProtobufError::WrongWireType),
    })
}

/// The first fields of a small message.
#[derive(Default)]
struct Parts<'a> {
    first: &'a [u8],
    third: &'a [u8],
    /// The varint fields, indexed by field number.
    numbers: [u64; 3],
}

impl<'a> Parts<'a> {
    fn of(bytes: &'a [u8]) -> Result<Self, ProtobufError> {
        let mut parts = Self::default();
        for field in Fields::of(bytes) {
            match field? {
                (1, WireValue::Bytes(bytes)) => parts.first = bytes,
                (3, WireValue::Bytes(bytes)) => parts.third = bytes,
                (number @ (1 | 2), WireValue::Varint(value)) => parts.numbers[number as usize] = value,
                _ => {}
            }
        }
        Ok(parts)
    }
}

/// Encodes a scalar as field `number`. A value of the wrong type is omitted.
pub fn write(number: u32, value: &Value, scalar: Scalar, message: &mut Vec<u8>) {
    match (scalar, value) {
        (Scalar::String, Value::Str(text)) => put_bytes(number, text.as_bytes(), message),
        (Scalar::Byte, Value::Str(text)) => {
            put_bytes(number, &base64::decode(text).unwrap_or_default(), message)
        }
        (Scalar::Int32 | Scalar::Int64, Value::Int(value)) => put_number(number, *value as u64, message),
        (Scalar::Boolean, Value::Bool(flag)) => put_number(number, u64::from(*flag), message),
        (Scalar::Double, _) => {
            if let Some(value) = value.as_f64() {
                put_fixed64(number, value.to_bits(), message);
            }
        }
        _ => {
            let mut inner = Vec::new();
            match (scalar, value) {
                (Scalar::Quantity, Value::Str(text)) => put_bytes(1, text.as_bytes(), &mut inner),
                (Scalar::Time | Scalar::MicroTime, Value::Str(text)) => {
                    if let Ok(time) = Time::parse(text) {
                        put_number(1, time.unix_seconds() as u64, &mut inner);
                        put_number(2, u64::from(time.subsec_nanos()), &mut inner);
                    }
                }
                (Scalar::IntOrString, Value::Int(value)) => {
                    put_number(1, 0, &mut inner);
                    put_number(2, *value as u64, &mut inner);
                }
                (Scalar::IntOrString, Value::Str(text)) => {
                    put_number(1, 1, &mut inner);
                    put_bytes(3, text.as_bytes(), &mut inner);
                }
                (Scalar::Raw | Scalar::Any, _) => put_bytes(1, &json::to_vec(value), &mut inner),
                _ => return,
            }
            put_bytes(number, &inner, message);
        }
    }
}
