//! OpenAPI documents as protobuf, the only form that older clients request.
//!
//! The messages are defined in `OpenAPIv2.proto` and `OpenAPIv3.proto` of `github.com/google/gnostic-models`.
//! A document is encoded from its JSON form, in the order of field numbers.

use object::{Value, json, yaml};

use crate::node::{Fields, Node};

#[derive(Clone, Copy)]
enum FieldEncoding {
    Text,
    Flag,
    Int,
    Float,
    Texts,
    /// Any value, as YAML text.
    Any,
    Anys,
    Inner(Encode),
    Each(Encode),
}

/// Writes a value as the content of a message.
type Encode = fn(&Node<'_>, &mut Vec<u8>);

/// The fields of a message: JSON name, field number and encoding.
type Table = [(&'static str, u32, FieldEncoding)];

use FieldEncoding::{Any, Anys, Each, Flag, Float, Inner, Int, Text, Texts};

const VARINT: u32 = 0;
const FIXED64: u32 = 1;
const BYTES: u32 = 2;

pub(crate) fn v2(document: &Node<'_>) -> Vec<u8> {
    let mut out = Vec::new();
    let table: &Table = &[
        ("swagger", 1, Text),
        ("info", 2, Inner(|node, out| message(node, &[("title", 1, Text), ("version", 2, Text)], 0, out))),
        ("paths", 8, Inner(|node, out| named(node, 2, v2::path_item, out))),
        ("definitions", 9, Inner(|node, out| named(node, 1, v2::schema, out))),
        ("parameters", 10, Inner(|node, out| named(node, 1, v2::parameter, out))),
        ("security", 12, Each(|node, out| named(node, 1, strings, out))),
        ("securityDefinitions", 13, Inner(|node, out| named(node, 1, v2::security, out))),
    ];
    message(document, table, 0, &mut out);
    out
}

pub(crate) fn v3(document: &Node<'_>) -> Vec<u8> {
    let mut out = Vec::new();
    let table: &Table = &[
        ("openapi", 1, Text),
        ("info", 2, Inner(|node, out| message(node, &[("title", 1, Text), ("version", 6, Text)], 0, out))),
        ("paths", 4, Inner(|node, out| named(node, 1, v3::path_item, out))),
        ("components", 5, Inner(v3::components)),
    ];
    message(document, table, 0, &mut out);
    out
}

/// The messages of OpenAPI v2.
mod v2 {
    use super::*;

    pub(super) fn path_item(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("get", 2, Inner(operation)),
            ("put", 3, Inner(operation)),
            ("post", 4, Inner(operation)),
            ("delete", 5, Inner(operation)),
            ("options", 6, Inner(operation)),
            ("head", 7, Inner(operation)),
            ("patch", 8, Inner(operation)),
            ("parameters", 9, Each(parameter_item)),
        ];
        message(node, table, 10, out);
    }

    fn operation(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("tags", 1, Texts),
            ("description", 3, Text),
            ("operationId", 5, Text),
            ("produces", 6, Texts),
            ("consumes", 7, Texts),
            ("parameters", 8, Each(parameter_item)),
            ("responses", 9, Inner(|node, out| named(node, 1, response, out))),
            ("schemes", 10, Texts),
        ];
        message(node, table, 13, out);
    }

    fn response(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table =
            &[("description", 1, Text), ("schema", 2, Inner(|node, out| inner(node, 1, schema, out)))];
        let mut content = Vec::new();
        message(node, table, 5, &mut content);
        bytes(1, &content, out);
    }

    /// Encodes a parameter-or-reference.
    fn parameter_item(node: &Node<'_>, out: &mut Vec<u8>) {
        if has(node, "$ref") { inner(node, 2, reference, out) } else { inner(node, 1, parameter, out) }
    }

    pub(super) fn parameter(node: &Node<'_>, out: &mut Vec<u8>) {
        let place = match node {
            Node::Map(fields) => fields.get("in"),
            _ => None,
        };
        match place {
            Some(Node::Text(place)) if place == "body" => inner(node, 1, body, out),
            Some(Node::Text(place)) if place == "path" => {
                inner(node, 2, |node, out| inner(node, 4, in_path, out), out)
            }
            _ => inner(node, 2, |node, out| inner(node, 3, in_query, out), out),
        }
    }

    fn body(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("description", 1, Text),
            ("name", 2, Text),
            ("in", 3, Text),
            ("required", 4, Flag),
            ("schema", 5, Inner(schema)),
        ];
        message(node, table, 6, out);
    }

    fn in_query(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("required", 1, Flag),
            ("in", 2, Text),
            ("description", 3, Text),
            ("name", 4, Text),
            ("type", 6, Text),
            ("uniqueItems", 20, Flag),
        ];
        message(node, table, 23, out);
    }

    fn in_path(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("required", 1, Flag),
            ("in", 2, Text),
            ("description", 3, Text),
            ("name", 4, Text),
            ("type", 5, Text),
            ("uniqueItems", 19, Flag),
        ];
        message(node, table, 22, out);
    }

    pub(super) fn schema(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("$ref", 1, Text),
            ("format", 2, Text),
            ("title", 3, Text),
            ("description", 4, Text),
            ("default", 5, Any),
            ("multipleOf", 6, Float),
            ("maximum", 7, Float),
            ("exclusiveMaximum", 8, Flag),
            ("minimum", 9, Float),
            ("exclusiveMinimum", 10, Flag),
            ("maxLength", 11, Int),
            ("minLength", 12, Int),
            ("pattern", 13, Text),
            ("maxItems", 14, Int),
            ("minItems", 15, Int),
            ("uniqueItems", 16, Flag),
            ("maxProperties", 17, Int),
            ("minProperties", 18, Int),
            ("required", 19, Texts),
            ("enum", 20, Anys),
            ("additionalProperties", 21, Inner(|node, out| either(node, schema, out))),
            ("type", 22, Inner(|node, out| field(node, 1, Texts, out))),
            ("items", 23, Inner(|node, out| inner(node, 1, schema, out))),
            ("allOf", 24, Each(schema)),
            ("properties", 25, Inner(|node, out| named(node, 1, schema, out))),
            ("example", 30, Any),
        ];
        message(node, table, 31, out);
    }

    pub(super) fn security(node: &Node<'_>, out: &mut Vec<u8>) {
        inner(node, 2, api_key, out);
    }

    fn api_key(node: &Node<'_>, out: &mut Vec<u8>) {
        message(
            node,
            &[("type", 1, Text), ("name", 2, Text), ("in", 3, Text), ("description", 4, Text)],
            5,
            out,
        );
    }
}

