//! Reproduces the errors of Go's JSON decoder: the first wrong type, and unknown and duplicate fields.
//!
//! Upstream: `sigs.k8s.io/json`, a case-sensitive fork of `encoding/json`. Decoding continues after a wrong
//! type, and the first one is reported. An error from a custom unmarshaler, as for quantities and times,
//! stops decoding immediately.

use super::document::Node;
use super::error::{DecodeError, StrictError};
use super::{base64, go_time};
use object::{Quantity, Time};
use schema::{Form, Scalar, TypeRef};
use std::collections::BTreeSet;

/// The maximum number of reported unknown and duplicate fields, as upstream.
const STRICT_ERRORS_MAX: usize = 100;

/// The Go layout of `metav1.MicroTime`.
const MICRO_LAYOUT: &str = "2006-01-02T15:04:05.000000Z07:00";

/// Checks a document against type `ty` and returns its unknown and duplicate fields in document order.
pub fn explain(document: &Node, ty: TypeRef<'_>) -> Result<Vec<StrictError>, DecodeError> {
    let mut decoder = Decoder::default();
    decoder.value(document, ty, &ty.go_type())?;
    decoder.wrong.map_or(Ok(decoder.strict_errors), Err)
}

/// Returns the duplicate fields of an untyped document.
pub fn duplicates(document: &Node) -> Vec<StrictError> {
    let mut decoder = Decoder::default();
    decoder.untyped(document);
    decoder.strict_errors
}

#[derive(Default)]
struct Decoder<'a> {
    /// The name of the innermost struct.
    structure: &'a str,
    /// The field names leading to the current value, without list indexes and map keys.
    fields: Vec<&'a str>,
    /// The full path of the current value.
    path: String,
    /// The first wrong type.
    wrong: Option<DecodeError>,
    strict_errors: Vec<StrictError>,
}

impl<'a> Decoder<'a> {
    fn wrong(&self, found: &str, go: &str) -> DecodeError {
        let found = found.to_owned();
        let go_type = go.to_owned();
        if self.fields.is_empty() {
            return DecodeError::WrongValueType { found, go_type };
        }

        DecodeError::WrongFieldType {
            found,
            structure: self.structure.to_owned(),
            path: self.fields.join("."),
            go_type,
        }
    }

    fn note(&mut self, error: DecodeError) {
        self.wrong.get_or_insert(error);
    }

    fn complain(&mut self, error: fn(String) -> StrictError, field: &str) {
        let dot = if self.path.is_empty() { "" } else { "." };
        let complaint = error(format!("{}{dot}{field}", self.path));
        if self.strict_errors.len() < STRICT_ERRORS_MAX && !self.strict_errors.contains(&complaint) {
            self.strict_errors.push(complaint);
        }
    }

    /// Runs `read` with `step` appended to the path.
    fn within<T>(&mut self, step: std::fmt::Arguments<'_>, read: impl FnOnce(&mut Self) -> T) -> T {
        let length = self.path.len();
        let step = step.to_string();
        self.path.push_str(if length == 0 || step.starts_with('[') { "" } else { "." });
        self.path.push_str(&step);
        let outcome = read(self);
        self.path.truncate(length);
        outcome
    }

    fn value(&mut self, node: &Node, ty: TypeRef<'a>, go: &str) -> Result<(), DecodeError> {
        match (ty.form(), node) {
            (Form::Scalar(scalar), _) => self.scalar(node, scalar, go),
            (_, Node::Null) => Ok(()),
            (Form::Object, Node::Map(entries)) => self.object(entries, ty),
            (Form::List(items), Node::List(list)) => {
                let go = go.strip_prefix("[]").unwrap_or("string").trim_start_matches('*');
                for (at, item) in list.iter().enumerate() {
                    self.within(format_args!("[{at}]"), |decoder| decoder.value(item, items, go))?;
                }
                Ok(())
            }
            (Form::Map(values), Node::Map(entries)) => {
                let go = go.split_once(']').map_or("string", |(_, go)| go).trim_start_matches('*');
                let mut seen = BTreeSet::new();
                for (key, value) in entries {
                    if !seen.insert(key) {
                        self.complain(|path| StrictError::DuplicateField { path }, key);
                    }
                    self.within(format_args!("{key}"), |decoder| decoder.value(value, values, go))?;
                }
                Ok(())
            }
            _ => {
                self.note(self.wrong(name(node), go));
                Ok(())
            }
        }
    }

