//! Base64 as Go's `base64.StdEncoding` decodes it.

use ::base64::Engine;
use ::base64::alphabet::STANDARD;
use ::base64::engine::general_purpose::{GeneralPurpose, PAD};

static LIKE_GO: GeneralPurpose = GeneralPurpose::new(&STANDARD, PAD.with_decode_allow_trailing_bits(true));

/// Decodes padded base64, or returns `None` if it is invalid. Like Go, ignores line breaks and unused trailing bits.
pub fn decode(text: &str) -> Option<Vec<u8>> {
    LIKE_GO.decode(text.replace(['\n', '\r'], "")).ok()
}

#[cfg(test)]
mod tests {
    use super::decode;

    #[test]
    fn bytes_are_read() {
        assert_eq!(decode("cXFxcQ==").as_deref(), Some(&b"qqqq"[..]));
        assert_eq!(decode("").as_deref(), Some(&b""[..]));
        assert_eq!(decode("cXFx\ncQ=="), Some(b"qqqq".to_vec()));
        assert_eq!(decode("cR=="), Some(b"q".to_vec()));
        assert_eq!(decode("cQ"), None);
        assert_eq!(decode("c=Q="), None);
    }
}
