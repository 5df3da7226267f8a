//! Errors of decoding an object, worded as by the Go decoders of the real server.

use super::go_time;
use object::QuantityError;
use patch::go::quoted;

/// A body that cannot be decoded as an object of the expected kind.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("json: cannot unmarshal {found} into Go value of type {go_type}")]
    WrongValueType { found: String, go_type: String },
    #[error("json: cannot unmarshal {found} into Go struct field {structure}.{path} of type {go_type}")]
    WrongFieldType { found: String, structure: String, path: String, go_type: String },
    #[error("json: cannot unmarshal a value of another type")]
    WrongType,
    #[error("illegal base64 data at input byte {offset}")]
    Base64 { offset: usize },
    #[error(transparent)]
    Quantity(#[from] QuantityError),
    #[error("{}", go_time::error(.text, .layout))]
    Time { text: String, layout: &'static str },
    #[error("parsing time {text:?} as \"2006-01-02T15:04:05Z07:00\": cannot parse {text:?} as \"2006\"")]
    CustomResourceTime { text: String },
    #[error("couldn't get version/kind; json parse error: {0}")]
    TypeMeta(#[source] Box<DecodeError>),
    #[error(
        "no kind {kind:?} is registered for version {api_version:?} in scheme \"pkg/runtime/scheme.go:111\""
    )]
    NotRegistered { kind: String, api_version: String },
    #[error("converting ({from}) to ({to}): unknown conversion")]
    UnknownConversion { from: String, to: String },
    #[error("the API version in the data ({found}) does not match the expected API version ({expected})")]
    WrongVersion { found: String, expected: String },
    #[error("strict decoding error: {}", joined(.0))]
    Strict(Vec<StrictError>),
}

/// An unknown or duplicate field. The `fieldValidation` option makes it an error or a warning, or ignores it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StrictError {
    #[error("unknown field {}", quoted(.path))]
    UnknownField { path: String },
    /// Found after a strategic merge, where upstream does not escape the path.
    #[error("unknown field \"{path}\"")]
    UnknownMergedField { path: String },
    #[error("duplicate field {}", quoted(.path))]
    DuplicateField { path: String },
    #[error("yaml: unmarshal errors:\n  {}", .messages.join("\n  "))]
    DuplicateYamlKeys { messages: Vec<String> },
    #[error("json patch unknown field \"[{index}].{field}\"")]
    UnknownPatchField { index: usize, field: String },
    #[error("json patch duplicate field \"[{index}].{field}\"")]
    DuplicatePatchField { index: usize, field: String },
}

fn joined(errors: &[StrictError]) -> String {
    errors.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
