//! Protobuf decoding.

use super::envelope::{self, MAGIC};
use super::error::ProtobufError;
use super::scalar;
use super::wire::{Fields, WireValue, packed};
use object::{Key, Value};
use schema::{Field, Form, Schema, TypeRef, split_api_version};

/// The maximum nesting depth of messages.
const DEPTH_MAX: usize = 128;

/// Decodes an object. `default_kind`, as `GROUP/VERSION/KIND`, applies if the envelope names no type.
///
/// Fields unknown to this Kubernetes version are skipped. Zero values in the message are kept.
pub fn decode(bytes: &[u8], schema: &Schema, default_kind: &str) -> Result<Value, ProtobufError> {
    let unknown = bytes.strip_prefix(MAGIC).ok_or(ProtobufError::MissingPrefix)?;
    let mut api_version = String::new();
    let mut kind = String::new();
    let mut raw = &[][..];
    for field in Fields::of(unknown) {
        match field? {
            (envelope::TYPE, WireValue::Bytes(meta)) => {
                for field in Fields::of(meta) {
                    match field? {
                        (envelope::API_VERSION, WireValue::Bytes(text)) => api_version = scalar::text(text),
                        (envelope::KIND, WireValue::Bytes(text)) => kind = scalar::text(text),
                        _ => {}
                    }
                }
            }
            (envelope::RAW, WireValue::Bytes(bytes)) => raw = bytes,
            _ => {}
        }
    }
    let (default_version, default_kind) = default_kind.rsplit_once('/').unwrap_or(("", default_kind));
    let api_version = if api_version.is_empty() { default_version } else { &api_version };
    let kind = if kind.is_empty() { default_kind } else { &kind };
    let (group, version) = split_api_version(api_version);
    let ty = schema.type_for_kind(group, version, kind).ok_or_else(|| ProtobufError::NotRegistered {
        kind: kind.to_owned(),
        api_version: api_version.to_owned(),
    })?;
    let mut object = message(raw, ty, DEPTH_MAX)?;
    if !kind.is_empty() {
        object.set(&["apiVersion"], api_version);
        object.set(&["kind"], kind);
    }
    Ok(object)
}

/// The type of CRD schemas, and the name prefix of the union types that contain one.
const SCHEMA: &str = "apiextensions.v1.JSONSchemaProps";
const SCHEMA_OR: &str = "JSONSchemaPropsOr";

/// A partially decoded field. Lists and maps arrive one item at a time.
enum Part {
    One(Value),
    Items(Vec<Value>),
    Entries(Vec<(Key, Value)>),
}

type Parts<'a> = Vec<(&'a Key, Part)>;

pub(super) fn message(bytes: &[u8], ty: TypeRef<'_>, depth: usize) -> Result<Value, ProtobufError> {
    let mut parts = Parts::new();
    fields(bytes, ty, &mut Vec::new(), &mut parts, depth)?;
    let value = |part| match part {
        Part::One(value) => value,
        Part::Items(items) => Value::from(items),
        Part::Entries(entries) => entries.into_iter().collect(),
    };
    Ok(parts.into_iter().map(|(key, part)| (key.clone(), value(part))).collect())
}

/// Decodes a message's fields. `outer` holds the field numbers of the enclosing messages that JSON inlines
/// into one object.
fn fields<'a>(
    bytes: &[u8],
    ty: TypeRef<'a>,
    outer: &mut Vec<u32>,
    parts: &mut Parts<'a>,
    depth: usize,
) -> Result<(), ProtobufError> {
    let depth = depth.checked_sub(1).ok_or(ProtobufError::TooDeep)?;
    for field in Fields::of(bytes) {
        let (number, content) = field?;
        outer.push(number);
        let mut below = ty.fields().filter(|field| field.numbers().starts_with(outer));
        match (below.next(), content) {
            (Some(field), _) if field.numbers().len() == outer.len() => part(field, content, parts, depth)?,
            (Some(_), WireValue::Bytes(inner)) => fields(inner, ty, outer, parts, depth)?,
            _ => {}
        }
        outer.pop();
    }
    Ok(())
}

