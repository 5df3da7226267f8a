//! Decodes the metadata of custom resources and embedded objects as `ObjectMeta`, regardless of the schema.
//!
//! Upstream: `objectmeta/coerce.go` in `k8s.io/apiextensions-apiserver/pkg/apiserver/schema`.

use crate::decode::error::DecodeError;
use object::{Key, Time, Value};
use schema::{Form, Scalar, TypeRef};

/// Normalizes metadata like Go: drops empty values and unknown fields, and records the paths of the latter.
pub(crate) fn typed(
    value: &Value,
    ty: TypeRef<'_>,
    path: &str,
    dropped: &mut Vec<String>,
) -> Result<Value, DecodeError> {
    MetadataDecoder { dropped, field: "" }.value(value, ty, path)
}

struct MetadataDecoder<'a, 'b> {
    dropped: &'a mut Vec<String>,
    /// The top-level metadata field being decoded.
    field: &'b str,
}

impl<'b> MetadataDecoder<'_, 'b> {
    fn value(&mut self, value: &'b Value, ty: TypeRef<'_>, path: &str) -> Result<Value, DecodeError> {
        match (ty.form(), value) {
            (Form::Object, Value::Map(map)) => {
                let mut fields: Vec<(Key, Value)> = Vec::with_capacity(map.len());
                for (key, found) in map.iter() {
                    let inner = format!("{path}.{}", key.as_str());
                    let Some(field) = ty.field(key.as_str()) else {
                        self.dropped.push(inner);
                        continue;
                    };

                    if path.ends_with("metadata") {
                        self.field = key.as_str();
                    }
                    if !found.is_null() {
                        let read = self.value(found, field.ty(), &inner)?;
                        let is_empty =
                            read.is_empty() && !matches!(read, Value::Bool(true) | Value::Int(1..));
                        if !is_empty || field.is_required() {
                            fields.push((key.clone(), read));
                        }
                    }
                }
                Ok(fields.into_iter().collect())
            }
            (Form::Map(values), Value::Map(map)) => {
                let entries = map.iter().map(|(key, found)| {
                    let found = if found.is_null() { "".into() } else { found.clone() };
                    Ok((key.clone(), self.check(found, values)?))
                });
                entries.collect::<Result<Vec<_>, DecodeError>>().map(|entries| entries.into_iter().collect())
            }
            (Form::List(items), Value::List(list)) => {
                let mut read = Vec::with_capacity(list.len());
                for (at, item) in list.iter().enumerate() {
                    read.push(self.value(item, items, &format!("{path}[{at}]"))?);
                }
                Ok(read.into_iter().collect())
            }
            _ => self.check(value.clone(), ty),
        }
    }

    /// Checks the type of a scalar value.
    fn check(&self, value: Value, ty: TypeRef<'_>) -> Result<Value, DecodeError> {
        let fits = match (ty.form(), &value) {
            (Form::Scalar(Scalar::Raw), _) => true,
            (Form::Scalar(Scalar::Boolean), Value::Bool(_)) => true,
            (Form::Scalar(Scalar::Int32 | Scalar::Int64), Value::Int(_)) => true,
            (Form::Scalar(Scalar::Time), Value::Str(text)) => {
                return Time::parse(text)
                    .map(|_| value.clone())
                    .map_err(|_| DecodeError::CustomResourceTime { text: text.to_string() });
            }
            (Form::Scalar(Scalar::String), Value::Str(_)) => true,
            _ => false,
        };
        if fits {
            return Ok(value);
        }

        // Use the type names of Go's JSON decoder, whose error this reproduces.
        let found = match &value {
            Value::Null => "null",
            Value::Bool(_) => "bool",
            Value::Int(_) | Value::UInt(_) | Value::Float(_) => "number",
            Value::Str(_) => "string",
            Value::List(_) => "array",
            Value::Map(_) => "object",
        };
        let wanted = match ty.form() {
            Form::Scalar(Scalar::Boolean) => "bool",
            Form::Scalar(Scalar::Int32 | Scalar::Int64) => "int64",
            Form::Map(_) => "map[string]string",
            Form::List(_) if self.field == "ownerReferences" => "[]v1.OwnerReference",
            Form::List(_) => "[]string",
            Form::Object => "v1.OwnerReference",
            Form::Scalar(_) if self.field == "uid" => "types.UID",
            Form::Scalar(_) => "string",
        };

        Err(DecodeError::WrongFieldType {
            found: found.to_owned(),
            structure: "ObjectMeta".to_owned(),
            path: self.field.to_owned(),
            go_type: wanted.to_owned(),
        })
    }
}
