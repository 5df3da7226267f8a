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
    #[error("the expression has a closing brace without an opening brace")]
    UnopenedBrace,
    #[error("the opening braces {{{{ have no closing braces }}}}")]
    UnclosedBraces,
    /// The text is probably meant for Helm or `kubectl -o go-template`.
    #[error(
        "workflows do not support Go templates; to pass a Go template to a command, write each {{{{ as {{{{\"{{{{\"}}}}"
    )]
    GoTemplate,
    #[error("unexpected {token} in the expression")]
    UnexpectedToken { token: String },
    #[error("unexpected character {0:?} in the expression")]
    UnexpectedCharacter(char),
    #[error("the expression is incomplete")]
    UnexpectedEnd,
    #[error("{expected:?} is missing from the expression")]
    MissingToken { expected: &'static str },
    #[error("a field name is missing after a dot in the expression")]
    MissingMember,
    #[error("the expression is nested too deeply")]
    TooDeep,
    #[error("\\{0} is not a valid escape sequence")]
    InvalidEscape(char),
    #[error("a string in single quotes has no closing quote")]
    UnterminatedString,
    #[error("the expression has an unclosed string, list or map")]
    UnterminatedLiteral,
    #[error("{literal} is not valid JSON: {source}")]
    InvalidJson { literal: String, source: JsonError },
}

/// Why an expression could not be evaluated.
#[derive(Debug, thiserror::Error)]
pub enum EvalError {
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// An operand still refers to an undefined variable.
    #[error("the expression {0} uses a variable or function that is not defined")]
    UnresolvedOperand(Expression),
    /// A condition or template still refers to an undefined variable when its step runs.
    #[error("the expression {0} uses a variable or function that is not defined in this step")]
    Unresolved(Expression),
    #[error("parameter {name} was not set and is not declared in `spec.config`")]
    UnsetParameter { name: String },
    /// A default uses a parameter whose own default has not been evaluated yet.
    #[error("{name} has no value yet")]
    Pending { name: String },
    /// The value of a parameter became known at run time, and violates its declaration.
    #[error(transparent)]
    Parameter(Box<crate::ParameterError>),
    #[error("{} is not a number", json::to_string(.0))]
    NotANumber(Value),
    #[error("{} is not an integer from 0 to 1000000", super::text(.0))]
    NotACount(Value),
    #[error("{} is not a list", json::to_string(.0))]
    NotAList(Value),
    #[error("{function}: {source}")]
    Call { function: String, source: Box<Self> },
    #[error("the function was called with too few arguments")]
    MissingArgument,
    #[error("the function takes one argument, but was called with {0} arguments")]
    TooManyArguments(usize),
    #[error("the function takes two arguments, but was called with {0}")]
    NotTwoArguments(usize),
    #[error("the size argument of the function `chunk` must be at least 1")]
    EmptyChunk,
    #[error("index {index} is out of range for a list of length {length}")]
    NoSuchItem { index: String, length: usize },
    #[error("the string has no character at index {index}")]
    NoSuchCharacter { index: String },
    #[error("a range cannot contain more than {RANGE_MAX} numbers")]
    RangeTooLong,
    #[error("the function's argument has an opening quote without a closing quote")]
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
    #[error("the file {path} does not exist")]
    NoSuchFile { path: String },
    /// `file()` or `glob()` could not read from the sandbox, whose error type this module does not know.
    #[error(transparent)]
    ReadFiles(Box<dyn std::error::Error + Send + Sync>),
    #[error("`secret()` has no value for the key {key:?}, because {source}")]
    SecretUnreadable { key: String, source: Box<dyn std::error::Error + Send + Sync> },
    #[error(
        "the function `credential()` works only with Testkube's control plane; store the credential {name} in a Kubernetes Secret instead"
    )]
    CredentialUnsupported { name: String },
}

impl EvalError {
    /// Returns whether the cause is [`Self::Pending`], so that a later attempt may succeed.
    pub(crate) fn is_pending(&self) -> bool {
        match self {
            Self::Call { source, .. } => source.is_pending(),
            cause => matches!(cause, Self::Pending { .. }),
        }
    }
}