/// The messages of OpenAPI v3.
mod v3 {
    use super::*;

    pub(super) fn path_item(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("get", 4, Inner(operation)),
            ("put", 5, Inner(operation)),
            ("post", 6, Inner(operation)),
            ("delete", 7, Inner(operation)),
            ("options", 8, Inner(operation)),
            ("head", 9, Inner(operation)),
            ("patch", 10, Inner(operation)),
            ("parameters", 13, Each(|node, out| inner(node, 1, parameter, out))),
        ];
        message(node, table, 14, out);
    }

    fn operation(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("tags", 1, Texts),
            ("description", 3, Text),
            ("operationId", 5, Text),
            ("parameters", 6, Each(|node, out| inner(node, 1, parameter, out))),
            ("requestBody", 7, Inner(|node, out| inner(node, 1, body, out))),
            (
                "responses",
                8,
                Inner(|node, out| named(node, 2, |node, out| inner(node, 1, response, out), out)),
            ),
        ];
        message(node, table, 13, out);
    }

    fn body(node: &Node<'_>, out: &mut Vec<u8>) {
        message(
            node,
            &[("description", 1, Text), ("content", 2, Inner(media)), ("required", 3, Flag)],
            4,
            out,
        );
    }

    fn response(node: &Node<'_>, out: &mut Vec<u8>) {
        message(node, &[("description", 1, Text), ("content", 3, Inner(media))], 5, out);
    }

    fn media(node: &Node<'_>, out: &mut Vec<u8>) {
        named(node, 1, |node, out| message(node, &[("schema", 1, Inner(schema))], 5, out), out);
    }

    fn parameter(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("name", 1, Text),
            ("in", 2, Text),
            ("description", 3, Text),
            ("required", 4, Flag),
            ("schema", 10, Inner(schema)),
        ];
        message(node, table, 14, out);
    }

    /// Encodes a schema-or-reference.
    fn schema(node: &Node<'_>, out: &mut Vec<u8>) {
        if has(node, "$ref") { inner(node, 2, reference, out) } else { inner(node, 1, own_schema, out) }
    }

    fn own_schema(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("nullable", 1, Flag),
            ("example", 7, Any),
            ("title", 9, Text),
            ("multipleOf", 10, Float),
            ("maximum", 11, Float),
            ("exclusiveMaximum", 12, Flag),
            ("minimum", 13, Float),
            ("exclusiveMinimum", 14, Flag),
            ("maxLength", 15, Int),
            ("minLength", 16, Int),
            ("pattern", 17, Text),
            ("maxItems", 18, Int),
            ("minItems", 19, Int),
            ("uniqueItems", 20, Flag),
            ("maxProperties", 21, Int),
            ("minProperties", 22, Int),
            ("required", 23, Texts),
            ("enum", 24, Anys),
            ("type", 25, Text),
            ("allOf", 26, Each(schema)),
            ("oneOf", 27, Each(schema)),
            ("anyOf", 28, Each(schema)),
            ("not", 29, Inner(own_schema)),
            ("items", 30, Inner(|node, out| inner(node, 1, schema, out))),
            ("properties", 31, Inner(|node, out| named(node, 1, schema, out))),
            ("additionalProperties", 32, Inner(|node, out| either(node, schema, out))),
            ("default", 33, Inner(default)),
            ("description", 34, Text),
            ("format", 35, Text),
        ];
        message(node, table, 36, out);
    }

    /// Encodes a default, which can only be a number, boolean or string. It is a `oneof`, so zero values are
    /// encoded too.
    fn default(node: &Node<'_>, out: &mut Vec<u8>) {
        match tree(node) {
            Value::Bool(value) => out.extend([2 << 3 | VARINT as u8, u8::from(value)]),
            Value::Str(text) => bytes(3, text.as_bytes(), out),
            value => {
                if let Some(number) = value.as_f64() {
                    out.push(1 << 3 | FIXED64 as u8);
                    out.extend(number.to_le_bytes());
                }
            }
        }
    }

    pub(super) fn components(node: &Node<'_>, out: &mut Vec<u8>) {
        let table: &Table = &[
            ("schemas", 1, Inner(|node, out| named(node, 1, schema, out))),
            (
                "securitySchemes",
                7,
                Inner(|node, out| named(node, 1, |node, out| inner(node, 1, security, out), out)),
            ),
        ];
        message(node, table, 10, out);
    }

    fn security(node: &Node<'_>, out: &mut Vec<u8>) {
        message(
            node,
            &[("type", 1, Text), ("description", 2, Text), ("name", 3, Text), ("in", 4, Text)],
            9,
            out,
        );
    }
}

