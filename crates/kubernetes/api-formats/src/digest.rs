//! Hashes that identify storage versions and documents.

use base64ct::{Base64, Encoding};
use sha2::{Digest, Sha256, Sha512};

/// Returns the `storageVersionHash` of a kind (upstream: `storageversionhash.go`).
pub(crate) fn storage_version(group: &str, version: &str, kind: &str) -> String {
    let digest = Sha256::digest(format!("{group}/{version}/{kind}"));
    Base64::encode_string(&digest[..8])
}

/// Returns the hash of a document, as used in its `ETag` and in OpenAPI URLs.
pub(crate) fn document(text: &[u8]) -> String {
    Sha512::digest(text).iter().map(|byte| format!("{byte:02X}")).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn digests_match_the_real_server() {
        assert_eq!(super::storage_version("", "v1", "Pod"), "xPOwRZ+Yhw8=");
        assert!(super::document(b"").starts_with("CF83E1357EEFB8BDF1542850D66D8007"));
    }
}
