//! Adds ECDSA signatures on the curve P-521, which ring lacks.

use p521::ecdsa::signature::Signer as _;
use p521::ecdsa::signature::hazmat::PrehashVerifier;
use p521::ecdsa::{Signature, VerifyingKey};
use ring::digest;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id};
use rustls::pki_types::{PrivateKeyDer, SubjectPublicKeyInfoDer};
use rustls::sign::{Signer, SigningKey, public_key_to_spki};
use rustls::{SignatureAlgorithm, SignatureScheme};
use std::sync::{Arc, LazyLock};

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

#[derive(Clone, Debug)]
struct ClientKey(p521::ecdsa::SigningKey);

/// Loads the key of a client certificate if it is on P-521.
pub(super) fn signing_key(key: &PrivateKeyDer<'_>) -> Option<Arc<dyn SigningKey>> {
    let secret = p521::SecretKey::from_der(key.secret_der()).ok()?;
    Some(Arc::new(ClientKey(secret.into())))
}

impl SigningKey for ClientKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered.contains(&self.scheme()).then(|| Box::new(self.clone()) as Box<dyn Signer>)
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        Some(public_key_to_spki(&alg_id::ECDSA_P521, self.0.verifying_key().to_sec1_point(false).as_bytes()))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for ClientKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rustls::Error> {
        let signed: Result<Signature, _> = self.0.try_sign(message);
        let signature = signed.map_err(|error| rustls::Error::General(error.to_string()))?;
        Ok(signature.to_der().as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SignatureScheme::ECDSA_NISTP521_SHA512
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
