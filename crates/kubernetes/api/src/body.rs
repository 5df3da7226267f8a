//! The raw form of a request body.

use std::sync::Arc;

/// The raw bytes of a request body and what the parser noticed in them. Empty for a request that was built in process.
///
/// A parse error is recorded here and reported later by the verb's handler, because other errors take precedence.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BodySource {
    /// The bytes, if the body arrived over HTTP.
    pub text: Option<Arc<[u8]>>,
    /// Whether the bytes are JSON, in which case errors are reported in the order of its fields.
    pub is_json: bool,
    /// Whether a JSON object in the body has a duplicate field.
    pub has_duplicate_fields: bool,
    /// One message per duplicate YAML key, worded as by upstream's parser.
    pub yaml_duplicate_fields: Vec<String>,
    /// The message for the client if the body could not be parsed.
    pub parse_error: Option<String>,
}
