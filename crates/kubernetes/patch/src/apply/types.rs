//! Schema types for merging: which values are leaves, how list items are identified, and which values are
//! valid.
//!
//! Upstream: `typed/helpers.go` and `typed/validate.go` of structured-merge-diff, and `schemaconv` of
//! kube-openapi, which generates its schemas.

use super::element::{display_step, keyed_step, value_step};
use super::error::ListItemError;
use super::go::{exact, plain, quoted, type_name};
use object::{Key, Text, Value};
use schema::{Form, ListType, Scalar, TypeRef};

/// A type from a built-in or CRD schema. Without a schema, the type is deduced from the value.
#[derive(Clone, Copy, Debug)]
pub struct Type<'a>(Option<TypeRef<'a>>);

/// How a value is traversed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// As a whole: a scalar or an atomic value.
    Leaf,
    /// By its entries.
    Map,
    /// By its items, each identified by a path element.
    List,
}

impl<'a> From<TypeRef<'a>> for Type<'a> {
    fn from(ty: TypeRef<'a>) -> Self {
        Self(Some(ty))
    }
}

impl<'a> Type<'a> {
    /// The type of a value without a schema: maps are merged and lists are replaced.
    pub const UNKNOWN: Self = Self(None);

    /// Returns the form, or `None` if the type allows any value.
    fn form(self) -> Option<Form<'a>> {
        match self.0.map(TypeRef::form) {
            // Upstream's schemas leave the type of a port open.
            Some(Form::Scalar(Scalar::Any | Scalar::IntOrString)) => None,
            form => form,
        }
    }

    /// Returns how a value of this type is traversed. Null is traversed like an empty map or list.
    pub(super) fn shape(self, value: &Value) -> Shape {
        match (self.form(), self.0) {
            (None, _) if value.as_map().is_some() => Shape::Map,
            (Some(Form::Object | Form::Map(_)), Some(ty)) if !ty.is_atomic() => Shape::Map,
            (Some(Form::List(_)), Some(ty)) if ty.list_type() != ListType::Atomic => Shape::List,
            _ => Shape::Leaf,
        }
    }

    /// Returns whether `name` is a declared field rather than a map key.
    pub(super) fn declares(self, name: &str) -> bool {
        self.0.is_some_and(|ty| ty.field(name).is_some())
    }

    /// Returns the type of a field or of a map's value; none if the type has no such field.
    pub(super) fn field(self, name: &str) -> Option<Type<'a>> {
        match (self.form(), self.0) {
            (Some(Form::Object), Some(ty)) => match ty.field(name) {
                Some(field) => Some(field.ty().into()),
                None => ty.preserves_unknown_fields().then_some(Self::UNKNOWN),
            },
            (Some(Form::Map(values)), _) => Some(values.into()),
            _ => Some(Self::UNKNOWN),
        }
    }

    /// Returns the type of a list's items.
    pub(super) fn items(self) -> Option<Type<'a>> {
        self.0.and_then(TypeRef::items).map(Self::from)
    }

    /// Returns whether the schema declares the type atomic.
    pub(super) fn is_atomic(self) -> bool {
        match (self.form(), self.0) {
            (Some(Form::List(_)), Some(ty)) => ty.list_type() == ListType::Atomic,
            (_, Some(ty)) => ty.is_atomic(),
            _ => false,
        }
    }

    /// Returns the path element that identifies an item of an associative list.
    pub(super) fn step_to(self, item: &Value) -> Result<Key, ListItemError> {
        let Some(ty) = self.0 else { return Err(ListItemError::NotAssociative) };
        if ty.list_type() != ListType::Map {
            return match item {
                Value::Map(_) => Err(ListItemError::MapInSet),
                Value::List(_) => Err(ListItemError::ListInSet),
                Value::Null => Err(ListItemError::NullInSet),
                scalar => Ok(value_step(scalar)),
            };
        }
        if item.is_null() {
            return Err(ListItemError::NullInKeyedList);
        }
        if item.as_map().is_none() {
            return Err(ListItemError::NonMapInKeyedList);
        }
        let default = |key: &Text| ty.items().and_then(|items| items.field(key)?.default());
        let keys = ty.map_keys();
        let found = keys.iter().filter_map(|key| Some((&**key, item.get(key).or_else(|| default(key))?)));
        let mut fields: Vec<(&str, &Value)> = found.collect();
        if fields.is_empty() {
            let names = keys.iter().map(|key| quoted(key)).collect::<Vec<_>>().join(" ");
            return Err(ListItemError::MissingKeys { keys: names });
        }
        fields.sort_by_key(|(name, _)| *name);
        Ok(keyed_step(fields.into_iter()))
    }

    /// Returns whether two items of an associative list certainly have the same path element.
    pub(super) fn are_one_item(self, a: &Value, b: &Value) -> bool {
        match self.0 {
            Some(ty) if ty.list_type() == ListType::Map => {
                ty.map_keys().iter().all(|key| a.get(key).is_some() && a.get(key) == b.get(key))
            }
            _ => a == b,
        }
    }

    /// Validates a value against the type, and returns one message per error, with its path.
    ///
    /// Items of an associative list must have unique keys, unless `duplicates` is set.
    pub fn validate(self, value: &Value, duplicates: bool) -> Vec<String> {
        let mut validator = Validator { duplicates, path: String::new(), found: Vec::new() };
        validator.check(self, value);
        validator.found
    }
}

