//! The expression language of Test Workflows: <https://docs.testkube.io/articles/test-workflows-expressions>.
//!
//! Expressions are evaluated partially. Variables that are defined are substituted, and the rest is kept for
//! a later evaluation. For example, a template's parameters are substituted when the template is expanded,
//! and a service's address when the service is running.
//!
//! Some results are surprising: `&&` and `||` have the same precedence, `-5+3` is -8, and the literal 1000000
//! is formatted as `1e+06`. They match Testkube, because a workflow must mean the same there.

mod error;
mod functions;
mod jq;
mod parse;
mod scope;
mod template;
mod token;
mod value;
mod yaml;

pub use error::{EvalError, ParseError, SyntaxError};
pub(crate) use functions::{DEFERRED_CHECK, absolute_path};
pub use functions::{is_function, known_functions};
pub use jq::JqError;
pub use scope::Scope;
pub use template::{Segment, Template, render};
pub use value::{count, is_truthy, normalize_numbers, text};

use object::{Value, json};
use std::fmt;
use value::number;

/// A parsed, possibly partially evaluated expression.
#[derive(Clone, Debug, PartialEq)]
pub enum Expression {
    Value(Value),
    /// A dotted variable name.
    Name(String),
    /// Member access on the result of an expression.
    Member(Box<Self>, String),
    /// A function call. Each argument has a flag for the spread operator `...`.
    Call(String, Vec<(Self, bool)>),
    Not(Box<Self>),
    Binary(&'static str, Box<Self>, Box<Self>),
    /// `condition ? yes : no`.
    Conditional(Box<Self>, Box<Self>, Box<Self>),
}

/// The maximum nesting depth.
const DEPTH_MAX: usize = 64;

impl Expression {
    /// Returns a call in which no argument is spread.
    pub(crate) fn call(function: &str, arguments: Vec<Self>) -> Self {
        Self::Call(function.to_owned(), arguments.into_iter().zip(std::iter::repeat(false)).collect())
    }

    /// Returns the value if the expression is fully evaluated.
    pub fn value(&self) -> Option<&Value> {
        if let Self::Value(value) = self { Some(value) } else { None }
    }

    /// Evaluates the expression as far as the scope allows.
    pub fn resolve(&self, scope: &Scope) -> Result<Self, EvalError> {
        Ok(match self {
            Self::Value(_) => self.clone(),
            Self::Name(name) => scope.substitute(name)?,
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
            Self::Call(name, arguments) if name == "any" => first_defined(arguments, scope)?,
            Self::Call(name, arguments) => {
                let arguments =
                    arguments.iter().map(|(argument, is_spread)| Ok((argument.resolve(scope)?, *is_spread)));
                let arguments = arguments.collect::<Result<Vec<_>, EvalError>>()?;

                match argument_values(&arguments)
                    .and_then(|argument_values| scope.call(name, &argument_values))
                {
                    Some(result) if name == DEFERRED_CHECK => result?,
                    Some(result) => result.map_err(|error| EvalError::Call {
                        function: name.clone(),
                        source: Box::new(error),
                    })?,
                    None => Self::Call(name.clone(), arguments),
                }
            }
        })
    }

    /// Returns the value in the last scope that the expression gets. Fails if it needs an undefined variable.
    pub fn evaluate(&self, scope: &Scope) -> Result<Value, EvalError> {
        let mut resolved = self.resolve(scope)?;
        if resolved.value().is_none() {
            let mut scope = scope.clone();
            scope.is_final = true;
            resolved = resolved.resolve(&scope)?;
        }
        match resolved {
            Self::Value(value) => Ok(value),
            unresolved => Err(EvalError::Unresolved(unresolved)),
        }
    }

    /// Collects the variables and functions that the expression needs. The flag is true for a function.
    pub fn collect_references(&self, found: &mut Vec<(String, bool)>) {
        match self {
            Self::Value(_) => {}
            Self::Name(name) => found.push((name.clone(), false)),
            Self::Member(operand, _) | Self::Not(operand) => operand.collect_references(found),
            Self::Binary(_, left, right) => {
                left.collect_references(found);
                right.collect_references(found);
            }
            Self::Conditional(condition, yes, no) => {
                for operand in [condition, yes, no] {
                    operand.collect_references(found);
                }
            }
            // Only the last fallback of `any` has to be defined.
            Self::Call(name, arguments) if name == "any" => {
                let literal = arguments.iter().find(|(argument, _)| argument.value().is_some());
                if let Some((fallback, _)) = literal.or(arguments.last()) {
                    fallback.collect_references(found);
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

/// Evaluates `any`: the first argument that is defined and not null. Until the final scope, it waits for an
/// argument that may still become defined.
fn first_defined(arguments: &[(Expression, bool)], scope: &Scope) -> Result<Expression, EvalError> {
    let mut waiting = Vec::new();
    for (at, (argument, is_spread)) in arguments.iter().enumerate() {
        let resolved = match argument.resolve(scope) {
            Err(EvalError::UnsetParameter { .. }) if at + 1 < arguments.len() => continue,
            resolved => (resolved?, *is_spread),
        };
        let Some(values) = argument_values(std::slice::from_ref(&resolved)) else {
            waiting.push(resolved);
            continue;
        };
        let Some(value) = values.into_iter().find(|value| !value.is_null()) else { continue };
        if waiting.is_empty() || scope.is_final {
            return Ok(Expression::Value(value));
        }
        waiting.push((Expression::Value(value), false));
        break;
    }
    Ok(if waiting.is_empty() {
        Expression::Value(Value::Null)
    } else {
        Expression::Call("any".to_owned(), waiting)
    })
}

/// Returns the values of the arguments if all are fully evaluated.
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

/// Applies a binary operator. `&&` and `||` short-circuit.
fn apply_operator(
    operator: &'static str,
    left: Expression,
    right: impl FnOnce() -> Result<Expression, EvalError>,
) -> Result<Expression, EvalError> {
    if let (Some(value), "&&" | "||") = (left.value(), operator) {
        return if is_truthy(value) == (operator == "&&") { right() } else { Ok(left) };
    }

    let right = right()?;
    // Whichever boolean is on the left, `&& false` and `|| true` decide the result.
    if let (Expression::Call(name, _), Some(Value::Bool(decides)), "&&" | "||") =
        (&left, right.value(), operator)
        && name == "bool"
        && *decides == (operator == "||")
    {
        return Ok(right);
    }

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
            let a = number(a)?;
            let b = number(b)?;
            match operator {
                ">" => Value::Bool(a > b),
                "<" => Value::Bool(a < b),
                ">=" => Value::Bool(a >= b),
                "<=" => Value::Bool(a <= b),
                "+" => Value::Float(a + b),
                "-" => Value::Float(a - b),
                "*" => Value::Float(a * b),
                "**" => Value::Float(a.powf(b)),
                // Testkube documents that division by zero yields zero.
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
