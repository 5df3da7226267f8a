//! What `--expect` requires of a response.

use std::fmt;

/// The expected response to a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expected {
    /// The response equals this text, ignoring surrounding whitespace.
    Text(String),
    /// The response contains this text.
    Part(String),
}

impl Expected {
    /// Parses `--expect`. A leading `~` selects a substring match.
    pub fn parse(text: &str) -> Self {
        match text.strip_prefix('~') {
            Some(part) => Self::Part(part.to_owned()),
            None => Self::Text(text.trim().to_owned()),
        }
    }

    pub(crate) fn is_met_by(&self, answer: &str) -> bool {
        match self {
            Self::Text(text) => answer.trim() == text,
            Self::Part(part) => answer.contains(part),
        }
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => write!(out, "{text:?}"),
            Self::Part(part) => write!(out, "text that contains {part:?}"),
        }
    }
}
