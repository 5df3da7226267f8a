//! YAML parsing and serialization, compatible with Kubernetes.
//!
//! Kubernetes converts YAML to JSON with `sigs.k8s.io/yaml`, a YAML 1.1 parser. This module produces the same
//! trees: `yes`, `no`, `on`, `off`, `y` and `n` are booleans in the same spellings, `0644` is octal, number
//! and boolean keys become strings, `1.0` becomes `1`, and the last duplicate key wins. The parser comes from
//! `serde-saphyr`. Scalars are resolved here, because the rules depend on quoting, which serde hides.

mod positions;
mod read;
mod scalar;
mod style;
mod write;

use crate::Value;

pub use positions::{Position, Positions};

/// The default maximum nesting depth.
pub const DEPTH_MAX: usize = crate::json::DEPTH_MAX;

/// The default maximum input size: 256 MiB.
pub const BYTES_MAX: usize = crate::json::BYTES_MAX;

/// The default maximum number of nodes, with aliases expanded: 32 Mi.
///
/// A List of pods has about 60,000 nodes per megabyte, so real input within [`BYTES_MAX`] stays below this.
pub const NODES_MAX: usize = 32 << 20;

/// Limits on the parser's input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    pub bytes_max: usize,
    pub depth_max: usize,
    /// The maximum number of nodes in all documents, with aliases expanded.
    pub nodes_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { bytes_max: BYTES_MAX, depth_max: DEPTH_MAX, nodes_max: NODES_MAX }
    }
}

/// Invalid YAML, or YAML that exceeds the [`Limits`], with the position of the error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message} at line {line} column {column}")]
pub struct YamlError {
    pub kind: YamlErrorKind,
    pub message: String,
    /// The line, 1-based.
    pub line: usize,
    /// The column, 1-based.
    pub column: usize,
}

/// The category of a [`YamlError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum YamlErrorKind {
    /// The input is malformed, is nested too deeply, or has no JSON representation.
    Invalid,
    /// The input exceeds [`Limits::bytes_max`].
    SizeLimit,
    /// The input exceeds [`Limits::nodes_max`].
    NodeLimit,
}

impl YamlError {
    /// Returns whether the text has more nodes than [`Limits::nodes_max`].
    pub fn is_node_limit(&self) -> bool {
        self.kind == YamlErrorKind::NodeLimit
    }
}

/// One document of a YAML stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    pub value: Value,
    /// The line on which it begins, 1-based.
    pub line: usize,
    /// The number of nodes, with aliases expanded.
    pub nodes: usize,
    pub duplicate_keys: Vec<DuplicateKey>,
}

/// A key that is written more than once in one map. A key that overrides a merged one does not count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DuplicateKey {
    pub key: String,
    /// The line of the later occurrence, 1-based.
    pub line: usize,
}

/// Parses all documents with the default limits, skipping empty ones.
pub fn parse_all(text: &str) -> Result<Vec<Value>, YamlError> {
    let documents = parse_documents(text, Limits::default())?;
    Ok(documents.into_iter().map(|document| document.value).collect())
}

/// Parses a single document with the default limits. Empty input returns null.
///
/// # Errors
/// If the input is malformed, exceeds a limit, or has more than one non-empty document.
pub fn parse(text: &str) -> Result<Value, YamlError> {
    only(parse_documents(text, Limits::default())?)
}

fn only(documents: Vec<Document>) -> Result<Value, YamlError> {
    let mut documents = documents.into_iter();
    let first = documents.next().map(|document| document.value);
    match documents.next() {
        None => Ok(first.unwrap_or_default()),
        Some(second) => {
            let message = "a second document where one was expected".to_owned();
            Err(YamlError { kind: YamlErrorKind::Invalid, message, line: second.line, column: 1 })
        }
    }
}

/// Like [`parse`], but also returns the position of each node.
pub fn parse_with_positions(text: &str, limits: Limits) -> Result<(Value, Positions), YamlError> {
    check_size(text, limits)?;
    let mut positions = Vec::new();
    let documents = read::documents(text, limits, Some(&mut positions))?;
    Ok((only(documents)?, positions.pop().unwrap_or_default()))
}

/// Like [`parse_documents`], but also returns the position of each node.
pub fn parse_all_with_positions(text: &str, limits: Limits) -> Result<Vec<(Value, Positions)>, YamlError> {
    check_size(text, limits)?;
    let mut positions = Vec::new();
    let documents = read::documents(text, limits, Some(&mut positions))?;
    Ok(documents.into_iter().map(|document| document.value).zip(positions).collect())
}

/// Parses all documents with their starting lines, skipping empty ones.
pub fn parse_documents(text: &str, limits: Limits) -> Result<Vec<Document>, YamlError> {
    check_size(text, limits)?;
    read::documents(text, limits, None)
}

fn check_size(text: &str, limits: Limits) -> Result<(), YamlError> {
    if text.len() <= limits.bytes_max {
        return Ok(());
    }
    let message = format!("text of {} bytes is larger than the limit of {}", text.len(), limits.bytes_max);
    Err(YamlError { kind: YamlErrorKind::SizeLimit, message, line: 1, column: 1 })
}

/// Writes one document like `kubectl`: block style, sorted keys, lists not indented.
///
/// The output parses back to the same value, except that floats without a fraction become integers.
pub fn to_string(value: &Value) -> String {
    let mut text = String::new();
    write::document(value, &mut text);
    text
}

/// Writes several documents, `---` before each.
pub fn to_string_all<'a>(values: impl IntoIterator<Item = &'a Value>) -> String {
    let mut text = String::new();
    for value in values {
        text.push_str("---\n");
        write::document(value, &mut text);
    }
    text
}
