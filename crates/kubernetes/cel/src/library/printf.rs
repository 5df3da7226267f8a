//! `'%s is %d'.format([…])`.
//!
//! Upstream: `ext/formatting.go` of `cel-go`.

use super::convert::text_of;
use crate::value::{EvalError, Val};

const PRECISION: usize = 6;

/// One part of a format string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part<'a> {
    Text(&'a str),
    /// A verb with its precision.
    Clause(char, Option<usize>),
}

/// A format string that is malformed or does not match its arguments.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FormatError {
    #[error(
        "could not parse formatting clause: error while parsing precision: could not find end of precision \
             specifier"
    )]
    UnterminatedPrecision,
    #[error(
        "could not parse formatting clause: error while parsing precision: error while converting precision to \
             integer: strconv.Atoi: parsing {0:?}: invalid syntax"
    )]
    InvalidPrecision(String),
    #[error("could not parse formatting clause: unrecognized formatting clause \"{0}\"")]
    UnknownClause(char),
    #[error("unexpected end of string")]
    UnexpectedEnd,
    #[error("index {index} out of range")]
    MissingArgument { index: usize },
    #[error("too many arguments supplied to string.format (expected {expected}, got {given})")]
    TooManyArguments { expected: usize, given: usize },
    #[error("error during formatting: {0}")]
    Argument(#[from] ArgumentError),
}

/// An argument that cannot be formatted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ArgumentError {
    #[error("{rule}, was given {found}")]
    WrongType { rule: &'static str, found: String },
    #[error(transparent)]
    Evaluation(#[from] EvalError),
}

/// Parses a format string.
pub(crate) fn parts(format: &str) -> Result<Vec<Part<'_>>, FormatError> {
    let mut parts = Vec::new();
    let mut rest = format;
    while let Some(at) = rest.find('%') {
        parts.push(Part::Text(&rest[..at]));
        rest = &rest[at + 1..];
        if let Some(after) = rest.strip_prefix('%') {
            parts.push(Part::Text("%"));
            rest = after;
            continue;
        }
        let mut precision = None;
        if let Some(after) = rest.strip_prefix('.') {
            let end = after.find(|c: char| !c.is_ascii_digit());
            let end = end.ok_or(FormatError::UnterminatedPrecision)?;
            let digits = &after[..end];
            let number = digits.parse().ok().filter(|number| *number <= 1_000);
            precision = Some(number.ok_or_else(|| FormatError::InvalidPrecision(digits.to_owned()))?);
            rest = &after[end..];
        }
        let Some(letter) = rest.chars().next() else { return Err(FormatError::UnexpectedEnd) };
        if !"sdfebxXo".contains(letter) {
            return Err(FormatError::UnknownClause(letter));
        }
        parts.push(Part::Clause(letter, precision));
        rest = &rest[letter.len_utf8()..];
    }
    parts.push(Part::Text(rest));
    Ok(parts)
}

