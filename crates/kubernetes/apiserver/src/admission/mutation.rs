//! One mutation of a MutatingAdmissionPolicy: a JSON patch or an apply configuration that an expression returns.
//!
//! Upstream: `pkg/admission/plugin/policy/mutating/patch` of `k8s.io/apiserver`.

use super::conditions::{CompiledExpression, ExpressionError, ExpressionInputs};
use crate::server::Server;
use base64ct::{Base64, Encoding};
use cel::{EvalError, REQUEST_BYTES_MAX, Val};
use object::{ObjectExt, Text, Value};
use patch::JsonPatchError;
use patch::apply::{Type, validation_message};
use schema::{Form, ListType, TypeRef};

/// The nesting depth of a result, which is that of a request body.
const DEPTH_MAX: usize = 128;

pub(super) struct Mutation {
    expression: CompiledExpression,
    is_json_patch: bool,
}

/// Why a mutation was not applied.
#[derive(Debug, thiserror::Error)]
pub(super) enum MutationError {
    #[error(transparent)]
    Expression(#[from] ExpressionError),
    #[error(transparent)]
    Value(#[from] EvalError),
    #[error(
        "type mismatch: unexpected type name {found:?}, expected {expected:?}, which matches field name path from root Object type"
    )]
    TypeName { found: String, expected: String },
    #[error("a value of type {0} cannot be converted to JSON")]
    NotJson(String),
    #[error(
        "the result is larger than {REQUEST_BYTES_MAX} bytes, or nested more than {DEPTH_MAX} levels deep"
    )]
    TooLarge,
    #[error("JSON Patch: {0}")]
    Patch(#[from] JsonPatchError),
    #[error("error applying patch: failed to convert patch object to typed object: {}", validation_message(.0))]
    Unfit(Vec<String>),
    #[error(
        "error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: {}", .0.join(", ")
    )]
    Atomic(Vec<String>),
    /// The patched object is not of its kind. This fails the request regardless of `failurePolicy`.
    #[error("strict decoding error: {}", .0.join(", "))]
    Undecodable(Vec<String>),
}

impl Mutation {
    pub fn of(server: &Server, mutation: &Value) -> Self {
        Self {
            expression: CompiledExpression::of_mutation(server, Self::source(mutation)),
            is_json_patch: mutation["patchType"] == "JSONPatch",
        }
    }

    /// Returns the expression of an item of `spec.mutations`.
    pub fn source(mutation: &Value) -> &str {
        let field = if mutation["patchType"] == "JSONPatch" { "jsonPatch" } else { "applyConfiguration" };
        mutation[field]["expression"].str()
    }

    /// Returns the object of the inputs after the mutation. `ty` is its type, which `is_custom` if a CRD defines it.
    pub fn apply(
        &self,
        inputs: &ExpressionInputs,
        variables: &[(Text, CompiledExpression)],
        ty: Option<TypeRef<'_>>,
        is_custom: bool,
    ) -> Result<Value, MutationError> {
        let root = (!self.is_json_patch).then_some("Object");
        let result = inputs.evaluate_one(variables, &self.expression, |result| {
            Converter { bytes_left: REQUEST_BYTES_MAX }.json(result, root, 0)
        })??;

        if self.is_json_patch {
            // Unknown fields of a custom resource are pruned later, but built-in kinds are decoded strictly.
            patched(&inputs.object, &result, ty.filter(|_| !is_custom))
        } else {
            merged(&inputs.object, &result, ty)
        }
    }
}

fn patched(object: &Value, operations: &Value, ty: Option<TypeRef<'_>>) -> Result<Value, MutationError> {
    let patched = match patch::json(object, operations) {
        Err(JsonPatchError::TestFailed { .. }) => return Ok(object.clone()),
        outcome => outcome?,
    };

    let Some(ty) = ty.map(Type::from) else { return Ok(patched) };
    let mut errors = ty.validate(&patched, true);
    if !errors.is_empty() {
        let before = ty.validate(object, true);
        errors.retain(|error| !before.contains(error));
    }
    if errors.is_empty() { Ok(patched) } else { Err(MutationError::Undecodable(errors)) }
}

