//! Normalizes objects as a round trip through their Go type would.
//!
//! The real server decodes each body into a struct and serializes it again. This module has the same effect,
//! driven by the schema: it drops unknown fields, omits or adds zero values and nulls as Go does, and
//! canonicalizes quantities, times and bytes. Equivalent bodies must become equal, or a no-op write would
//! look like a change.

use super::{base64, go_time};
use object::{Key, List, Map, Quantity, Time, Value};
use schema::{Field, Form, Scalar, TypeRef};

/// A value does not fit the type of its field. [`super::diagnose`] produces the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrongType;

/// Normalizes one object.
#[derive(Default)]
pub struct Normalizer {
    /// Whether to add the zero values that Go always serializes. Must be false before defaulting, which
    /// treats only absent fields as unset.
    pub completes: bool,
    /// Whether to add those zero values to the status anyway, which spares it a second pass.
    pub completes_status: bool,
    /// Whether unknown fields were dropped.
    pub has_unknown: bool,
}

/// The result for one value: unchanged, replaced or omitted.
enum Normalized {
    Same,
    New(Value),
    Gone,
}

impl Normalizer {
    /// Normalizes an object of type `ty`. Subtrees that are shared with `known` at the same path are already
    /// normalized and are skipped.
    pub fn object(&mut self, object: &Value, ty: TypeRef<'_>, known: &Value) -> Result<Value, WrongType> {
        match self.value(object, ty, known)? {
            Normalized::Same => Ok(object.clone()),
            Normalized::New(object) => Ok(object),
            Normalized::Gone => Ok(Value::map()),
        }
    }

    fn value(&mut self, value: &Value, ty: TypeRef<'_>, known: &Value) -> Result<Normalized, WrongType> {
        match (ty.form(), value) {
            (_, Value::Null) => Ok(Normalized::Gone),
            (Form::Scalar(scalar), _) => conform_scalar(value, scalar),
            (_, Value::Map(_) | Value::List(_)) if value.same(known) => Ok(Normalized::Same),
            (Form::Object, Value::Map(map)) => self.fields(map, ty, known),
            (Form::List(items), Value::List(list)) => self.items(list, items, known),
            (Form::Map(values), Value::Map(map)) => self.entries(map, values, known),
            _ => Err(WrongType),
        }
    }

    fn items(&mut self, list: &List, ty: TypeRef<'_>, known: &Value) -> Result<Normalized, WrongType> {
        let mut changed = Vec::new();
        for (at, item) in list.iter().enumerate() {
            let new = match self.value(item, ty, &known[at])? {
                Normalized::Same if changed.is_empty() => continue,
                Normalized::Same => item.clone(),
                Normalized::New(item) => item,
                Normalized::Gone => self.zero(ty),
            };
            if changed.is_empty() {
                changed.reserve(list.len());
                changed.extend(list.iter().take(at).cloned());
            }
            changed.push(new);
        }
        Ok(if list.is_empty() {
            Normalized::Gone
        } else if changed.is_empty() {
            Normalized::Same
        } else {
            Normalized::New(changed.into())
        })
    }

    fn entries(&mut self, map: &Map, ty: TypeRef<'_>, known: &Value) -> Result<Normalized, WrongType> {
        let mut changed: Vec<(Key, Value)> = Vec::new();
        let known = if ty.scalar().is_some() { &Value::Null } else { known };
        for (key, value) in map.iter() {
            match self.value(value, ty, &known[key.as_str()])? {
                Normalized::Same => {}
                Normalized::New(new) => changed.push((key.clone(), new)),
                Normalized::Gone => changed.push((key.clone(), self.zero(ty))),
            }
        }
        Ok(if map.is_empty() {
            Normalized::Gone
        } else if changed.is_empty() {
            Normalized::Same
        } else {
            // The last duplicate key wins.
            let all = map.iter().map(|(key, value)| (key.clone(), value.clone())).chain(changed);
            Normalized::New(all.collect())
        })
    }

