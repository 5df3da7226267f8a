//! TLS client configuration that verifies servers as Go's `crypto/tls` and `crypto/x509` do, and typed handshake errors.

mod p521;
mod verifier;

use object::Time;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{AlertDescription, CertificateError, ClientConfig, Error};
use std::sync::Arc;
use verifier::{Verifier, VersionOne, validity};

/// Where a server's certificate must have the server's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameCheck {
    /// In its subject alternative names, as Go and browsers require.
    AlternativeNames,
    /// Or in its Common Name if it has no alternative names, as libpq allows.
    OrCommonName,
    None,
}

/// Which server certificates are trusted.
#[derive(Clone, Debug, Default)]
pub struct Trust {
    /// Certificate authorities in PEM. `None` uses the system's.
    pub ca_bundle: Option<Vec<u8>>,
    /// Accepts any certificate.
    pub insecure_skip_verify: bool,
}

impl Trust {
    /// Returns the certificates of the trusted authorities.
    pub fn authorities(&self) -> Vec<CertificateDer<'static>> {
        self.ca_bundle.as_deref().map_or_else(|| rustls_native_certs::load_native_certs().certs, certificates)
    }
}

/// A client certificate and its private key, both in PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct ClientCertificate {
    /// The leaf certificate, followed by its chain.
    pub certificate: Vec<u8>,
    pub key: Vec<u8>,
}

/// Why TLS cannot be configured. No variant contains key material.
#[derive(Clone, Debug, thiserror::Error)]
pub enum TlsConfigError {
    #[error(transparent)]
    ProtocolVersions(Error),
    #[error("the CA bundle contains no certificate")]
    EmptyCaBundle,
    #[error("the system trust store contains no CA certificate")]
    NoSystemRoots,
    #[error("the client certificate is invalid: expected a PEM block of type CERTIFICATE")]
    InvalidCertificate,
    #[error("the client key is invalid: expected a PEM block of type PRIVATE KEY")]
    InvalidKey,
    #[error("the client key does not match the client certificate")]
    KeyMismatch,
    #[error("the client certificate and key cannot be used: {0}")]
    UnusableCertificate(#[source] Error),
}

/// Builds a TLS client configuration for HTTP/1.1.
pub fn client(
    trust: &Trust,
    identity: Option<&ClientCertificate>,
) -> Result<Arc<ClientConfig>, TlsConfigError> {
    client_with(trust, identity, NameCheck::AlternativeNames)
}

/// Like [`client`], with another check of the server's name.
pub fn client_with(
    trust: &Trust,
    identity: Option<&ClientCertificate>,
    names: NameCheck,
) -> Result<Arc<ClientConfig>, TlsConfigError> {
    let provider = Arc::new(p521::provider());
    let verifier = Arc::new(Verifier::new(trust, names, &provider)?);
    let client = ClientConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions();
    let client = client.map_err(TlsConfigError::ProtocolVersions)?;
    let client = client.dangerous().with_custom_certificate_verifier(verifier);
    let mut client = match identity {
        None => client.with_no_client_auth(),
        Some(identity) => {
            let chain = certificates(&identity.certificate);
            if chain.is_empty() {
                return Err(TlsConfigError::InvalidCertificate);
            }
            // PostgreSQL's JDBC driver keeps its key in DER.
            let key =
                PrivateKeyDer::from_pem_slice(&identity.key).or_else(|_| identity.key.clone().try_into());
            let key = key.map_err(|_| TlsConfigError::InvalidKey)?;
            let loaded = provider.key_provider.load_private_key(key.clone_key());
            let key = loaded.or_else(|error| p521::signing_key(&key).ok_or(error));
            let key = key.map_err(TlsConfigError::UnusableCertificate)?;
            // rustls would compare the keys too, but cannot read a version 1 certificate.
            let public = verifier::public_key(&chain[0]).map_err(TlsConfigError::UnusableCertificate)?;
            if key.public_key().is_some_and(|own| own != public) {
                return Err(TlsConfigError::KeyMismatch);
            }
            client.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key))))
        }
    };
    client.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(client))
}

