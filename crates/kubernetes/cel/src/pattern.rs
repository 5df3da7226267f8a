//! Regular expressions in Go syntax.
//!
//! Go's `regexp` and Rust's `regex` share most of the RE2 syntax, and the differences are rewritten. In Go,
//! `\d`, `\s`, `\w` and `\b` are ASCII-only, and `[`, `&&`, `--` and `~~` are literal inside a character
//! class.

use regex::{Regex, RegexBuilder};

/// The maximum length of a pattern.
const BYTES_MAX: usize = 100_000;

/// The maximum memory of a compiled pattern.
const COMPILED_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The maximum count in `x{count}`, as in Go.
const REPEAT_MAX: u32 = 1_000;

#[derive(Clone, Debug)]
pub struct Pattern(Regex);

/// An invalid regular expression, worded as by Go's `regexp/syntax`. A variant holds the offending part.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    #[error("error parsing regexp: expression too large")]
    TooLarge,
    #[error("error parsing regexp: trailing backslash at end of expression: ``")]
    TrailingBackslash,
    #[error("error parsing regexp: unexpected ): `{0}`")]
    UnexpectedParen(String),
    #[error("error parsing regexp: missing closing ): `{0}`")]
    MissingParen(String),
    #[error("error parsing regexp: missing closing ]: `{0}`")]
    MissingBracket(String),
    #[error("error parsing regexp: missing argument to repetition operator: `{0}`")]
    MissingRepeatArgument(String),
    #[error("error parsing regexp: invalid nested repetition operator: `{0}`")]
    NestedRepeat(String),
    #[error("error parsing regexp: invalid repeat count: `{0}`")]
    InvalidRepeatCount(String),
    #[error("error parsing regexp: invalid named capture: `{0}`")]
    InvalidNamedCapture(String),
    #[error("error parsing regexp: invalid or unsupported Perl syntax: `{0}`")]
    InvalidPerlSyntax(String),
    #[error("error parsing regexp: invalid character class range: `{0}`")]
    InvalidCharRange(String),
    #[error("error parsing regexp: invalid escape sequence: `{0}`")]
    InvalidEscape(String),
    #[error("error parsing regexp: invalid regexp: `{0}`")]
    Invalid(String),
}

impl Pattern {
    pub fn new(text: &str) -> Result<Self, PatternError> {
        if text.len() > BYTES_MAX {
            return Err(PatternError::TooLarge);
        }
        let rewritten = rewrite(text)?;
        let compiled = RegexBuilder::new(&rewritten).size_limit(COMPILED_BYTES_MAX).nest_limit(200).build();
        compiled.map(Self).map_err(|_| PatternError::Invalid(text.to_owned()))
    }

    /// Returns whether the pattern matches anywhere in a string.
    pub fn is_match(&self, text: &str) -> bool {
        self.0.is_match(text)
    }

    /// Returns up to `count_max` matches.
    pub(crate) fn find_all<'t>(&self, text: &'t str, count_max: usize) -> impl Iterator<Item = &'t str> {
        self.0.find_iter(text).take(count_max).map(|found| found.as_str())
    }
}

/// Translates a Go pattern to the syntax of the `regex` crate.
fn rewrite(text: &str) -> Result<String, PatternError> {
    let mut out = String::with_capacity(text.len() + 16);
    let mut rest = text;
    let mut open = 0_usize;
    let mut can_repeat = false;

    while let Some(c) = rest.chars().next() {
        let mut taken = c.len_utf8();
        match c {
            '\\' => {
                taken = escape(rest, &mut out, false)?;
                can_repeat = true;
            }
            '[' => {
                taken = class(rest, &mut out)?;
                can_repeat = true;
            }
            '(' => {
                taken = group(rest)?;
                out.push_str(&rest[..taken]);
                if !rest[..taken].ends_with(')') {
                    open += 1;
                }
                can_repeat = false;
            }
            ')' if open == 0 => return Err(PatternError::UnexpectedParen(text.to_owned())),
            ')' => {
                open -= 1;
                out.push(')');
                can_repeat = true;
            }
            '*' | '+' | '?' | '{' => {
                let Some(length) = repetition(rest)? else {
                    // A brace that is not a repetition is literal.
                    out.push_str("\\{");
                    rest = &rest[1..];
                    can_repeat = true;
                    continue;
                };
                if !can_repeat {
                    return Err(PatternError::MissingRepeatArgument(rest[..length].to_owned()));
                }
                let lazy = usize::from(rest[length..].starts_with('?'));
                let next = &rest[length + lazy..];
                if repetition(next)?.is_some() {
                    let both = length + lazy + repetition(next)?.unwrap_or(0);
                    return Err(PatternError::NestedRepeat(rest[..both].to_owned()));
                }
                out.push_str(&rest[..length + lazy]);
                taken = length + lazy;
            }
            '|' => {
                out.push('|');
                can_repeat = false;
            }
            _ => {
                if matches!(c, '}' | ']') {
                    out.push('\\');
                }
                out.push(c);
                can_repeat = true;
            }
        }
        rest = &rest[taken..];
    }

    if open > 0 { Err(PatternError::MissingParen(text.to_owned())) } else { Ok(out) }
}

