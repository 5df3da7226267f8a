//! What can be wrong with a strategic merge patch, in upstream's words.

use crate::go::printed;
use object::Value;

/// Says why a strategic merge patch does not apply; the texts are upstream's.
///
/// Upstream: `k8s.io/apimachinery/pkg/util/mergepatch/errors.go`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StrategicError {
    /// The patch is no map.
    #[error("invalid JSON document")]
    BadJson,
    /// `$deleteFromPrimitiveList` does not name its list.
    #[error("invalid patch format of primitive list")]
    BadPrimitiveList,
    /// `$retainKeys` is no list, or the patch sets what it does not name.
    #[error("invalid patch format of retainKeys")]
    BadRetainKeys,
    /// `$setElementOrder` does not name its list.
    #[error("invalid patch format of setElementOrder list")]
    BadElementOrder,
    /// A list holds lists.
    #[error("lists of lists are not supported")]
    ListOfLists,
    /// `$patch` says something unknown, or something that has no meaning there.
    #[error("unknown patch type: {} in map: {}", as_text(.0), printed(.1))]
    BadDirective(Value, Value),
    /// `$patch: merge` stands in a list.
    #[error("merging lists cannot yet be specified in the patch")]
    MergesList,
    /// A list's item lacks the field that tells items apart.
    #[error("map: {} does not contain declared merge key: {}", printed(.0), .1)]
    NoMergeKey(Value, String),
    /// Something has another type than it must have: an example of the one expected, and what was found.
    #[error("expected a {}, but received a {}", type_of(.0), type_of(.1))]
    BadArgument(Value, Value),
    /// A list of objects is merged that declares no key.
    #[error("cannot merge lists without merge key for {0}")]
    NoDeclaredKey(&'static str),
    /// Items of different types stand in a list, or in a list and its patch.
    #[error("list element types are not identical: [{} {}]", printed(.0), printed(.1))]
    MixedList(Value, Value),
    /// A list is put in order that has no items.
    #[error("no elements in any of the given slices")]
    NoElements,
    /// A list that must hold objects holds something else at a place.
    #[error("value for key {0} is not a map")]
    NoMapAt(usize),
    /// The order of a patch's items contradicts the order that it asks for.
    #[error(
        "The order in patch list:\n{}\n doesn't match $setElementOrder list:\n{}\n", printed(.0), printed(.1)
    )]
    OrderMismatch(Value, Value),
    /// A field does not exist: the struct and the field.
    #[error("unable to find api field in struct {0} for the json field {1:?}")]
    NoField(String, String),
    /// Something within a map or a scalar is merged as if that were an object.
    #[error("merging an object in json but data type is not struct, instead is: {0}")]
    NoStruct(&'static str),
    /// A list is merged into a field that holds none.
    #[error("expected slice or array type, but got: struct")]
    NoSlice,
}

impl StrategicError {
    /// Tells whether upstream takes the patch for malformed: that is the client's fault and answered so. Most other
    /// errors are answered as if the server had failed.
    pub fn is_malformed(&self) -> bool {
        matches!(self, Self::BadJson | Self::BadPrimitiveList | Self::BadRetainKeys | Self::BadElementOrder)
    }
}

/// Names the Go type that holds a JSON value.
pub(super) fn type_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "%!s(<nil>)",
        Value::Bool(_) => "bool",
        Value::Int(_) => "int64",
        Value::UInt(_) | Value::Float(_) => "float64",
        Value::Str(_) => "string",
        Value::List(_) => "[]interface {}",
        Value::Map(_) => "map[string]interface {}",
    }
}

/// Writes a value where Go's `%s` wants a text.
fn as_text(value: &Value) -> String {
    match value {
        Value::Str(text) => text.to_string(),
        Value::Null => "%!s(<nil>)".to_owned(),
        Value::Bool(_) | Value::Int(_) | Value::UInt(_) | Value::Float(_) => {
            format!("%!s({}={})", type_of(value), printed(value))
        }
        other => printed(other),
    }
}