fn part<'a>(
    field: Field<'a>,
    content: WireValue<'_>,
    parts: &mut Parts<'a>,
    depth: usize,
) -> Result<(), ProtobufError> {
    let ty = field.ty();
    // Repeated items are usually adjacent, so search from the end.
    let at = parts.iter().rposition(|(key, _)| *key == field.key());

    match (ty.form(), content) {
        (Form::List(items), _) => {
            let at = at.unwrap_or_else(|| {
                parts.push((field.key(), Part::Items(Vec::new())));
                parts.len() - 1
            });
            let (_, Part::Items(list)) = &mut parts[at] else { return Ok(()) };
            match (items.scalar(), content) {
                (Some(scalar), WireValue::Bytes(bytes)) if scalar::is_number(scalar) => {
                    for number in packed(bytes) {
                        list.push(scalar::read(WireValue::Varint(number), scalar, depth)?);
                    }
                }
                _ => list.push(value(content, items, "", depth)?),
            }
        }
        (Form::Map(values), WireValue::Bytes(entry)) => {
            let mut key = String::new();
            let mut found = None;
            for field in Fields::of(entry) {
                match field? {
                    (1, WireValue::Bytes(text)) => key = scalar::text(text),
                    (2, content) => found = Some(value(content, values, "", depth)?),
                    _ => {}
                }
            }

            let at = at.unwrap_or_else(|| {
                parts.push((field.key(), Part::Entries(Vec::new())));
                parts.len() - 1
            });
            if let (_, Part::Entries(entries)) = &mut parts[at] {
                entries.push((Key::new(&key), found.unwrap_or_default()));
            }
        }
        _ => {
            // As in protobuf, a later value of a singular field replaces an earlier one.
            let read = value(content, ty, &field.go_type(), depth)?;
            match at {
                Some(at) => parts[at].1 = Part::One(read),
                None => parts.push((field.key(), Part::One(read))),
            }
        }
    }
    Ok(())
}

fn value(content: WireValue<'_>, ty: TypeRef<'_>, go: &str, depth: usize) -> Result<Value, ProtobufError> {
    match (ty.form(), content) {
        (Form::Scalar(_), WireValue::Bytes(bytes)) if go.contains(SCHEMA_OR) => {
            let schema = ty.sibling(SCHEMA).ok_or(ProtobufError::UnknownSchemaType)?;
            schema_or(bytes, schema, go.ends_with("Bool"), depth)
        }
        (Form::Scalar(scalar), _) => scalar::read(content, scalar, depth),
        (Form::Object, WireValue::Bytes(bytes)) => message(bytes, ty, depth),
        // A list nested in a map or list is a message with a single repeated field.
        (Form::List(items), WireValue::Bytes(bytes)) => {
            let depth = depth.checked_sub(1).ok_or(ProtobufError::TooDeep)?;
            let mut list = Vec::new();
            for field in Fields::of(bytes) {
                list.push(value(field?.1, items, "", depth)?);
            }
            Ok(list.into())
        }
        _ => Err(ProtobufError::WrongWireType),
    }
}

/// Decodes a union of a schema with a boolean, or with a list of schemas or strings.
fn schema_or(
    bytes: &[u8],
    schema: TypeRef<'_>,
    is_boolean: bool,
    depth: usize,
) -> Result<Value, ProtobufError> {
    let mut allows = false;
    let mut found = None;
    let mut list = Vec::new();
    for field in Fields::of(bytes) {
        match field? {
            (1, WireValue::Varint(flag)) => allows = flag != 0,
            (2, WireValue::Bytes(bytes)) if is_boolean => found = Some(message(bytes, schema, depth)?),
            (1, WireValue::Bytes(bytes)) => found = Some(message(bytes, schema, depth)?),
            (2, WireValue::Bytes(bytes)) => list.push(message(bytes, schema, depth)?),
            _ => {}
        }
    }
    Ok(match found {
        Some(schema) => schema,
        None if is_boolean => Value::from(allows),
        None => Value::from(list),
    })
}
