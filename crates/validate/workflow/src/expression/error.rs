//! Errors from parsing and evaluating expressions.

use super::Expression;
use super::functions::RANGE_MAX;
use super::jq::JqError;
use object::json::{self, JsonError};
use object::{Value, yaml::YamlError};

/// A syntax error and its position.
#[derive(Debug, thiserror::Error)]
#[error("{kind}")]
pub struct ParseError {
    /// The byte offset in the parsed text.
    pub at: usize,
    pub kind: SyntaxError,
}

/// The cause of a [`ParseError`].
#[derive(Debug, thiserror::Error)]
pub enum SyntaxError {
    #[error("a brace closes that was never opened")]
    UnopenedBrace,
    #[error("{{{{ is not closed by }}}}")]
    UnclosedBraces,
    /// The text is probably meant for Helm or `kubectl -o go-template`.
    #[error(
        "this is a template of Go, of which workflows know nothing: use an expression, or write {{{{\"{{{{\"}}}} for the braces themselves"
    )]
    GoTemplate,
    #[error("{token} is not expected here")]
    UnexpectedToken { token: String },
    #[error("{0:?} has no meaning here")]
    UnexpectedCharacter(char),
    #[error("it ends too early")]
    UnexpectedEnd,
    #[error("{expected:?} is missing")]
    MissingToken { expected: &'static str },
    #[error("a name is missing after the dot")]
    MissingMember,
    #[error("it is nested too deeply")]
    TooDeep,
    #[error("\\{0} is no escape")]
    InvalidEscape(char),
    #[error("the text after ' has no end")]
    UnterminatedString,
    #[error("the value has no end")]
    UnterminatedLiteral,
    #[error("{literal} is no JSON: {source}")]
    InvalidJson { literal: String, source: JsonError },
}

/// Why an expression could not be evaluated.
#[derive(Debug, thiserror::Error)]
pub enum EvalError {
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// An operand still refers to an undefined variable.
    #[error("{0} is not known")]
    UnresolvedOperand(Expression),
    /// A condition or template still refers to an undefined variable when its step runs.
    #[error("{0} is not known here")]
    Unresolved(Expression),
    #[error("{} is no number", json::to_string(.0))]
    NotANumber(Value),
    #[error("{} is no count", super::text(.0))]
    NotACount(Value),
    #[error("{} is no list", json::to_string(.0))]
    NotAList(Value),
    #[error("{function}: {source}")]
    Call { function: String, source: Box<Self> },
    #[error("an argument is missing")]
    MissingArgument,
    #[error("it takes one argument, not {0}")]
    TooManyArguments(usize),
    #[error("chunks have at least one item")]
    EmptyChunk,
    #[error("there is no item {index}, only {length}")]
    NoSuchItem { index: String, length: usize },
    #[error("there is no letter {index}")]
    NoSuchCharacter { index: String },
    #[error("more than {RANGE_MAX} numbers")]
    RangeTooLong,
    #[error("a quote has no end")]
    UnterminatedQuote,
    #[error(transparent)]
    Json(#[from] JsonError),
    #[error(transparent)]
    Yaml(#[from] YamlError),
    #[error(transparent)]
    Jq(#[from] JqError),
    #[error(transparent)]
    Clock(#[from] std::time::SystemTimeError),
    /// Without its `std` feature, jiff's error cannot be a `source`.
    #[error("{0}")]
    Date(jiff::Error),
    #[error("there is no file {path}")]
    NoSuchFile { path: String },
    /// `file()` or `glob()` could not read from the sandbox, whose error type this module does not know.
    #[error(transparent)]
    ReadFiles(Box<dyn std::error::Error + Send + Sync>),
    #[error("Secret {name} with key {key:?} cannot be read")]
    SecretUnreadable { name: String, key: String },
    #[error("{name} is kept by Testkube's control plane; keep it in a Secret instead")]
    CredentialUnsupported { name: String },
}
