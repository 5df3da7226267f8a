//! Base64 compatible with Go's `encoding/base64`, including its error offsets.

use base64ct::{Base64, Encoding};

pub fn encode(bytes: &[u8]) -> String {
    Base64::encode_string(bytes)
}

/// Returns the decoded length.
pub fn length(text: &str) -> usize {
    text.trim_end_matches('=').len() * 3 / 4
}

/// Decodes padded base64, ignoring line breaks.
///
/// # Errors
/// The offset at which Go's decoder fails.
pub fn decode(text: &str) -> Result<Vec<u8>, usize> {
    let source = text.as_bytes();
    let mut letters = source.iter().enumerate().filter(|(_, byte)| !matches!(byte, b'\r' | b'\n'));
    let mut bytes = Vec::with_capacity(source.len() / 4 * 3);
    loop {
        let mut bits = 0_u32;
        let mut count = 0;
        while count < 4 {
            let Some((at, byte)) = letters.next() else {
                return if count == 0 { Ok(bytes) } else { Err(source.len() - count) };
            };
            if let Some(value) = value(*byte) {
                bits = bits << 6 | value;
                count += 1;
                continue;
            }
            if *byte != b'=' || count < 2 {
                return Err(at);
            }
            if count == 2 {
                match letters.next() {
                    Some((_, b'=')) => {}
                    Some((at, _)) => return Err(at - 1),
                    None => return Err(source.len()),
                }
            }
            if let Some((at, _)) = letters.next() {
                return Err(at);
            }
            bits <<= 6 * (4 - count);
            bytes.extend_from_slice(&bits.to_be_bytes()[1..count]);
            return Ok(bytes);
        }
        bytes.extend_from_slice(&bits.to_be_bytes()[1..]);
    }
}

fn value(byte: u8) -> Option<u32> {
    Some(u32::from(match byte {
        b'A'..=b'Z' => byte - b'A',
        b'a'..=b'z' => byte - b'a' + 26,
        b'0'..=b'9' => byte - b'0' + 52,
        b'+' => 62,
        b'/' => 63,
        _ => return None,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_round_trip_and_error_offsets_match_go() {
        for bytes in [&b""[..], b"a", b"ab", b"abc", b"\xff\x00\xfe\x01"] {
            assert_eq!(decode(&encode(bytes)).as_deref(), Ok(bytes));
            assert_eq!(length(&encode(bytes)), bytes.len());
        }
        // The expected offsets are from Go 1.26.
        for (text, at) in [
            ("1", 0),
            ("YQ", 0),
            ("YQ=", 3),
            ("YWJj!", 4),
            ("YQ==x", 4),
            ("Y=", 1),
            ("YQ=x", 2),
            ("YWJjZ", 4),
            ("YWJj\nZ", 5),
        ] {
            assert_eq!(decode(text), Err(at), "{text}");
        }
        assert_eq!(decode("YW\nJj").as_deref(), Ok(&b"abc"[..]));
        assert_eq!(decode("YQ=\n=").as_deref(), Ok(&b"a"[..]));
    }
}