    /// Walks an object's fields in step with those that Go always writes. Both are sorted by name.
    fn fields(&mut self, map: &Map, ty: TypeRef<'_>, known: &Value) -> Result<Normalized, WrongType> {
        let mut form = NormalizedFields { map, kept: None, passed: 0 };
        let completes_status = std::mem::take(&mut self.completes_status);
        let completes = self.completes;
        let mut written = ty.always_written_fields().take_while(|_| completes).peekable();

        for (key, value) in map.iter() {
            // Both sequences are sorted, so absent fields that Go always writes are inserted on the way.
            while let Some(field) = written.next_if(|field| field.key() <= key) {
                if field.key() != key {
                    form.insert(field.key(), field.zero());
                }
            }

            let Some(field) = ty.field(key.as_str()) else {
                self.has_unknown = true;
                form.drop_next();
                continue;
            };

            let outcome = if completes_status && key.as_str() == "status" {
                self.completes = true;
                let outcome = self.field(value, field, known);
                self.completes = completes;
                outcome?
            } else {
                self.field(value, field, known)?
            };

            let new = match &outcome {
                Normalized::Same => Some(value),
                Normalized::New(new) => Some(new),
                Normalized::Gone => None,
            };
            let is_zero = |new: &Value| !field.is_pointer() && is_zero(new);
            match (new.filter(|new| !is_zero(new)), &outcome) {
                (Some(_), Normalized::Same) => form.keep_next(key, value),
                (Some(new), _) => form.replace_next(key, new.clone()),
                (None, _) if self.completes && field.is_always_written() => {
                    let zero = field.zero();
                    if *value == zero { form.keep_next(key, value) } else { form.replace_next(key, zero) }
                }
                (None, _) => form.drop_next(),
            }
        }

        written.for_each(|absent| form.insert(absent.key(), absent.zero()));
        Ok(form.finish())
    }

    /// Normalizes the value of a field. `known` is the counterpart of the object that has the field.
    #[inline]
    fn field(&mut self, value: &Value, field: Field<'_>, known: &Value) -> Result<Normalized, WrongType> {
        match (field.ty().scalar(), value) {
            (Some(Scalar::String), Value::Str(_)) => Ok(Normalized::Same),
            (Some(_), Value::Map(_)) if let Some(schema) = schema_type(field) => {
                self.schema(value, schema, &known[field.name()])
            }
            (Some(_), _) => self.value(value, field.ty(), &Value::Null),
            (None, _) => self.value(value, field.ty(), &known[field.name()]),
        }
    }

    /// Normalizes a schema in a union field. Its unknown fields are dropped silently.
    fn schema(&mut self, value: &Value, ty: TypeRef<'_>, known: &Value) -> Result<Normalized, WrongType> {
        let had_unknown = self.has_unknown;
        let outcome = self.value(value, ty, known);
        self.has_unknown = had_unknown;
        outcome
    }

    /// Returns the zero value that replaces a null list item or map value.
    fn zero(&self, ty: TypeRef<'_>) -> Value {
        if self.completes || !matches!(ty.form(), Form::Object) { ty.zero() } else { Value::map() }
    }
}

/// Returns the schema type of a union field, such as `items` in a CRD schema.
fn schema_type(field: Field<'_>) -> Option<TypeRef<'_>> {
    let is_any = field.ty().scalar() == Some(Scalar::Any);
    (is_any && field.go_type().contains("JSONSchemaPropsOr"))
        .then(|| field.ty().sibling("apiextensions.v1.JSONSchemaProps"))?
}

/// The normalized fields of an object, copied on the first change.
struct NormalizedFields<'a> {
    map: &'a Map,
    kept: Option<Vec<(Key, Value)>>,
    /// The number of fields processed so far.
    passed: usize,
}

