//! The lexer.
//!
//! Upstream: the lexer rules of `parser/gen/CEL.g4` of `cel-go`.

use crate::issue::Issue;
use std::fmt::{self, Display};

#[derive(Clone, Debug)]
pub(crate) struct Token {
    pub kind: TokenKind,
    pub at: usize,
    /// The source text.
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TokenKind {
    /// An operator, a bracket, or one of the words `in`, `true`, `false` and `null`.
    Sign(&'static str),
    Identifier,
    /// An identifier between backticks.
    Escaped,
    Int,
    Uint,
    Float,
    Str,
    Bytes,
    End,
}

/// Writes the token as syntax errors name it.
impl Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.kind == TokenKind::End { f.write_str("<EOF>") } else { f.write_str(&self.text) }
    }
}

/// The operators and punctuation, longest first.
const SIGNS: [&str; 24] = [
    "==", "!=", "<=", ">=", "&&", "||", "<", ">", "[", "]", "{", "}", "(", ")", ".", ",", "-", "!", "?", ":",
    "+", "*", "/", "%",
];
const WORDS: [&str; 4] = ["in", "true", "false", "null"];

/// Splits an expression into tokens. Invalid input is reported and skipped.
pub(crate) fn tokens(source: &[char], issues: &mut Vec<Issue>) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut at = 0;
    while at < source.len() {
        let rest = &source[at..];
        if rest[0].is_ascii_whitespace() {
            at += 1;
        } else if rest.starts_with(&['/', '/']) {
            at += rest.iter().position(|c| *c == '\n').unwrap_or(rest.len());
        } else {
            match next(rest) {
                Ok((kind, length)) => {
                    tokens.push(Token { kind, at, text: rest[..length].iter().collect() });
                    at += length;
                }
                Err(length) => {
                    let shown: String = rest[..length].iter().collect();
                    let message = format!("Syntax error: token recognition error at: '{shown}'");
                    issues.push(Issue { at, message });
                    at += length;
                }
            }
        }
    }
    tokens.push(Token { kind: TokenKind::End, at: source.len(), text: String::new() });
    tokens
}

/// Returns the kind and length of the next token, or the length of the invalid input.
fn next(rest: &[char]) -> Result<(TokenKind, usize), usize> {
    if let Some((kind, length)) = number(rest) {
        return Ok((kind, length));
    }
    let prefix = string_prefix(rest);
    if let Some((kind, quote)) = prefix
        && let Ok(length) = string(&rest[quote..], is_raw(&rest[..quote]))
    {
        return Ok((kind, quote + length));
    }
    let first = rest[0];
    if first.is_ascii_alphabetic() || first == '_' {
        let length = rest.iter().take_while(|c| c.is_ascii_alphanumeric() || **c == '_').count();
        let word: String = rest[..length].iter().collect();
        let sign = WORDS.into_iter().find(|sign| **sign == word);
        return Ok((sign.map_or(TokenKind::Identifier, TokenKind::Sign), length));
    }
    if matches!(first, '"' | '\'') {
        return Err(string(rest, false).err().unwrap_or(1));
    }
    if first == '`' {
        let inner = |c: &&char| c.is_ascii_alphanumeric() || "_.-/ ".contains(**c);
        let length = rest[1..].iter().take_while(inner).count();
        let closed = length > 0 && rest.get(length + 1) == Some(&'`');
        return if closed { Ok((TokenKind::Escaped, length + 2)) } else { Err((length + 2).min(rest.len())) };
    }
    let starts = |sign: &&str| sign.chars().eq(rest.iter().copied().take(sign.len()));
    match SIGNS.into_iter().find(starts) {
        Some(sign) => Ok((TokenKind::Sign(sign), sign.len())),
        // An incomplete two-character operator also consumes the next character.
        None if matches!(first, '=' | '&' | '|') => Err(2.min(rest.len())),
        None => Err(1),
    }
}

/// Recognizes a string prefix: `b`, `r` or both.
fn string_prefix(rest: &[char]) -> Option<(TokenKind, usize)> {
    let quote = rest.iter().take(3).position(|c| matches!(c, '"' | '\''))?;
    let prefix: String = rest[..quote].iter().map(char::to_ascii_lowercase).collect();
    match &*prefix {
        "" | "r" => Some((TokenKind::Str, quote)),
        "b" | "br" => Some((TokenKind::Bytes, quote)),
        _ => None,
    }
}

fn is_raw(prefix: &[char]) -> bool {
    prefix.iter().any(|c| c.eq_ignore_ascii_case(&'r'))
}

/// Returns the length of a string literal, or the length of the invalid input.
fn string(rest: &[char], raw: bool) -> Result<usize, usize> {
    let quote = rest[0];
    let long = rest.len() >= 3 && rest[1] == quote && rest[2] == quote;
    if long && let Ok(length) = quoted(rest, 3, raw) {
        return Ok(length);
    }
    quoted(rest, 1, raw)
}

