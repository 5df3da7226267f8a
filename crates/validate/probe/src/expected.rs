//! What `--expect` requires of a response.

use regex::bytes::{Regex, RegexBuilder};
use std::fmt;

/// The expected response to a query.
#[derive(Clone, Debug)]
pub enum Expected {
    /// The response equals this text, ignoring surrounding whitespace.
    Text(String),
    /// The response contains this text.
    Part(String),
    /// The response, without surrounding whitespace, contains a match.
    Pattern(Regex),
}

impl Expected {
    /// Parses `--expect`. A leading `~` selects a substring match.
    pub fn parse(text: &str) -> Self {
        match text.strip_prefix('~') {
            Some(part) => Self::Part(part.to_owned()),
            None => Self::Text(text.trim().to_owned()),
        }
    }

    /// Parses `--expect-regex`.
    pub(crate) fn pattern(text: &str) -> Result<Self, regex::Error> {
        // The binary has no Unicode case tables, so `(?i)` works only in ASCII mode.
        let ascii = |error| RegexBuilder::new(text).unicode(false).build().map_err(|_| error);
        Regex::new(text).or_else(ascii).map(Self::Pattern)
    }

    pub(crate) fn is_met_by(&self, answer: &str) -> bool {
        match self {
            Self::Text(text) => answer.trim() == text,
            Self::Part(part) => answer.contains(part),
            Self::Pattern(pattern) => pattern.is_match(answer.trim().as_bytes()),
        }
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => write!(out, "{text:?}"),
            Self::Part(part) => write!(out, "text that contains {part:?}"),
            Self::Pattern(pattern) => write!(out, "text that matches the regular expression `{pattern}`"),
        }
    }
}
