//! The `scale` subresource of custom resources.
//!
//! Upstream: `ScaleREST` in `k8s.io/apiextensions-apiserver/pkg/registry/customresource/etcd.go`, and
//! `validator.go`.

use crate::field_error::{FieldError, FieldPath};
use crate::status::StatusError;
use cel::number_text;
use object::{Text, Value, value};

/// The field paths of a CRD's `scale` subresource.
#[derive(Clone, Debug)]
pub(crate) struct Scale {
    spec: Text,
    status: Text,
    selector: Option<Text>,
}

impl Scale {
    pub fn read(scale: &Value) -> Option<Self> {
        let text = |name: &str| scale[name].as_text().cloned();
        Some(Self {
            spec: text("specReplicasPath")?,
            status: text("statusReplicasPath")?,
            selector: text("labelSelectorPath").filter(|path| !path.is_empty()),
        })
    }

    /// Returns the `Scale` of an object.
    ///
    /// # Errors
    /// Status 500 if a field has the wrong type or the desired replica count is missing.
    pub fn show(&self, object: &Value) -> Result<Value, StatusError> {
        let wanted = number(object, &self.spec)?;
        let Some(wanted) = wanted else {
            let message = format!("the spec replicas field {:?} does not exist", &*self.spec);
            return Err(StatusError::internal_error(message));
        };
        let found = number(object, &self.status)?.unwrap_or(0);
        let mut metadata = value!({});
        for field in ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"] {
            crate::edit::keep(&mut metadata, &object["metadata"], &[field]);
        }
        let mut spec = value!({});
        spec.set_or_omit(&["replicas"], wanted);
        let mut status = value!({"replicas": found});
        if let Some(selector) = &self.selector {
            status.set_or_omit(&["selector"], text(object, selector)?);
        }
        Ok(value!({
            "kind": "Scale", "apiVersion": "autoscaling/v1", "metadata": metadata, "spec": spec, "status": status,
        }))
    }

    /// Returns the path of the desired replica count.
    pub fn replicas_path(&self) -> Vec<&str> {
        parts(&self.spec).collect()
    }

    pub fn set(&self, object: &mut Value, replicas: i64) {
        object.set(&self.replicas_path(), replicas);
    }

    /// Validates the replica counts and the selector. A status update ignores the count in the spec.
    pub fn validate_object(&self, object: &Value, status: bool, errors: &mut Vec<FieldError>) {
        let paths = [(&self.spec, !status), (&self.status, true)];
        for (path, _) in paths.into_iter().filter(|(_, counts)| *counts) {
            let field = FieldPath::new(path);
            let mut invalid = |found: i64, cause: &str| {
                errors.push(FieldError::invalid(&field, &Value::from(found), cause))
            };
            match number(object, path) {
                Err(error) => invalid(0, &error.to_string()),
                Ok(Some(found)) if found < 0 => invalid(found, "should be a non-negative integer"),
                Ok(Some(found)) if found > i64::from(i32::MAX) => {
                    invalid(found, &format!("should be less than or equal to {}", i32::MAX));
                }
                Ok(_) => {}
            }
        }
        if let Some(path) = &self.selector
            && let Err(cause) = text(object, path)
        {
            errors.push(FieldError::invalid(&FieldPath::new(path), &Value::from(""), &cause.to_string()));
        }
    }
}

/// A field of an unexpected type, worded as by the accessors of Go's `unstructured` package.
#[derive(Debug, thiserror::Error)]
#[error("{path} accessor error: {value} is of the type {found}, expected {expected}")]
struct AccessorError {
    path: String,
    value: String,
    found: &'static str,
    expected: &'static str,
}

impl From<AccessorError> for StatusError {
    fn from(error: AccessorError) -> Self {
        Self::internal(error.to_string())
    }
}

fn parts(path: &str) -> impl Iterator<Item = &str> {
    path.strip_prefix('.').unwrap_or(path).split('.')
}

/// Looks up a path, returning `None` if a field is missing.
fn find<'a>(object: &'a Value, path: &str) -> Result<Option<&'a Value>, AccessorError> {
    let mut at = object;
    let mut gone = String::new();
    for part in parts(path) {
        if at.is_null() {
            return Ok(None);
        }
        if at.as_map().is_none() {
            return Err(accessor_error(&gone, at, "map[string]interface{}"));
        }
        gone.push('.');
        gone.push_str(part);
        let Some(next) = at.get(part) else { return Ok(None) };
        at = next;
    }
    Ok(Some(at))
}

fn number(object: &Value, path: &str) -> Result<Option<i64>, AccessorError> {
    match find(object, path)? {
        None => Ok(None),
        Some(found) => found.as_i64().map(Some).ok_or_else(|| accessor_error(path, found, "int64")),
    }
}

fn text(object: &Value, path: &str) -> Result<String, AccessorError> {
    match find(object, path)? {
        None => Ok(String::new()),
        Some(found) => found.as_str().map(str::to_owned).ok_or_else(|| accessor_error(path, found, "string")),
    }
}

fn accessor_error(path: &str, found: &Value, expected: &'static str) -> AccessorError {
    let (shown, ty) = match found {
        Value::Null => ("<nil>".to_owned(), "<nil>"),
        Value::Bool(flag) => (flag.to_string(), "bool"),
        Value::Int(number) => (number.to_string(), "int64"),
        Value::UInt(number) => (number.to_string(), "uint64"),
        Value::Float(number) => (number_text(*number), "float64"),
        Value::Str(text) => (text.to_string(), "string"),
        Value::List(_) => (go_text(found), "[]interface {}"),
        Value::Map(_) => (go_text(found), "map[string]interface {}"),
    };
    AccessorError { path: path.to_owned(), value: shown, found: ty, expected }
}

/// Writes a value as Go's `%v` does.
fn go_text(value: &Value) -> String {
    match value {
        Value::List(list) => format!("[{}]", list.iter().map(go_text).collect::<Vec<_>>().join(" ")),
        Value::Map(map) => {
            let entries = map.iter().map(|(key, value)| format!("{key}:{}", go_text(value)));
            format!("map[{}]", entries.collect::<Vec<_>>().join(" "))
        }
        Value::Str(text) => text.to_string(),
        Value::Float(number) => number_text(*number),
        Value::Null => "<nil>".to_owned(),
        other => object::json::to_string(other),
    }
}
