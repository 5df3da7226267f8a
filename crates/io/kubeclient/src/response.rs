//! Checks that a successful response is what was requested. A gateway may answer any request with 200 and its own JSON.

use crate::client::QUOTED_CHARACTERS_MAX;
use crate::error::RequestError;
use object::{ObjectExt, Value};

impl RequestError {
    /// Creates the error for a response that is not `expected`. It quotes only the kind or the message, because the rest
    /// may be a Secret.
    pub fn unexpected(expected: &str, response: &Value) -> Self {
        let quote =
            |text: &str| redact::free_text(text).chars().take(QUOTED_CHARACTERS_MAX).collect::<String>();
        let found = match (response["message"].as_str(), response.kind()) {
            (Some(message), _) => format!("it says {:?}", quote(message)),
            (None, "") => "it has no kind".to_owned(),
            (None, kind) => format!("its kind is {:?}", quote(kind)),
        };

        Self::UnexpectedResponse { expected: expected.to_owned(), found }
    }
}

/// Returns the response if it is a list of objects.
pub fn expect_list(response: Value) -> Result<Value, RequestError> {
    let is_list = match response["items"].as_list() {
        Some(items) => !response.kind().is_empty() && items.iter().all(|item| item.as_map().is_some()),
        // Go encodes an empty slice as null, or omits it.
        None => {
            response["items"].is_null()
                && response.kind().ends_with("List")
                && response["metadata"].as_map().is_some()
        }
    };

    if is_list { Ok(response) } else { Err(RequestError::unexpected("a list of objects", &response)) }
}

/// Returns the response if it is a discovery document of this kind, which has its entries in `field`.
pub fn expect_discovery(response: Value, kind: &str, field: &str) -> Result<Value, RequestError> {
    if response.kind() == kind || response.kind().is_empty() && !response[field].items().is_empty() {
        Ok(response)
    } else {
        Err(RequestError::unexpected(&format!("a discovery document ({kind})"), &response))
    }
}
