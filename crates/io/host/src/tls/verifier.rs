//! Verifies a server's certificate and its handshake signature.

use super::{NameCheck, TlsConfigError, Trust};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme};
use std::sync::Arc;
use x509_cert::der::oid::db::{rfc4519::COMMON_NAME, rfc5280::ID_CE_SUBJECT_ALT_NAME};
use x509_cert::der::{Decode, Encode};

type Certificate = x509_cert::certificate::CertificateInner<x509_cert::certificate::Raw>;

/// WebPKI cannot verify a version 1 certificate.
#[derive(Debug, thiserror::Error)]
#[error("X.509 version 1")]
pub(super) struct VersionOne;

/// Accepts what WebPKI accepts, and also a server certificate that is itself in the CA bundle.
///
/// Many single-node clusters serve such a self-signed certificate. Go accepts it and WebPKI does not.
#[derive(Debug)]
pub(super) struct Verifier {
    trusted: Vec<CertificateDer<'static>>,
    /// `None` if verification is skipped.
    roots: Option<RootCertStore>,
    names: NameCheck,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(super) fn new(
        trust: &Trust,
        names: NameCheck,
        provider: &CryptoProvider,
    ) -> Result<Self, TlsConfigError> {
        let algorithms = provider.signature_verification_algorithms;
        if trust.insecure_skip_verify {
            return Ok(Self { trusted: Vec::new(), roots: None, names, algorithms });
        }
        let trusted = trust.authorities();
        let if_empty = if trust.ca_bundle.is_some() {
            TlsConfigError::EmptyCaBundle
        } else {
            TlsConfigError::NoSystemRoots
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        if roots.is_empty() {
            Err(if_empty)
        } else {
            Ok(Self { trusted, roots: Some(roots), names, algorithms })
        }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(roots) = &self.roots else { return Ok(ServerCertVerified::assertion()) };

        // Go checks the dates and names before the chain.
        let (from, until) = validity(certificate)?;
        if now < from {
            return Err(CertificateError::NotValidYetContext { time: now, not_before: from }.into());
        }
        if now > until {
            return Err(CertificateError::ExpiredContext { time: now, not_after: until }.into());
        }

        let read = read(certificate)?;
        if read.tbs_certificate().version() == x509_cert::Version::V1 {
            return Err(CertificateError::Other(OtherError(Arc::new(VersionOne))).into());
        }

        let parsed = ParsedCertificate::try_from(certificate)?;
        match self.names {
            NameCheck::None => {}
            NameCheck::OrCommonName if has_only_common_name(&read, &name.to_str()) => {}
            _ => verify_server_name(&parsed, name)?,
        }

        // A certificate that is itself in the CA bundle needs no chain.
        if !self.trusted.contains(certificate) {
            let verified = verify_server_cert_signed_by_trust_anchor(
                &parsed,
                roots,
                intermediates,
                now,
                self.algorithms.all,
            );
            verified.map_err(|error| match error {
                // WebPKI rejects a CA certificate used as a leaf before it checks the issuer.
                Error::InvalidCertificate(CertificateError::Other(_)) => {
                    CertificateError::UnknownIssuer.into()
                }
                other => other,
            })?;
        }

        Ok(ServerCertVerified::assertion())
    }

    /// Uses only the certificate's key, so that a version 1 certificate works where verification is skipped.
    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = public_key(certificate)?;
        let key = webpki::RawPublicKeyEntity::try_from(&key).map_err(|_| CertificateError::BadEncoding)?;
        // In TLS 1.2, a scheme does not name the curve.
        let of_scheme = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signature.scheme);
        let mut algorithms = of_scheme.flat_map(|(_, algorithms)| *algorithms);
        let is_valid = algorithms
            .any(|algorithm| key.verify_signature(*algorithm, message, signature.signature()).is_ok());
        is_valid.then(HandshakeSignatureValid::assertion).ok_or_else(|| CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &public_key(certificate)?, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Reads a certificate without the checks of RFC 5280, which many self-made certificates fail.
fn read(certificate: &CertificateDer<'_>) -> Result<Certificate, Error> {
    Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding.into())
}

pub(super) fn validity(certificate: &CertificateDer<'_>) -> Result<(UnixTime, UnixTime), Error> {
    let read = read(certificate)?;
    let validity = read.tbs_certificate().validity();
    let from = validity.not_before.to_unix_duration();
    let until = validity.not_after.to_unix_duration();
    Ok((UnixTime::since_unix_epoch(from), UnixTime::since_unix_epoch(until)))
}

pub(super) fn public_key(
    certificate: &CertificateDer<'_>,
) -> Result<SubjectPublicKeyInfoDer<'static>, Error> {
    let key = read(certificate)?.tbs_certificate().subject_public_key_info().to_der();
    key.map(Into::into).map_err(|_| CertificateError::BadEncoding.into())
}

/// Returns whether a certificate has no alternative names, and a Common Name that matches the host.
fn has_only_common_name(certificate: &Certificate, host: &str) -> bool {
    let fields = certificate.tbs_certificate();
    let has_names = fields
        .extensions()
        .into_iter()
        .flatten()
        .any(|extension| extension.extn_id == ID_CE_SUBJECT_ALT_NAME);
    let name = fields.subject().iter().find(|attribute| attribute.oid == COMMON_NAME);
    let name = name.and_then(|attribute| str::from_utf8(attribute.value.value()).ok()).unwrap_or_default();
    let matches = match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, parent))) => domain.eq_ignore_ascii_case(parent),
        _ => name.eq_ignore_ascii_case(host),
    };
    matches && !has_names
}
