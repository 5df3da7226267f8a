//! Errors of strategic merge patches.

use crate::go::printed;
use object::Value;

/// Why a strategic merge patch cannot be applied. The messages are upstream's.
///
/// Upstream: `k8s.io/apimachinery/pkg/util/mergepatch/errors.go`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StrategicError {
    /// The patch is not a map.
    #[error("invalid JSON document")]
    BadJson,
    /// `$deleteFromPrimitiveList` does not name its list.
    #[error("invalid patch format of primitive list")]
    BadPrimitiveList,
    /// `$retainKeys` is not a list, or the patch sets a field that it does not list.
    #[error("invalid patch format of retainKeys")]
    BadRetainKeys,
    /// `$setElementOrder` does not name its list.
    #[error("invalid patch format of setElementOrder list")]
    BadElementOrder,
    /// A list contains lists.
    #[error("lists of lists are not supported")]
    ListOfLists,
    /// `$patch` has a value that is unknown or not allowed at this position.
    #[error("unknown patch type: {} in map: {}", as_text(.0), printed(.1))]
    BadDirective(Value, Value),
    /// A list contains `$patch: merge`.
    #[error("merging lists cannot yet be specified in the patch")]
    MergesList,
    /// A list item lacks the merge key.
    #[error("map: {} does not contain declared merge key: {}", printed(.0), .1)]
    NoMergeKey(Value, String),
    /// A value has the wrong type. Holds an example of the expected type, and the actual value.
    #[error("expected a {}, but received a {}", type_of(.0), type_of(.1))]
    BadArgument(Value, Value),
    /// A list of objects is merged, but its field declares no merge key.
    #[error("cannot merge lists without merge key for {0}")]
    NoDeclaredKey(&'static str),
    /// A list, or a list and its patch, have items of different types.
    #[error("list element types are not identical: [{} {}]", printed(.0), printed(.1))]
    MixedList(Value, Value),
    /// An empty list is being ordered.
    #[error("no elements in any of the given slices")]
    NoElements,
    /// The item at this index is not an object.
    #[error("value for key {0} is not a map")]
    NoMapAt(usize),
    /// The order of the patch's items contradicts its `$setElementOrder`.
    #[error(
        "The order in patch list:\n{}\n doesn't match $setElementOrder list:\n{}\n", printed(.0), printed(.1)
    )]
    OrderMismatch(Value, Value),
    /// A field does not exist. Holds the struct name and the field name.
    #[error("unable to find api field in struct {0} for the json field {1:?}")]
    NoField(String, String),
    /// A map or scalar is being merged as if it were a struct.
    #[error("merging an object in json but data type is not struct, instead is: {0}")]
    NoStruct(&'static str),
    /// A list is being merged into a field that is not a list.
    #[error("expected slice or array type, but got: struct")]
    NoSlice,
}

impl StrategicError {
    /// Returns whether upstream treats the patch as malformed, which is a client error. It reports most other
    /// errors as server errors.
    pub fn is_malformed(&self) -> bool {
        matches!(self, Self::BadJson | Self::BadPrimitiveList | Self::BadRetainKeys | Self::BadElementOrder)
    }
}

/// Returns the Go type of a JSON value.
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

/// Formats a value like Go's `%s`.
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