/// Returns the length of a repetition operator, or `None` if there is none.
fn repetition(rest: &str) -> Result<Option<usize>, PatternError> {
    match rest.as_bytes().first() {
        Some(b'*' | b'+' | b'?') => return Ok(Some(1)),
        Some(b'{') => {}
        _ => return Ok(None),
    }
    let Some(end) = rest.find('}') else { return Ok(None) };
    let (least, most) = rest[1..end].split_once(',').unwrap_or((&rest[1..end], ""));
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if least.is_empty() || !is_number(least) || !is_number(most) {
        return Ok(None);
    }
    let number = |text: &str| text.parse::<u32>().ok().filter(|count| *count <= REPEAT_MAX);
    let least = number(least);
    let most = if most.is_empty() { Some(REPEAT_MAX) } else { number(most) };
    match (least, most) {
        (Some(least), Some(most)) if least <= most => Ok(Some(end + 1)),
        _ => Err(PatternError::InvalidRepeatCount(rest[..=end].to_owned())),
    }
}

/// Returns the length of a group's opening, including its flags or name.
fn group(rest: &str) -> Result<usize, PatternError> {
    let Some(inside) = rest.strip_prefix("(?") else { return Ok(1) };
    let named = inside.strip_prefix("P<").or_else(|| inside.strip_prefix('<'));
    if let Some(name) = named {
        let end = name.find('>').ok_or_else(|| PatternError::InvalidNamedCapture(rest.to_owned()))?;
        let good = end > 0 && name[..end].bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        let length = rest.len() - name.len() + end + 1;
        return if good {
            Ok(length)
        } else {
            Err(PatternError::InvalidNamedCapture(rest[..length].to_owned()))
        };
    }
    let flags = inside.bytes().take_while(|byte| b"imsU-".contains(byte)).count();
    match inside.as_bytes().get(flags) {
        Some(b':' | b')') => Ok(2 + flags + 1),
        _ => {
            let end = (3 + flags).min(rest.len());
            let shown = rest.get(..end).unwrap_or(rest);
            Err(PatternError::InvalidPerlSyntax(shown.to_owned()))
        }
    }
}

/// Translates an escape sequence and returns its length.
fn escape(rest: &str, out: &mut String, in_class: bool) -> Result<usize, PatternError> {
    let Some(c) = rest[1..].chars().next() else {
        return Err(PatternError::TrailingBackslash);
    };

    let plain = 1 + c.len_utf8();
    // Go's Perl classes and word boundaries are ASCII-only, but those of the regex crate are not.
    let (inside, outside) = match c {
        'd' => ("0-9", "[0-9]"),
        'D' => ("[^0-9]", "[^0-9]"),
        's' => ("\\t\\n\\f\\r ", "[\\t\\n\\f\\r ]"),
        'S' => ("[^\\t\\n\\f\\r ]", "[^\\t\\n\\f\\r ]"),
        'w' => ("0-9A-Za-z_", "[0-9A-Za-z_]"),
        'W' => ("[^0-9A-Za-z_]", "[^0-9A-Za-z_]"),
        'b' if !in_class => ("", "(?-u:\\b)"),
        'B' if !in_class => ("", "(?-u:\\B)"),
        'A' | 'z' if !in_class => ("", if c == 'A' { "\\A" } else { "\\z" }),
        'a' => ("\\x07", "\\x07"),
        'Q' if !in_class => {
            let end = rest.find("\\E").unwrap_or(rest.len());
            out.push_str(&regex::escape(&rest[2..end]));
            return Ok((end + 2).min(rest.len()));
        }
        'p' | 'P' => {
            let length = match rest[2..].chars().next() {
                Some('{') => rest.find('}').map(|end| end + 1),
                Some(letter) => Some(2 + letter.len_utf8()),
                None => None,
            };
            let length = length.ok_or_else(|| PatternError::InvalidCharRange(rest.to_owned()))?;
            out.push_str(&rest[..length]);
            return Ok(length);
        }
        'x' => {
            let length = if rest[2..].starts_with('{') { rest.find('}').map_or(0, |end| end + 1) } else { 4 };
            let sequence = rest.get(..length).filter(|text| text.len() > 2);
            let sequence = sequence.ok_or_else(|| PatternError::InvalidEscape(rest.to_owned()))?;
            out.push_str(sequence);
            return Ok(length);
        }
        'f' | 'n' | 'r' | 't' | 'v' => {
            out.push_str(&rest[..plain]);
            return Ok(plain);
        }
        c if c.is_ascii_alphanumeric() => return Err(PatternError::InvalidEscape(format!("\\{c}"))),
        c => {
            out.push_str(&regex::escape(&c.to_string()));
            return Ok(plain);
        }
    };

    out.push_str(if in_class { inside } else { outside });
    Ok(plain)
}

