//! JSON Web Tokens signed with a shared key (RFC 7515, `HS256`).
//!
//! The real server signs with a private key from a file. Clients treat tokens as opaque, so the difference
//! does not affect them.

use base64ct::{Base64UrlUnpadded, Encoding};
use object::sha256::sha256;
use object::{Value, json, value};

pub(super) fn sign(key: &[u8], claims: &Value) -> String {
    let encoded = |value: &Value| Base64UrlUnpadded::encode_string(&json::to_vec(value));
    let signed = format!("{}.{}", encoded(&value!({"alg": "HS256", "typ": "JWT"})), encoded(claims));
    let signature = Base64UrlUnpadded::encode_string(&hmac(key, signed.as_bytes()));
    format!("{signed}.{signature}")
}

/// Returns the claims of a token that was signed with the key.
pub(super) fn verified(key: &[u8], token: &str) -> Option<Value> {
    let (signed, signature) = token.rsplit_once('.')?;
    let signature = Base64UrlUnpadded::decode_vec(signature).ok()?;
    let expected = hmac(key, signed.as_bytes());
    // Compare in constant time.
    let differs = signature.iter().zip(&expected).fold(0, |found, (a, b)| found | (a ^ b));
    if signature.len() != expected.len() || differs != 0 {
        return None;
    }
    let (_, claims) = signed.split_once('.')?;
    json::parse(&Base64UrlUnpadded::decode_vec(claims).ok()?).ok()
}

/// Returns the HMAC-SHA-256 of a text (RFC 2104).
fn hmac(key: &[u8], text: &[u8]) -> [u8; 32] {
    const BLOCK_BYTES: usize = 64;
    let mut block = [0; BLOCK_BYTES];
    if key.len() > BLOCK_BYTES {
        block[..32].copy_from_slice(&sha256(key));
    } else {
        block[..key.len()].copy_from_slice(key);
    }
    let padded = |pad: u8, rest: &[u8]| {
        let bytes: Vec<u8> = block.iter().map(|byte| byte ^ pad).chain(rest.iter().copied()).collect();
        sha256(&bytes)
    };
    padded(0x5c, &padded(0x36, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Test case 2 of RFC 4231.
    #[test]
    fn hmac_matches_the_standard() {
        let found = hmac(b"Jefe", b"what do ya want for nothing?");
        let text: String = found.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(text, "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
    }

    #[test]
    fn verification_requires_the_signing_key() {
        let claims = value!({"sub": "a"});
        let token = sign(b"key", &claims);
        assert_eq!(verified(b"key", &token), Some(claims));
        assert_eq!(verified(b"other", &token), None);
        assert_eq!(verified(b"key", &format!("{token}A")), None);
        assert_eq!(verified(b"key", "a.b"), None);
        assert_eq!(verified(b"key", ""), None);
    }
}