fn reference(node: &Node<'_>, out: &mut Vec<u8>) {
    message(node, &[("$ref", 1, Text)], 0, out);
}

fn strings(node: &Node<'_>, out: &mut Vec<u8>) {
    field(node, 1, Texts, out);
}

/// Encodes a schema-or-boolean.
fn either(node: &Node<'_>, schema: Encode, out: &mut Vec<u8>) {
    match tree_of_scalar(node) {
        Some(Value::Bool(value)) => varint_field(2, u64::from(value), out),
        _ => inner(node, 1, schema, out),
    }
}

/// Encodes the known fields of a map, and its `x-…` fields under the number `extensions` unless that is 0.
fn message(node: &Node<'_>, table: &Table, extensions: u32, out: &mut Vec<u8>) {
    let owned;
    let fields = match node {
        Node::Map(fields) => fields,
        Node::Tree(Value::Map(_)) => {
            owned = unfold(node);
            &owned
        }
        _ => return,
    };
    for (name, number, form) in table {
        if let Some(value) = fields.get(name) {
            field(value, *number, *form, out);
        }
    }
    if extensions > 0 {
        for (name, value) in fields.0.iter().filter(|(name, _)| name.starts_with("x-")) {
            let mut entry = Vec::new();
            bytes(1, name.as_bytes(), &mut entry);
            field(value, 2, Any, &mut entry);
            bytes(extensions, &entry, out);
        }
    }
}

