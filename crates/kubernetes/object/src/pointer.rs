//! JSON pointers: `/metadata/labels/app`.
//!
//! Upstream: RFC 6901.

use crate::Value;
use std::fmt;

/// A JSON pointer, parsed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Pointer {
    tokens: Vec<String>,
}

/// An invalid JSON pointer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PointerError {
    /// The pointer is not empty and does not start with a slash.
    #[error("pointer {0:?} does not begin with a slash")]
    NoSlash(String),
    /// A tilde is followed by neither 0 nor 1.
    #[error("pointer {0:?} has a tilde that is followed by neither 0 nor 1")]
    BadEscape(String),
}

impl Pointer {
    /// Parses a pointer as the API server does in a JSON patch: an invalid escape stays as it is.
    pub fn parse_lenient(text: &str) -> Option<Self> {
        let tokens = text.split('/').skip(1).map(|token| token.replace("~1", "/").replace("~0", "~"));
        (text.is_empty() || text.starts_with('/')).then(|| Self::from_tokens(tokens))
    }

    /// Parses a pointer. The empty string refers to the whole document.
    pub fn parse(text: &str) -> Result<Self, PointerError> {
        if text.is_empty() {
            return Ok(Self::default());
        }
        let rest = text.strip_prefix('/').ok_or_else(|| PointerError::NoSlash(text.to_owned()))?;
        let token = |token: &str| unescape(token).ok_or_else(|| PointerError::BadEscape(text.to_owned()));
        Ok(Self { tokens: rest.split('/').map(token).collect::<Result<_, _>>()? })
    }

    /// Creates a pointer from unescaped tokens.
    pub fn from_tokens<T: Into<String>>(tokens: impl IntoIterator<Item = T>) -> Self {
        Self { tokens: tokens.into_iter().map(Into::into).collect() }
    }

    /// Returns the unescaped tokens.
    pub fn tokens(&self) -> &[String] {
        &self.tokens
    }

    /// Splits off the last token. Returns `None` for the root pointer.
    pub fn split_last(&self) -> Option<(Self, &str)> {
        let (last, parents) = self.tokens.split_last()?;
        Some((Self { tokens: parents.to_vec() }, last))
    }

    pub fn push(&mut self, token: impl Into<String>) {
        self.tokens.push(token.into());
    }

    /// Returns whether this pointer is `other` or one of its ancestors.
    pub fn is_prefix_of(&self, other: &Self) -> bool {
        other.tokens.starts_with(&self.tokens)
    }

    /// Returns the value that the pointer refers to, if it exists.
    pub fn get<'a>(&self, value: &'a Value) -> Option<&'a Value> {
        self.tokens.iter().try_fold(value, |node, token| match node {
            Value::Map(map) => map.get(token),
            Value::List(list) => list.as_slice().get(index(token)?),
            _ => None,
        })
    }
}

/// Parses a list index: decimal, without leading zeros.
pub(crate) fn index(token: &str) -> Option<usize> {
    let is_decimal = token.bytes().all(|byte| byte.is_ascii_digit());
    let is_canonical = token == "0" || !token.starts_with('0');
    if is_decimal && is_canonical { token.parse().ok() } else { None }
}

fn unescape(token: &str) -> Option<String> {
    let mut parts = token.split('~');
    let mut plain = parts.next()?.to_owned();
    for part in parts {
        let rest = if let Some(rest) = part.strip_prefix('0') {
            plain.push('~');
            rest
        } else {
            plain.push('/');
            part.strip_prefix('1')?
        };
        plain.push_str(rest);
    }
    Some(plain)
}

impl fmt::Display for Pointer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.tokens.iter().try_for_each(|token| write!(f, "/{}", token.replace('~', "~0").replace('/', "~1")))
    }
}

impl std::str::FromStr for Pointer {
    type Err = PointerError;

    fn from_str(text: &str) -> Result<Self, PointerError> {
        Self::parse(text)
    }
}

impl Value {
    /// Returns the value at an RFC 6901 pointer, such as `/spec/containers/0/image`.
    pub fn pointer(&self, pointer: &str) -> Option<&Value> {
        Pointer::parse(pointer).ok()?.get(self)
    }
}

#[cfg(test)]
mod tests {
    use super::Pointer;

    #[test]
    fn lenient_parsing_unescapes_once_and_keeps_invalid_escapes() {
        let tokens = |text| Pointer::parse_lenient(text).map(|pointer| pointer.tokens);
        assert_eq!(tokens(""), Some(Vec::new()));
        assert_eq!(tokens("/").unwrap(), [""]);
        assert_eq!(tokens("/x.io~1y/a~01/a~2").unwrap(), ["x.io/y", "a~1", "a~2"]);
        assert_eq!(tokens("a/b"), None);
    }
}