impl NormalizedFields<'_> {
    fn changed(&mut self) -> &mut Vec<(Key, Value)> {
        let map = self.map;
        let passed = self.passed;
        self.kept.get_or_insert_with(|| {
            let mut kept = Vec::with_capacity(map.len() + 4);
            kept.extend(map.iter().take(passed).map(|(key, value)| (key.clone(), value.clone())));
            kept
        })
    }

    fn keep_next(&mut self, key: &Key, value: &Value) {
        if let Some(kept) = &mut self.kept {
            kept.push((key.clone(), value.clone()));
        }
        self.passed += 1;
    }

    fn drop_next(&mut self) {
        self.changed();
        self.passed += 1;
    }

    fn replace_next(&mut self, key: &Key, value: Value) {
        self.changed().push((key.clone(), value));
        self.passed += 1;
    }

    fn insert(&mut self, key: &Key, value: Value) {
        self.changed().push((key.clone(), value));
    }

    fn finish(self) -> Normalized {
        self.kept.map_or(Normalized::Same, |kept| Normalized::New(Map::from_pairs(kept).into()))
    }
}

/// Returns whether Go's `omitempty` omits a value. It never omits a struct.
fn is_zero(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) | Value::Int(0) => true,
        Value::Str(text) => text.is_empty(),
        Value::List(list) => list.is_empty(),
        _ => false,
    }
}

fn conform_scalar(value: &Value, scalar: Scalar) -> Result<Normalized, WrongType> {
    let canonical = |found: &str, text: String| {
        if text == found { Normalized::Same } else { Normalized::New(Value::from(text)) }
    };
    let fits = match (scalar, value) {
        (Scalar::Raw | Scalar::Any, _) | (Scalar::String | Scalar::IntOrString, Value::Str(_)) => true,
        (Scalar::Int64, Value::Int(_)) | (Scalar::Boolean, Value::Bool(_)) => true,
        (Scalar::Int32 | Scalar::IntOrString, Value::Int(number)) => i32::try_from(*number).is_ok(),
        (Scalar::Double, Value::Float(number)) if number.fract() == 0.0 && number.abs() < 1e15 => {
            return Ok(Normalized::New(Value::from(*number as i64)));
        }
        (Scalar::Double, Value::Int(_) | Value::UInt(_) | Value::Float(_)) => true,
        (Scalar::Quantity, Value::Str(text)) => {
            return Ok(canonical(text, Quantity::stored_form(text).map_err(|_| WrongType)?));
        }
        (Scalar::Quantity, Value::Int(_) | Value::UInt(_) | Value::Float(_)) => {
            let text = Quantity::stored_form(&value.to_string()).map_err(|_| WrongType)?;
            return Ok(Normalized::New(Value::from(text)));
        }
        (Scalar::Byte, Value::Str(text)) => {
            return Ok(canonical(text, base64::encode(&base64::decode(text).map_err(|_| WrongType)?)));
        }
        (Scalar::Time, Value::Str(text)) => {
            let time = Time::parse(text).map_err(|_| WrongType)?;
            return Ok(conform_time(time, text, "2006-01-02T15:04:05Z", Time::rfc3339));
        }
        (Scalar::MicroTime, Value::Str(text)) if go_time::has_micros(text) => {
            let time = Time::parse(text).map_err(|_| WrongType)?;
            return Ok(conform_time(time, text, "2006-01-02T15:04:05.000000Z", Time::rfc3339_micros));
        }
        _ => false,
    };
    if fits { Ok(Normalized::Same) } else { Err(WrongType) }
}

/// Normalizes the `text` of a time to the `layout` that `write` produces.
fn conform_time(time: Time, text: &str, layout: &str, write: fn(Time) -> String) -> Normalized {
    // A valid time of this length can differ from the layout only in its fraction separator and its zone.
    let has_layout = text.len() == layout.len() && text.ends_with('Z') && text.as_bytes()[19] != b',';
    match time {
        ZERO => Normalized::Gone,
        _ if has_layout => Normalized::Same,
        _ => Normalized::New(write(time).into()),
    }
}

/// Go's zero time, the start of the year 1.
const ZERO: Time = Time::from_unix_seconds(-62_135_596_800);
