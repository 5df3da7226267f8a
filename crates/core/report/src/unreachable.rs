//! The error for an API server that does not respond.
//!
//! It reaches `serve` only as text, through the output of a workflow's step or a stored finding, so it is a stored format.

const PREFIX: &str = "cannot reach the API server ";

/// Returns the start of the error for the URL of a server.
pub fn message(server: &str) -> String {
    format!("{PREFIX}{server}")
}

/// Returns the URL of the server if a text contains the error.
pub fn server_in(text: &str) -> Option<&str> {
    text.split_once(PREFIX)?.1.split_whitespace().next()
}