    fn object(&mut self, entries: &[(object::Text, Node)], ty: TypeRef<'a>) -> Result<(), DecodeError> {
        let outer = self.structure;
        let mut seen = BTreeSet::new();
        for (key, value) in entries {
            let Some(field) = ty.field(key) else {
                self.complain(|path| StrictError::UnknownField { path }, key);
                continue;
            };
            if !seen.insert(key) {
                self.complain(|path| StrictError::DuplicateField { path }, key);
            }
            self.structure = ty.name().and_then(|name| name.rsplit('.').next()).unwrap_or_default();
            self.fields.push(field.name());
            let go = field.go_type();
            self.within(format_args!("{key}"), |decoder| decoder.value(value, field.ty(), &go))?;
            self.fields.pop();
            self.structure = outer;
        }
        Ok(())
    }

    fn scalar(&mut self, node: &Node, scalar: Scalar, go: &str) -> Result<(), DecodeError> {
        let fits = match (scalar, node) {
            (Scalar::Raw | Scalar::Any, _) | (_, Node::Null) => true,
            (Scalar::Quantity, _) => return quantity(node),
            (Scalar::Time | Scalar::MicroTime, Node::Str(text)) => return time(text, scalar),
            (Scalar::Time | Scalar::MicroTime, _) => return Err(self.wrong(name(node), "string")),
            (Scalar::IntOrString, Node::Str(_)) => true,
            (Scalar::IntOrString, Node::Number(text)) if text.parse::<i32>().is_err() => {
                return Err(self.wrong(&format!("number {text}"), "int32"));
            }
            (Scalar::IntOrString, Node::Number(_)) => true,
            (Scalar::IntOrString, _) => return Err(self.wrong(name(node), "int32")),
            (Scalar::Byte, Node::Str(text)) => {
                if let Err(offset) = base64::decode(text) {
                    self.note(DecodeError::Base64 { offset });
                }
                true
            }
            (Scalar::Int32, Node::Number(text)) => {
                return self.integer(text, text.parse::<i32>().is_ok(), go);
            }
            (Scalar::Int64, Node::Number(text)) => {
                return self.integer(text, text.parse::<i64>().is_ok(), go);
            }
            (Scalar::String, Node::Str(_))
            | (Scalar::Double, Node::Number(_))
            | (Scalar::Boolean, Node::Bool(_)) => true,
            _ => false,
        };
        if !fits {
            self.note(self.wrong(name(node), go));
        }
        Ok(())
    }

    fn integer(&mut self, text: &str, fits: bool, go: &str) -> Result<(), DecodeError> {
        if !fits {
            self.note(self.wrong(&format!("number {text}"), go));
        }
        Ok(())
    }

    fn untyped(&mut self, node: &Node) {
        match node {
            Node::List(items) => {
                for (at, item) in items.iter().enumerate() {
                    self.within(format_args!("[{at}]"), |decoder| decoder.untyped(item));
                }
            }
            Node::Map(entries) => {
                let mut seen = BTreeSet::new();
                for (key, value) in entries {
                    if !seen.insert(key) {
                        self.complain(|path| StrictError::DuplicateField { path }, key);
                    }
                    self.within(format_args!("{key}"), |decoder| decoder.untyped(value));
                }
            }
            _ => {}
        }
    }
}

/// Checks a quantity, time or int-or-string like its custom Go unmarshaler.
pub fn read_itself(node: &Node, scalar: Scalar) -> Result<(), DecodeError> {
    Decoder::default().scalar(node, scalar, "")
}

pub fn name(node: &Node) -> &'static str {
    match node {
        Node::Null => "null",
        Node::Bool(_) => "bool",
        Node::Number(_) => "number",
        Node::Str(_) => "string",
        Node::List(_) => "array",
        Node::Map(_) => "object",
    }
}

fn quantity(node: &Node) -> Result<(), DecodeError> {
    let text = match node {
        Node::Null => return Ok(()),
        Node::Str(text) => text.to_string(),
        other => other.to_json(),
    };
    Quantity::stored_form(&text).map(drop).map_err(DecodeError::from)
}

fn time(text: &str, scalar: Scalar) -> Result<(), DecodeError> {
    let is_micro = scalar == Scalar::MicroTime;
    if Time::parse(text).is_ok() && (!is_micro || go_time::has_micros(text)) {
        return Ok(());
    }
    let layout = if is_micro { MICRO_LAYOUT } else { "2006-01-02T15:04:05Z07:00" };
    Err(DecodeError::Time { text: text.to_owned(), layout })
}