fn quoted(rest: &[char], quotes: usize, raw: bool) -> Result<usize, usize> {
    let quote = rest[0];
    let mut at = quotes;
    while let Some(c) = rest.get(at) {
        if *c == quote && rest[at..].iter().take_while(|c| **c == quote).count() >= quotes {
            return Ok(at + quotes);
        }
        if matches!(c, '\n' | '\r') && quotes == 1 {
            return Err(at + 1);
        }
        at +=
            if *c == '\\' && !raw { escape_length(&rest[at..]).ok_or((at + 2).min(rest.len()))? } else { 1 };
    }
    Err(rest.len())
}

/// Returns the length of a valid escape sequence.
fn escape_length(rest: &[char]) -> Option<usize> {
    let digits = |count: usize, base: u32| {
        let digits = rest.get(2..2 + count)?;
        digits.iter().all(|c| c.is_digit(base)).then_some(2 + count)
    };
    match rest.get(1)? {
        'a' | 'b' | 'f' | 'n' | 'r' | 't' | 'v' | '"' | '\'' | '\\' | '?' | '`' => Some(2),
        'x' | 'X' => digits(2, 16),
        'u' => digits(4, 16),
        'U' => digits(8, 16),
        '0'..='3' => digits(2, 8),
        _ => None,
    }
}

fn number(rest: &[char]) -> Option<(TokenKind, usize)> {
    let count = |from: usize, base: u32| {
        rest.get(from..).unwrap_or_default().iter().take_while(|c| c.is_digit(base)).count()
    };
    let unsigned = |length: usize| matches!(rest.get(length), Some('u' | 'U'));
    if rest.starts_with(&['0', 'x']) && count(2, 16) > 0 {
        let length = 2 + count(2, 16);
        return Some(if unsigned(length) { (TokenKind::Uint, length + 1) } else { (TokenKind::Int, length) });
    }
    let whole = count(0, 10);
    let fraction = if rest.get(whole) == Some(&'.') { count(whole + 1, 10) } else { 0 };
    if whole == 0 && fraction == 0 {
        return None;
    }
    let mut length = if fraction > 0 { whole + 1 + fraction } else { whole };
    let mut float = fraction > 0;
    if matches!(rest.get(length), Some('e' | 'E')) {
        let sign = usize::from(matches!(rest.get(length + 1), Some('+' | '-')));
        let digits = count(length + 1 + sign, 10);
        if digits > 0 {
            length += 1 + sign + digits;
            float = true;
        }
    }
    Some(match float {
        true => (TokenKind::Float, length),
        false if unsigned(length) => (TokenKind::Uint, length + 1),
        false => (TokenKind::Int, length),
    })
}

/// Removes the quotes and escapes of a literal. Returns `None` if an escape is invalid.
///
/// `\x` and octal escapes denote bytes in a bytes literal and code points in a string.
pub(crate) fn unescape(written: &str, bytes: bool) -> Option<Vec<u8>> {
    let start = written.find(['"', '\''])?;
    let raw = written[..start].contains(['r', 'R']);
    let body = &written[start..];
    let quote = &body[..1];
    let long = body.len() >= 6 && body.starts_with(&quote.repeat(3));
    let quotes = if long { 3 } else { 1 };
    let body = body.get(quotes..body.len() - quotes)?;

    if raw || !body.contains('\\') {
        return Some(body.as_bytes().to_vec());
    }

    let mut out = Vec::with_capacity(body.len());
    let mut rest: Vec<char> = body.chars().collect();
    rest.reverse();
    while let Some(c) = rest.pop() {
        if c != '\\' {
            out.extend(c.to_string().as_bytes());
            continue;
        }

        let escape = rest.pop()?;
        let mut digits = |count: usize, base: u32, first: u32| {
            (0..count).try_fold(first, |sum, _| Some(sum * base + rest.pop()?.to_digit(base)?))
        };
        let code = match escape {
            'a' => 7,
            'b' => 8,
            'f' => 12,
            'n' => 10,
            'r' => 13,
            't' => 9,
            'v' => 11,
            'x' | 'X' => digits(2, 16, 0)?,
            'u' => digits(4, 16, 0)?,
            'U' => digits(8, 16, 0)?,
            '0'..='3' => digits(2, 8, escape.to_digit(8)?)?,
            other => other as u32,
        };

        // In a bytes literal, a hexadecimal or octal escape is one byte, not a code point.
        if bytes && !matches!(escape, 'u' | 'U') {
            out.push(u8::try_from(code).ok()?);
        } else {
            out.extend(char::from_u32(code)?.to_string().as_bytes());
        }
    }

    Some(out)
}
