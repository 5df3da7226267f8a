//! The expressions of Test Workflows, as Testkube documents them: <https://docs.testkube.io/articles/test-workflows-expressions>.
//!
//! An expression is simplified by what is known at a time; what is not, stays, and is asked for again later. So the names of a
//! template's parameters are replaced when it is used, and those of a running service once it has an address.
//!
//! Some of its answers surprise: `&&` and `||` bind alike, `-5+3` is -8, and a literal million is written `1e+06`. They are as
//! in Testkube, because a workflow must mean the same there.

mod error;
mod functions;
mod jq;
mod parse;
mod scope;
mod template;
mod token;
mod value;

pub use error::{EvalError, ParseError, SyntaxError};
pub(crate) use functions::absolute_path;
pub use functions::{is_function, known_functions};
pub use jq::JqError;
pub use scope::Scope;
pub use template::{Segment, Template, render};
pub use value::{count, is_truthy, normalize_numbers, text};

use object::{Value, json};
use std::fmt;
use value::number;

/// An expression, as far as it is known.
#[derive(Clone, Debug, PartialEq)]
pub enum Expression {
    /// A value.
    Value(Value),
    /// A name with its parts.
    Name(String),
    /// A part of something.
    Member(Box<Self>, String),
    /// A function with its arguments, and whether each stands for several.
    Call(String, Vec<(Self, bool)>),
    /// The opposite.
    Not(Box<Self>),
    /// Two sides with an operator between them.
    Binary(&'static str, Box<Self>, Box<Self>),
    /// One of two, by a condition.
    Conditional(Box<Self>, Box<Self>, Box<Self>),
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
    pub fn resolve(&self, scope: &Scope) -> Result<Self, EvalError> {
        Ok(match self {
            Self::Value(_) => self.clone(),
            Self::Name(name) => scope.find(name).map_or_else(|| self.clone(), Self::Value),
            Self::Member(operand, member) => match operand.resolve(scope)? {
                Self::Value(value) => match scope::member(&value, std::iter::once(member.as_str())) {
                    Some(found) => Self::Value(found),
                    None => Self::Member(Box::new(Self::Value(value)), member.clone()),
                },
                operand => Self::Member(Box::new(operand), member.clone()),
            },
            Self::Not(operand) => match operand.resolve(scope)? {
                Self::Value(value) => Self::Value(Value::Bool(!is_truthy(&value))),
                operand => Self::Not(Box::new(operand)),
            },
            Self::Conditional(condition, yes, no) => match condition.resolve(scope)? {
                Self::Value(value) => if is_truthy(&value) { yes } else { no }.resolve(scope)?,
                condition => Self::Conditional(
                    Box::new(condition),
                    yes.resolve(scope)?.into(),
                    no.resolve(scope)?.into(),
                ),
            },
            Self::Binary(operator, left, right) => {
                apply_operator(operator, left.resolve(scope)?, || right.resolve(scope))?
            }
            Self::Call(name, arguments) => {
                let arguments =
                    arguments.iter().map(|(argument, is_spread)| Ok((argument.resolve(scope)?, *is_spread)));
                let arguments = arguments.collect::<Result<Vec<_>, EvalError>>()?;
                match argument_values(&arguments)
                    .and_then(|argument_values| scope.call(name, &argument_values))
                {
                    Some(result) => result.map_err(|error| EvalError::Call {
                        function: name.clone(),
                        source: Box::new(error),
                    })?,
                    None => Self::Call(name.clone(), arguments),
                }
            }
        })
    }

    /// Gives every name and every function that is still to be known.
    pub fn collect_references(&self, found: &mut Vec<(String, bool)>) {
        match self {
            Self::Value(_) => {}
            Self::Name(name) => found.push((name.clone(), false)),
            Self::Member(operand, _) | Self::Not(operand) => operand.collect_references(found),
            Self::Binary(_, left, right) => {
                [left, right].into_iter().for_each(|side| side.collect_references(found))
            }
            Self::Conditional(condition, yes, no) => {
                for operand in [condition, yes, no] {
                    operand.collect_references(found);
                }
            }
            Self::Call(name, arguments) => {
                found.push((name.clone(), true));
                for (argument, _) in arguments {
                    argument.collect_references(found);
                }
            }
        }
    }
}

/// Gives the values of arguments, if all are known.
fn argument_values(arguments: &[(Expression, bool)]) -> Option<Vec<Value>> {
    let mut values = Vec::new();
    for (argument, is_spread) in arguments {
        match (argument.value()?, is_spread) {
            (Value::List(list), true) => values.extend(list.iter().cloned()),
            (value, _) => values.push(value.clone()),
        }
    }
    Some(values)
}

/// Computes two sides. The right one may not be needed.
fn apply_operator(
    operator: &'static str,
    left: Expression,
    right: impl FnOnce() -> Result<Expression, EvalError>,
) -> Result<Expression, EvalError> {
    if let (Some(value), "&&" | "||") = (left.value(), operator) {
        return if is_truthy(value) == (operator == "&&") { right() } else { Ok(left) };
    }
    let right = right()?;
    let (Some(a), Some(b)) = (left.value(), right.value()) else {
        return Ok(Expression::Binary(operator, Box::new(left), Box::new(right)));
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
            Self::Value(value) => out.write_str(&json::to_string(&normalize_numbers(value))),
            Self::Name(name) => out.write_str(name),
            Self::Member(operand, member) => write!(out, "({operand}).{member}"),
            Self::Not(operand) => write!(out, "!({operand})"),
            Self::Binary(operator, left, right) => write!(out, "({left}){operator}({right})"),
            Self::Conditional(condition, yes, no) => write!(out, "({condition})?({yes}):({no})"),
            Self::Call(name, arguments) => {
                let arguments = arguments.iter().map(|(argument, is_spread)| {
                    format!("{argument}{}", if *is_spread { "..." } else { "" })
                });
                write!(out, "{name}({})", arguments.collect::<Vec<_>>().join(","))
            }
        }
    }
}
