//! Tolerant decoding of text and base64, as other tools and operating systems write them.

use base64ct::{Base64, Encoding};
use memchr::{memchr, memchr_iter};

const BYTE_ORDER_MARK: char = '\u{feff}';

/// The result of [`decode_lossy`].
#[derive(Debug)]
pub struct DecodedText {
    pub text: String,
    /// The first line with invalid UTF-8, from 1.
    pub damaged_line: Option<usize>,
}

/// A text is not in a Unicode encoding.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not valid UTF-8; save the file as UTF-8")]
pub struct EncodingError {
    pub line: usize,
}

/// Like [`decode_lossy`], but rejects invalid UTF-8.
pub fn decode(bytes: Vec<u8>) -> Result<String, EncodingError> {
    let DecodedText { text, damaged_line } = decode_lossy(bytes);
    damaged_line.map_or(Ok(text), |line| Err(EncodingError { line }))
}

/// Decodes UTF-8, UTF-16 or UTF-32, with or without a byte-order mark.
///
/// Without a mark the encoding is detected from the first character, which must be ASCII (YAML 1.2.2, §5.2). Bytes of a
/// legacy code page become replacement characters; Kubernetes names and states are ASCII, so they are not affected.
pub fn decode_lossy(bytes: Vec<u8>) -> DecodedText {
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
    DecodedText { text, damaged_line }
}

fn utf8(bytes: Vec<u8>, damaged_line: &mut Option<usize>) -> String {
    // PowerShell 5 appends (`>>`) in UTF-16 to a file in any encoding. The first appended character is ASCII.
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

/// Decodes standard base64. Whitespace and padding are ignored, and so is an incomplete last byte: redaction must be able to
/// inspect a truncated value.
pub fn decode_base64(text: &str) -> Option<Vec<u8>> {
    let mut digits = text.replace(|character: char| character.is_ascii_whitespace() || character == '=', "");
    let length = digits.len() * 3 / 4;
    digits.push_str(&"A".repeat(digits.len().next_multiple_of(4) - digits.len()));
    let mut bytes = Base64::decode_vec(&digits).ok()?;
    bytes.truncate(length);
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strict_decoding_changes_nothing_and_names_the_damaged_line() {
        let utf16 = "> a: ä\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(decode(utf16), Ok("> a: ä\r\n".to_owned()));
        assert_eq!(decode(b"a\nb\xe4".to_vec()), Err(EncodingError { line: 2 }));
    }

    #[test]
    fn base64_may_be_wrapped_unpadded_or_truncated() {
        for (text, bytes) in
            [("", ""), ("aHVu\r\ndA==", "hunt"), ("aHVudA", "hunt"), ("aHVudG", "hunt"), ("aHVud", "hun")]
        {
            assert_eq!(decode_base64(text).as_deref(), Some(bytes.as_bytes()), "{text}");
        }
        assert_eq!(decode_base64("aH-u"), None);
    }
}
