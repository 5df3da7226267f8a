//! TLS as Go's `crypto/tls` and `crypto/x509` do it: which servers are trusted, who we are, and why it failed.

use object::Time;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::sync::Arc;
use x509_cert::der::Decode;

/// Which servers are trusted.
#[derive(Clone, Default)]
pub struct Trust {
    /// Certificates in PEM; without any, those that the system trusts.
    pub authorities: Option<Vec<u8>>,
    /// Whether any server is.
    pub anybody: bool,
}

/// A certificate and its key, both in PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct Pair {
    /// The certificate, with the chain behind it.
    pub certificate: Vec<u8>,
    /// Its key.
    pub key: Vec<u8>,
}

/// Makes the client's side of TLS.
///
/// # Errors
/// When certificates or the key are none; the text holds nothing of them.
pub fn client(trust: &Trust, pair: Option<&Pair>) -> Result<Arc<ClientConfig>, String> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = Arc::new(Verifier::new(trust, &provider)?);
    let client = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let client = client.map_err(|error| error.to_string())?;
    let client = client.dangerous().with_custom_certificate_verifier(verifier);
    let mut client = match pair {
        None => client.with_no_client_auth(),
        Some(pair) => {
            let chain = certificates(&pair.certificate);
            if chain.is_empty() {
                return Err("the client certificate is none: it needs a PEM block CERTIFICATE".to_owned());
            }
            let key = PrivateKeyDer::from_pem_slice(&pair.key);
            let key =
                key.map_err(|_| "the client key is none: it needs a PEM block PRIVATE KEY".to_owned())?;
            let client = client.with_client_auth_cert(chain, key);
            client.map_err(|error| match error {
                Error::InconsistentKeys(_) => {
                    "the client key does not belong to the client certificate".to_owned()
                }
                other => format!("the client certificate and key cannot be used: {other}"),
            })?
        }
    };
    client.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(client))
}

fn certificates(pem: &[u8]) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem).filter_map(Result::ok).collect()
}

/// Gives the time until which a certificate in PEM is valid.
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

/// Accepts what WebPKI does, and a certificate that is itself among the trusted.
///
/// That is what many clusters of one machine have: a server that is its own authority, which Go accepts and WebPKI
/// does not.
#[derive(Debug)]
struct Verifier {
    trusted: Vec<CertificateDer<'static>>,
    /// None if any server is trusted.
    chains: Option<Arc<WebPkiServerVerifier>>,
    provider: Arc<CryptoProvider>,
}

impl Verifier {
    fn new(trust: &Trust, provider: &Arc<CryptoProvider>) -> Result<Self, String> {
        let provider = provider.clone();
        if trust.anybody {
            return Ok(Self { trusted: Vec::new(), chains: None, provider });
        }
        let (trusted, whose) = match &trust.authorities {
            Some(pem) => (certificates(pem), "what was given as the certificate authority"),
            None => (rustls_native_certs::load_native_certs().certs, "this system's list of authorities"),
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        let chains = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider.clone()).build();
        let chains = chains.map_err(|_| format!("{whose} holds no certificate"))?;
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
        // Go looks at dates and names before it looks for an authority.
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
            // WebPKI takes no authority for a server, and says so before it looks for whoever signed it.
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

/// Says why TLS failed, if that was it.
pub fn words(error: &Error) -> String {
    let Error::InvalidCertificate(why) = error else {
        return match error {
            // A server without TLS answers the handshake in plain text.
            Error::InvalidMessage(_) => "it does not speak TLS: is it http, not https?".to_owned(),
            Error::AlertReceived(alert) => {
                format!(
                    "it ended the TLS handshake ({alert:?}), as it does with a client certificate it does not accept"
                )
            }
            other => format!("TLS failed: {other}"),
        };
    };
    match why {
        // Another authority of the same name is as unknown.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "its certificate is signed by an authority that is not trusted".to_owned()
        }
        CertificateError::ExpiredContext { not_after, .. } => {
            format!("its certificate expired at {}", time(*not_after).rfc3339())
        }
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("its certificate is not valid before {}", time(*not_before).rfc3339())
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            // They come as `DnsName("a.io")` and `IpAddress(10.0.0.1)`.
            let names = presented.iter().map(|name| {
                let inner = name.split_once('(').map_or(name.as_str(), |(_, inner)| inner);
                inner.trim_end_matches(')').trim_matches('"')
            });
            let names: Vec<&str> = names.collect();
            let names = if names.is_empty() { "no name at all".to_owned() } else { names.join(", ") };
            format!("its certificate is for {names}, not for {}", expected.to_str())
        }
        other => format!("its certificate cannot be used: {other}"),
    }
}
