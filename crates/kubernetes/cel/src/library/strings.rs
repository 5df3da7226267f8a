//! String functions and regular expressions.
//!
//! Upstream: `ext/strings.go` of `cel-go` and `k8s.io/apiserver/pkg/cel/library/regex.go`.

use super::{NativeFunction, convert::texts, printf};
use crate::pattern::Pattern;
use crate::value::{EvalError, EvalResult, Val};

/// The maximum size of the result of `replace`.
const REPLACED_BYTES_MAX: usize = 64 * 1024 * 1024;

pub(super) fn find(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "charAt" => |args| {
            let text = text(args, 0)?;
            let at = number(args, 1)?;
            let found = usize::try_from(at).ok().filter(|at| *at <= text.chars().count());
            let Some(found) = found else { return Err(out_of_range(at)) };
            Ok(Val::text(text.chars().nth(found).map(String::from).unwrap_or_default()))
        },
        "contains" => |args| Ok(Val::Bool(text(args, 0)?.contains(text(args, 1)?))),
        "startsWith" => |args| Ok(Val::Bool(text(args, 0)?.starts_with(text(args, 1)?))),
        "endsWith" => |args| Ok(Val::Bool(text(args, 0)?.ends_with(text(args, 1)?))),
        "format" => |args| {
            let items = args[1].items().ok_or_else(EvalError::no_overload)??;
            printf::format(text(args, 0)?, &items).map(Val::text).map_err(EvalError::of)
        },
        "join" => |args| {
            let items = args[0].items().ok_or_else(EvalError::no_overload)??;
            let separator = if args.len() > 1 { text(args, 1)? } else { "" };
            let items: Option<Vec<&str>> = items.iter().map(Val::as_str).collect();
            let items = items.ok_or_else(EvalError::no_overload)?;
            Ok(Val::text(items.join(separator)))
        },
        "lowerAscii" => |args| Ok(Val::text(text(args, 0)?.to_ascii_lowercase())),
        "upperAscii" => |args| Ok(Val::text(text(args, 0)?.to_ascii_uppercase())),
        "trim" => |args| Ok(Val::text(text(args, 0)?.trim())),
        "replace" => replace,
        "split" => split,
        "substring" => substring,
        "strings.quote" => |args| Ok(Val::text(quote(text(args, 0)?))),
        "matches" => |args| matches(text(args, 0)?, &pattern(text(args, 1)?)?),
        "find" => |args| first_match(text(args, 0)?, &pattern(text(args, 1)?)?),
        "findAll" => |args| all_matches(args, &pattern(text(args, 1)?)?),
        _ => return None,
    })
}

fn replace<'a>(args: &[Val<'a>]) -> EvalResult<'a> {
    let input = text(args, 0)?;
    let old = text(args, 1)?;
    let new = text(args, 2)?;
    let count = if args.len() > 3 { number(args, 3)? } else { -1 };

    // Refuse before allocating a result that could be too large.
    let places = if old.is_empty() { input.len() + 1 } else { input.len() / old.len() };
    if places.saturating_mul(new.len()) > REPLACED_BYTES_MAX {
        return Err(EvalError::CostLimitExceeded);
    }
    Ok(Val::text(match usize::try_from(count) {
        Ok(count) => input.replacen(old, new, count),
        Err(_) => input.replace(old, new),
    }))
}

pub(super) fn text<'b>(args: &'b [Val<'_>], at: usize) -> Result<&'b str, EvalError> {
    args.get(at).and_then(Val::as_str).ok_or_else(EvalError::no_overload)
}

pub(super) fn number(args: &[Val<'_>], at: usize) -> Result<i64, EvalError> {
    match args.get(at) {
        Some(Val::Int(number)) => Ok(*number),
        _ => Err(EvalError::no_overload()),
    }
}

fn out_of_range(at: i64) -> EvalError {
    EvalError::new(format!("index out of range: {at}"))
}

fn pattern(text: &str) -> Result<Pattern, EvalError> {
    Pattern::new(text).map_err(|error| EvalError::new(format!("Illegal regex: {error}")))
}

/// Calls a regex function with a precompiled pattern.
pub(crate) fn with_pattern<'a>(function: &str, args: &[Val<'a>], pattern: &Pattern) -> EvalResult<'a> {
    match function {
        "matches" => matches(text(args, 0)?, pattern),
        "find" => first_match(text(args, 0)?, pattern),
        _ => all_matches(args, pattern),
    }
}

