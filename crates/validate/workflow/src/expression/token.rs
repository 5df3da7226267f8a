//! The lexer.

use super::{ParseError, SyntaxError};
use object::{Value, json};

/// Operators and their precedence. All are left-associative.
pub(super) const OPERATORS: [(&str, u8); 16] = [
    ("&&", 1),
    ("||", 1),
    ("==", 2),
    ("!=", 2),
    ("<>", 2),
    (">=", 2),
    ("<=", 2),
    ("**", 5),
    ("=", 2),
    (">", 2),
    ("<", 2),
    ("+", 3),
    ("-", 3),
    ("*", 4),
    ("/", 4),
    ("%", 4),
];

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token {
    /// `,`, `(`, `)`, `:`, `?`, `!` or `...`.
    Punctuation(&'static str),
    Operator(&'static str, u8),
    Value(Value),
    /// A dotted name, such as `services.db.*.ip`.
    Name(String),
    /// Member access on the preceding expression, such as `.ip`.
    Member(String),
}

const PUNCTUATION: [&str; 7] = [",", "(", ")", ":", "?", "!", "..."];

/// Tokenizes from the byte offset `from` to the end of the text or to an unmatched `}`. Returns each token
/// with its offset, and the end offset.
pub(super) fn tokens(text: &str, from: usize) -> Result<(Vec<(Token, usize)>, usize), ParseError> {
    let mut found = Vec::new();
    let mut at = from;
    loop {
        at += text[at..].len() - text[at..].trim_start().len();
        let rest = &text[at..];
        if rest.is_empty() || rest.starts_with('}') {
            return Ok((found, at));
        }
        let (token, length) = next(rest).map_err(|kind| ParseError { at, kind })?;
        found.push((token, at));
        at += length;
    }
}

fn next(rest: &str) -> Result<(Token, usize), SyntaxError> {
    if let Some((operator, level)) = OPERATORS.iter().find(|(operator, _)| rest.starts_with(operator)) {
        return Ok((Token::Operator(operator, *level), operator.len()));
    }
    if let Some(sign) = PUNCTUATION.iter().find(|sign| rest.starts_with(**sign)) {
        return Ok((Token::Punctuation(sign), sign.len()));
    }
    let first = rest.chars().next().unwrap_or_default();
    match first {
        '\'' => quoted(rest),
        '"' | '{' | '[' | '0'..='9' => literal(rest),
        '.' => {
            let after = rest[1..].trim_start();
            let name = word(after);
            let name = if after.starts_with('*') { "*" } else { name };
            let length = rest.len() - after.len() + name.len();
            if name.is_empty() {
                Err(SyntaxError::MissingMember)
            } else {
                Ok((Token::Member(name.to_owned()), length))
            }
        }
        _ if first.is_ascii_alphabetic() || first == '_' => Ok(identifier(rest)),
        _ => Err(SyntaxError::UnexpectedCharacter(first)),
    }
}

fn word(text: &str) -> &str {
    let end = text.find(|character: char| !character.is_ascii_alphanumeric() && character != '_');
    &text[..end.unwrap_or(text.len())]
}

/// Reads a dotted name, or `true`, `false` or `null`.
fn identifier(rest: &str) -> (Token, usize) {
    let mut name = word(rest).to_owned();
    let mut length = name.len();
    loop {
        let gap = &rest[length..];
        let Some(after) = gap.trim_start().strip_prefix('.') else { break };
        let after = after.trim_start();
        let part = if after.starts_with('*') { "*" } else { word(after) };
        if part.is_empty() {
            break;
        }
        name = format!("{name}.{part}");
        length = rest.len() - after.len() + part.len();
    }
    let value = match name.as_str() {
        "true" => Value::Bool(true),
        "false" => Value::Bool(false),
        "null" => Value::Null,
        _ => return (Token::Name(name), length),
    };
    (Token::Value(value), length)
}

/// Reads a single-quoted string, in which `\'` and JSON's single-character escapes are valid.
fn quoted(rest: &str) -> Result<(Token, usize), SyntaxError> {
    let mut text = String::new();
    let mut characters = rest.char_indices().skip(1).peekable();
    while let Some((at, character)) = characters.next() {
        match character {
            '\'' => return Ok((Token::Value(Value::from(text)), at + 1)),
            '\\' if matches!(characters.peek(), Some((_, '\''))) => {
                characters.next();
                text.push('\'');
            }
            '\\' => {
                let escaped = characters.next().map_or(' ', |(_, character)| character);
                let unescaped = json::parse(format!("\"\\{escaped}\"").as_bytes());
                text.push_str(unescaped.map_err(|_| SyntaxError::InvalidEscape(escaped))?.str());
            }
            character => text.push(character),
        }
    }
    Err(SyntaxError::UnterminatedString)
}

/// Reads a JSON literal. A string may span several lines.
fn literal(rest: &str) -> Result<(Token, usize), SyntaxError> {
    let length = literal_length(rest).ok_or(SyntaxError::UnterminatedLiteral)?;
    let source_text = &rest[..length];
    let parsed = if source_text.starts_with('"') {
        json::parse(source_text.replace('\n', "\\n").replace('\t', "\\t").as_bytes())
    } else {
        json::parse(source_text.as_bytes())
    };
    let value =
        parsed.map_err(|source| SyntaxError::InvalidJson { literal: source_text.to_owned(), source })?;
    Ok((Token::Value(numbers_to_floats(value)), length))
}

fn literal_length(rest: &str) -> Option<usize> {
    if rest.starts_with(|first: char| first.is_ascii_digit()) {
        let is_part = |(at, character): (usize, char)| {
            let before = &rest[..at];
            let is_exponent = before.ends_with(['e', 'E']);
            let is_fraction = character == '.'
                && !before.contains('.')
                && rest[at + 1..].starts_with(|next: char| next.is_ascii_digit());
            character.is_ascii_digit()
                || is_fraction
                || matches!(character, 'e' | 'E') && !before.contains(['e', 'E'])
                || is_exponent && matches!(character, '+' | '-')
        };
        return Some(rest.char_indices().find(|next| !is_part(*next)).map_or(rest.len(), |(at, _)| at));
    }
    let mut depth = 0_usize;
    let mut in_text = false;
    let mut is_escaped = false;
    for (at, character) in rest.char_indices() {
        match character {
            _ if is_escaped => is_escaped = false,
            '\\' if in_text => is_escaped = true,
            '"' => in_text = !in_text,
            '{' | '[' if !in_text => depth += 1,
            '}' | ']' if !in_text => depth = depth.checked_sub(1)?,
            _ => {}
        }
        if depth == 0 && !in_text {
            return Some(at + character.len_utf8());
        }
    }
    None
}

/// Converts all numbers to floats, as Go's JSON decoder does.
fn numbers_to_floats(value: Value) -> Value {
    match value {
        Value::Int(number) => Value::Float(number as f64),
        Value::UInt(number) => Value::Float(number as f64),
        Value::List(list) => list.iter().cloned().map(numbers_to_floats).collect(),
        Value::Map(map) => {
            map.iter().map(|(key, value)| (key.clone(), numbers_to_floats(value.clone()))).collect()
        }
        other => other,
    }
}