fn field(node: &Node<'_>, number: u32, form: FieldEncoding, out: &mut Vec<u8>) {
    let each = |node: &Node<'_>, mut write: Box<dyn FnMut(&Node<'_>) + '_>| match node {
        Node::List(items) => items.iter().for_each(&mut write),
        Node::Tree(Value::List(items)) => items.iter().for_each(|item| write(&Node::Tree(item.clone()))),
        one => write(one),
    };
    match form {
        Text | Texts => each(
            node,
            Box::new(|item| {
                if let Some(Value::Str(text)) = tree_of_scalar(item) {
                    bytes(number, text.as_bytes(), out);
                }
            }),
        ),
        Flag => varint_field(number, u64::from(tree_of_scalar(node) == Some(Value::Bool(true))), out),
        Int => varint_field(number, tree(node).as_i64().unwrap_or_default() as u64, out),
        Float => double(number, tree(node).as_f64().unwrap_or_default(), out),
        Any => {
            let mut content = Vec::new();
            bytes(2, as_yaml(node).as_bytes(), &mut content);
            bytes(number, &content, out);
        }
        Anys => each(node, Box::new(|item| field(item, number, Any, out))),
        Inner(encode) => inner(node, number, encode, out),
        Each(encode) => each(node, Box::new(|item| inner(item, number, encode, out))),
    }
}

/// Serializes a value as YAML, preserving field order.
fn as_yaml(node: &Node<'_>) -> String {
    match node {
        Node::Map(fields) if !fields.0.is_empty() => {
            let one = |(name, node): &(std::borrow::Cow<'_, str>, Node<'_>)| {
                yaml::to_string(&Value::from(object::Map::from_pairs(vec![(
                    object::Key::new(name),
                    tree(node),
                )])))
            };
            fields.0.iter().map(one).collect()
        }
        _ => yaml::to_string(&tree(node)),
    }
}

/// Encodes each map entry as a name-value message.
fn named(node: &Node<'_>, number: u32, value: Encode, out: &mut Vec<u8>) {
    let owned;
    let fields = match node {
        Node::Map(fields) => fields,
        _ => {
            owned = unfold(node);
            &owned
        }
    };
    for (name, node) in &fields.0 {
        let mut entry = Vec::new();
        bytes(1, name.as_bytes(), &mut entry);
        inner(node, 2, value, &mut entry);
        bytes(number, &entry, out);
    }
}

/// Returns the top-level fields of a node.
fn unfold<'a>(node: &Node<'a>) -> Fields<'a> {
    let Node::Tree(tree) = node else { return Fields::new() };
    let one =
        |(name, value): (&object::Key, &Value)| (name.as_str().to_owned().into(), Node::Tree(value.clone()));
    Fields(tree.entries().map(one).collect())
}

fn has(node: &Node<'_>, name: &str) -> bool {
    matches!(node, Node::Map(fields) if fields.get(name).is_some())
}

/// Converts a scalar node to a [`Value`].
fn tree_of_scalar(node: &Node<'_>) -> Option<Value> {
    match node {
        Node::Text(text) => Some(Value::from(&**text)),
        Node::Bool(value) => Some(Value::Bool(*value)),
        Node::Int(value) => Some(Value::Int(*value)),
        Node::Tree(tree) => Some(tree.clone()),
        Node::List(_) | Node::Map(_) => None,
    }
}

/// Converts a node to a [`Value`].
fn tree(node: &Node<'_>) -> Value {
    tree_of_scalar(node).unwrap_or_else(|| json::parse(node.to_json().as_bytes()).unwrap_or(Value::Null))
}

fn inner(node: &Node<'_>, number: u32, encode: Encode, out: &mut Vec<u8>) {
    let mut content = Vec::new();
    encode(node, &mut content);
    bytes(number, &content, out);
}

fn bytes(number: u32, content: &[u8], out: &mut Vec<u8>) {
    varint(u64::from(number << 3 | BYTES), out);
    varint(content.len() as u64, out);
    out.extend_from_slice(content);
}

/// Encodes a varint field, omitting zero.
fn varint_field(number: u32, value: u64, out: &mut Vec<u8>) {
    if value != 0 {
        varint(u64::from(number << 3 | VARINT), out);
        varint(value, out);
    }
}

fn double(number: u32, value: f64, out: &mut Vec<u8>) {
    if value != 0.0 {
        varint(u64::from(number << 3 | FIXED64), out);
        out.extend_from_slice(&value.to_le_bytes());
    }
}

fn varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}