fn certificates(pem: &[u8]) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem).filter_map(Result::ok).collect()
}

/// Returns the expiry time of the first certificate in a PEM bundle.
pub fn valid_until(pem: &[u8]) -> Option<Time> {
    let (_, until) = validity(certificates(pem).first()?).ok()?;
    Some(time(until))
}

fn time(time: UnixTime) -> Time {
    Time::from_unix_seconds(i64::try_from(time.as_secs()).unwrap_or(i64::MAX))
}

/// Why a TLS handshake or session failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The server responded in plain text.
    #[error(
        "the server did not respond with TLS; check whether the port expects plain text, such as http \
         instead of https"
    )]
    NotTls,
    /// The server found nothing to agree on.
    #[error(
        "the server sent TLS alert {0:?}; the server may require a client certificate, or may support only what Seaworthy does not: \
         TLS 1.0 and 1.1, CBC ciphers, RSA key exchange, or a P-521 key with TLS 1.2"
    )]
    NoAgreement(AlertDescription),
    #[error(
        "the server certificate is an X.509 version 1 certificate, which Seaworthy cannot verify; issue it again with a \
         subjectAltName extension, or turn off verification"
    )]
    VersionOne,
    #[error(
        "a certificate of the server has a signature that Seaworthy cannot verify, such as SHA-1, or SHA-512 with a P-256 or P-384 \
         key; sign the certificate with SHA-256 or SHA-384"
    )]
    UnsupportedSignature,
    /// The server sent an alert, usually because it rejects the client certificate.
    #[error("the server sent TLS alert {0:?}; the server may have rejected the client certificate")]
    Alert(AlertDescription),
    #[error("the server certificate is signed by an unknown authority (CA)")]
    UnknownAuthority,
    #[error("the server certificate expired at {}", .0.rfc3339())]
    Expired(Time),
    #[error("the server certificate is not valid before {}", .0.rfc3339())]
    NotYetValid(Time),
    #[error("the server certificate is valid for {}, not {expected}", name_list(.presented))]
    WrongName { expected: String, presented: Vec<String> },
    #[error("the server certificate is invalid: {0}")]
    InvalidCertificate(CertificateError),
    #[error("TLS failed: {0}")]
    Protocol(#[source] Error),
}

impl From<&Error> for HandshakeError {
    fn from(error: &Error) -> Self {
        let cause = match error {
            Error::InvalidCertificate(cause) => cause,
            Error::InvalidMessage(_) => return Self::NotTls,
            Error::AlertReceived(
                alert @ (AlertDescription::HandshakeFailure
                | AlertDescription::ProtocolVersion
                | AlertDescription::InsufficientSecurity),
            ) => return Self::NoAgreement(*alert),
            Error::AlertReceived(alert) => return Self::Alert(*alert),
            other => return Self::Protocol(other.clone()),
        };
        match cause {
            // A bad signature means a different CA with the same name.
            CertificateError::UnknownIssuer | CertificateError::BadSignature => Self::UnknownAuthority,
            CertificateError::ExpiredContext { not_after, .. } => Self::Expired(time(*not_after)),
            CertificateError::NotValidYetContext { not_before, .. } => Self::NotYetValid(time(*not_before)),
            CertificateError::NotValidForNameContext { expected, presented } => {
                // rustls formats them as `DnsName("a.io")` and `IpAddress(10.0.0.1)`.
                let names = presented.iter().map(|name| {
                    let inner = name.split_once('(').map_or(name.as_str(), |(_, inner)| inner);
                    inner.trim_end_matches(')').trim_matches('"').to_owned()
                });
                Self::WrongName { expected: expected.to_str().into_owned(), presented: names.collect() }
            }
            CertificateError::Other(other) if other.0.is::<VersionOne>() => Self::VersionOne,
            CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
                Self::UnsupportedSignature
            }
            other => Self::InvalidCertificate(other.clone()),
        }
    }
}

fn name_list(names: &[String]) -> String {
    if names.is_empty() { "no names".to_owned() } else { names.join(", ") }
}
