//! Errors of decoding protobuf.

use object::QuantityError;
use object::json::JsonError;

/// A malformed protobuf body.
#[derive(Debug, thiserror::Error)]
pub enum ProtobufError {
    #[error("provided data does not appear to be a protobuf message, expected prefix [107 56 115 0]")]
    MissingPrefix,
    #[error("no kind {kind:?} is registered for version {api_version:?}")]
    NotRegistered { kind: String, api_version: String },
    #[error("unexpected EOF")]
    UnexpectedEnd,
    #[error("proto: wrong wireType")]
    WrongWireType,
    #[error("nested too deeply")]
    TooDeep,
    #[error("no schemas are known")]
    UnknownSchemaType,
    #[error(transparent)]
    Quantity(#[from] QuantityError),
    #[error(transparent)]
    RawJson(#[from] JsonError),
}
