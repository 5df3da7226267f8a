//! Errors in managed fields and in associative lists. The messages are upstream's.

use object::Value;
use object::json::JsonError;

/// An invalid entry of `metadata.managedFields`.
#[derive(Debug, thiserror::Error)]
pub enum ManagedFieldsError {
    #[error("operation must be `Apply` or `Update`")]
    InvalidOperation,
    #[error("apiVersion must not be empty")]
    MissingApiVersion,
    #[error("missing fieldsType in managed fields entry {index}")]
    MissingFieldsType { index: usize },
    #[error("invalid fieldsType {fields_type:?} in managed fields entry {index}")]
    InvalidFieldsType { index: usize, fields_type: String },
    #[error("error decoding versioned set from {entry:?}: error decoding set: {source}")]
    InvalidFieldSet { entry: Value, source: FieldSetError },
}

/// An invalid `fieldsV1` value.
#[derive(Debug, thiserror::Error)]
pub enum FieldSetError {
    /// The set, or the key of a `k:` element, is not a JSON object.
    #[error("expect {{ or n, but found {found}")]
    NotAnObject { found: String },
    #[error("key must be 2 characters long:")]
    ElementTooShort,
    #[error("missing colon: {element}")]
    MissingColon { element: String },
    #[error("strconv.Atoi: parsing {index:?}: invalid syntax")]
    InvalidIndex { index: String },
    #[error(transparent)]
    InvalidJson(#[from] JsonError),
}

/// Why a list item has no path element.
#[derive(Debug, thiserror::Error)]
pub(super) enum ListItemError {
    #[error("invalid indexing of non-associative list")]
    NotAssociative,
    #[error("associative list without keys has an element that's a map type")]
    MapInSet,
    #[error("not supported: associative list with lists as elements")]
    ListInSet,
    #[error("associative list without keys has an element that's an explicit null")]
    NullInSet,
    #[error("associative list with keys may not have a null element")]
    NullInKeyedList,
    #[error("associative list with keys may not have non-map elements")]
    NonMapInKeyedList,
    /// `keys` holds the quoted names of the key fields, separated by spaces.
    #[error(
        "associative list with keys has an element that omits all key fields [{keys}] (and doesn't have \
         default values for any key fields)"
    )]
    MissingKeys { keys: String },
}
