//! Decodes the result of a patch.

use super::decode::{BodyError, FieldValidation, RawObject};
use crate::call::Call;
use crate::decode::convert::convert;
use crate::decode::diagnose;
use crate::decode::document::Node;
use crate::decode::error::StrictError;
use crate::driver::Driver;
use crate::field_error::{FieldError, FieldPath};
use crate::status::StatusError;
use api::PatchType;
use object::{GroupKind, Text, Value, value};
use schema::{Form, TypeRef};
use std::fmt::Display;

impl<D: Driver> Call<'_, D> {
    /// Decodes a patched object and applies defaults. `old` is the stored object.
    ///
    /// # Errors
    /// Status 422 if the result is not a valid object of its kind.
    pub fn decoded_patch(&self, patched: &Value, old: &Value) -> Result<Value, StatusError> {
        if let Some(custom) = self.custom {
            return self.decoded_custom(custom, patched).map_err(|error| match error {
                BodyError::Undecodable { source, .. } => {
                    self.invalid_patch(Some(Node::from(patched)), source)
                }
                BodyError::Status(status) => status,
            });
        }
        if self.request.patch_type == Some(PatchType::StrategicMerge) {
            let object = self.converted(patched, self.target().ty, old)?;
            return self.with_defaults(object, Some(old)).map_err(|error| self.invalid_patch(None, error));
        }
        let document = || self.patched_document(patched, self.target().ty);
        let strict_errors = self.strict_errors_in_body();
        let undecoded = RawObject { tree: patched, document: &document, repeats: false, strict_errors };
        let object =
            self.decode(undecoded, old).map_err(|error| self.invalid_patch(Some(document()), error))?;
        let outcome = self.with_defaults(object, Some(old));
        outcome.map_err(|error| self.invalid_patch(Some(document()), error))
    }

    /// Decodes a patched subresource object, such as a `Scale`.
    ///
    /// # Errors
    /// Status 422 if the result is not a valid object of its kind.
    pub fn decoded_part(&self, patched: &Value) -> Result<Value, StatusError> {
        let Some(ty) = self.target().ty else { return Ok(patched.clone()) };
        if self.request.patch_type == Some(PatchType::StrategicMerge) {
            return self.converted(patched, Some(ty), &Value::Null);
        }
        let document = || self.patched_document(patched, Some(ty));
        let strict_errors = self.strict_errors_in_body();
        let undecoded = RawObject { tree: patched, document: &document, repeats: false, strict_errors };
        self.conformed(undecoded, ty, &Value::Null)
            .map_err(|error| self.invalid_patch(Some(document()), error))
    }

    /// Decodes the result of a strategic merge, which the real server converts field by field instead of
    /// through JSON.
    fn converted(&self, patched: &Value, ty: Option<TypeRef<'_>>, old: &Value) -> Result<Value, StatusError> {
        let Some(ty) = ty else { return Ok(patched.clone()) };
        let (outcome, has_unknown) = self.normalized(patched, ty, old);
        let mut strict_errors = self.strict_errors_in_body();
        if outcome.is_err() || has_unknown {
            strict_errors.extend(convert(patched, ty).map_err(|error| self.invalid_patch(None, error))?);
        }
        let judged = self.apply_field_validation(strict_errors);
        judged.map_err(|error| self.invalid_patch(None, error))?;
        // The converter accepts some values that JSON decoding rejects, such as `3.0` for an integer.
        outcome
            .or_else(|_| self.normalized(&whole_numbers(patched), ty, old).0)
            .map_err(|_| self.invalid_patch(None, "cannot convert a value of another type"))
    }

    /// Returns the strict errors that need no schema: duplicate fields in the body, and unknown fields in
    /// JSON Patch operations.
    pub fn strict_errors_in_body(&self) -> Vec<StrictError> {
        let source = &self.request.source;
        let is_list = self.request.patch_type == Some(PatchType::Json);
        let validation = FieldValidation::of(&self.request.options);
        if validation == FieldValidation::Ignore || !(source.has_duplicate_fields || is_list) {
            return Vec::new();
        }
        let Some(Ok(patch)) = source.text.as_deref().map(Node::parse) else { return Vec::new() };
        if is_list { strict_errors_in_operations(&patch) } else { diagnose::duplicates(&patch) }
    }

    /// Returns a patched object with the field order that the real server serializes.
    fn patched_document(&self, patched: &Value, ty: Option<TypeRef<'_>>) -> Node {
        let patch = self.request.body.as_ref().unwrap_or(&Value::Null);
        let touched = match patch {
            Value::List(operations) => touched_by(operations.as_slice()),
            patch => patch.clone(),
        };
        written(patched, ty, Some(&touched))
    }

    /// Returns the error for a patch whose result cannot be decoded. `document` is that result.
    fn invalid_patch(&self, document: Option<Node>, error: impl Display) -> StatusError {
        let shown = match (document, &self.request.body) {
            (Some(document), _) => document.to_json(),
            (None, Some(patch)) => patch::go::printed(patch),
            (None, None) => String::new(),
        };
        let error = FieldError::invalid(&FieldPath::new("patch"), &value!(shown), &error.to_string());
        // The real server reports neither kind nor name here.
        StatusError::invalid(&GroupKind::new("", ""), "", &[error])
    }
}

