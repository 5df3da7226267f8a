//! Decodes manifests, and undoes the damage done by terminals, chat programs and web pages.

use super::split::begins_object;
use memchr::{memchr, memchr_iter};

const BYTE_ORDER_MARK: char = '\u{feff}';
const NO_BREAK_SPACE: &str = "\u{a0}";

/// A text, and what was lost on the way to it.
#[derive(Debug)]
pub(super) struct Text {
    pub text: String,
    /// The first line with bytes that mean no character in the text's encoding, from 1.
    pub damaged_line: Option<usize>,
}

/// Reads a text as it stands, in any encoding of Unicode.
///
/// # Errors
/// When it has bytes of another encoding, with their line.
pub fn read_text(bytes: Vec<u8>) -> Result<String, String> {
    let Text { text, damaged_line } = unicode(bytes);
    let damaged = |line| format!("line {line} has bytes that are no character in UTF-8: save it as UTF-8");
    damaged_line.map(damaged).map_or(Ok(text), Err)
}

/// Decodes a text that may have been copied and pasted, and cleans it up.
pub(super) fn decode(bytes: Vec<u8>) -> Text {
    let Text { text, damaged_line } = unicode(bytes);
    Text { text: without_marks(without_colours(with_newlines(text))), damaged_line }
}

/// Reads UTF-8, UTF-16 and UTF-32, with and without a byte-order mark.
///
/// Without a mark the first character tells, as YAML has it (1.2.2, §5.2): it is an ASCII one. Bytes of a code page,
/// which nobody can know, become replacement characters: names and states are ASCII in Kubernetes.
fn unicode(bytes: Vec<u8>) -> Text {
    let mut damaged_line = None;
    let mut text = match bytes[..] {
        [0, 0, 0xfe, 0xff, ..] | [0, 0, 0, _, ..] => utf32(&bytes, u32::from_be_bytes),
        [0xff, 0xfe, 0, 0, ..] | [_, 0, 0, 0, ..] => utf32(&bytes, u32::from_le_bytes),
        [0xfe, 0xff, ..] | [0, _, ..] => utf16(&bytes, u16::from_be_bytes),
        [0xff, 0xfe, ..] | [_, 0, ..] => utf16(&bytes, u16::from_le_bytes),
        _ => utf8(bytes, &mut damaged_line),
    };
    if text.starts_with(BYTE_ORDER_MARK) {
        text.drain(..BYTE_ORDER_MARK.len_utf8());
    }
    Text { text, damaged_line }
}

fn utf8(bytes: Vec<u8>, damaged_line: &mut Option<usize>) -> String {
    // PowerShell 5 appends (`>>`) in UTF-16 to whatever there is; the first of its characters is an ASCII one.
    if let Some(at) = memchr(0, &bytes).filter(|at| *at > 0 && bytes.get(at + 2) == Some(&0)) {
        let (before, after) = bytes.split_at(at - 1);
        return String::from_utf8_lossy(before).into_owned() + &utf16(after, u16::from_le_bytes);
    }
    String::from_utf8(bytes).unwrap_or_else(|error| {
        let before = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        *damaged_line = Some(1 + memchr_iter(b'\n', before).count());
        String::from_utf8_lossy(error.as_bytes()).into_owned()
    })
}

fn utf16(bytes: &[u8], read: fn([u8; 2]) -> u16) -> String {
    let units = bytes.chunks_exact(2).map(|pair| read([pair[0], pair[1]]));
    char::decode_utf16(units).map(|unit| unit.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}

fn utf32(bytes: &[u8], read: fn([u8; 4]) -> u32) -> String {
    let units = bytes.chunks_exact(4).map(|four| read([four[0], four[1], four[2], four[3]]));
    units.map(|unit| char::from_u32(unit).unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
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
        let mut rest = part.trim_start_matches(|letter| (' '..='?').contains(&letter)).chars();
        rest.next();
        plain.push_str(rest.as_str());
    }
    plain
}

/// Strips what copying from messages and web pages adds: quote markers (`> apiVersion: v1`), and no-break
/// spaces where YAML needs spaces.
fn without_marks(text: String) -> String {
    let is_quoted = text.lines().any(|line| line.strip_prefix('>').is_some_and(begins_object));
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
        let end = line.find(|letter: char| !letter.is_whitespace() && letter != '-').unwrap_or(line.len());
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
    fn a_text_of_ours_is_read_as_it_stands() {
        assert_eq!(read_text(wide("> a: ä\r\n", u16::to_le_bytes)), Ok("> a: ä\r\n".to_owned()));
        assert_eq!(
            read_text(b"a\nb\xe4".to_vec()).map_err(|error| error[..6].to_owned()),
            Err("line 2".to_owned())
        );
    }

    #[test]
    fn bytes_of_a_code_page_are_told() {
        check(*b"a: 1\nb: caf\xe9\n", "a: 1\nb: caf\u{fffd}\n", Some(2));
    }

    #[test]
    fn colours_and_old_line_ends_go() {
        check("\u{1b}[34;1m\"a\"\u{1b}[0m: \u{1b}[0;32m1\u{1b}[0m", "\"a\": 1", None);
        check("a: 1\rb: 2\r", "a: 1\nb: 2\n", None);
    }

    #[test]
    fn marks_of_messages_and_pages_go() {
        check("Look:\n> kind: Pod\n>\n> spec:\n>   a: b\n", "Look:\nkind: Pod\n\nspec:\n  a: b\n", None);
        check("a:\n\u{a0}\u{a0}b:\u{a0}c\u{a0}d\n", "a:\n  b: c\u{a0}d\n", None);
    }
}