fn matches<'a>(text: &str, pattern: &Pattern) -> EvalResult<'a> {
    Ok(Val::Bool(pattern.is_match(text)))
}

fn first_match<'a>(text: &str, pattern: &Pattern) -> EvalResult<'a> {
    Ok(Val::text(pattern.find_all(text, 1).next().unwrap_or_default()))
}

fn all_matches<'a>(args: &[Val<'a>], pattern: &Pattern) -> EvalResult<'a> {
    let limit = if args.len() > 2 { number(args, 2)? } else { -1 };
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    Ok(texts(pattern.find_all(text(args, 0)?, limit).map(str::to_owned)))
}

fn split<'a>(args: &[Val<'a>]) -> EvalResult<'a> {
    let input = text(args, 0)?;
    let separator = text(args, 1)?;
    let limit = if args.len() > 2 { number(args, 2)? } else { -1 };
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    if limit == 0 {
        return Ok(Val::list(Vec::new()));
    }
    if !separator.is_empty() {
        return Ok(texts(input.splitn(limit, separator).map(str::to_owned)));
    }
    let count = input.chars().count().min(limit);
    let mut parts: Vec<String> = input.chars().take(count).map(String::from).collect();
    // The last part holds the remainder.
    if let Some(last) = parts.last_mut() {
        *last = input.chars().skip(count - 1).collect();
    }
    Ok(texts(parts))
}

fn substring<'a>(args: &[Val<'a>]) -> EvalResult<'a> {
    let text = text(args, 0)?;
    let start = number(args, 1)?;
    let length = text.chars().count() as i64;
    let end = if args.len() > 2 { number(args, 2)? } else { length };
    if args.len() > 2 && start > end {
        return Err(EvalError::new(format!("invalid substring range. start: {start}, end: {end}")));
    }
    if let Some(wrong) = [start, end].into_iter().find(|at| !(0..=length).contains(at)) {
        return Err(out_of_range(wrong));
    }
    let part = text.chars().skip(start as usize).take((end - start) as usize);
    Ok(Val::text(part.collect::<String>()))
}

/// Returns the index of a substring, in characters.
pub(super) fn index_of<'a>(args: &[Val<'a>], last: bool) -> EvalResult<'a> {
    let input: Vec<char> = text(args, 0)?.chars().collect();
    let part: Vec<char> = text(args, 1)?.chars().collect();
    let offset = if args.len() > 2 { Some(number(args, 2)?) } else { None };
    if part.is_empty() {
        return Ok(Val::Int(offset.unwrap_or(if last { input.len() as i64 } else { 0 })));
    }
    let from = match offset {
        Some(offset) => usize::try_from(offset).map_err(|_| out_of_range(offset))?,
        None if last => input.len().saturating_sub(1),
        None => 0,
    };
    if from >= input.len() || part.len() > input.len() {
        return Ok(Val::Int(-1));
    }
    let ends = input.len() - part.len();
    let is_at = |at: &usize| input[*at..].starts_with(&part);
    let found = if last { (0..=from.min(ends)).rev().find(is_at) } else { (from..=ends).find(is_at) };
    Ok(Val::Int(found.map_or(-1, |at| at as i64)))
}

fn quote(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for c in text.chars() {
        match c {
            '\x07' => quoted.push_str("\\a"),
            '\x08' => quoted.push_str("\\b"),
            '\x0c' => quoted.push_str("\\f"),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            '\t' => quoted.push_str("\\t"),
            '\x0b' => quoted.push_str("\\v"),
            '\\' => quoted.push_str("\\\\"),
            '"' => quoted.push_str("\\\""),
            c => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted
}
