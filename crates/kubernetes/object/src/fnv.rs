//! 64-bit FNV-1a (draft-eastlake-fnv): a fast hash that is stable across platforms and Rust releases.

/// The initial hash value (offset basis).
pub const OFFSET: u64 = 0xcbf2_9ce4_8422_2325;

pub fn digest<'a>(bytes: impl IntoIterator<Item = &'a u8>) -> u64 {
    extend(OFFSET, bytes)
}

/// Adds bytes to an existing hash.
pub fn extend<'a>(digest: u64, bytes: impl IntoIterator<Item = &'a u8>) -> u64 {
    bytes.into_iter().fold(digest, |digest, byte| (digest ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

#[cfg(test)]
mod tests {
    #[test]
    fn digests_match_the_draft() {
        for (text, digest) in
            [("", super::OFFSET), ("a", 0xaf63_dc4c_8601_ec8c), ("foobar", 0x8594_4171_f739_67e8)]
        {
            assert_eq!(super::digest(text.as_bytes()), digest, "{text}");
        }
    }
}
