//! A JSON parser that preserves field order and duplicate fields, which [`Value`] does not.
//!
//! It is only used to report errors to the client, and its messages are those of Go's
//! `encoding/json/scanner.go`.

use object::{Text, Value};
use patch::go;

/// The maximum nesting depth. Deeper bodies are rejected earlier.
const DEPTH_MAX: usize = 256;

/// A JSON syntax error, worded as by Go's `encoding/json`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SyntaxError {
    #[error("unexpected end of JSON input")]
    UnexpectedEnd,
    #[error("exceeded max depth")]
    TooDeep,
    #[error("invalid character {character} {context}")]
    InvalidCharacter { character: String, context: String },
}

#[derive(Clone, Debug, PartialEq)]
pub enum Node {
    Null,
    Bool(bool),
    /// A number in its original spelling.
    Number(Text),
    Str(Text),
    List(Vec<Node>),
    Map(Vec<(Text, Node)>),
}

impl Node {
    pub fn parse(text: &[u8]) -> Result<Self, SyntaxError> {
        let mut reader = Parser { text, at: 0 };
        let node = reader.value(DEPTH_MAX)?;
        match reader.peek() {
            None => Ok(node),
            Some(byte) => Err(unexpected(byte, "after top-level value")),
        }
    }

    pub fn to_json(&self) -> String {
        let mut text = String::new();
        self.write(&mut text);
        text
    }

    fn write(&self, text: &mut String) {
        match self {
            Self::Null => text.push_str("null"),
            Self::Bool(flag) => text.push_str(if *flag { "true" } else { "false" }),
            Self::Number(number) => text.push_str(number),
            Self::Str(plain) => text.push_str(&go_string(plain)),
            Self::List(items) => {
                text.push('[');
                for (at, item) in items.iter().enumerate() {
                    text.push_str(if at == 0 { "" } else { "," });
                    item.write(text);
                }
                text.push(']');
            }
            Self::Map(entries) => {
                text.push('{');
                for (at, (key, value)) in entries.iter().enumerate() {
                    text.push_str(if at == 0 { "" } else { "," });
                    text.push_str(&go_string(key));
                    text.push(':');
                    value.write(text);
                }
                text.push('}');
            }
        }
    }
}

/// Serializes a string like Go's encoder, with HTML escaping.
fn go_string(plain: &str) -> String {
    let text = object::json::to_string(&Value::from(plain));
    if !text.contains(['<', '>', '&', '\u{2028}', '\u{2029}']) {
        return text;
    }
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => {
                escaped.push_str(&format!("\\u{:04x}", u32::from(letter)));
            }
            other => escaped.push(other),
        }
    }
    escaped
}

/// Converts a value, with its fields sorted by name.
impl From<&Value> for Node {
    fn from(value: &Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Bool(flag) => Self::Bool(*flag),
            Value::Str(text) => Self::Str(text.clone()),
            Value::List(list) => Self::List(list.iter().map(Self::from).collect()),
            Value::Map(map) => {
                Self::Map(map.iter().map(|(key, value)| (key.as_str().into(), Self::from(value))).collect())
            }
            number => Self::Number(number.to_string().into()),
        }
    }
}

struct Parser<'a> {
    text: &'a [u8],
    at: usize,
}

/// Returns the error for an unexpected character, quoted as Go does.
fn unexpected(byte: u8, context: &str) -> SyntaxError {
    let shown = match byte {
        b'\'' => r"'\''".to_owned(),
        b'"' => "'\"'".to_owned(),
        _ => {
            let quoted = go::quoted(&char::from(byte).to_string());
            format!("'{}'", &quoted[1..quoted.len() - 1])
        }
    };
    SyntaxError::InvalidCharacter { character: shown, context: context.to_owned() }
}

