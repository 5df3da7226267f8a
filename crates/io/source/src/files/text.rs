//! Decodes manifests, and undoes the damage done by terminals, chat programs and web pages.

use super::split::begins_object;
use host::text::{DecodedText, decode_lossy};
use memchr::{memchr, memchr_iter};

const NO_BREAK_SPACE: &str = "\u{a0}";

/// Decodes a text that may have been copied and pasted, and cleans it up.
pub(super) fn decode(bytes: Vec<u8>) -> DecodedText {
    let DecodedText { text, damaged_line } = decode_lossy(bytes);
    DecodedText { text: without_marks(without_colours(with_newlines(text))), damaged_line }
}

/// Converts line endings that are a lone carriage return.
fn with_newlines(text: String) -> String {
    let bytes = text.as_bytes();
    if memchr(b'\r', bytes).is_some() && memchr(b'\n', bytes).is_none() {
        text.replace('\r', "\n")
    } else {
        text
    }
}

/// Strips terminal escape sequences, such as the colours of `jq -C` (ECMA-48, §5.4: parameters and a final
/// character).
fn without_colours(text: String) -> String {
    if memchr(0x1b, text.as_bytes()).is_none() {
        return text;
    }
    let mut parts = text.split("\u{1b}[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let mut rest = part.trim_start_matches(|character| (' '..='?').contains(&character)).chars();
        rest.next();
        plain.push_str(rest.as_str());
    }
    plain
}

/// Strips what copying from messages and web pages adds: quote markers (`> apiVersion: v1`), and no-break
/// spaces where YAML needs spaces.
fn without_marks(text: String) -> String {
    let starts_line = |at: &usize| *at == 0 || text.as_bytes()[at - 1] == b'\n';
    let is_quoted = memchr_iter(b'>', text.as_bytes())
        .filter(starts_line)
        .any(|at| text[at + 1..].lines().next().is_some_and(begins_object));

    let has_spaces = memchr::memmem::find(text.as_bytes(), NO_BREAK_SPACE.as_bytes()).is_some();
    if !is_quoted && !has_spaces {
        return text;
    }
    let unmarked = |line: &str| {
        let line = if is_quoted {
            line.strip_prefix('>').map_or(line, |rest| rest.strip_prefix(' ').unwrap_or(rest))
        } else {
            line
        };
        let end =
            line.find(|character: char| !character.is_whitespace() && character != '-').unwrap_or(line.len());
        let (indent, rest) = line.split_at(end);
        // A no-break space inside a value is kept.
        indent.replace(NO_BREAK_SPACE, " ") + &rest.replacen(&format!(":{NO_BREAK_SPACE}"), ": ", 1)
    };
    text.split_inclusive('\n').map(unmarked).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(bytes: impl Into<Vec<u8>>, expected: &str, damaged_line: Option<usize>) {
        let decoded = decode(bytes.into());
        assert_eq!((decoded.text.as_str(), decoded.damaged_line), (expected, damaged_line));
    }

    fn wide(text: &str, write: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(write).collect()
    }

    #[test]
    fn every_encoding_of_unicode_is_read() {
        for text in ["kind: Pod\r\nname: é\r\n", "{\"a\": \"\u{1f6a2}\"}"] {
            for mark in ["", "\u{feff}"] {
                let marked = format!("{mark}{text}");
                check(marked.as_bytes(), text, None);
                check(wide(&marked, u16::to_le_bytes), text, None);
                check(wide(&marked, u16::to_be_bytes), text, None);
                check(
                    marked.chars().flat_map(|c| u32::from(c).to_le_bytes()).collect::<Vec<_>>(),
                    text,
                    None,
                );
                check(
                    marked.chars().flat_map(|c| u32::from(c).to_be_bytes()).collect::<Vec<_>>(),
                    text,
                    None,
                );
            }
        }
        check("", "", None);
    }

    #[test]
    fn what_powershell_appends_is_read() {
        let mut bytes = b"kind: Pod\n".to_vec();
        bytes.extend(wide("kind: Node\r\n", u16::to_le_bytes));
        check(bytes, "kind: Pod\nkind: Node\r\n", None);
    }

    #[test]
    fn invalid_utf8_is_reported_with_its_line() {
        check(*b"a: 1\nb: caf\xe9\n", "a: 1\nb: caf\u{fffd}\n", Some(2));
    }

    #[test]
    fn ansi_colors_and_carriage_returns_are_normalized() {
        check("\u{1b}[34;1m\"a\"\u{1b}[0m: \u{1b}[0;32m1\u{1b}[0m", "\"a\": 1", None);
        check("a: 1\rb: 2\r", "a: 1\nb: 2\n", None);
    }

    #[test]
    fn quote_markers_and_no_break_indentation_are_normalized() {
        check("Look:\n> kind: Pod\n>\n> spec:\n>   a: b\n", "Look:\nkind: Pod\n\nspec:\n  a: b\n", None);
        check("a:\n\u{a0}\u{a0}b:\u{a0}c\u{a0}d\n", "a:\n  b: c\u{a0}d\n", None);
    }
}