fn merged(object: &Value, configuration: &Value, ty: Option<TypeRef<'_>>) -> Result<Value, MutationError> {
    let configuration =
        configuration.clone().with(&["apiVersion"], object.api_version()).with(&["kind"], object.kind());
    let merge_type = ty.map_or(Type::UNKNOWN, Type::from);

    let errors = merge_type.validate(&configuration, false);
    if !errors.is_empty() {
        return Err(MutationError::Unfit(errors));
    }

    // Replacing an atomic value would silently drop the parts that the configuration does not repeat.
    let atomic = ty.map(|ty| atomic_paths(ty, &configuration, "")).unwrap_or_default();
    if !atomic.is_empty() {
        return Err(MutationError::Atomic(atomic));
    }

    Ok(patch::apply::merge(merge_type, object, &configuration))
}

/// Lists the paths of the atomic lists, maps and structs in a value.
fn atomic_paths(ty: TypeRef<'_>, value: &Value, path: &str) -> Vec<String> {
    let mut paths = Vec::new();
    match (ty.form(), value) {
        (Form::Object | Form::Map(_), Value::Map(_)) => {
            paths.extend(ty.is_atomic().then(|| path.to_owned()));
            for (key, inner) in value.entries() {
                if let Some(field) = ty.field(key.as_str()) {
                    paths.extend(atomic_paths(field.ty(), inner, &format!("{path}.{}", key.as_str())));
                }
            }
        }
        (Form::List(items), Value::List(_)) => {
            paths.extend((ty.list_type() == ListType::Atomic).then(|| path.to_owned()));
            for (index, item) in value.items().iter().enumerate() {
                paths.extend(atomic_paths(items, item, &format!("{path}[{index}]")));
            }
        }
        _ => {}
    }
    paths
}

/// Converts the result of an expression to JSON. Its parts may be shared, so its size needs a limit of its own.
struct Converter {
    bytes_left: u64,
}

impl Converter {
    /// `expected` is the type that an object must have here, such as `Object.spec` in the field `spec`.
    fn json(
        &mut self,
        value: &Val<'_>,
        expected: Option<&str>,
        depth: usize,
    ) -> Result<Value, MutationError> {
        let bytes = 1 + value.size().unwrap_or_default() as u64;
        let bytes_left = self.bytes_left.checked_sub(bytes).filter(|_| depth <= DEPTH_MAX);
        self.bytes_left = bytes_left.ok_or(MutationError::TooLarge)?;

        if let Some(items) = value.items() {
            return items?.iter().map(|item| self.json(item, expected, depth + 1)).collect();
        }
        if let Some(pairs) = value.pairs() {
            return self.fields(value.object_type(), &pairs?, expected, depth);
        }

        Ok(match value {
            Val::Null => Value::Null,
            Val::Bool(flag) => (*flag).into(),
            Val::Int(number) => (*number).into(),
            Val::Uint(number) => (*number).into(),
            Val::Double(number) if number.is_finite() => (*number).into(),
            Val::Str(text) => (&**text).into(),
            Val::Bytes(bytes) => Base64::encode_string(bytes).into(),
            other => return Err(MutationError::NotJson(other.type_name().to_owned())),
        })
    }

    /// Converts a map, or an object of the type `found`.
    fn fields(
        &mut self,
        found: Option<&str>,
        pairs: &[(Val<'_>, Val<'_>)],
        expected: Option<&str>,
        depth: usize,
    ) -> Result<Value, MutationError> {
        if let (Some(found), Some(expected)) = (found, expected)
            && found != expected
        {
            return Err(MutationError::TypeName { found: found.to_owned(), expected: expected.to_owned() });
        }

        let mut fields = Value::map();
        for (key, value) in &pairs[usize::from(found.is_some())..] {
            let name = key
                .as_str()
                .ok_or_else(|| MutationError::NotJson(format!("map({}, dyn)", key.type_name())))?;
            let expected = match found {
                Some("JSONPatch") => value.object_type().map(str::to_owned),
                Some(parent) => expected.map(|_| format!("{parent}.{name}")),
                None => expected.map(str::to_owned),
            };
            fields.set(&[name], self.json(value, expected.as_deref(), depth + 1)?);
        }
        Ok(fields)
    }
}