impl Parser<'_> {
    /// Skips whitespace and returns the next byte without consuming it.
    fn peek(&mut self) -> Option<u8> {
        while matches!(self.text.get(self.at), Some(b' ' | b'\t' | b'\r' | b'\n')) {
            self.at += 1;
        }
        self.text.get(self.at).copied()
    }

    fn value(&mut self, depth: usize) -> Result<Node, SyntaxError> {
        let depth = depth.checked_sub(1).ok_or(SyntaxError::TooDeep)?;
        match self.peek().ok_or(SyntaxError::UnexpectedEnd)? {
            b'{' => self.map(depth),
            b'[' => self.list(depth),
            b'"' => self.string().map(Node::Str),
            b't' => self.literal("true").map(|()| Node::Bool(true)),
            b'f' => self.literal("false").map(|()| Node::Bool(false)),
            b'n' => self.literal("null").map(|()| Node::Null),
            b'-' | b'0'..=b'9' => self.number(),
            other => Err(unexpected(other, "looking for beginning of value")),
        }
    }

    fn list(&mut self, depth: usize) -> Result<Node, SyntaxError> {
        self.at += 1;
        let mut items = Vec::new();
        if self.peek() == Some(b']') {
            self.at += 1;
            return Ok(Node::List(items));
        }
        loop {
            items.push(self.value(depth)?);
            let next = self.peek().ok_or(SyntaxError::UnexpectedEnd)?;
            self.at += 1;
            match next {
                b',' => {}
                b']' => return Ok(Node::List(items)),
                other => return Err(unexpected(other, "after array element")),
            }
        }
    }

    fn map(&mut self, depth: usize) -> Result<Node, SyntaxError> {
        self.at += 1;
        let mut entries = Vec::new();
        if self.peek() == Some(b'}') {
            self.at += 1;
            return Ok(Node::Map(entries));
        }
        loop {
            match self.peek().ok_or(SyntaxError::UnexpectedEnd)? {
                b'"' => {}
                other => return Err(unexpected(other, "looking for beginning of object key string")),
            }
            let key = self.string()?;
            match self.peek().ok_or(SyntaxError::UnexpectedEnd)? {
                b':' => self.at += 1,
                other => return Err(unexpected(other, "after object key")),
            }
            entries.push((key, self.value(depth)?));
            let next = self.peek().ok_or(SyntaxError::UnexpectedEnd)?;
            self.at += 1;
            match next {
                b',' => {}
                b'}' => return Ok(Node::Map(entries)),
                other => return Err(unexpected(other, "after object key:value pair")),
            }
        }
    }

    fn literal(&mut self, word: &str) -> Result<(), SyntaxError> {
        for (at, wanted) in word.bytes().enumerate() {
            let found = *self.text.get(self.at).ok_or(SyntaxError::UnexpectedEnd)?;
            if found != wanted {
                let wanted = char::from(wanted);
                let before = &word[..at];
                assert!(!before.is_empty(), "the first letter decided for the word");
                return Err(unexpected(found, &format!("in literal {word} (expecting '{wanted}')")));
            }
            self.at += 1;
        }
        Ok(())
    }

    fn digits(&mut self, context: &str) -> Result<(), SyntaxError> {
        match self.text.get(self.at) {
            Some(b'0'..=b'9') => {}
            Some(other) => return Err(unexpected(*other, context)),
            None => return Err(SyntaxError::UnexpectedEnd),
        }
        while matches!(self.text.get(self.at), Some(b'0'..=b'9')) {
            self.at += 1;
        }
        Ok(())
    }

    fn number(&mut self) -> Result<Node, SyntaxError> {
        let start = self.at;
        if self.text[self.at] == b'-' {
            self.at += 1;
        }
        if self.text.get(self.at) == Some(&b'0') {
            self.at += 1;
        } else {
            self.digits("in numeric literal")?;
        }
        if self.text.get(self.at) == Some(&b'.') {
            self.at += 1;
            self.digits("after decimal point in numeric literal")?;
        }
        if matches!(self.text.get(self.at), Some(b'e' | b'E')) {
            self.at += 1;
            if matches!(self.text.get(self.at), Some(b'+' | b'-')) {
                self.at += 1;
            }
            self.digits("in exponent of numeric literal")?;
        }
        Ok(Node::Number(String::from_utf8_lossy(&self.text[start..self.at]).into()))
    }

    fn string(&mut self) -> Result<Text, SyntaxError> {
        let start = self.at;
        self.at += 1;
        loop {
            let byte = *self.text.get(self.at).ok_or(SyntaxError::UnexpectedEnd)?;
            self.at += 1;
            match byte {
                b'"' => break,
                b'\\' => self.escape()?,
                0..b' ' => return Err(unexpected(byte, "in string literal")),
                _ => {}
            }
        }
        Ok(unescaped(&self.text[start..self.at]))
    }

    fn escape(&mut self) -> Result<(), SyntaxError> {
        let byte = *self.text.get(self.at).ok_or(SyntaxError::UnexpectedEnd)?;
        self.at += 1;
        match byte {
            b'b' | b'f' | b'n' | b'r' | b't' | b'\\' | b'/' | b'"' => return Ok(()),
            b'u' => {}
            other => return Err(unexpected(other, "in string escape code")),
        }
        for _ in 0..4 {
            let byte = *self.text.get(self.at).ok_or(SyntaxError::UnexpectedEnd)?;
            self.at += 1;
            if !byte.is_ascii_hexdigit() {
                return Err(unexpected(byte, "in \\u hexadecimal character escape"));
            }
        }
        Ok(())
    }
}