/// Joins validation errors into one message, like the API server.
pub fn validation_message(errors: &[String]) -> String {
    match errors {
        [only] => only.clone(),
        _ => format!("errors:\n  {}", errors.join("\n  ")),
    }
}

struct Validator {
    duplicates: bool,
    path: String,
    found: Vec<String>,
}

impl Validator {
    fn report(&mut self, message: &str) {
        let path = &self.path;
        self.found.push(if path.is_empty() { message.to_owned() } else { format!("{path}: {message}") });
    }

    fn below(&mut self, shown: &str, check: impl FnOnce(&mut Self)) {
        let length = self.path.len();
        self.path.push_str(shown);
        check(self);
        self.path.truncate(length);
    }

    fn check(&mut self, ty: Type<'_>, value: &Value) {
        if value.is_null() {
            return;
        }
        let Some(form) = ty.form() else { return };
        match form {
            Form::Scalar(Scalar::Raw) | Form::Object | Form::Map(_) => match value {
                Value::Map(_) => self.check_entries(ty, value),
                _ => self.report(&format!("expected map, got &{{{}}}", plain(value))),
            },
            Form::List(items) => match value {
                Value::List(_) => self.check_items(ty, items.into(), value),
                _ => self.report(&format!("expected list, got &{{{}}}", plain(value))),
            },
            Form::Scalar(scalar) => {
                if let Some(message) = scalar_error(scalar, value) {
                    self.report(&message);
                }
            }
        }
    }

    fn check_entries(&mut self, ty: Type<'_>, value: &Value) {
        for (key, field) in value.entries() {
            let Some(inner) = ty.field(key.as_str()) else {
                self.below(&format!(".{}", key.as_str()), |validator| {
                    validator.report("field not declared in schema");
                });
                // The API server stops validating this map here.
                return;
            };
            // Most fields are valid, so avoid building their path.
            if !field.is_null() && inner.form().is_some() {
                self.below(&format!(".{}", key.as_str()), |validator| validator.check(inner, field));
            }
        }
    }

    fn check_items(&mut self, ty: Type<'_>, items: Type<'_>, value: &Value) {
        let walked = !ty.is_atomic();
        let mut seen: Vec<Key> = Vec::new();
        for (at, item) in value.items().iter().enumerate() {
            let mut shown = format!("[{at}]");
            if walked {
                match ty.step_to(item) {
                    Ok(step) => {
                        shown = display_step(step.as_str());
                        if !self.duplicates && seen.contains(&step) {
                            self.report(&format!("duplicate entries for key {shown}"));
                        }
                        seen.push(step);
                    }
                    Err(error) => return self.report(&format!("element {at}: {error}")),
                }
            }
            self.below(&shown, |validator| validator.check(items, item));
        }
    }
}

fn scalar_error(scalar: Scalar, value: &Value) -> Option<String> {
    let is_number = value.as_f64().is_some();
    match scalar {
        Scalar::Int32 | Scalar::Int64 | Scalar::Double if !is_number => {
            Some(format!("expected numeric (int or float), got {}", type_name(value)))
        }
        Scalar::String | Scalar::Byte if value.as_str().is_none() => {
            Some(format!("expected string, got &value.valueUnstructured{{Value:{}}}", exact(value)))
        }
        Scalar::Boolean if value.as_bool().is_none() => {
            Some(format!("expected boolean, got &{{{}}}", plain(value)))
        }
        Scalar::Quantity | Scalar::Time | Scalar::MicroTime
            if matches!(value, Value::List(_) | Value::Map(_)) =>
        {
            Some(format!("expected any scalar, got &{{{}}}", plain(value)))
        }
        _ => None,
    }
}