/// Translates a character class and returns its length.
fn class(text: &str, out: &mut String) -> Result<usize, PatternError> {
    let mut at = 1;
    out.push('[');
    if text[at..].starts_with('^') {
        out.push('^');
        at += 1;
    }
    let first = at;

    // The previous character, which could start a range, and whether a range has started.
    let mut low = None;
    let mut is_range = false;

    loop {
        let rest = &text[at..];
        let Some(c) = rest.chars().next() else { return Err(PatternError::MissingBracket(text.to_owned())) };
        let single = match c {
            // A bracket at the start of a class is literal.
            ']' if at > first => {
                out.push(']');
                return Ok(at + 1);
            }
            '-' if low.is_some() && !is_range && begins_with_one(&rest[1..]) => {
                out.push('-');
                is_range = true;
                at += 1;
                continue;
            }
            '\\' => {
                at += escape(rest, out, true)?;
                begins_with_one(rest).then_some('\\')
            }
            '[' if rest.starts_with("[:") && rest.contains(":]") => {
                let end = rest.find(":]").unwrap_or(0) + 2;
                out.push_str(&rest[..end]);
                at += end;
                None
            }
            _ => {
                if matches!(c, '[' | ']' | '&' | '~' | '-') {
                    out.push('\\');
                }
                out.push(c);
                at += c.len_utf8();
                Some(c)
            }
        };

        if let (true, Some(from), Some(to)) = (is_range, low, single)
            && ![from, to].contains(&'\\')
            && to < from
        {
            return Err(PatternError::InvalidCharRange(format!("{from}-{to}")));
        }
        low = if is_range { None } else { single };
        is_range = false;
    }
}

/// Returns whether a class continues with a single character rather than its end or a nested class.
fn begins_with_one(rest: &str) -> bool {
    let mut chars = rest.chars();
    match chars.next() {
        None | Some(']') => false,
        Some('\\') => chars.next().is_some_and(|next| !"dDsSwWpP".contains(next)),
        Some(_) => !rest.starts_with("[:"),
    }
}

#[cfg(test)]
mod tests {
    use super::Pattern;

    #[test]
    fn patterns_match_as_in_go() {
        let check = |pattern: &str, text: &str, expected: bool| {
            let compiled = Pattern::new(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
            assert_eq!(compiled.is_match(text), expected, "{pattern} on {text}");
        };
        check("^\\d+$", "12", true);
        check("^\\d+$", "٣", false);
        check("^[\\w.-]+$", "a.b-c_1", true);
        check("^[0-9-\\p{L}]+$", "1-é", true);
        check("^[\\x20-\\x7e-]+$", "a b~", true);
        check("^[a-z0-9]([-a-z0-9]*[a-z0-9])?$", "a-b", true);
        check("^[^\\s]+$", "a b", false);
        check("[[]", "[", true);
        check("a{,2}", "a{,2}", true);
        check("^a{2}$", "aa", true);
        check("\\bfoo\\b", "a foo b", true);
        check("(?i)ABC", "abc", true);
        check("^\\Qa.b\\E$", "a.b", true);
    }

    #[test]
    fn invalid_pattern_errors_match_go() {
        let check = |pattern: &str, expected: &str| {
            assert_eq!(
                Pattern::new(pattern).expect_err("no pattern").to_string(),
                format!("error parsing regexp: {expected}")
            );
        };
        check("[a", "missing closing ]: `[a`");
        check("a(", "missing closing ): `a(`");
        check("a)", "unexpected ): `a)`");
        check("*a", "missing argument to repetition operator: `*`");
        check("a**", "invalid nested repetition operator: `**`");
        check("\\q", "invalid escape sequence: `\\q`");
        check("(?=a)", "invalid or unsupported Perl syntax: `(?=`");
        check("[b-a]", "invalid character class range: `b-a`");
        check("a{1001}", "invalid repeat count: `{1001}`");
    }
}