/// Unescapes a well-formed string literal. Invalid Unicode is replaced, as in Go.
fn unescaped(quoted: &[u8]) -> Text {
    let lossy = String::from_utf8_lossy(quoted);
    let plain = &lossy[1..lossy.len() - 1];
    if !plain.contains('\\') {
        return plain.into();
    }
    let mut text = String::with_capacity(plain.len());
    let mut rest = plain;
    while let Some((before, after)) = rest.split_once('\\') {
        text.push_str(before);
        let code = after.as_bytes().first().copied().unwrap_or(b'\\');
        rest = after.get(1..).unwrap_or_default();
        match code {
            b'b' => text.push('\x08'),
            b'f' => text.push('\x0c'),
            b'n' => text.push('\n'),
            b'r' => text.push('\r'),
            b't' => text.push('\t'),
            b'u' => {
                let unit = |text: &str| text.get(..4).and_then(|digits| u16::from_str_radix(digits, 16).ok());
                let first = unit(rest).unwrap_or(0xfffd);
                rest = rest.get(4..).unwrap_or_default();
                let second = rest.strip_prefix("\\u").and_then(unit);
                let pair = second.and_then(|second| char::decode_utf16([first, second]).next()?.ok());
                if (0xd800..0xdc00).contains(&first) && pair.is_some() {
                    rest = rest.get(6..).unwrap_or_default();
                }
                let single = char::from_u32(u32::from(first));
                text.push(single.or(pair).unwrap_or(char::REPLACEMENT_CHARACTER));
            }
            other => text.push(char::from(other)),
        }
    }
    text.push_str(rest);
    text.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: Result<&str, &str>) {
        let read = Node::parse(text.as_bytes()).map(|node| node.to_json()).map_err(|error| error.to_string());
        assert_eq!(read.as_deref().map_err(String::as_str), expected, "{text}");
    }

    #[test]
    fn parsing_keeps_order_and_errors_match_go() {
        check(
            r#" {"b": 1, "a": [true, null, "x\u00e9\n"], "b": -1.50e+3} "#,
            Ok("{\"b\":1,\"a\":[true,null,\"xé\\n\"],\"b\":-1.50e+3}"),
        );
        check(r#""\ud83d\ude00 <b> \ud83d""#, Ok("\"😀 \\u003cb\\u003e \u{fffd}\""));
        check("", Err("unexpected end of JSON input"));
        check("{\"a\":", Err("unexpected end of JSON input"));
        check("a: b", Err("invalid character 'a' looking for beginning of value"));
        check("{a: 1}", Err("invalid character 'a' looking for beginning of object key string"));
        check("{\"a\" 1}", Err("invalid character '1' after object key"));
        check("{\"a\": 1 \"b\"}", Err("invalid character '\"' after object key:value pair"));
        check("{\"a\": 1,}", Err("invalid character '}' looking for beginning of object key string"));
        check("[1 2]", Err("invalid character '2' after array element"));
        check("[1,]", Err("invalid character ']' looking for beginning of value"));
        check("{} x", Err("invalid character 'x' after top-level value"));
        check("tru!", Err("invalid character '!' in literal true (expecting 'e')"));
        check("\"a\nb\"", Err("invalid character '\\n' in string literal"));
        check("\"\\x\"", Err("invalid character 'x' in string escape code"));
        check("-x", Err("invalid character 'x' in numeric literal"));
        check("1.x", Err("invalid character 'x' after decimal point in numeric literal"));
        check("'a'", Err("invalid character '\\'' looking for beginning of value"));
    }
}
