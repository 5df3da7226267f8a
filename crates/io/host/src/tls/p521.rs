//! Adds the verification of ECDSA signatures on the curve P-521, which ring lacks.

use p521::ecdsa::signature::hazmat::PrehashVerifier;
use p521::ecdsa::{Signature, VerifyingKey};
use ring::digest;
use rustls::SignatureScheme;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id};
use std::sync::LazyLock;

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

#[derive(Debug)]
struct EcdsaP521(&'static digest::Algorithm, AlgorithmIdentifier);

/// A CA may sign with any of these hashes. A TLS 1.3 handshake uses the first.
static ALGORITHMS: [Algorithm; 3] = [
    &EcdsaP521(&digest::SHA512, alg_id::ECDSA_SHA512),
    &EcdsaP521(&digest::SHA384, alg_id::ECDSA_SHA384),
    &EcdsaP521(&digest::SHA256, alg_id::ECDSA_SHA256),
];

impl SignatureVerificationAlgorithm for EcdsaP521 {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        // The library refuses a hash that is much shorter than the curve's 66 bytes. Leading zeros do not change its value.
        let hash = digest::digest(self.0, message);
        let mut padded = [0; 64];
        padded[64 - hash.as_ref().len()..].copy_from_slice(hash.as_ref());
        let verify =
            || VerifyingKey::from_sec1_bytes(key)?.verify_prehash(&padded, &Signature::from_der(signature)?);
        verify().map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.1
    }
}

/// Returns ring's provider with P-521.
pub(super) fn provider() -> CryptoProvider {
    static ALL: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
        let WebPkiSupportedAlgorithms { all, mapping } =
            rustls::crypto::ring::default_provider().signature_verification_algorithms;
        let scheme = (SignatureScheme::ECDSA_NISTP521_SHA512, &ALGORITHMS[..1]);
        WebPkiSupportedAlgorithms {
            all: [all, &ALGORITHMS].concat().leak(),
            mapping: [mapping, &[scheme]].concat().leak(),
        }
    });
    CryptoProvider { signature_verification_algorithms: *ALL, ..rustls::crypto::ring::default_provider() }
}
