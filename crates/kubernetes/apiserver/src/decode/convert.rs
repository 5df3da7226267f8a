//! Type errors in the result of a strategic merge.
//!
//! The real server converts such an object field by field rather than decoding JSON, so the messages differ.
//! Upstream: `k8s.io/apimachinery/pkg/runtime/converter.go`.

use super::base64;
use super::diagnose::{self, name};
use super::document::Node;
use super::error::{DecodeError, StrictError};
use object::{Map, OrderBy, Value};
use schema::{Form, Scalar, TypeRef};

/// A value that does not fit the type of its field.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConvertError {
    #[error("cannot restore struct from: {found}")]
    NotAStruct { found: &'static str },
    #[error("cannot restore slice from {found}")]
    NotASlice { found: &'static str },
    #[error("cannot restore map from {found}")]
    NotAMap { found: &'static str },
    #[error("error decoding from json: illegal base64 data at input byte {offset}")]
    Base64 { offset: usize },
    #[error("cannot convert {found} to {go_type}")]
    Number { found: &'static str, go_type: String },
    #[error("unrecognized type: {go_type}")]
    UnrecognizedType { go_type: &'static str },
    #[error(transparent)]
    Scalar(DecodeError),
}

/// Checks an object against type `ty` and returns its unknown fields, sorted.
///
/// # Errors
/// For the first value of the wrong type, in Go's declaration order.
pub fn convert(object: &Value, ty: TypeRef<'_>) -> Result<Vec<StrictError>, ConvertError> {
    let mut unknown = Vec::new();
    value(object, ty, &ty.go_type(), "", &mut unknown)?;
    unknown.order_by_key(ToString::to_string);
    Ok(unknown)
}

fn value(
    found: &Value,
    ty: TypeRef<'_>,
    go: &str,
    path: &str,
    unknown: &mut Vec<StrictError>,
) -> Result<(), ConvertError> {
    match (ty.form(), found) {
        (_, Value::Null) => Ok(()),
        (Form::Scalar(scalar), _) => convert_scalar(found, scalar, go),
        (Form::Object, Value::Map(map)) => fields(map, ty, path, unknown),
        (Form::Object, _) => Err(ConvertError::NotAStruct { found: kind(found) }),
        (Form::List(items), Value::List(list)) => {
            let go = go.strip_prefix("[]").unwrap_or("string");
            let mut all = list.iter().enumerate();
            all.try_for_each(|(at, item)| value(item, items, go, &format!("{path}[{at}]"), unknown))
        }
        (Form::List(_), _) => Err(ConvertError::NotASlice { found: kind(found) }),
        (Form::Map(values), Value::Map(map)) => {
            let go = go.split_once(']').map_or("string", |(_, go)| go);
            // The keys of a map are not part of the path.
            map.iter().try_for_each(|(_, entry)| value(entry, values, go, path, unknown))
        }
        (Form::Map(_), _) => Err(ConvertError::NotAMap { found: kind(found) }),
    }
}

fn fields(
    map: &Map,
    ty: TypeRef<'_>,
    path: &str,
    unknown: &mut Vec<StrictError>,
) -> Result<(), ConvertError> {
    let dot = if path.is_empty() { "" } else { "." };
    for field in ty.written_fields() {
        if let Some(found) = map.get(field.name()) {
            let path = format!("{path}{dot}{}", field.name());
            value(found, field.ty(), &field.go_type(), &path, unknown)?;
        }
    }
    let strange = map.iter().filter(|(key, _)| ty.field(key.as_str()).is_none());
    unknown
        .extend(strange.map(|(key, _)| StrictError::UnknownMergedField {
            path: format!("{path}{dot}{}", key.as_str()),
        }));
    Ok(())
}

fn convert_scalar(found: &Value, scalar: Scalar, go: &str) -> Result<(), ConvertError> {
    let basic = match scalar {
        Scalar::Raw | Scalar::Any => return Ok(()),
        Scalar::Quantity | Scalar::Time | Scalar::MicroTime | Scalar::IntOrString => {
            return diagnose::read_itself(&Node::from(found), scalar).map_err(ConvertError::Scalar);
        }
        Scalar::Byte => {
            let Value::Str(text) = found else {
                return Err(ConvertError::NotASlice { found: kind(found) });
            };

            return base64::decode(text).map(drop).map_err(|offset| ConvertError::Base64 { offset });
        }
        Scalar::String => "string",
        Scalar::Int32 => "int32",
        Scalar::Int64 => "int64",
        Scalar::Double => "float64",
        Scalar::Boolean => "bool",
    };
    let is_number = matches!(scalar, Scalar::Int32 | Scalar::Int64 | Scalar::Double);
    match found {
        Value::Str(_) if scalar == Scalar::String => Ok(()),
        Value::Bool(_) if scalar == Scalar::Boolean => Ok(()),
        Value::Int(_) if is_number => Ok(()),
        Value::Int(_) if scalar == Scalar::String => {
            Err(ConvertError::Number { found: "int64", go_type: go.to_owned() })
        }
        Value::Float(number) if is_number && (scalar == Scalar::Double || number.fract() == 0.0) => Ok(()),
        Value::UInt(_) if is_number => Ok(()),
        Value::Float(_) if is_number => {
            Err(ConvertError::Number { found: "float64", go_type: go.to_owned() })
        }
        _ => Err(ConvertError::UnrecognizedType { go_type: basic }),
    }
}

fn kind(found: &Value) -> &'static str {
    match found {
        Value::Int(_) => "int64",
        Value::UInt(_) | Value::Float(_) => "float64",
        Value::List(_) => "slice",
        Value::Map(_) => "map",
        other => name(&Node::from(other)),
    }
}

#[cfg(test)]
mod tests {
    use super::convert;
    use object::{Value, value};
    use schema::{KubernetesVersion, Schema};

    fn check(object: Value, expected: Result<&[&str], &str>) {
        let schema = Schema::for_version(KubernetesVersion::V1_36);
        let found =
            convert(&object, schema.type_for_kind("apps", "v1", "Deployment").expect("a built-in kind"));
        let found = found.map(|all| all.iter().map(ToString::to_string).collect::<Vec<_>>());
        let found = found.map_err(|error| error.to_string());
        let expected = expected.map(|all| all.iter().map(|text| (*text).to_owned()).collect());
        assert_eq!(found, expected.map_err(str::to_owned), "{object:?}");
    }

    #[test]
    fn errors_match_the_upstream_converter() {
        check(value!({"spec": {"replicas": 3.0}}), Ok(&[]));
        check(value!({"spec": {"replicas": "3"}}), Err("unrecognized type: int32"));
        check(value!({"spec": {"replicas": 1.5}}), Err("cannot convert float64 to int32"));
        check(value!({"metadata": {"name": 1}}), Err("cannot convert int64 to string"));
        check(value!({"spec": "x"}), Err("cannot restore struct from: string"));
        check(value!({"metadata": {"labels": [1]}}), Err("cannot restore map from slice"));
        check(
            value!({"zoo": 1, "spec": {"b": 1, "template": {"spec": {"containers": [{"name": "a", "imag": "x"}]}}}}),
            Ok(&[
                "unknown field \"spec.b\"",
                "unknown field \"spec.template.spec.containers[0].imag\"",
                "unknown field \"zoo\"",
            ]),
        );
    }
}
