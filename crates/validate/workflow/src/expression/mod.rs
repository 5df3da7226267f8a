//! The expressions of Test Workflows, as Testkube documents them: <https://docs.testkube.io/articles/test-workflows-expressions>.
//!
//! An expression is simplified by what is known at a time; what is not, stays, and is asked for again later. So the names of a
//! template's parameters are replaced when it is used, and those of a running service once it has an address.
//!
//! Some of its answers surprise: `&&` and `||` bind alike, `-5+3` is -8, and a literal million is written `1e+06`. They are as
//! in Testkube, because a workflow must mean the same there.

mod functions;
mod scope;
mod parse;
mod template;
mod token;
mod value;

pub(crate) use functions::{absolute, quote};
pub use functions::{is_function, known_functions};
pub use scope::Names;
pub use template::{Piece, Template};
pub use value::{count, plain, text, truth};

use object::{Value, json};
use std::fmt;
use value::number;

/// What is wrong with a text, and where in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaw {
    /// The byte at which it shows.
    pub at: usize,
    /// What is wrong.
    pub message: String,
}

/// An expression, as far as it is known.
#[derive(Clone, Debug, PartialEq)]
pub enum Expression {
    /// A value.
    Value(Value),
    /// A name with its parts.
    Name(String),
    /// A part of something.
    Part(Box<Self>, String),
    /// A function with its arguments, and whether each stands for several.
    Call(String, Vec<(Self, bool)>),
    /// The opposite.
    Not(Box<Self>),
    /// Two sides with an operator between them.
    Pair(&'static str, Box<Self>, Box<Self>),
    /// One of two, by a condition.
    Choice(Box<Self>, Box<Self>, Box<Self>),
}

/// How deeply expressions may lead to others.
const DEPTH_MAX: usize = 64;

impl Expression {
    /// Gives the value, if nothing is left to be known.
    pub fn value(&self) -> Option<&Value> {
        if let Self::Value(value) = self { Some(value) } else { None }
    }

    /// Simplifies it by what is known.
    ///
    /// # Errors
    /// When something cannot be computed.
    pub fn resolve(&self, names: &Names) -> Result<Self, String> {
        Ok(match self {
            Self::Value(_) => self.clone(),
            Self::Name(name) => names.find(name).map_or_else(|| self.clone(), Self::Value),
            Self::Part(of, part) => match of.resolve(names)? {
                Self::Value(value) => match scope::part(&value, std::iter::once(part.as_str())) {
                    Some(found) => Self::Value(found),
                    None => Self::Part(Box::new(Self::Value(value)), part.clone()),
                },
                of => Self::Part(Box::new(of), part.clone()),
            },
            Self::Not(of) => match of.resolve(names)? {
                Self::Value(value) => Self::Value(Value::Bool(!truth(&value))),
                of => Self::Not(Box::new(of)),
            },
            Self::Choice(condition, yes, no) => match condition.resolve(names)? {
                Self::Value(value) => if truth(&value) { yes } else { no }.resolve(names)?,
                condition => {
                    Self::Choice(Box::new(condition), yes.resolve(names)?.into(), no.resolve(names)?.into())
                }
            },
            Self::Pair(operator, left, right) => {
                pair(operator, left.resolve(names)?, || right.resolve(names))?
            }
            Self::Call(name, arguments) => {
                let arguments =
                    arguments.iter().map(|(argument, spreads)| Ok((argument.resolve(names)?, *spreads)));
                let arguments = arguments.collect::<Result<Vec<_>, String>>()?;
                match given(&arguments).and_then(|given| names.call(name, &given)) {
                    Some(result) => result.map_err(|error| format!("{name}: {error}"))?,
                    None => Self::Call(name.clone(), arguments),
                }
            }
        })
    }

    /// Gives every name and every function that is still to be known.
    pub fn open(&self, found: &mut Vec<(String, bool)>) {
        match self {
            Self::Value(_) => {}
            Self::Name(name) => found.push((name.clone(), false)),
            Self::Part(of, _) | Self::Not(of) => of.open(found),
            Self::Pair(_, left, right) => [left, right].into_iter().for_each(|side| side.open(found)),
            Self::Choice(condition, yes, no) => {
                for of in [condition, yes, no] {
                    of.open(found);
                }
            }
            Self::Call(name, arguments) => {
                found.push((name.clone(), true));
                for (argument, _) in arguments {
                    argument.open(found);
                }
            }
        }
    }
}

/// Gives the values of arguments, if all are known.
fn given(arguments: &[(Expression, bool)]) -> Option<Vec<Value>> {
    let mut values = Vec::new();
    for (argument, spreads) in arguments {
        match (argument.value()?, spreads) {
            (Value::List(list), true) => values.extend(list.iter().cloned()),
            (value, _) => values.push(value.clone()),
        }
    }
    Some(values)
}

/// Computes two sides. The right one may not be needed.
fn pair(
    operator: &'static str,
    left: Expression,
    right: impl FnOnce() -> Result<Expression, String>,
) -> Result<Expression, String> {
    if let (Some(value), "&&" | "||") = (left.value(), operator) {
        return if truth(value) == (operator == "&&") { right() } else { Ok(left) };
    }
    let right = right()?;
    let (Some(a), Some(b)) = (left.value(), right.value()) else {
        return Ok(Expression::Pair(operator, Box::new(left), Box::new(right)));
    };
    let value = match operator {
        "=" | "==" => Value::Bool(text(a) == text(b)),
        "!=" | "<>" => Value::Bool(text(a) != text(b)),
        "+" if [a, b]
            .into_iter()
            .any(|side| matches!(side, Value::Str(_) | Value::List(_) | Value::Map(_))) =>
        {
            Value::from(text(a) + &text(b))
        }
        _ => {
            let (a, b) = (number(a)?, number(b)?);
            match operator {
                ">" => Value::Bool(a > b),
                "<" => Value::Bool(a < b),
                ">=" => Value::Bool(a >= b),
                "<=" => Value::Bool(a <= b),
                "+" => Value::Float(a + b),
                "-" => Value::Float(a - b),
                "*" => Value::Float(a * b),
                "**" => Value::Float(a.powf(b)),
                // As documented: dividing by nothing gives nothing.
                "/" | "%" if b == 0.0 => Value::Float(0.0),
                "/" => Value::Float(a / b),
                _ => Value::Float(a % b),
            }
        }
    };
    Ok(Expression::Value(value))
}

impl fmt::Display for Expression {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value(value) => out.write_str(&json::to_string(&plain(value))),
            Self::Name(name) => out.write_str(name),
            Self::Part(of, part) => write!(out, "({of}).{part}"),
            Self::Not(of) => write!(out, "!({of})"),
            Self::Pair(operator, left, right) => write!(out, "({left}){operator}({right})"),
            Self::Choice(condition, yes, no) => write!(out, "({condition})?({yes}):({no})"),
            Self::Call(name, arguments) => {
                let arguments = arguments
                    .iter()
                    .map(|(argument, spreads)| format!("{argument}{}", if *spreads { "..." } else { "" }));
                write!(out, "{name}({})", arguments.collect::<Vec<_>>().join(","))
            }
        }
    }
}
