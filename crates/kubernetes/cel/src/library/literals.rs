//! Compile-time validation of literals.
//!
//! Upstream: `cel/validator.go` and `stringFormatValidator` in `ext/formatting.go` of `cel-go`.

use super::objects::INITIALIZER;
use super::printf::{self, FormatError, Part};
use crate::ast::{Call, Expr, Literal, Node};
use crate::issue::Issue;
use crate::pattern::Pattern;
use crate::types::{Type, TypeBindings};
use object::{GoDuration, Time};

/// Whether the items of a list or map literal may have different types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mixing {
    Never,
    /// If one of them is `dyn`. Upstream knows the types of `request` and `variables` in a mutation, and we do not.
    WithDyn,
    /// In an argument of `format`.
    Always,
}

impl Mixing {
    fn allows(self, a: &Type, b: &Type) -> bool {
        match self {
            Self::Never => a.is_exactly(b),
            Self::WithDyn => TypeBindings::default().assign(a, b),
            Self::Always => true,
        }
    }
}

/// Reports invalid literal arguments and heterogeneous list and map literals.
pub(crate) fn check(expr: &Expr, types: &[Type], mut mixing: Mixing, issues: &mut Vec<Issue>) {
    let mut parts = expr.node.parts();
    match &expr.node {
        // The fields of an object have different types.
        Node::Call(call) if &*call.function == INITIALIZER => parts = call.args[1].node.parts(),
        Node::Call(call) => {
            if &*call.function == "format" {
                mixing = Mixing::Always;
            }
            arguments(expr, call, types, issues);
        }
        Node::List(items) => {
            alike(items.iter().map(|(item, optional)| (item, *optional)), true, mixing, types, issues);
        }
        Node::Map(entries) => {
            alike(entries.iter().map(|(key, ..)| (key, false)), false, mixing, types, issues);
            alike(
                entries.iter().map(|(_, value, optional)| (value, *optional)),
                false,
                mixing,
                types,
                issues,
            );
        }
        _ => {}
    }
    for part in parts {
        check(part, types, mixing, issues);
    }
}

fn report(at: &Expr, message: String, issues: &mut Vec<Issue>) {
    issues.push(Issue { at: at.at as usize, message });
}

/// Requires all items to have the type of the first. For a list, only the first mismatch is reported.
fn alike<'a>(
    items: impl Iterator<Item = (&'a Expr, bool)>,
    once: bool,
    mixing: Mixing,
    types: &[Type],
    issues: &mut Vec<Issue>,
) {
    let mut first: Option<Type> = None;
    for (item, optional) in items {
        let ty = &types[item.id as usize];
        let ty = if optional { ty.unwrap_optional().unwrap_or(ty) } else { ty };
        match &first {
            None => first = Some(ty.clone()),
            Some(first) if !mixing.allows(first, ty) => {
                report(item, format!("expected type '{first}' but found '{ty}'"), issues);
                if once {
                    return;
                }
            }
            Some(_) => {}
        }
    }
}

fn arguments(expr: &Expr, call: &Call, types: &[Type], issues: &mut Vec<Issue>) {
    let [first, rest @ ..] = call.args.as_slice() else { return };
    let text = first.as_text();
    match &*call.function {
        "duration" => {
            let is_number = matches!(first.node, Node::Literal(Literal::Int(_)));
            if is_number || text.is_some_and(|text| GoDuration::parse(text).is_err()) {
                report(first, "invalid duration argument".to_owned(), issues);
            }
        }
        "timestamp" if text.is_some_and(|text| Time::parse(text).is_err()) => {
            report(first, "invalid timestamp argument".to_owned(), issues);
        }
        "matches" => {
            if let [pattern] = rest
                && pattern.as_text().is_some_and(|text| Pattern::new(text).is_err())
            {
                report(pattern, "invalid matches argument".to_owned(), issues);
            }
        }
        "format" => {
            if let (Some(format), [Expr { node: Node::List(values), .. }]) = (text, rest) {
                let values: Vec<&Expr> = values.iter().map(|(value, _)| value).collect();
                if let Err((at, error)) = formatted(format, &values, types) {
                    report(at.unwrap_or(expr), error.to_string(), issues);
                }
            }
        }
        _ => {}
    }
}

/// Checks a format string against its arguments. An error may point at one of them.
fn formatted<'a>(
    format: &str,
    values: &[&'a Expr],
    types: &[Type],
) -> Result<(), (Option<&'a Expr>, FormatError)> {
    let mut next = 0;
    for part in printf::parts(format).map_err(|message| (None, message))? {
        let Part::Clause(letter, _) = part else { continue };
        let value = values.get(next).ok_or((None, FormatError::MissingArgument { index: next }))?;
        next += 1;
        if let Some(wrong) = mismatched_argument(letter, value, types) {
            let message = printf::wrong_type(letter, types[wrong.id as usize].runtime_name());
            return Err((Some(wrong), message.into()));
        }
    }
    if values.len() > next {
        return Err((None, FormatError::TooManyArguments { expected: next, given: values.len() }));
    }
    Ok(())
}

/// Finds the argument, or part of it, that a clause cannot format.
fn mismatched_argument<'a>(letter: char, value: &'a Expr, types: &[Type]) -> Option<&'a Expr> {
    let fits = match (letter, &types[value.id as usize]) {
        (_, Type::Dyn) => true,
        ('s', ty) => !matches!(ty, Type::Opaque(..) | Type::Object(_)),
        ('d' | 'o', Type::Int | Type::Uint) => true,
        ('f' | 'e', Type::Double | Type::String) => true,
        ('b', Type::Int | Type::Uint | Type::Bool) => true,
        ('x' | 'X', Type::Int | Type::Uint | Type::String | Type::Bytes) => true,
        _ => false,
    };
    match &value.node {
        _ if !fits => Some(value),
        Node::List(items) => items.iter().find_map(|(item, _)| mismatched_argument(letter, item, types)),
        Node::Map(entries) => entries.iter().find_map(|(key, value, _)| {
            mismatched_argument(letter, key, types).or_else(|| mismatched_argument(letter, value, types))
        }),
        _ => None,
    }
}
