//! Base64 in the standard alphabet, padded.

/// Decodes base64, or returns `None` if it is invalid. Like Go, ignores line breaks and unused trailing bits.
pub(crate) fn decode(text: &str) -> Option<Vec<u8>> {
    let letters: Vec<u8> = text.bytes().filter(|byte| !matches!(byte, b'\n' | b'\r')).collect();
    if !letters.len().is_multiple_of(4) {
        return None;
    }
    let digits = letters.len() - letters.iter().rev().take(2).take_while(|byte| **byte == b'=').count();
    let mut bytes = Vec::with_capacity(letters.len() / 4 * 3);
    let (mut word, mut bits) = (0_u32, 0);
    for letter in &letters[..digits] {
        let digit = match letter {
            b'A'..=b'Z' => letter - b'A',
            b'a'..=b'z' => letter - b'a' + 26,
            b'0'..=b'9' => letter - b'0' + 52,
            b'+' => 62,
            b'/' => 63,
            _ => return None,
        };
        word = word << 6 | u32::from(digit);
        bits += 6;
        if bits >= 8 {
            bits -= 8;
            bytes.push((word >> bits) as u8);
            word &= (1 << bits) - 1;
        }
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::decode;

    #[test]
    fn bytes_are_read() {
        assert_eq!(decode("cXFxcQ==").as_deref(), Some(&b"qqqq"[..]));
        assert_eq!(decode("").as_deref(), Some(&b""[..]));
        assert_eq!(decode("cXFx\ncQ=="), Some(b"qqqq".to_vec()));
        assert_eq!(decode("cQ"), None);
        assert_eq!(decode("c=Q="), None);
    }
}
