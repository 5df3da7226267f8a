//! Continue tokens of paginated lists.
//!
//! Upstream: `k8s.io/apiserver/pkg/storage/continue.go`. A token is a small JSON object in unpadded URL-safe
//! base64. It is opaque to clients, but error messages reveal its structure.

use crate::decode::base64;
use base64ct::{Base64UrlUnpadded, Encoding};
use object::{Value, value};

const VERSION: &str = "meta.k8s.io/v1";

/// The maximum length of a token.
const TOKEN_BYTES_MAX: usize = 4 * 1024;

/// The position at which a list continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContinueToken {
    /// The revision of the whole list, or `None` if the remaining pages may come from a later state.
    pub revision: Option<u64>,
    /// The key of the last object returned.
    pub after: String,
}

/// A continue token that this server did not issue.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ContinueTokenError {
    #[error("continue key is not valid: illegal base64 data")]
    Base64,
    #[error("continue key is not valid: unexpected end of JSON input")]
    Empty,
    #[error("continue key is not valid: invalid character in token")]
    MalformedObject,
    #[error("continue key is not valid: invalid character '{first}' looking for beginning of value")]
    NotAnObject { first: char },
    #[error("continue key is not valid: server does not recognize this encoded version {version:?}")]
    UnknownVersion { version: String },
    #[error("continue key is not valid: encoded start key empty (version meta.k8s.io/v1)")]
    EmptyStartKey,
    #[error("continue key is not valid: incorrect encoded start resourceVersion (version meta.k8s.io/v1)")]
    InvalidRevision,
}

impl ContinueToken {
    pub fn new(revision: u64, after: &str) -> Self {
        Self { revision: Some(revision), after: after.to_owned() }
    }

    /// Returns a token that continues at the same key but at the latest revision.
    pub fn inconsistent(&self) -> Self {
        Self { revision: None, after: self.after.clone() }
    }

    pub fn encode(&self) -> String {
        let revision = self.revision.map_or(Value::Int(-1), Value::from);
        let token = value!({"v": VERSION, "rv": revision, "start": format!("/{}\0", self.after)});
        Base64UrlUnpadded::encode_string(object::json::to_string(&token).as_bytes())
    }

    pub fn decode(text: &str) -> Result<Self, ContinueTokenError> {
        let bytes = Some(text).filter(|text| text.len() <= TOKEN_BYTES_MAX).and_then(decode_base64);
        let bytes = bytes.ok_or(ContinueTokenError::Base64)?;
        let token = object::json::parse(&bytes).map_err(|_| not_json(&bytes))?;
        if token["v"] != VERSION {
            return Err(ContinueTokenError::UnknownVersion { version: token["v"].str().to_owned() });
        }
        let start = token["start"].str();
        if start.is_empty() {
            return Err(ContinueTokenError::EmptyStartKey);
        }
        let revision = match token["rv"].int() {
            0 => return Err(ContinueTokenError::InvalidRevision),
            rv => u64::try_from(rv).ok(),
        };
        Ok(Self { revision, after: start.trim_start_matches('/').trim_end_matches('\0').to_owned() })
    }
}

/// Returns the error of Go's JSON decoder for a token that is not valid JSON.
fn not_json(bytes: &[u8]) -> ContinueTokenError {
    match bytes.first() {
        None => ContinueTokenError::Empty,
        Some(b'{') => ContinueTokenError::MalformedObject,
        Some(byte) => ContinueTokenError::NotAnObject { first: char::from(*byte) },
    }
}

/// Decodes like Go, which ignores unused trailing bits.
fn decode_base64(text: &str) -> Option<Vec<u8>> {
    if text.contains(|letter: char| !letter.is_ascii_alphanumeric() && !matches!(letter, '-' | '_')) {
        return None;
    }
    let padding = &"==="[..(4 - text.len() % 4) % 4];
    base64::decode(&(text.replace('-', "+").replace('_', "/") + padding)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_survive_a_round_trip() {
        for after in ["a", "ns/name", "ns/name-2"] {
            let token = ContinueToken::new(235, after);
            assert_eq!(ContinueToken::decode(&token.encode()), Ok(token.clone()));
            let later = ContinueToken { revision: None, after: after.to_owned() };
            assert_eq!(ContinueToken::decode(&token.inconsistent().encode()), Ok(later));
        }
        // A token from a real server: `{"v":"meta.k8s.io/v1","rv":235,"start":"/c1\u0000"}`.
        let real = "eyJ2IjoibWV0YS5rOHMuaW8vdjEiLCJydiI6MjM1LCJzdGFydCI6Ii9jMVx1MDAwMCJ9";
        assert_eq!(ContinueToken::decode(real), Ok(ContinueToken::new(235, "c1")));
    }

    #[test]
    fn invalid_token_errors_match_the_real_server() {
        let check = |token: &str, expected: &str| {
            assert_eq!(ContinueToken::decode(token).expect_err("an invalid token").to_string(), expected)
        };
        check("zzz", "continue key is not valid: invalid character 'Ï' looking for beginning of value");
        check("!", "continue key is not valid: illegal base64 data");
        check(
            &Base64UrlUnpadded::encode_string(br#"{"v":"x"}"#),
            "continue key is not valid: server does not recognize this encoded version \"x\"",
        );
    }
}
