//! TLS client configuration that verifies servers as Go's `crypto/tls` and `crypto/x509` do, and typed handshake errors.

use object::Time;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    AlertDescription, CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme,
};
use std::sync::Arc;
use x509_cert::der::Decode;

/// Which server certificates are trusted.
#[derive(Clone, Debug, Default)]
pub struct Trust {
    /// Certificate authorities in PEM. `None` uses the system's.
    pub ca_bundle: Option<Vec<u8>>,
    /// Accepts any certificate.
    pub insecure_skip_verify: bool,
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
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = Arc::new(Verifier::new(trust, &provider)?);
    let client = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let client = client.map_err(TlsConfigError::ProtocolVersions)?;
    let client = client.dangerous().with_custom_certificate_verifier(verifier);
    let mut client = match identity {
        None => client.with_no_client_auth(),
        Some(identity) => {
            let chain = certificates(&identity.certificate);
            if chain.is_empty() {
                return Err(TlsConfigError::InvalidCertificate);
            }
            let key = PrivateKeyDer::from_pem_slice(&identity.key).map_err(|_| TlsConfigError::InvalidKey)?;
            client.with_client_auth_cert(chain, key).map_err(|error| match error {
                Error::InconsistentKeys(_) => TlsConfigError::KeyMismatch,
                other => TlsConfigError::UnusableCertificate(other),
            })?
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

fn validity(certificate: &CertificateDer<'_>) -> Result<(UnixTime, UnixTime), Error> {
    let read = x509_cert::Certificate::from_der(certificate);
    let read = read.map_err(|_| Error::InvalidCertificate(CertificateError::BadEncoding))?;
    let validity = read.tbs_certificate().validity();
    let (from, until) = (validity.not_before.to_unix_duration(), validity.not_after.to_unix_duration());
    Ok((UnixTime::since_unix_epoch(from), UnixTime::since_unix_epoch(until)))
}

fn time(time: UnixTime) -> Time {
    Time::from_unix_seconds(i64::try_from(time.as_secs()).unwrap_or(i64::MAX))
}

/// Accepts what WebPKI accepts, and also a server certificate that is itself in the CA bundle.
///
/// Many single-node clusters serve such a self-signed certificate. Go accepts it and WebPKI does not.
#[derive(Debug)]
struct Verifier {
    trusted: Vec<CertificateDer<'static>>,
    /// `None` if verification is skipped.
    chains: Option<Arc<WebPkiServerVerifier>>,
    provider: Arc<CryptoProvider>,
}

impl Verifier {
    fn new(trust: &Trust, provider: &Arc<CryptoProvider>) -> Result<Self, TlsConfigError> {
        let provider = provider.clone();
        if trust.insecure_skip_verify {
            return Ok(Self { trusted: Vec::new(), chains: None, provider });
        }
        let (trusted, if_empty) = match &trust.ca_bundle {
            Some(pem) => (certificates(pem), TlsConfigError::EmptyCaBundle),
            None => (rustls_native_certs::load_native_certs().certs, TlsConfigError::NoSystemRoots),
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        let chains = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider.clone()).build();
        let chains = chains.map_err(|_| if_empty)?;
        Ok(Self { trusted, chains: Some(chains), provider })
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(chains) = &self.chains else { return Ok(ServerCertVerified::assertion()) };
        // Go checks the dates and names before the chain.
        let (from, until) = validity(certificate)?;
        if now < from {
            return Err(CertificateError::NotValidYetContext { time: now, not_before: from }.into());
        }
        if now > until {
            return Err(CertificateError::ExpiredContext { time: now, not_after: until }.into());
        }
        verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
        if self.trusted.iter().any(|trusted| trusted == certificate) {
            return Ok(ServerCertVerified::assertion());
        }
        let verified = chains.verify_server_cert(certificate, intermediates, name, ocsp, now);
        verified.map_err(|error| match error {
            // WebPKI rejects a CA certificate used as a leaf before it checks the issuer.
            Error::InvalidCertificate(CertificateError::Other(_)) => CertificateError::UnknownIssuer.into(),
            other => other,
        })
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

/// Why a TLS handshake or session failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The server responded in plain text.
    #[error(
        "the server did not respond with TLS; check whether the port expects plain text, such as http instead of https"
    )]
    NotTls,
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
            other => Self::InvalidCertificate(other.clone()),
        }
    }
}

fn name_list(names: &[String]) -> String {
    if names.is_empty() { "no names".to_owned() } else { names.join(", ") }
}