/// Formats values according to a format string.
pub(super) fn format(format: &str, values: &[Val<'_>]) -> Result<String, FormatError> {
    let mut written = String::new();
    let mut next = 0;
    for part in parts(format)? {
        match part {
            Part::Text(text) => written.push_str(text),
            Part::Clause(letter, precision) => {
                let value = values.get(next).ok_or(FormatError::MissingArgument { index: next })?;
                let text = clause(letter, precision, value);
                written.push_str(&text?);
                next += 1;
            }
        }
    }
    Ok(written)
}

fn clause(letter: char, precision: Option<usize>, value: &Val<'_>) -> Result<String, ArgumentError> {
    let digits = precision.unwrap_or(PRECISION);
    let found = value.type_name();
    match (letter, value) {
        ('s', _) => text(value),
        ('d', Val::Int(_) | Val::Uint(_)) => text(value),
        ('f', Val::Double(number)) if number.is_finite() => Ok(grouped(&format!("{number:.digits$}"))),
        ('e', Val::Double(number)) if number.is_finite() => Ok(scientific(*number)),
        ('f' | 'e', Val::Str(text)) if matches!(&**text, "NaN" | "Infinity" | "-Infinity") => {
            Ok(text.replace("Infinity", "∞"))
        }
        ('f' | 'e', Val::Double(number)) => Ok(match number {
            number if number.is_nan() => "NaN",
            number if *number > 0.0 => "∞",
            _ => "-∞",
        }
        .to_owned()),
        ('b', Val::Bool(flag)) => Ok(u8::from(*flag).to_string()),
        ('b', Val::Int(number)) => Ok(signed(*number, &format!("{:b}", number.unsigned_abs()))),
        ('b', Val::Uint(number)) => Ok(format!("{number:b}")),
        ('o', Val::Int(number)) => Ok(signed(*number, &format!("{:o}", number.unsigned_abs()))),
        ('o', Val::Uint(number)) => Ok(format!("{number:o}")),
        ('x' | 'X', _) => {
            let lower = match value {
                Val::Int(number) => signed(*number, &format!("{:x}", number.unsigned_abs())),
                Val::Uint(number) => format!("{number:x}"),
                Val::Str(text) => text.bytes().map(|byte| format!("{byte:02x}")).collect(),
                Val::Bytes(bytes) => bytes.iter().map(|byte| format!("{byte:02x}")).collect(),
                _ => return Err(wrong_type(letter, found)),
            };
            Ok(if letter == 'X' { lower.to_uppercase() } else { lower })
        }
        _ => Err(wrong_type(letter, found)),
    }
}

pub(super) fn wrong_type(letter: char, found: &str) -> ArgumentError {
    let rule = match letter {
        's' => {
            "string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, types, durations, \
             and timestamps"
        }
        'd' => "decimal clause can only be used on integers",
        'f' => "fixed-point clause can only be used on doubles",
        'e' => "scientific clause can only be used on doubles",
        'b' => "only integers and bools can be formatted as binary",
        'o' => "octal clause can only be used on integers",
        _ => "only integers, byte buffers, and strings can be formatted as hex",
    };
    ArgumentError::WrongType { rule, found: found.to_owned() }
}

fn signed(number: i64, digits: &str) -> String {
    format!("{}{digits}", if number < 0 { "-" } else { "" })
}

/// Inserts English thousands separators.
fn grouped(number: &str) -> String {
    let (whole, fraction) = number.split_once('.').map_or((number, None), |(a, b)| (a, Some(b)));
    let (sign, whole) = whole.strip_prefix('-').map_or(("", whole), |whole| ("-", whole));
    let mut text = sign.to_owned();
    for (at, digit) in whole.chars().enumerate() {
        if at > 0 && (whole.len() - at) % 3 == 0 {
            text.push(',');
        }
        text.push(digit);
    }
    fraction.map_or(text.clone(), |fraction| format!("{text}.{fraction}"))
}

/// Formats a number as `1.050000×10⁰³`. As upstream, the precision is ignored.
fn scientific(number: f64) -> String {
    let written = format!("{number:.PRECISION$e}");
    let (mantissa, exponent) = written.split_once('e').unwrap_or((&written, "0"));
    let (sign, exponent) = exponent.strip_prefix('-').map_or(("", exponent), |rest| ("⁻", rest));
    let raised = |digit: char| "⁰¹²³⁴⁵⁶⁷⁸⁹".chars().nth(digit.to_digit(10).unwrap_or(0) as usize);
    let exponent: String = format!("{exponent:0>2}").chars().filter_map(raised).collect();
    format!("{mantissa}×10{sign}{exponent}")
}

fn text(value: &Val<'_>) -> Result<String, ArgumentError> {
    match value {
        Val::Null => Ok("null".to_owned()),
        Val::Array(..) | Val::List(..) | Val::Dict(..) | Val::Entries(_) => inner(value),
        _ => text_of(value).ok_or_else(|| wrong_type('s', value.type_name())),
    }
}

/// Writes a value within a list or map.
fn inner(value: &Val<'_>) -> Result<String, ArgumentError> {
    Ok(match value {
        Val::Str(text) => format!("{:?}", &**text),
        Val::Bytes(_) => format!("b{:?}", text(value)?),
        Val::Double(number) => format!("{number:.PRECISION$}"),
        Val::Timestamp(_) => format!("timestamp({:?})", text(value)?),
        Val::Duration(_) => format!("duration({:?})", text(value)?),
        Val::Array(..) | Val::List(..) => {
            let items = value.items().unwrap_or(Ok(Vec::new()))?;
            let items: Result<Vec<String>, ArgumentError> = items.iter().map(inner).collect();
            format!("[{}]", items?.join(", "))
        }
        Val::Dict(..) | Val::Entries(_) => {
            let pairs = value.pairs().unwrap_or(Ok(Vec::new()))?;
            let pairs = pairs.iter().map(|(key, value)| Ok(format!("{}:{}", inner(key)?, inner(value)?)));
            let mut pairs = pairs.collect::<Result<Vec<String>, ArgumentError>>()?;
            pairs.sort();
            format!("{{{}}}", pairs.join(", "))
        }
        _ => text(value)?,
    })
}
