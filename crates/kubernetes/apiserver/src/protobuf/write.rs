//! Protobuf encoding.

use super::envelope::{self, MAGIC};
use super::scalar;
use super::wire::{put_bytes, put_number};
use object::{ObjectExt, OrderBy, Value};
use schema::{Field, Form, Schema, TypeRef, split_api_version};

/// Encodes an object in its envelope. Returns `None` for a custom kind, which has no protobuf form.
pub fn encode(object: &Value, schema: &Schema) -> Option<Vec<u8>> {
    let (group, version) = split_api_version(object.api_version());
    let ty = schema.type_for_kind(group, version, object.kind())?;
    let mut meta = Vec::new();
    put_bytes(envelope::API_VERSION, object.api_version().as_bytes(), &mut meta);
    put_bytes(envelope::KIND, object.kind().as_bytes(), &mut meta);
    let mut bytes = MAGIC.to_vec();
    put_bytes(envelope::TYPE, &meta, &mut bytes);
    put_bytes(envelope::RAW, &message(object, ty), &mut bytes);
    Some(bytes)
}

fn message(object: &Value, ty: TypeRef<'_>) -> Vec<u8> {
    let mut present: Vec<(Field<'_>, &Value)> = object
        .entries()
        .filter_map(|(key, value)| Some((ty.field(key.as_str())?, value)))
        .filter(|(field, value)| !value.is_null() && !field.numbers().is_empty())
        .collect();
    present.order_by_key(|(field, _)| field.numbers());
    let mut message = Vec::new();
    fields(&present, 0, &mut message);
    message
}

/// Encodes fields that are nested `outer` messages deep.
fn fields(present: &[(Field<'_>, &Value)], outer: usize, message: &mut Vec<u8>) {
    let number = |field: &Field<'_>| field.numbers()[outer];
    for group in present.chunk_by(|(a, _), (b, _)| number(a) == number(b)) {
        let Some((first, value)) = group.first() else { continue };
        if first.numbers().len() > outer + 1 {
            let mut inner = Vec::new();
            fields(group, outer + 1, &mut inner);
            put_bytes(number(first), &inner, message);
        } else if first.go_type().contains("JSONSchemaPropsOr") {
            let mut inner = Vec::new();
            schema_or(value, first.ty(), first.go_type().ends_with("Bool"), &mut inner);
            put_bytes(number(first), &inner, message);
        } else {
            field(number(first), value, first.ty(), message);
        }
    }
}

fn field(number: u32, found: &Value, ty: TypeRef<'_>, message: &mut Vec<u8>) {
    match ty.form() {
        Form::List(items) => {
            for item in found.items() {
                value(number, item, items, message);
            }
        }
        Form::Map(values) => {
            for (key, found) in found.entries() {
                let mut entry = Vec::new();
                put_bytes(1, key.as_str().as_bytes(), &mut entry);
                value(2, found, values, &mut entry);
                put_bytes(number, &entry, message);
            }
        }
        _ => value(number, found, ty, message),
    }
}

/// Encodes one value. A list becomes a nested message.
fn value(number: u32, found: &Value, ty: TypeRef<'_>, to: &mut Vec<u8>) {
    match ty.form() {
        Form::Scalar(scalar) => scalar::write(number, found, scalar, to),
        Form::Object => put_bytes(number, &message(found, ty), to),
        Form::List(_) | Form::Map(_) => {
            let mut inner = Vec::new();
            field(1, found, ty, &mut inner);
            put_bytes(number, &inner, to);
        }
    }
}

/// Encodes a union of a schema with a boolean or with a list of schemas.
fn schema_or(found: &Value, ty: TypeRef<'_>, is_boolean: bool, inner: &mut Vec<u8>) {
    let Some(schema) = ty.sibling("apiextensions.v1.JSONSchemaProps") else { return };
    match found {
        Value::Bool(flag) => put_number(1, u64::from(*flag), inner),
        Value::List(list) => list.iter().for_each(|item| put_bytes(2, &message(item, schema), inner)),
        _ if is_boolean => {
            put_number(1, 1, inner);
            put_bytes(2, &message(found, schema), inner);
        }
        _ => put_bytes(1, &message(found, schema), inner),
    }
}
