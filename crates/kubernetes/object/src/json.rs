//! JSON parsing and serialization.
//!
//! Numbers are exact: `1`, `1.0` and `18446744073709551615` have different representations, and each is
//! written back as it was read. For duplicate keys the last one wins, as in Go.

mod parse;
mod series;
mod write;

pub use series::SeriesParser;

use crate::Value;
use std::cell::Cell;

/// The default maximum nesting depth.
///
/// The deepest objects seen in clusters, CRD schemas, stay below 60.
pub const DEPTH_MAX: usize = 128;

/// The default maximum input size: 256 MiB.
pub const BYTES_MAX: usize = 256 << 20;

/// Limits on the parser's input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    pub bytes_max: usize,
    pub depth_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { bytes_max: BYTES_MAX, depth_max: DEPTH_MAX }
    }
}

impl Limits {
    fn check_size(self, text: &[u8]) -> Result<(), JsonError> {
        if text.len() > self.bytes_max {
            return Err(JsonError::TooLarge { bytes: text.len(), bytes_max: self.bytes_max });
        }
        Ok(())
    }
}

/// Invalid JSON, or JSON that exceeds the [`Limits`].
#[derive(Debug, thiserror::Error)]
pub enum JsonError {
    #[error("text of {bytes} bytes is larger than the limit of {bytes_max}")]
    TooLarge { bytes: usize, bytes_max: usize },
    /// The input is malformed or nested too deeply. The message ends with the line and column.
    #[error("{0}")]
    Syntax(#[from] serde_json::Error),
}

impl JsonError {
    /// Returns the 1-based line and column of the error.
    pub fn position(&self) -> Option<(usize, usize)> {
        if let Self::Syntax(error) = self { Some((error.line(), error.column())) } else { None }
    }
}

/// Parses one JSON document with the default limits.
pub fn parse(text: &[u8]) -> Result<Value, JsonError> {
    parse_within(text, Limits::default())
}

/// Parses one JSON document with the given limits.
pub fn parse_within(text: &[u8], limits: Limits) -> Result<Value, JsonError> {
    limits.check_size(text)?;
    parse::parse(text, limits.depth_max, None)
}

/// Parses one JSON document, and also returns whether any map has a duplicate key.
pub fn parse_noting_repeats(text: &[u8], limits: Limits) -> Result<(Value, bool), JsonError> {
    limits.check_size(text)?;
    let repeats = Cell::new(false);
    let value = parse::parse(text, limits.depth_max, Some(&repeats))?;
    Ok((value, repeats.get()))
}

/// Writes a value compactly, keys in ascending order.
pub fn to_string(value: &Value) -> String {
    // Fits a small object, which avoids the first four reallocations.
    const ROOM: usize = 512;
    let mut text = String::with_capacity(if matches!(value, Value::Map(_)) { ROOM } else { 0 });
    write::compact(value, &mut text);
    text
}

/// Writes a value compactly, keys in ascending order, as bytes.
pub fn to_vec(value: &Value) -> Vec<u8> {
    to_string(value).into_bytes()
}

/// Writes a value on several lines, indented by two spaces like `jq` (`kubectl` uses four).
pub fn to_string_pretty(value: &Value) -> String {
    let mut text = String::new();
    write::pretty(value, 0, &mut text);
    text
}

/// Writes compact JSON.
impl std::fmt::Display for Value {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write::compact_to(self, f)
    }
}

impl std::str::FromStr for Value {
    type Err = JsonError;

    fn from_str(text: &str) -> Result<Self, JsonError> {
        parse(text.as_bytes())
    }
}