/// Returns the unknown and duplicate fields of JSON Patch operations.
fn strict_errors_in_operations(patch: &Node) -> Vec<StrictError> {
    let Node::List(operations) = patch else { return Vec::new() };
    let mut strict_errors = Vec::new();
    for (at, operation) in operations.iter().enumerate() {
        let Node::Map(fields) = operation else { continue };
        for (place, (field, _)) in fields.iter().enumerate() {
            let is_known = matches!(&**field, "op" | "path" | "from" | "value");
            let is_again = fields[..place].iter().any(|(other, _)| other == field);
            let complaint = match (is_known, is_again) {
                (false, _) => StrictError::UnknownPatchField { index: at, field: field.to_string() },
                (true, true) => StrictError::DuplicatePatchField { index: at, field: field.to_string() },
                (true, false) => continue,
            };
            if !strict_errors.contains(&complaint) {
                strict_errors.push(complaint);
            }
        }
    }
    strict_errors
}

/// Returns the maps and lists that a JSON Patch traverses, as nested maps.
fn touched_by(operations: &[Value]) -> Value {
    let mut touched = Value::map();
    for operation in operations {
        for pointer in ["path", "from"].map(|field| operation[field].str()) {
            let parts: Vec<String> =
                pointer.split('/').skip(1).map(|part| part.replace("~1", "/").replace("~0", "~")).collect();
            let path: Vec<&str> = parts.iter().map(String::as_str).collect();
            if path.split_last().is_some_and(|(_, parents)| touched.at(parents).is_null()) {
                touched.set(&path[..path.len() - 1], Value::map());
            }
        }
    }
    touched
}

/// Orders fields like the real server: `touched` maps by name, as the patch library serializes them, and all
/// others in Go's declaration order.
fn written(value: &Value, ty: Option<TypeRef<'_>>, touched: Option<&Value>) -> Node {
    let below = |key: &str| touched.and_then(|touched| touched.get(key));
    match (value, ty.map(TypeRef::form), touched) {
        (_, _, Some(Value::List(_))) => Node::from(value),
        (Value::Map(map), form, Some(Value::Map(_))) => {
            let entry = |key: &str, value: &Value| {
                let ty = match form {
                    Some(Form::Object) => ty.and_then(|ty| ty.field(key)).map(schema::Field::ty),
                    Some(Form::Map(values)) => Some(values),
                    _ => None,
                };
                (Text::from(key), written(value, ty, below(key)))
            };
            Node::Map(map.iter().map(|(key, value)| entry(key.as_str(), value)).collect())
        }
        (Value::List(list), Some(Form::List(items)), _) => {
            let all = list.iter().enumerate();
            Node::List(all.map(|(at, item)| written(item, Some(items), below(&at.to_string()))).collect())
        }
        (Value::Map(map), Some(Form::Object), _) => {
            let fields = ty.into_iter().flat_map(TypeRef::written_fields);
            let present = fields.filter_map(|field| Some((field, map.get(field.name())?)));
            Node::Map(
                present
                    .map(|(field, value)| (field.name().into(), written(value, Some(field.ty()), None)))
                    .collect(),
            )
        }
        (Value::Map(map), Some(Form::Map(values)), _) => {
            let entry = |(key, value): (&object::Key, &Value)| {
                (key.as_str().into(), written(value, Some(values), None))
            };
            Node::Map(map.iter().map(entry).collect())
        }
        _ => Node::from(value),
    }
}

/// Converts floats without a fraction, such as `2.0`, to integers.
fn whole_numbers(value: &Value) -> Value {
    /// Above this, a float cannot represent every integer.
    const EXACT_BELOW: f64 = 9e15;
    match value {
        Value::Float(number) if number.fract() == 0.0 && number.abs() < EXACT_BELOW => {
            Value::from(*number as i64)
        }
        Value::List(list) => list.iter().map(whole_numbers).collect(),
        Value::Map(map) => map.iter().map(|(key, value)| (key.clone(), whole_numbers(value))).collect(),
        other => other.clone(),
    }
}
