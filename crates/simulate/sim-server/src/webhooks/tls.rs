//! TLS for webhook calls, with the error texts of Go's `crypto/x509`.

use super::error::TransportError;
use base64ct::{Base64, Encoding};
use host::tls::Trust;
use object::Time;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, Error};
use std::net::IpAddr;
use std::sync::Arc;

/// Returns the name that a certificate must have.
pub(super) fn name(host: &str) -> Result<ServerName<'static>, TransportError> {
    ServerName::try_from(host.to_owned()).map_err(|_| TransportError::NoSuchHost { host: host.to_owned() })
}

/// Builds a TLS configuration that trusts a `caBundle`, or the system's CAs if it is empty.
pub(super) fn client(ca_bundle: &str) -> Result<Arc<ClientConfig>, TransportError> {
    let bundle = Base64::decode_vec(ca_bundle).map_err(TransportError::CaBundleEncoding)?;
    let trust = Trust { ca_bundle: (!bundle.is_empty()).then_some(bundle), insecure_skip_verify: false };
    host::tls::client(&trust, None).map_err(TransportError::CaBundle)
}

/// Returns Go's text for a failed handshake.
pub(super) fn handshake_error_text(error: &std::io::Error) -> String {
    let Some(error) = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) else {
        return if error.kind() == std::io::ErrorKind::UnexpectedEof {
            "EOF".to_owned()
        } else {
            error.to_string()
        };
    };
    let unverified = |reason: String| format!("tls: failed to verify certificate: x509: {reason}");
    let outdated = |now: &UnixTime, how: &str, limit: &UnixTime| {
        let time = |time: &UnixTime| {
            Time::from_nanos(i64::try_from(time.as_secs()).unwrap_or(0).saturating_mul(1_000_000_000))
                .to_string()
        };
        let now = time(now);
        let limit = time(limit);
        unverified(format!(
            "certificate has expired or is not yet valid: current time {now} is {how} {limit}"
        ))
    };
    match error {
        Error::InvalidCertificate(CertificateError::UnknownIssuer) => {
            unverified("certificate signed by unknown authority".to_owned())
        }
        Error::InvalidCertificate(CertificateError::ExpiredContext { time, not_after }) => {
            outdated(time, "after", not_after)
        }
        Error::InvalidCertificate(CertificateError::NotValidYetContext { time, not_before }) => {
            outdated(time, "before", not_before)
        }
        Error::InvalidCertificate(CertificateError::NotValidForNameContext { expected, presented }) => {
            unverified(hostname_error_text(&expected.to_str(), presented))
        }
        // A server without TLS responds to the handshake in plain text.
        Error::InvalidMessage(_) => "http: server gave HTTP response to HTTPS client".to_owned(),
        other => format!("tls: {other}"),
    }
}

/// Returns Go's text for a certificate with the wrong names (`HostnameError` of Go's `crypto/x509`).
fn hostname_error_text(host: &str, presented: &[String]) -> String {
    let is_address = host.parse::<IpAddr>().is_ok();
    let kind = if is_address { "IpAddress(" } else { "DnsName(" };
    let named = presented.iter().filter_map(|name| name.strip_prefix(kind)?.strip_suffix(')'));
    let named: Vec<&str> = named.map(|name| name.trim_matches('"')).collect();
    match (named.is_empty(), is_address) {
        (true, true) => {
            format!("cannot validate certificate for {host} because it doesn't contain any IP SANs")
        }
        (true, false) => format!("certificate is not valid for any names, but wanted to match {host}"),
        (false, _) => format!("certificate is valid for {}, not {host}", named.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostname_mismatch_errors_match_go() {
        let presented =
            ["DnsName(\"a.io\")", "DnsName(\"*.b.io\")", "IpAddress(10.0.0.1)"].map(str::to_owned);
        assert_eq!(
            hostname_error_text("c.io", &presented),
            "certificate is valid for a.io, *.b.io, not c.io"
        );
        assert_eq!(
            hostname_error_text("127.0.0.1", &presented),
            "certificate is valid for 10.0.0.1, not 127.0.0.1"
        );
        let none = "cannot validate certificate for 127.0.0.1 because it doesn't contain any IP SANs";
        assert_eq!(hostname_error_text("127.0.0.1", &presented[..2]), none);
    }
}
